/* origin_list.h - reads what an origin host returns: the list of messages that it could not publish
 * and has kept.
 *
 *     [{"id": 5, "topic": "orders", "payload": {...}, "attributes": null},
 *      {"id": 6, "bulk": true, "payload": [{"topic": "orders", "payload": ...,
 *                                           "attributes": {...}}, ...]}]
 *
 * The entries are read one by one, so that a damaged one does not hide those before it. Thread:
 * any; plain data. */
#ifndef POSTOFFICE_RECOVERY_ORIGIN_LIST_H
#define POSTOFFICE_RECOVERY_ORIGIN_LIST_H

#include "base/json_scan.h"
#include "storage/model/model.h"

struct origin_message {
    struct slice topic;
    struct message message;
    /* Identifies the message by its host, the entry's id and its content. */
    struct recovered_key key;
    bool published;
    const char *problem; /* Why it cannot be published, or NULL. */
};

struct origin_entry {
    struct slice id;     /* The entry's id, encoded for a URL's path. */
    const char *problem; /* Why it cannot be read, or NULL. */
    struct origin_message *messages;
    uint32_t count;
};

struct origin_list {
    struct json_scan scan; /* scan.failure says why the list cannot be read. */
    const uint8_t *origin; /* The host's key, as in struct recovered_key. */
    size_t message_bytes_max;
};

/* Begins to read a list. It borrows `answer` and `origin`. */
struct origin_list origin_list_of(struct slice answer, const uint8_t *origin,
                                  size_t message_bytes_max);
/* Reads the next entry, whose texts borrow from the answer or live in the arena. Returns false at
 * the end, and if the list cannot be read. */
bool origin_list_next(struct origin_list *list, struct arena *arena,
                      struct origin_entry *ret_entry);

#endif
