#include "read_index.h"

bool read_index_is_current(struct read_index *read, uint64_t since_us, uint64_t applied_index)
{
    if (applied_index >= read->index)
        read->current_us = read->answered_us;
    return read->current_us >= since_us;
}

/* A newer answer would move the goal, which a follower that always lags would never reach. */
bool read_index_ask(struct read_index *read, uint64_t now_us)
{
    if (read->is_asking || read->current_us < read->answered_us ||
        now_us < read->asked_us + READ_INDEX_INTERVAL_US)
        return false;
    read->is_asking = true;
    read->asked_us = now_us;
    return true;
}

void read_index_answered(struct read_index *read, uint64_t index)
{
    read->is_asking = false;
    read->answered_us = read->asked_us;
    read->index = index;
}

void read_index_failed(struct read_index *read)
{
    read->is_asking = false;
}
