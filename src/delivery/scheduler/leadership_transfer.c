#include "leadership_transfer.h"

#include <assert.h>

enum { SPARE_AFTER_MS = 500, LAST_DRAIN_MS = 2 * PIPELINE_QUICK_MS };

int leadership_transfer_begin(struct leadership_transfer *transfer, struct leadership *leadership,
                              uint32_t successor, bool stay, uint64_t until_ms)
{
    if (transfer->state != TRANSFER_IDLE && stay)
        return ERR_BUSY;
    transfer->stay = stay;
    transfer->successor = successor;
    transfer->until_ms = until_ms;
    transfer->sparing = SPARING_LATER;
    transfer->spare_ms = 0;
    /* In ASKING it waits for the node that was already asked. */
    if (transfer->state == TRANSFER_IDLE) {
        transfer->state = TRANSFER_DRAINING;
        transfer->drained = false;
    }
    leadership_drain(leadership);
    return 0;
}

static void plan_sparing(struct leadership_transfer *transfer, struct leadership *leadership,
                         uint64_t now_ms)
{
    bool waits = now_ms + LAST_DRAIN_MS < transfer->until_ms && !leadership_is_drained(leadership);
    if (transfer->spare_ms == 0)
        transfer->spare_ms = now_ms + SPARE_AFTER_MS;
    if (transfer->sparing == SPARING_LATER && waits && now_ms >= transfer->spare_ms) {
        transfer->sparing = SPARING_NOW;
        leadership_spare(leadership);
    } else if (transfer->sparing == SPARING_NOW && !waits) {
        transfer->sparing = SPARING_OVER;
        leadership_drain(leadership);
    }
}

bool leadership_transfer_is_due(struct leadership_transfer *transfer, struct leadership *leadership,
                                uint64_t now_ms)
{
    if (transfer->state != TRANSFER_DRAINING)
        return false;
    plan_sparing(transfer, leadership, now_ms);
    transfer->drained = leadership_is_drained(leadership);
    if (!transfer->drained && now_ms < transfer->until_ms)
        return false;
    transfer->open = leadership_count_open(leadership);
    transfer->state = TRANSFER_ASKING;
    return true;
}

void leadership_transfer_end(struct leadership_transfer *transfer, struct leadership *leadership,
                             uint64_t wall_ms)
{
    assert(transfer->state == TRANSFER_ASKING);
    transfer->state = TRANSFER_IDLE;
    if (transfer->stay)
        leadership_resume(leadership, wall_ms);
}
