#include "base/stall.h"

void stall_begin(struct stall *stall, uint64_t now_ms)
{
    if (stall->pending++ == 0)
        stall->since_ms = now_ms;
}

void stall_end(struct stall *stall, uint64_t now_ms)
{
    stall->pending--;
    stall->ended++;
    stall->since_ms = now_ms;
}

uint64_t stall_ms(struct stall *stall, uint64_t now_ms, uint64_t late_ms)
{
    uint64_t passed_ms = now_ms - stall->checked_ms;
    if (stall->checked_ms != 0 && passed_ms >= late_ms)
        stall->since_ms += passed_ms;
    if (stall->since_ms > now_ms)
        stall->since_ms = now_ms;
    stall->checked_ms = now_ms;
    return stall->pending == 0 ? 0 : now_ms - stall->since_ms;
}
