/* publisher_advice.h - warns of options of a publisher that are valid, but cannot do what their author
 * probably wants. No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_ADVICE_H
#define POSTOFFICE_HTTP_PUBLISHER_ADVICE_H

#include "http/json/problem.h"
#include "http/rules/event_types.h"
#include "storage/model/options.h"

/* Why collapse_seconds and drop_oldest do not go well together. Both options warn with it. */
#define ADVICE_DROPS_QUIET_KEYS                                                                    \
    "a full topic can drop a quiet key's only message, and keep superseded ones of a busy key"

struct advice_context {
    struct topic_options topic;            /* As the request's author may see it. */
    const struct event_types *event_types; /* May be NULL. */
    bool by_customer;
    uint64_t now_ms;
    struct arena *arena; /* For the texts. */
};

/* Takes the options of a request, of which it has named those in `given`. A request with an error
 * gets no advice. */
void publisher_advise(const struct publisher_options *options, uint64_t given,
                      const struct advice_context *context, struct problem *problem);

/* Returns what to do if another publisher of the topic has the same target, as static sentences.
 * Returns NULL without a template, because the two would send to the same URL. */
const char *publisher_advise_on_taken_target(struct slice path_template);

#endif
