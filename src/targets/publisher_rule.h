/* publisher_rule.h - finds the options of a publisher with which no node could deliver.
 *
 * The API and the file of definitions both check them here. What depends on a node's settings, such
 * as forbidden addresses, is for the API to check. Thread: any. */
#ifndef POSTOFFICE_TARGETS_PUBLISHER_RULE_H
#define POSTOFFICE_TARGETS_PUBLISHER_RULE_H

#include "storage/model/model.h"

/* Takes one fault. `element` is the name of a header, or empty. The texts are static. */
typedef void publisher_rule_fault(void *context, const char *field, struct slice element,
                                  const char *text);

/* Calls fault() for each option that is wrong. Skips those that are empty. */
void publisher_rule_check(const struct publisher_options *options, publisher_rule_fault *fault,
                          void *context);

#endif
