/* link_centre.h - the work of src/api/service_link.c in a simulated centre, without I/O. */
#ifndef POSTOFFICE_TESTS_SIM_LINK_CENTRE_H
#define POSTOFFICE_TESTS_SIM_LINK_CENTRE_H

#include "src/delivery/common/target.h"
#include "storage/model/link_mark.h"

struct node;
struct world;

/* Gets the answer to the request with this number, which is the `beat_seconds` of its head. */
typedef void link_answered(struct world *centre, uint32_t number, uint16_t status,
                           struct link_answer answer);

/* Returns a node that takes itself for the leader, or NULL. */
struct node *link_centre_leader(struct world *centre);
/* Takes a request at that node, and answers by the world's `options.answered`, unless the node ends.
 * It makes a missing topic, and answers 404. */
void link_centre_take(struct node *node, const struct link_arrival *arrival);

#endif
