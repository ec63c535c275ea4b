/* inbox_refusals.h - the last requests that each inbox has refused, in memory only.
 *
 * Refusals of one node with the same status, reason and header names are one entry with a count, so
 * that a sender that repeats its mistake does not push the others out. Each node sends its changed
 * entries, the *news*, to the other members, so that any of them can show all refusals:
 *
 *     news   {topic u32 | node u32 | status u16 | count u64 | last ms u64 | body bytes u64 |
 *             reason | header names}...                           (texts: u32 length, bytes)
 *
 * No I/O. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_INBOX_REFUSALS_H
#define POSTOFFICE_HTTP_INBOX_REFUSALS_H

#include "base/json_write.h"
#include "base/list.h"

struct inbox_refusal {
    uint32_t topic_id;
    uint32_t node_id;
    uint16_t status;
    uint64_t count;
    uint64_t last_ms;
    uint64_t body_bytes;  /* The size of the last refused body. */
    struct slice reason;  /* Why the request was refused. A long text is cut. */
    struct slice headers; /* The names of the request's headers, separated by spaces. */
};

struct inbox_refusals {
    /* The topics with refusals, the most recent first. */
    TAILQ_HEAD(refused_topics, refused_topic) topics;
    uint32_t topic_count;
};

void inbox_refusals_init(struct inbox_refusals *refusals);
void inbox_refusals_close(struct inbox_refusals *refusals);

/* Counts one refusal of this node, and copies its texts. */
void inbox_refusals_add(struct inbox_refusals *refusals, struct inbox_refusal refusal);

/* Appends the entries that inbox_refusals_add() has changed since the last call. */
void inbox_refusals_take_news(struct inbox_refusals *refusals, struct encoder *out);
/* Adds another node's news. It stops at a malformed entry. */
void inbox_refusals_add_news(struct inbox_refusals *refusals, struct slice news);

/* Writes a topic's entries as a list, the newest first. */
void inbox_refusals_write(const struct inbox_refusals *refusals, uint32_t topic_id,
                          struct json_writer *json);

#endif
