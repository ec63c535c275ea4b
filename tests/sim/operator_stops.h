/* operator_stops.h - the operator in an incident. It stops messages where requests are open, and
 * sometimes changes its mind. */
#ifndef POSTOFFICE_TESTS_SIM_OPERATOR_STOPS_H
#define POSTOFFICE_TESTS_SIM_OPERATOR_STOPS_H

#include "clients.h"

/* The selectors of a discard of many messages, beside the client's filter. */
struct discard_spec {
    uint32_t states; /* Set of 1 << enum delivery_state; 0: the action is no such discard. */
    uint8_t key;     /* 0: any. */
    bool has_text;   /* It searches for the text that only payloads of the first kind have. */
};

/* Draws the action, or returns false. `may_replay` allows a replay or a discard of many messages. */
bool operator_stops_begin(struct client *client, bool may_replay);
/* Encodes a discard that it has drawn. Returns false for any other action. */
bool operator_stops_encode(struct node *node, const struct client *client, struct encoder *out);

#endif
