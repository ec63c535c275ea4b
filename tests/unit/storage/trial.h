/* trial.h - random commands: the store's, twice, and the naive model's.
 *
 * An operation encodes one command into the entry and notes what the naive model says its result
 * must be. */
#ifndef POSTOFFICE_TESTS_STORAGE_TRIAL_H
#define POSTOFFICE_TESTS_STORAGE_TRIAL_H

#include "naive.h"

enum {
    OPS_MAX = 4,
    LIST_MAX = 40,
};

struct trial {
    uint64_t random;
    struct naive *naive;
    struct fixture first;
    struct fixture second;
    struct encoder entry;
    struct encoder *kept; /* All entries, for the second store's crashes. */
    size_t kept_count;
    size_t kept_capacity;
    uint32_t crashes;
    struct command_result expected[OPS_MAX + 1]; /* A choice may add two commands. */
    bool any_result[OPS_MAX + 1];                /* Not modelled: any answer will do. */
    uint32_t expected_count;
    uint64_t now_ms;
    uint32_t level;  /* If set, it has this feature level, 5 or more, from its start to its end. */
    bool packs;      /* Steps of packing come at random places, ... */
    uint32_t packed; /* ... and so many have succeeded. */
    bool collapses;  /* Publishers get collapse_seconds. It needs `level` 12 or more. */
    char response[5000];
};

uint32_t trial_below(struct trial *trial, uint32_t limit);

/* One of all operations, by weight; it may find that it has nothing to do. */
void trial_do_any(struct trial *trial);
/* These always do something. */
void trial_do_messages(struct trial *trial);
void trial_do_topic(struct trial *trial);

void trial_open(struct trial *trial, uint64_t seed, enum naive_twist twist);
void trial_close(struct trial *trial);
/* The next entry. False: the naive model and the store differ, in these words; `deep` compares
 * more. */
bool trial_step(struct trial *trial, bool deep, char *words, size_t words_size);
/* Ends all purges in the first store. No step may follow. */
void trial_purge(struct trial *trial);

#endif
