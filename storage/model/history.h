/* history.h - rows of the history: what has happened to topics, publishers, circuits, the
 * leadership and the key for secrets.
 *
 * The history shows recent changes to everybody who may read. The audit log (audit.h) adds who
 * changed what, with snapshots.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_HISTORY_H
#define POSTOFFICE_STORAGE_MODEL_HISTORY_H

#include "base/codec.h"
#include "model.h"

/* These numbers are stored, so they must never change. */
#define HISTORY_TYPES(X)                                                                           \
    X(HISTORY_TOPIC, 1, "topic")                                                                   \
    X(HISTORY_PUBLISHER, 2, "publisher")                                                           \
    X(HISTORY_CIRCUIT, 3, "circuit")                                                               \
    X(HISTORY_LEADER, 4, "leader")                                                                 \
    X(HISTORY_SECRETS, 5, "secrets")
enum history_type { HISTORY_TYPES(ENUM_VALUE) };
const char *history_type_text(enum history_type type);
/* Finds a type by its name. Returns false if there is none. */
bool history_type_find(struct slice text, enum history_type *ret_type);

#define HISTORY_ACTIONS(X)                                                                         \
    X(HISTORY_CREATED, 1, "created")                                                               \
    X(HISTORY_CHANGED, 2, "changed")                                                               \
    X(HISTORY_DELETED, 3, "deleted")                                                               \
    X(HISTORY_PAUSED, 4, "paused")                                                                 \
    X(HISTORY_RESUMED, 5, "resumed")                                                               \
    X(HISTORY_OPENED, 6, "opened")                                                                 \
    X(HISTORY_CLOSED, 7, "closed")                                                                 \
    X(HISTORY_ELECTED, 8, "elected")
enum history_action { HISTORY_ACTIONS(ENUM_VALUE) };
const char *history_action_text(enum history_action action);

struct history_row {
    uint64_t time_ms; /* When it happened, by the log's clock. */
    enum history_type type;
    enum history_action action;
    uint32_t publisher_id; /* The publisher concerned; 0: none. */
    uint32_t node_id;      /* The new leader, for HISTORY_ELECTED. */
    struct slice topic;    /* The name of the topic concerned; empty: none. */
    struct slice who;      /* The author of the change; empty: the system itself. */
    /* The details. For HISTORY_PAUSED, `detail` is the reason. For HISTORY_CHANGED, it has the
     * names of the fields, or the new key's id. For HISTORY_OPENED, all three members describe the
     * last failure. */
    enum attempt_class class;
    uint16_t status;
    struct slice detail;
};
enum { HISTORY_DETAIL_MAX = 256 };
void history_row_encode(struct encoder *out, const struct history_row *row);
/* Decodes a row, which borrows from `content`. Errors: ERR_CORRUPT; ERR_VERSION for a row of a
 * newer program. */
int history_row_decode(struct slice content, struct history_row *ret_row);

struct history_entry {
    uint64_t id; /* The entry's id, which is the same on every node. */
    struct history_row row;
};
/* The conditions that select entries. A member that is 0 or empty sets no condition. */
struct history_query {
    uint64_t before; /* Only entries below this id. */
    uint32_t limit;
    uint32_t publisher_id;
    enum history_type type;
    struct slice topic;
    struct slice reach; /* List of topics that the caller may see. */
    uint64_t from_ms;   /* The earliest time; `to_ms` is the latest. Both are included. */
    uint64_t to_ms;
};
struct history_page {
    struct history_entry *entries; /* The entries, newest first. */
    uint32_t count;
    uint64_t next; /* The `before` that gets the next page; 0: there is none. */
};

#endif
