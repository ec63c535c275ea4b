/* publisher_judge.h - decides whether a publisher may have a set of options, and what to warn of.
 *
 * Creating, changing, previews and definitions files all ask publisher_judge(), and always about the
 * complete options. A rule that no stored publisher breaks belongs in publisher_options.c. One that
 * earlier versions did not have belongs in publisher_futility.c, which refuses only new values, so
 * that such a publisher can still be changed, and its file stays valid. No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_JUDGE_H
#define POSTOFFICE_HTTP_PUBLISHER_JUDGE_H

#include "http/json/backend.h"
#include "http/json/problem.h"
#include "http/rules/event_types.h"

/* Why collapse_seconds and drop_oldest do not go well together. Both options warn with it. */
#define ADVICE_DROPS_QUIET_KEYS                                                                    \
    "a full topic can drop a quiet key's only message, and keep superseded ones of a busy key"

/* The rules about a member that is left out do not apply. */
struct judge_context {
    uint64_t given;                        /* The set of options that the request names. */
    struct topic_options topic;            /* As far as the caller may see them. */
    const struct event_types *event_types; /* The list of --event-types-file. */
    const struct backend *backend;         /* Finds what this node could not deliver with. */
    enum role limited;                     /* As in limited.h. */
    struct slice who;                      /* The name of the caller's token. */
    bool https_only;                       /* --customer-https-only */
    bool keeps_masks;                      /* In a file, a mask stands for a stored value. */
    bool lacks_credentials;                /* The stored ones may complete the options. */
    struct arena *arena;
};

/* Returns the options that the change would give the publisher. They borrow from both. */
struct publisher_options publisher_merge(const struct publisher_options *stored,
                                         const struct backend_publisher_change *change);
/* Adds errors and warnings to `problem`, and replaces the masks in `wanted` by the stored values.
 * `stored` is NULL for a new publisher. */
void publisher_judge(const struct publisher_options *stored, struct publisher_options *wanted,
                     const struct judge_context *context, struct problem *problem);

/* These are its last two steps. */
void publisher_refuse_futile(const struct publisher_options *options,
                             const struct publisher_options *stored,
                             const struct topic_options *topic, uint64_t now_ms,
                             struct problem *problem);
void publisher_advise(const struct publisher_options *options, const struct judge_context *context,
                      struct problem *problem);

/* Returns static advice for a publisher whose target another one of the topic has. Returns NULL
 * without a path template, because the two would then really send to the same URL. */
const char *publisher_advise_on_taken_target(struct slice path_template);

#endif
