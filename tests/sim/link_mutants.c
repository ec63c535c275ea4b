/* Rules of links that can be switched off, as in deliveries.c. */
#include "mutants.h"

#include "storage/apply/apply.h"
#include "storage/query/link_intake.h"
#include "storage/tables/tombstone.h"

bool __real_link_judge(struct link_mark *mark, const struct link_arrival *arrival,
                       const struct link_centre *centre, struct link_past others,
                       struct encoder *memory, enum link_verdict *ret_verdicts);
bool __wrap_link_judge(struct link_mark *mark, const struct link_arrival *arrival,
                       const struct link_centre *centre, struct link_past others,
                       struct encoder *memory, enum link_verdict *ret_verdicts);
bool __wrap_link_judge(struct link_mark *mark, const struct link_arrival *arrival,
                       const struct link_centre *centre, struct link_past others,
                       struct encoder *memory, enum link_verdict *ret_verdicts)
{
    struct link_arrival mistaken = *arrival;
    uint64_t reached = mark->reached;
    mistaken.head.rewinds |= mutant_now == MUTANT_LINK_TAKES_OLD;
    if (mutant_now == MUTANT_LINK_NO_SIBLINGS)
        others = (struct link_past){0};
    if (mutant_now == MUTANT_LINK_FORGETS_PAST)
        mark->before.published_ms = 0;
    bool is_taken = __real_link_judge(mark, &mistaken, centre, others, memory, ret_verdicts);
    for (uint32_t i = 0; is_taken && i < arrival->count; i++) {
        if (mutant_now == MUTANT_LINK_REPEATS && ret_verdicts[i] == LINK_SKIP)
            ret_verdicts[i] = LINK_STORE_MARKED;
        if (mutant_now == MUTANT_LINK_BY_POSITION && arrival->lines[i].position <= reached)
            ret_verdicts[i] = LINK_SKIP;
    }
    return is_taken;
}

int __real_link_apply(struct store *store, const struct command *command, apply_function *function,
                      struct command_result *result, struct error *error);
int __wrap_link_apply(struct store *store, const struct command *command, apply_function *function,
                      struct command_result *result, struct error *error);
int __wrap_link_apply(struct store *store, const struct command *command, apply_function *function,
                      struct command_result *result, struct error *error)
{
    int rc = __real_link_apply(store, command, function, result, error);
    if (rc != 0 || result->code != ERR_STALE || mutant_now != MUTANT_LINK_STALE_MARK)
        return rc;
    result->code = 0;
    return function(store, command, result, error);
}

bool __real_link_turns_begin(struct link_turns *turns, const struct link_key *key,
                             const struct link_head *head, uint64_t number);
bool __wrap_link_turns_begin(struct link_turns *turns, const struct link_key *key,
                             const struct link_head *head, uint64_t number);
bool __wrap_link_turns_begin(struct link_turns *turns, const struct link_key *key,
                             const struct link_head *head, uint64_t number)
{
    return mutant_now == MUTANT_LINK_NO_TURNS || __real_link_turns_begin(turns, key, head, number);
}

uint64_t __real_provenance_origin_space(uint64_t id_space, const struct message *message);
uint64_t __wrap_provenance_origin_space(uint64_t id_space, const struct message *message);
uint64_t __wrap_provenance_origin_space(uint64_t id_space, const struct message *message)
{
    return mutant_now == MUTANT_LINK_SHARES_IDS ? id_space
                                                : __real_provenance_origin_space(id_space, message);
}

uint64_t __real_id_space_hashed(uint64_t space, struct id_source source);
uint64_t __wrap_id_space_hashed(uint64_t space, struct id_source source);
uint64_t __wrap_id_space_hashed(uint64_t space, struct id_source source)
{
    return mutant_now == MUTANT_LINK_SHARES_IDS ? space : __real_id_space_hashed(space, source);
}

int __real_tombstones_add(struct transaction *transaction, struct encoder *scratch,
                          uint32_t topic_id, enum tombstone_cause cause,
                          const struct tombstone *all, uint32_t count, struct error *error);
int __wrap_tombstones_add(struct transaction *transaction, struct encoder *scratch,
                          uint32_t topic_id, enum tombstone_cause cause,
                          const struct tombstone *all, uint32_t count, struct error *error);
int __wrap_tombstones_add(struct transaction *transaction, struct encoder *scratch,
                          uint32_t topic_id, enum tombstone_cause cause,
                          const struct tombstone *all, uint32_t count, struct error *error)
{
    if (mutant_now == MUTANT_LINK_FORGETS_ERASED ||
        (mutant_now == MUTANT_LINK_FORGETS_REMOVED && cause == TOMBSTONE_REMOVED))
        return 0;
    return __real_tombstones_add(transaction, scratch, topic_id, cause, all, count, error);
}

struct tombstone __real_tombstone_of(uint64_t id, const struct message *message);
struct tombstone __wrap_tombstone_of(uint64_t id, const struct message *message);
struct tombstone __wrap_tombstone_of(uint64_t id, const struct message *message)
{
    return mutant_now == MUTANT_LINK_TRUSTS_IDS ? (struct tombstone){id, id}
                                                : __real_tombstone_of(id, message);
}

bool __real_provenance_goes_round(const struct provenance *provenance, uint64_t place);
bool __wrap_provenance_goes_round(const struct provenance *provenance, uint64_t place);
bool __wrap_provenance_goes_round(const struct provenance *provenance, uint64_t place)
{
    return mutant_now != MUTANT_LINK_GOES_ROUND && __real_provenance_goes_round(provenance, place);
}
