/* inbox_watch.h - counts what each inbox answers, and finds those that lose their sender's requests.
 *
 * An inbox may be losing only part of its webhooks, so a good request ends no trouble at once:
 *
 * - `only_refuses` begins after five refusals, even with good requests in between. It ends with a
 *   good request at least an hour after the last refusal, or else a day after that refusal.
 * - `too_large` begins after one 413, and lasts an hour.
 *
 * To ignore scanners, a refusal counts only if the request has a token or one of the sender's own
 * headers. Other 401s count only while nothing has been accepted for a day, or since the node
 * started, because the kind of inbox may then be wrong. Anybody can still forge such a request, so
 * these troubles are only warnings.
 *
 * Each node tells the other members what it has counted since its last news, so all judge alike:
 *
 *     news   {topic u32 | stored | repeated | refused | the sender's | strangers' | too large}...
 *                                                                                  (counts: u64)
 *     news of webhooks without a key   {topic u32 | count u64}...
 *
 * All is in memory. Times are monotonic. No I/O. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_INBOX_WATCH_H
#define POSTOFFICE_HTTP_INBOX_WATCH_H

#include "base/json_write.h"
#include "base/table.h"
#include "storage/model/model.h"

enum inbox_result {
    INBOX_STORED,
    INBOX_REPEATED,
    INBOX_UNAUTHORIZED, /* This result and those below are refusals. */
    INBOX_TOO_LARGE,
    INBOX_BAD_REQUEST,
    INBOX_UNAVAILABLE,
    INBOX_FULL,
    INBOX_RESULTS,
};

enum inbox_trouble { TROUBLE_NONE, TROUBLE_ONLY_REFUSES, TROUBLE_TOO_LARGE };
/* Returns the trouble's name in the API, or NULL for TROUBLE_NONE. */
const char *inbox_trouble_text(enum inbox_trouble trouble);

struct inbox_watch {
    struct table inboxes; /* The inboxes that have had a request, by topic id. */
    /* Returns the topic with this id, or NULL. */
    const struct topic *(*find)(void *context, uint32_t id);
    void *context;
};
void inbox_watch_close(struct inbox_watch *watch);

/* Counts an answer of this node. */
void inbox_watch_count(struct inbox_watch *watch, const struct topic *topic,
                       enum inbox_result result, bool resembles_sender, uint64_t now_ms);
/* Counts a stored webhook in which inbox_key has found nothing. */
void inbox_watch_count_keyless(struct inbox_watch *watch, const struct topic *topic);

void inbox_watch_take_news(struct inbox_watch *watch, struct encoder *out);
/* Adds the counts in another node's news. It stops at a malformed entry. */
void inbox_watch_add_news(struct inbox_watch *watch, struct slice news, uint64_t now_ms);
/* These two exchange the counts of webhooks without a key. They have their own place in a
 * member's report. */
void inbox_watch_take_keyless(struct inbox_watch *watch, struct encoder *out);
void inbox_watch_add_keyless(struct inbox_watch *watch, struct slice news);

/* Reports each trouble when it begins, and once an hour while further requests are refused. Forgets
 * inboxes that are gone. Call it once a second. */
typedef void inbox_report(void *context, const struct topic *topic, enum inbox_trouble trouble);
void inbox_watch_tick(struct inbox_watch *watch, uint64_t now_ms, inbox_report *report,
                      void *context);

/* Returns the first topic above *id whose inbox has a trouble, and sets *id; NULL at the end. */
const struct topic *inbox_watch_next_troubled(const struct inbox_watch *watch, uint32_t *id,
                                              uint64_t now_ms, enum inbox_trouble *ret_trouble);

/* Writes the counts of all nodes, and the trouble, as an object. */
void inbox_watch_write(const struct inbox_watch *watch, uint32_t topic_id, uint64_t now_ms,
                       struct json_writer *json);
/* Writes the counts of this node, and the troubles, for Prometheus. */
void inbox_watch_write_metrics(const struct inbox_watch *watch, uint64_t now_ms,
                               struct encoder *out);

#endif
