/* link.h - two worlds, a site and a centre, and the line between them. Both have all their faults.
 * Some publishers of the site are links, on which its operator works as on any other. The line
 * loses, delays and doubles requests, and loses answers. What must hold:
 *
 *   - a message counts as delivered only if the centre has stored it, and once for each replay;
 *   - no message is stored twice without the mark of a possible duplicate;
 *   - it is stored twice, or after a later one, only if it was retried or replayed, or its site has
 *     insisted.
 *
 * At the end the centre loses messages: link_loss.c. */
#ifndef POSTOFFICE_TESTS_SIM_LINK_H
#define POSTOFFICE_TESTS_SIM_LINK_H

#include "sim.h"
#include "src/delivery/common/target.h"
#include "storage/model/command.h"

struct node;
struct world;

sim_script link_run;
sim_script link_copies_run;    /* link_copies.c */
sim_script link_both_ways_run; /* link_both_ways.c */

/* Returns whether the publisher with this id is a link. */
bool link_is_publisher(const struct world *world, uint32_t id);
/* Returns whether the centre was set back or reinstalled. */
bool link_has_lost(const struct world *centre);
/* Takes a message of a request from a node of the site. */
void link_send(struct node *node, const struct delivery_send *send);

#endif
