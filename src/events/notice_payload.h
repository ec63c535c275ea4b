/* notice_payload.h - writes the payload of a notice (notices.h).
 *
 * Notices go to chats. So their `text` has nothing that a customer or a target wrote, and of a target
 * they have only scheme and host: the rest may be a secret.
 * No I/O, no clock. Thread: the loop. */
#ifndef POSTOFFICE_EVENTS_NOTICE_PAYLOAD_H
#define POSTOFFICE_EVENTS_NOTICE_PAYLOAD_H

#include "http/rules/diagnosis.h"
#include "storage/query/catalog.h"

/* This describes a notice. Members that are zero or empty are left out of its payload. */
struct event {
    const char *type;
    const char *text; /* It follows the subject: "is missing". */
    uint64_t at_ms;
    uint64_t occurrence; /* It tells events with the same type and subject apart. */
    uint32_t publisher_id;
    uint32_t topic_id; /* Only if there is no publisher. */
    uint32_t node_id;
    uint64_t limit_bytes;
    const struct link_mark *link; /* Only with a topic. */
    struct slice reason;
    struct slice who;
    const struct attempt *attempt;
    const char *certificate;
    uint64_t expires_ms;
    const struct diagnosis *diagnosis;
    uint64_t oldest_ms;
};

/* The event's publisher must be in the catalog. Without a name, the cluster is called by its id. */
void notice_write_payload(struct encoder *out, const struct event *event, struct slice topic,
                          const struct catalog *catalog, const char *cluster_name);

#endif
