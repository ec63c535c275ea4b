/* operator.h - a random operator. It creates, changes, pauses, resumes and deletes topics and
 * publishers, retries or discards deliveries, and starts and cancels replays. Once the faults have
 * ended, it resumes what is paused and decides on what would wait for ever. */
#ifndef POSTOFFICE_TESTS_SIM_OPERATOR_H
#define POSTOFFICE_TESTS_SIM_OPERATOR_H

#include "clients.h"

/* The early publishers start at the oldest message, later ones after the newest. */
enum { OPERATOR_TOPICS = 2, OPERATOR_EARLY = 4 };

/* Draws the next action. Returns false if there is none now. */
bool operator_begin(struct client *client);
void operator_encode(struct node *node, const struct client *client, uint32_t topic_id,
                     struct encoder *out);
/* Checks the effect of an action that was acknowledged. */
void operator_check(const struct client *client);
/* Returns whether nothing waits for the operator. */
bool operator_is_done(const struct world *world, char *text, size_t size);

#endif
