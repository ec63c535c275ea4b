/* scripts.h - what the files of scripts share. Each act_ function gets a calm world. */
#ifndef POSTOFFICE_TESTS_SIM_SCRIPTS_H
#define POSTOFFICE_TESTS_SIM_SCRIPTS_H

#include "world.h"

void run_for(struct world *world, uint64_t ms);
/* Returns the leader of the highest term, or NULL. */
struct node *leader_of(struct world *world);
/* Counts from 0. */
struct node *follower_of(struct world *world, unsigned number);
void cut_both(struct world *world, const struct node *a, const struct node *b, bool is_cut);
/* Ends the faults, lets all settle, checks the end, and frees the world. */
void close_calm(struct world *world);

/* ---- scripts_failover.c ---- */

void act_dead_leader(struct world *world);
void act_closed_leader(struct world *world);
void act_silent_leader(struct world *world);
void act_blocked_leader(struct world *world);
void act_needed_leader(struct world *world);
void act_slow_votes(struct world *world);
void act_lonely_candidate(struct world *world);

#endif
