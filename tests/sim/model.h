/* model.h - feeds the log's commands to the naive model of the storage tests, as the first node
 * applies them. Idempotency keys are left out: the ledger checks them itself. */
#ifndef POSTOFFICE_TESTS_SIM_MODEL_H
#define POSTOFFICE_TESTS_SIM_MODEL_H

#include "storage/model/command.h"
#include "storage/query/query.h"

struct model;

struct model *model_new(void);
void model_free(struct model *model);

/* Returns false if the model has another result. */
bool model_apply(struct model *model, const struct command *command,
                 const struct command_result *result);
/* Returns false, with a text, if the store differs from the model. `deep` compares every message,
 * otherwise a few. */
bool model_equals(struct model *model, struct view *view, bool deep, uint64_t *random, char *text,
                  size_t size);
/* Does the same for all counters, which need no view. */
bool model_counts(const struct model *model, const struct store *store, char *text, size_t size);
/* Returns false if anything deleted or expired is left. */
bool model_nothing_left(const struct model *model, struct view *view, char *text, size_t size);

/* The model's state of a message at a publisher. */
enum model_state {
    MODEL_UNSEEN, /* Not examined yet. */
    MODEL_FILTERED,
    MODEL_PARKED,
    MODEL_OPEN,
    MODEL_WAITING,
    MODEL_AMBIGUOUS,
    MODEL_DEAD,
    MODEL_DISCARDED,
    MODEL_DELIVERED,
};
struct model_delivery {
    enum model_state state;
    bool ordered; /* It holds its place in the ordering, or did. */
    bool doubt;
    bool cancelled; /* Its message is. */
    uint32_t used;  /* Attempts since the last decision. */
    uint32_t holds;
    bool is_stopped;    /* It is open, and discarded. */
    uint64_t marked_ms; /* The last change of that. */
    uint64_t reverted_ms;
    bool revertible; /* A cancel of its replay brings its former state back. */
    uint32_t replay_id;
    uint64_t revived_ms; /* The start of that replay if it found a dead letter; otherwise 0. */
    uint64_t due_ms;
    uint64_t since_ms; /* When it entered this state, by the log's clock. */
};
struct model_delivery model_delivery(const struct model *model, uint32_t publisher_id,
                                     uint64_t position);
/* What a user sees of a message at a publisher. A stopped delivery counts as discarded. */
struct model_shown {
    bool exists;
    bool is_open;
    bool is_cancelled; /* Its message is. */
    enum delivery_state state;
};
struct model_shown model_shown(const struct model *model, uint32_t publisher_id, uint64_t id);
/* Returns the id of the message at a position; 0: none. */
uint64_t model_id_at(const struct model *model, uint64_t position);
/* Returns a message's position; 0: none yet. */
uint64_t model_position(const struct model *model, uint64_t id);
bool model_has_level_15(const struct model *model);
bool model_is_gone(const struct model *model, uint64_t id);
/* Returns a message that has outlived its topic's retention by that much; 0: none. */
uint64_t model_expired(const struct model *model, uint64_t longer_ms);
/* Returns when the message at this position arrived, or was due. */
uint64_t model_due_ms(const struct model *model, uint64_t position);
/* Returns a message that is due by that time and has no position; 0: none. */
uint64_t model_scheduled(const struct model *model, uint64_t due_by_ms);
/* Returns 0 if no replay runs. */
uint32_t model_running_replay(const struct model *model);
bool model_replay_runs(const struct model *model, uint32_t replay_id);
uint32_t model_replays(const struct model *model);
/* Returns whether the message had not had its turn when a replay that sends began. */
bool model_replay_is_ahead(const struct model *model, uint32_t replay_id, uint64_t position);

#endif
