/* Lends BOUND_BORROWED_BYTES to publishers whose messages are too large for their allowance.
 *
 * A read that brings such a message is dropped while there is no loan for it, and repeated when there
 * is. The pipeline sees only a slow read. Loans go by turns to the publisher with the latest sign of
 * life, and to the one that has waited longest.
 *
 * A silent target keeps its loan until the timeout. So publishers get different parts of the reserve:
 *
 *   the last request was answered    all of it
 *   none was made yet                three quarters, the second half of them only slowly
 *   the last request timed out       three eighths
 *
 * The slow part lasts for a default timeout. So among a thousand silent targets that were never
 * tried, a new healthy one still gets its turn at once. */
#include "scheduler_internal.h"

#include "base/bounds.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    SILENT_BYTES = BOUND_BORROWED_BYTES / 8 * 3,
    SLOW_BYTES_A_MS = SILENT_BYTES / (32 * 1000),
};

struct waiting_read {
    TAILQ_ENTRY(waiting_read) link;
    struct delivery_read read; /* Its `loan` is what it waits for. */
};

/* ---- Loans ---- */

static bool may_borrow_slowly(const struct scheduler *scheduler,
                              const struct delivery_publisher *publisher)
{
    return publisher->alive_ms != 0 && publisher->borrowed_bytes == 0 &&
           scheduler->borrowed_bytes < BOUND_BORROWED_BYTES &&
           scheduler->risked_bytes < (size_t)2 * SILENT_BYTES;
}

static bool may_borrow_now(const struct scheduler *scheduler,
                           const struct delivery_publisher *publisher)
{
    return scheduler->borrowed_bytes < BOUND_BORROWED_BYTES &&
           (publisher->responsive || scheduler->risked_bytes < SILENT_BYTES);
}

static bool may_borrow(const struct scheduler *scheduler,
                       const struct delivery_publisher *publisher, uint64_t now_ms)
{
    return may_borrow_now(scheduler, publisher) ||
           (may_borrow_slowly(scheduler, publisher) && now_ms >= scheduler->slow_loan_ms);
}

static void set_loan(struct scheduler *scheduler, struct delivery_publisher *publisher,
                     size_t bytes)
{
    size_t risked = publisher->responsive ? 0 : bytes;
    assert(publisher->promised_bytes <= bytes);
    assert(publisher->borrowed_bytes <= scheduler->borrowed_bytes);
    assert(publisher->risked_bytes <= scheduler->risked_bytes);
    if (bytes < publisher->borrowed_bytes || risked < publisher->risked_bytes)
        scheduler_lend_soon(scheduler);
    scheduler->borrowed_bytes += bytes - publisher->borrowed_bytes;
    scheduler->risked_bytes += risked - publisher->risked_bytes;
    publisher->borrowed_bytes = bytes;
    publisher->risked_bytes = risked;
}

bool scheduler_borrow(struct scheduler *scheduler, struct delivery_publisher *publisher,
                      size_t bytes, uint64_t now_ms)
{
    if (!may_borrow(scheduler, publisher, now_ms))
        return false;
    if (!may_borrow_now(scheduler, publisher))
        scheduler->slow_loan_ms = now_ms + bytes / SLOW_BYTES_A_MS;
    set_loan(scheduler, publisher, publisher->borrowed_bytes + bytes);
    return true;
}

void scheduler_repay(struct scheduler *scheduler, struct delivery_publisher *publisher,
                     size_t held_bytes)
{
    size_t needed = held_bytes + publisher->promised_bytes;
    set_loan(scheduler, publisher, MIN(publisher->borrowed_bytes, needed));
}

/* ---- Reads that wait ---- */

static void drop(struct scheduler *scheduler, struct waiting_read *waiting)
{
    TAILQ_REMOVE(&scheduler->waiting_reads, waiting, link);
    delivery_read_close(&waiting->read);
    free(waiting);
}

void scheduler_drop_reads(struct scheduler *scheduler, uint32_t publisher_id,
                          const struct delivery_read *replacement)
{
    struct waiting_read *next = TAILQ_FIRST(&scheduler->waiting_reads);
    while (next != NULL) {
        struct waiting_read *waiting = next;
        const struct delivery_read *read = &waiting->read;
        next = TAILQ_NEXT(waiting, link);
        if ((publisher_id == 0 || read->publisher_id == publisher_id) &&
            (replacement == NULL ||
             (read->kind == replacement->kind && read->key == replacement->key)))
            drop(scheduler, waiting);
    }
}

static size_t bytes_of(const struct delivery_read *read)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < read->item_count; i++)
        bytes += read->items[i].message.payload.length + read->items[i].message.attributes.length;
    return bytes;
}

bool scheduler_affords_read(struct scheduler *scheduler, struct delivery_publisher *publisher,
                            const struct delivery_read *read, uint64_t now_ms)
{
    size_t allowance = scheduler_allowance(scheduler, publisher);
    size_t bytes = bytes_of(read);
    if (read->loan != 0 || scheduler_fits(bytes, allowance))
        return true;
    /* The others have taken memory since it began. */
    bool may_be_shorter =
        read->kind != READ_OPEN && read->item_count > 1 && read->bytes > allowance;
    if (!may_be_shorter && scheduler_borrow(scheduler, publisher, bytes, now_ms))
        return true;
    struct delivery_read again = delivery_read_again(read);
    again.bytes = allowance;
    if (may_be_shorter) {
        scheduler->port.read(scheduler->port.context, &again);
        return false;
    }
    struct waiting_read *waiting = memory_new(sizeof *waiting);
    waiting->read = again;
    waiting->read.loan = bytes;
    TAILQ_INSERT_TAIL(&scheduler->waiting_reads, waiting, link);
    scheduler_lend_soon(scheduler);
    return false;
}

/* Returns the read whose turn it is, or NULL. Notes when another one can have a slow loan. */
static struct waiting_read *next_read(struct scheduler *scheduler, uint64_t now_ms)
{
    struct waiting_read *best = NULL, *each;
    uint64_t best_ms = 0;
    scheduler->lend_ms = 0;
    TAILQ_FOREACH(each, &scheduler->waiting_reads, link)
    {
        const struct delivery_publisher *publisher =
            table_get(&scheduler->publishers, each->read.publisher_id);
        if (!may_borrow(scheduler, publisher, now_ms)) {
            if (may_borrow_slowly(scheduler, publisher))
                scheduler->lend_ms = scheduler->slow_loan_ms;
        } else if (best == NULL || (!scheduler->lends_in_order && publisher->alive_ms > best_ms)) {
            best = each;
            best_ms = publisher->alive_ms;
        }
    }
    return best;
}

void scheduler_lend(struct scheduler *scheduler, uint64_t now_ms)
{
    struct waiting_read *waiting;
    if (scheduler->lend_ms == 0 || now_ms < scheduler->lend_ms)
        return;
    while ((waiting = next_read(scheduler, now_ms)) != NULL) {
        struct delivery_publisher *publisher =
            table_get(&scheduler->publishers, waiting->read.publisher_id);
        (void)scheduler_borrow(scheduler, publisher, waiting->read.loan, now_ms);
        scheduler->lends_in_order = !scheduler->lends_in_order;
        publisher->promised_bytes += waiting->read.loan;
        TAILQ_REMOVE(&scheduler->waiting_reads, waiting, link);
        scheduler->port.read(scheduler->port.context, &waiting->read);
        free(waiting);
    }
}
