/* kept_answer.h - what an attempt keeps of a target's answer; without I/O.
 *
 *     a success    nothing
 *     a failure    the start of the body, and the headers that tell what to do about it
 *     a test       the start of the body and all headers, whatever the status
 *
 * Every reader can see what is kept, so it lacks the request's secrets (echo_mask.h),
 * cookies, and the query of a Location. Thread: the caller's. */
#ifndef POSTOFFICE_TARGETS_KEPT_ANSWER_H
#define POSTOFFICE_TARGETS_KEPT_ANSWER_H

#include "outgoing.h"

/* Memory for the texts, zeroed at first. */
struct kept_answer {
    struct encoder body;
    struct encoder headers;
};

struct answered_request {
    const struct outgoing *outgoing;
    const char *authorization; /* A further header line with a secret, or NULL. */
    const char *secret_url;    /* The URL if it is a secret; otherwise NULL. */
    bool is_test;
};

/* Replaces an attempt's `response` and `answer_headers` by what may be kept of them. The
 * attempt must have a status. The new texts are valid until the next call. */
void kept_answer_take(struct kept_answer *kept, const struct answered_request *request,
                      struct attempt *attempt);
void kept_answer_close(struct kept_answer *kept);

#endif
