/* search_throttle.h - limits the CPU time of searches while messages are published.
 *
 * A page of a search ends after BOUND_SEARCH_MS. Under load, a search that needs more than its
 * first few milliseconds sleeps most of that time. The low priority of its thread is not enough: in
 * a container with a CPU limit, all threads share the limit regardless of priority.
 * Plain data. Thread: the search's. */
#ifndef POSTOFFICE_API_SEARCH_THROTTLE_H
#define POSTOFFICE_API_SEARCH_THROTTLE_H

#include <stdint.h>

struct search_throttle {
    bool busy;
    uint64_t deadline_us;
    uint64_t rest_us; /* Time of the next rest. */
};

void search_throttle_begin(struct search_throttle *throttle, uint64_t now_us, bool busy);
/* Returns how long to sleep now; 0: not yet. */
uint64_t search_throttle_rest(struct search_throttle *throttle, uint64_t now_us);
/* Sleeps when it is time to, and returns whether the page must end. For struct message_query. */
bool search_throttle_spent(void *throttle);

/* Tells whether log entries are applied at more than a few a second. Thread: the loop. */
struct search_load {
    uint64_t checked_ms;
    uint64_t applied_index; /* At that time. */
    bool busy;
};
bool search_load_update(struct search_load *load, uint64_t now_ms, uint64_t applied_index);

#endif
