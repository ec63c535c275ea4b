/* traffic.h - messages whose answers depend only on themselves, so that two senders can be compared
 * message by message; and the plain sender that a publisher is compared with. */
#ifndef POSTOFFICE_TESTS_TRAFFIC_H
#define POSTOFFICE_TESTS_TRAFFIC_H

#include "timed_receiver.h"

struct traffic_message {
    uint64_t published_ms;
    uint16_t status; /* Of each request for it; 0: it hangs. */
    /* When its successful request began; 0: there was none. */
    uint64_t arrived_ms;
    uint64_t plain_ms;
};

struct traffic {
    struct timed_receiver receiver;   /* Only its times count. */
    struct traffic_message *messages; /* In the order of publishing. */
    uint32_t count;
    size_t capacity;
};

void traffic_add(struct traffic *traffic, uint64_t published_ms, uint16_t status);
struct timed_answer traffic_answer(const struct traffic *traffic, uint64_t index, uint64_t now_ms);
/* Sets plain_ms. The plain sender keeps the publisher's order and window, and gives each message its
 * backoff. It has no circuit and no throttle, and never gives up. */
void traffic_send_plainly(struct traffic *traffic, const struct publisher_options *options,
                          uint32_t keys, uint64_t until_ms);

#endif
