/* ledger_internal.h - what the ledger's files share: ledger.c (entries, messages), ledger_grants.c
 * (opening deliveries), ledger_delivery.c (outcomes, publishers, decisions), ledger_collapse.c,
 * ledger_replay.c and ledger_topics.c. */
#ifndef POSTOFFICE_TESTS_SIM_LEDGER_INTERNAL_H
#define POSTOFFICE_TESTS_SIM_LEDGER_INTERNAL_H

#include "world.h"

static inline struct track *track_of(struct world *world, uint32_t publisher_id, uint64_t position)
{
    return &world->ledger->tracks[publisher_id][position];
}

void ledger_close_track(struct world *world, uint32_t publisher_id, uint64_t position);
void ledger_record_grant(struct world *world, const struct command *command,
                         const struct entry *entry, struct arena *arena);
void ledger_record_unpark(struct world *world, const struct command *command,
                          const struct entry *entry, struct arena *arena);
/* Records that retries are now in flight (an INTENT command), or that deliveries in flight were
 * taken back (a WITHDRAW command). */
void ledger_record_positions(struct world *world, const struct command *command, uint64_t index,
                             struct arena *arena);
void ledger_delete_publisher(struct world *world, uint32_t id, uint64_t index);
/* Records which messages a full topic has removed to make room for a new one, and checks that it
 * was allowed to. */
void ledger_record_room(struct world *world);
/* Records an applied command about topics, retention or purging. Returns false for any other
 * command. */
bool ledger_record_topic(struct world *world, const struct command *command,
                         const struct command_result *result, uint64_t index);
/* Forgets that a message has reached its receiver, because it is to be sent again. The next arrival
 * then does not count as a duplicate. */
void ledger_send_again(struct world *world, uint32_t publisher_id, uint64_t position);
/* Checks what a grant or an unparking has done with a wanted message under collapse_seconds. Its
 * leader had applied the entry `seen`. */
void ledger_check_collapsed(struct world *world, uint32_t id, uint64_t position, uint64_t seen);
void ledger_check_skipped_retry(struct world *world, uint32_t id, uint64_t position);
void ledger_record_replay_start(struct world *world, const struct command *command,
                                const struct command_result *result);
void ledger_check_replay_step(struct world *world, const struct command *command,
                              const struct entry *entry, struct arena *arena);
void ledger_record_replay_step(struct world *world, const struct command *command,
                               const struct command_result *result, struct arena *arena);
/* Records an applied command about publishers or their deliveries. */
void ledger_record_delivery(struct world *world, const struct command *command,
                            const struct command_result *result, const struct entry *entry,
                            struct arena *arena);

#endif
