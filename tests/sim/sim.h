/* sim.h - one run of the simulated world, from one seed. */
#ifndef POSTOFFICE_TESTS_SIM_SIM_H
#define POSTOFFICE_TESTS_SIM_SIM_H

#include "link_centre.h"
#include "mutants.h"
#include "storage/model/command.h"

#include <stdint.h>

struct sim_options {
    uint64_t seed;
    unsigned nodes;      /* 1 to 5 at the start. */
    bool members_change; /* The membership changes. */
    enum mutant mutant;
    bool trace;            /* Prints every event to standard output. */
    const char *directory; /* For the stores. */
    struct link *link;     /* The world is one side of it (link.h); NULL: it is alone. */
    bool is_centre;
    /* Of a centre: who gets its answers, and the commands of links that it has carried out. */
    link_answered *answered;
    void (*stored)(struct world *centre, const struct command *command);
    bool pulls;       /* Most targets are pull:// (pullers.h). */
    bool batches;     /* Publishers have the option `batch` (batches.h). */
    bool compresses;  /* Leaders pack messages into blocks. */
    bool collapses;   /* Most ordered publishers have collapse_seconds. */
    bool is_scene;    /* A script gives all orders (scenes.h). */
    bool has_secrets; /* Secrets are encrypted with keys that change (secrets.h). */
};

/* Counters for the summary. */
#define SIM_TOTALS(X)                                                                              \
    X(events, "events")                                                                            \
    X(simulated_ms, "simulated ms")                                                                \
    X(elections, "elections")                                                                      \
    X(crashes, "crashes")                                                                          \
    X(all_crashed, "crashes of all at once")                                                       \
    X(pauses, "pauses of a process")                                                               \
    X(suspended, "of these with a clock that stops")                                               \
    X(partitions, "partitions")                                                                    \
    X(one_way, "of these one-way")                                                                 \
    X(closing, "of these that close connections")                                                  \
    X(resigned, "leaders whose entries reached no majority")                                       \
    X(stalls, "disks stalled or slow")                                                             \
    X(failures, "disks failed")                                                                    \
    X(handovers, "handovers begun")                                                                \
    X(handed_over, "handovers drained and taken")                                                  \
    X(memberships, "memberships restated")                                                         \
    X(raised, "feature levels raised")                                                             \
    X(rotated, "keys for secrets chosen")                                                          \
    X(resealed, "records resealed")                                                                \
    X(emptied, "volumes lost")                                                                     \
    X(damaged, "disks damaged")                                                                    \
    X(found, "of these found")                                                                     \
    X(added, "members added")                                                                      \
    X(removed, "members removed")                                                                  \
    X(told, "of these that heard of it by themselves")                                             \
    X(returned, "of these that came back")                                                         \
    X(moved, "members at another address")                                                         \
    X(mistyped, "ids mistyped")                                                                    \
    X(rebuilt, "members built from a snapshot")                                                    \
    X(copies_broken, "snapshots interrupted")                                                      \
    X(entries, "entries committed")                                                                \
    X(pipelined, "entries submitted while another was in flight")                                  \
    X(forgotten, "entries forgotten")                                                              \
    X(messages, "messages stored")                                                                 \
    X(acknowledged, "messages acknowledged")                                                       \
    X(replayed, "idempotent replays")                                                              \
    X(unknown, "unknown outcomes")                                                                 \
    X(takeovers, "takeovers")                                                                      \
    X(doubted, "deliveries put in doubt")                                                          \
    X(deliveries, "deliveries")                                                                    \
    X(filtered, "messages that a filter left out")                                                 \
    X(superseded, "of these that a later message superseded")                                      \
    X(parked, "messages parked behind a key")                                                      \
    X(dead, "dead letters")                                                                        \
    X(ambiguous, "ambiguous by a timeout")                                                         \
    X(uncounted, "attempts that did not count")                                                    \
    X(stale, "requests on connections that were being closed")                                     \
    X(held, "answers with Retry-After")                                                            \
    X(circuits, "circuits opened, or failed probes")                                               \
    X(updates, "publishers changed")                                                               \
    X(decided, "messages to be sent once more")                                                    \
    X(replay_steps, "steps of replays")                                                            \
    X(matched, "messages that they have matched")                                                  \
    X(swept, "messages that they have discarded")                                                  \
    X(replays_sent, "requests of replays")                                                         \
    X(dropped, "deliveries dropped by a full topic")                                               \
    X(let_go, "messages removed, by retention or with their topic")                                \
    X(deleted, "publishers deleted")                                                               \
    X(topics_deleted, "topics deleted")                                                            \
    X(released, "scheduled messages released")                                                     \
    X(unscheduled, "scheduled messages discarded")                                                 \
    X(swept_scheduled, "scheduled messages that discards of many have taken")                      \
    X(stopped, "open deliveries discarded")                                                        \
    X(arrived_stopped, "of these that ended as delivered")                                         \
    X(unstopped, "of these whose stop was undone")                                                 \
    X(attempts, "messages sent to receivers")                                                      \
    X(deferred, "messages that went back to wait for their URLs")                                  \
    X(batched, "messages that followed another in its request")                                    \
    X(split, "batches that were rejected")                                                         \
    X(fetched, "requests that polls have fetched")                                                 \
    X(sleeps, "pullers that fell asleep")                                                          \
    X(marked, "requests marked as maybe duplicate")                                                \
    X(duplicates, "duplicates that were marked")                                                   \
    X(linked, "messages that links have brought")                                                  \
    X(comparisons, "comparisons with the naive model")

struct sim_totals {
#define X(name, text) uint64_t name;
    SIM_TOTALS(X)
#undef X
};

struct sim_result {
    char violation[300]; /* Empty: none. */
    uint64_t violation_ms;
    uint64_t hash; /* Of all events. Equal runs have equal hashes. */
    struct sim_totals totals;
};

void sim_run(const struct sim_options *options, struct sim_result *ret);

/* A script (scripts.c) runs the same world on a fixed schedule that random faults would not reach.
 * sim_script_named() returns NULL for an unknown name. */
typedef void sim_script(const struct sim_options *options, struct sim_result *ret);
sim_script *sim_script_named(const char *name);

struct sim_script_row {
    const char *name; /* NULL ends the table. */
    sim_script *run;
    unsigned seeds; /* How many its test runs. */
};
extern const struct sim_script_row sim_scripts[];

#endif
