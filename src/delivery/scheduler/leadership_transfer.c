#include "leadership_transfer.h"

#include <assert.h>

int leadership_transfer_begin(struct leadership_transfer *transfer, struct leadership *leadership,
                              uint32_t successor, bool stay, uint64_t until_ms)
{
    if (transfer->state != TRANSFER_IDLE && stay)
        return ERR_BUSY;
    transfer->stay = stay;
    transfer->successor = successor;
    transfer->until_ms = until_ms;
    /* In ASKING it waits for the node that was already asked. */
    if (transfer->state == TRANSFER_IDLE) {
        transfer->state = TRANSFER_DRAINING;
        transfer->drained = false;
    }
    leadership_drain(leadership);
    return 0;
}

bool leadership_transfer_is_due(struct leadership_transfer *transfer,
                                const struct leadership *leadership, uint64_t now_ms)
{
    if (transfer->state != TRANSFER_DRAINING)
        return false;
    transfer->drained = leadership_is_drained(leadership);
    if (!transfer->drained && now_ms < transfer->until_ms)
        return false;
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
