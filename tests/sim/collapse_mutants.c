/* The rules by which a publisher skips messages, to be switched off. The linker redirects calls to
 * these functions. Only the scheduler's reads are affected, so that the ledger has to notice, and not the
 * comparison of explanations. */
#include "mutants.h"

#include "src/delivery/scheduler/delivery_read.h"
#include "storage/apply/apply.h"
#include "storage/query/successors.h"
#include "storage/tables/delivery_row.h"

static bool is_delivery_read; /* delivery_read_run() is running. */
static bool is_outcome;       /* apply_outcomes() is running. */

int __real_delivery_read_run(struct delivery_read *read, struct view *view, struct arena *arena,
                             struct error *error);
int __wrap_delivery_read_run(struct delivery_read *read, struct view *view, struct arena *arena,
                             struct error *error);
int __wrap_delivery_read_run(struct delivery_read *read, struct view *view, struct arena *arena,
                             struct error *error)
{
    struct filter *filter = read->filter;
    if (mutant_now == MUTANT_RETRY_UNFILTERED && read->kind == READ_DUE)
        read->filter = NULL;
    is_delivery_read = true;
    int rc = __real_delivery_read_run(read, view, arena, error);
    is_delivery_read = false;
    read->filter = filter;
    return rc;
}

int __real_successors_open(struct view *view, uint32_t publisher_id, uint64_t upto,
                           struct arena *arena, struct successors **ret, struct error *error);
int __wrap_successors_open(struct view *view, uint32_t publisher_id, uint64_t upto,
                           struct arena *arena, struct successors **ret, struct error *error);
int __wrap_successors_open(struct view *view, uint32_t publisher_id, uint64_t upto,
                           struct arena *arena, struct successors **ret, struct error *error)
{
    upto = mutant_now == MUTANT_ROUND_ENDLESS ? UINT64_MAX : upto;
    return __real_successors_open(view, publisher_id, upto, arena, ret, error);
}

uint64_t __real_successors_find(struct successors *successors, uint64_t position, struct slice key);
uint64_t __wrap_successors_find(struct successors *successors, uint64_t position, struct slice key);
uint64_t __wrap_successors_find(struct successors *successors, uint64_t position, struct slice key)
{
    enum mutant mutant = is_delivery_read && successors != NULL ? mutant_now : MUTANT_NONE;
    if (mutant == (key.length > 0 ? MUTANT_LAST_SKIPPED : MUTANT_KEYLESS_SKIPPED))
        return position + 1;
    return mutant == MUTANT_BACKLOG_UNCOLLAPSED ? 0
                                                : __real_successors_find(successors, position, key);
}

apply_function __real_apply_outcomes, __wrap_apply_outcomes;
int __wrap_apply_outcomes(struct store *store, const struct command *command,
                          struct command_result *result, struct error *error)
{
    is_outcome = true;
    int rc = __real_apply_outcomes(store, command, result, error);
    is_outcome = false;
    return rc;
}

int __real_delivery_row_delete(struct transaction *transaction, uint32_t publisher_id,
                               uint64_t position, struct error *error);
int __wrap_delivery_row_delete(struct transaction *transaction, uint32_t publisher_id,
                               uint64_t position, struct error *error);
int __wrap_delivery_row_delete(struct transaction *transaction, uint32_t publisher_id,
                               uint64_t position, struct error *error)
{
    return mutant_now == MUTANT_SUPERSEDED_STAYS && is_outcome
               ? 0
               : __real_delivery_row_delete(transaction, publisher_id, position, error);
}
