/* publisher_name.h - the name that a publisher may have beside its id.
 *
 * A name is unique in its *scope*. Customers' publishers have one scope for each topic, so that a
 * customer can neither occupy nor discover the names of others. All other publishers share one
 * scope. The leader checks that a name is unique before it proposes it. Thread: any. */
#ifndef POSTOFFICE_MODEL_PUBLISHER_NAME_H
#define POSTOFFICE_MODEL_PUBLISHER_NAME_H

#include "model.h"

#define PUBLISHER_NAME_RULE                                                                        \
    "1 to 128 characters of A-Z a-z 0-9 . _ - that begin with a letter or digit, and are no "      \
    "number"
bool publisher_name_is_valid(struct slice name);

static inline uint32_t publisher_name_scope(uint32_t topic_id,
                                            const struct publisher_options *options)
{
    return (options->of_customer & CUSTOMER_UNSIGNED) != 0 ? topic_id : 0;
}

#endif
