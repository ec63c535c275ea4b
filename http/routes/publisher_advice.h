/* publisher_advice.h - warns of options of a publisher that work, but may not do what their author
 * wants. No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_ADVICE_H
#define POSTOFFICE_HTTP_PUBLISHER_ADVICE_H

#include "http/json/problem.h"
#include "http/rules/event_types.h"
#include "storage/model/options.h"

/* Why collapse_seconds and drop_oldest do not go well together. Both options warn with it. */
#define ADVICE_DROPS_QUIET_KEYS                                                                    \
    "a full topic can drop a quiet key's only message, and keep superseded ones of a busy key"

struct advice_context {
    /* The topic's options, as far as the caller may see them. */
    struct topic_options topic;
    const struct event_types *event_types; /* The list of --event-types-file; may be NULL. */
    bool by_customer;
    struct arena *arena; /* Holds the texts of the warnings. */
};

/* Adds warnings about a request's options to `problem`, unless that already has an error. `given`
 * is the set of options that the request has named. */
void publisher_advise(const struct publisher_options *options, uint64_t given,
                      const struct advice_context *context, struct problem *problem);

/* Returns static advice for a publisher whose target another publisher of the topic already has.
 * Returns NULL if there is no path template, because the two would then really send to the same
 * URL. */
const char *publisher_advise_on_taken_target(struct slice path_template);

#endif
