/* members.h - membership faults: machines are added, removed, moved or emptied, and one has a
 * mistyped id.
 *
 * Like a careful operator, it takes away nothing that the others need: in every configuration that
 * some log has, a majority of the voters stays healthy. */
#ifndef POSTOFFICE_TESTS_SIM_MEMBERS_H
#define POSTOFFICE_TESTS_SIM_MEMBERS_H

#include <stddef.h>

struct node;
struct world;

void members_start(struct world *world);
/* Completes the changes in progress, so that no member is missing. */
void members_heal(struct world *world);
/* Returns whether the configuration has the expected members, all as voters. */
bool members_are_settled(const struct world *world, char *text, size_t size);

/* Returns whether the cluster can do without this machine's volume. */
bool members_can_lose(const struct world *world, const struct node *node);
/* Starts another machine, which asks to join. */
struct node *members_add(struct world *world);
/* Plays an operator who reads why an empty machine is refused, and removes the dead member. */
void members_refused(struct node *node);
/* Makes the machine return later with an empty volume. */
void members_empty(struct node *node);

#endif
