/* faults.h - injects random faults until the world heals. */
#ifndef POSTOFFICE_TESTS_SIM_FAULTS_H
#define POSTOFFICE_TESTS_SIM_FAULTS_H

#include <stdint.h>

struct world;

/* Chooses the run's severity, and schedules the first fault. */
void faults_start(struct world *world);
/* Makes the leader submit a CHANGE that restates the same members. */
void faults_restate_members(struct world *world);

#endif
