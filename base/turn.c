#include "base/turn.h"

#include "base/clock.h"

enum {
    BUSY_US = 4 * 1000, /* For each request: 250 a second keep the loop busy all the time. */
    /* A sender that waits for each response sends less as the loop gets slower. With BUSY_US it
     * would leave costly work more time, and get slower still. */
    WRITE_BUSY_US = 100 * 1000,
    BUSY_US_MAX = 200 * 1000,
};

static _Thread_local uint64_t requests;
static _Thread_local uint64_t busy_until_us;

bool turn_is_over(uint64_t began_ms, uint64_t used_us)
{
    return used_us >= TURN_SHARE_US && clock_wait_ns() / 1000000 >= began_ms + TURN_MS;
}

void turn_note_request(void)
{
    requests++;
}

void turn_note_write(void)
{
    requests += WRITE_BUSY_US / BUSY_US;
}

uint64_t turn_busy_us(uint64_t now_us)
{
    uint64_t left_us = (busy_until_us > now_us ? busy_until_us - now_us : 0) + requests * BUSY_US;
    busy_until_us = now_us + (left_us < BUSY_US_MAX ? left_us : BUSY_US_MAX);
    requests = 0;
    return left_us > BUSY_US_MAX / 2 ? UINT64_MAX : left_us;
}
