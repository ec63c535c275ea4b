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

/* Numbers in the store never change. */
#define HISTORY_TYPES(X)                                                                           \
    X(HISTORY_TOPIC, 1, "topic")                                                                   \
    X(HISTORY_PUBLISHER, 2, "publisher")                                                           \
    X(HISTORY_CIRCUIT, 3, "circuit")                                                               \
    X(HISTORY_LEADER, 4, "leader")                                                                 \
    X(HISTORY_SECRETS, 5, "secrets")
enum history_type { HISTORY_TYPES(ENUM_VALUE) };
const char *history_type_text(enum history_type type);
/* Returns false if there is none of this name. */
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
    uint64_t time_ms; /* The log's clock. */
    enum history_type type;
    enum history_action action;
    uint32_t publisher_id; /* 0: it is about none. */
    uint32_t node_id;      /* ELECTED. */
    struct slice topic;    /* By name; empty: it is about none. */
    struct slice who;      /* Empty: the system itself. */
    /* PAUSED: the reason. CHANGED: the names of the fields, or the new key's id. OPENED: the last failure, with class
     * and status. */
    enum attempt_class class;
    uint16_t status;
    struct slice detail;
};
enum { HISTORY_DETAIL_MAX = 256 };
void history_row_encode(struct encoder *out, const struct history_row *row);
/* Borrows from `content`. Errors: ERR_CORRUPT; ERR_VERSION for a row of a newer program. */
int history_row_decode(struct slice content, struct history_row *ret_row);

struct history_entry {
    uint64_t id; /* The same on every node. */
    struct history_row row;
};
/* Selects entries; 0 and empty members select all. */
struct history_query {
    uint64_t before; /* Only entries below this id. */
    uint32_t limit;
    uint32_t publisher_id;
    enum history_type type;
    struct slice topic;
    struct slice reach; /* List of topics that the caller may see. */
    uint64_t from_ms;   /* Inclusive, both. */
    uint64_t to_ms;
};
struct history_page {
    struct history_entry *entries; /* Newest first. */
    uint32_t count;
    uint64_t next; /* `before` of the next page; 0: none. */
};

#endif
