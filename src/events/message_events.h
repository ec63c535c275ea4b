/* message_events.h - coalesces "new messages" events by topic.
 *
 *     unknown --message--> fresh --event--> resting --+
 *        ^                                  |  ^      | messages came:
 *        +---- a rest without messages -----+  +------+ event at its end
 *
 * A topic's first message is reported at once. Then the topic rests, and one event at the end of
 * the rest covers all messages that came meanwhile: at most four events a second for each topic.
 * All topics together are limited too, so that the ring of recent events reaches back far enough to
 * be useful.
 * No I/O, no clock. Thread: one. */
#ifndef POSTOFFICE_EVENTS_MESSAGE_EVENTS_H
#define POSTOFFICE_EVENTS_MESSAGE_EVENTS_H

#include "base/list.h"
#include "base/table.h"

enum {
    MESSAGE_EVENTS_REST_MS = 250,
    /* Limit for all topics together: MAX events within SPAN_MS. */
    MESSAGE_EVENTS_SPAN_MS = 100,
    MESSAGE_EVENTS_SPAN_MAX = 32,
};

struct message_event {
    STAILQ_ENTRY(message_event) link;
    uint32_t topic_id;
    uint64_t count; /* Messages not reported yet, and their ids. */
    uint64_t first_id;
    uint64_t last_id;
    uint64_t due_ms;
};

STAILQ_HEAD(message_event_queue, message_event);

struct message_events {
    struct table topics; /* Queued events by topic id. */
    struct message_event_queue fresh;
    struct message_event_queue resting; /* By due_ms. */
    uint64_t span_ms;                   /* Start of the current span. */
    uint32_t span_count;
    bool fresh_next;
};

void message_events_init(struct message_events *events);
void message_events_close(struct message_events *events);

/* Adds `count` messages of this topic, with ids from first_id on. */
void message_events_add(struct message_events *events, uint32_t topic_id, uint64_t first_id,
                        uint64_t count);

/* Takes the next event that is due. False: none. */
bool message_events_next(struct message_events *events, uint64_t now_ms,
                         struct message_event *ret_event);

/* Returns after how many milliseconds the next event may be due; 0: not before messages are
 * added. */
uint64_t message_events_wait_ms(const struct message_events *events, uint64_t now_ms);

#endif
