/* sync_time.h - measures the recent duration of the log's syncs.
 *
 * The result is the mean over the last ten to twenty seconds that had any syncs. On an idle
 * node it keeps its last value. Thread: any; plain data. */
#ifndef POSTOFFICE_STATE_SYNC_TIME_H
#define POSTOFFICE_STATE_SYNC_TIME_H

#include <stdint.h>

struct sync_count {
    uint64_t syncs;
    uint64_t us;
};
/* A zeroed struct has seen no syncs. */
struct sync_time {
    uint64_t began_ms;       /* When the current window began. */
    struct sync_count begin; /* The totals when the current window began. */
    struct sync_count now;   /* The totals now. */
    struct sync_count last;  /* The counts of the previous window. */
};

/* Takes the counts since the start of the node. Call it every second. */
void sync_time_update(struct sync_time *time, uint64_t now_ms, struct sync_count count);
/* Returns the mean in microseconds; 0: not known. */
uint32_t sync_time_us(const struct sync_time *time);

#endif
