/* network.h - what members say to each other: late, lost, doubled, out of
 * order, and not at all where a link is cut, which may be in one direction
 * only. Entries travel by reference. */
#ifndef POSTOFFICE_TESTS_SIM_NETWORK_H
#define POSTOFFICE_TESTS_SIM_NETWORK_H

#include "raft/bootstrap.h"
#include "raft/frame.h"

struct node;
struct world;

enum {
    MEMBERS_MAX = 5, /* Machines with node ids 1 to 5. */
    NODES_MAX,       /* And one that says that it is another. */
};

/* What of Raft's messages gets through; for scripts. */
enum pass { PASS_ALL, PASS_VOTES, PASS_NO_ENTRIES };

struct network {
    bool cut[NODES_MAX][NODES_MAX];       /* [from][to] */
    enum pass pass[NODES_MAX][NODES_MAX]; /* The same. */
    bool no_copies;                       /* Of the state. */
    bool silent;   /* No sender notices that something does not arrive. */
    uint64_t loss; /* Per thousand. */
    uint64_t doubled;
    uint64_t late;
};

/* An effect of the replica's; raft/sender.c sends entries. It goes to where the sender's
 * configuration has the member, and only reaches that very life of it. */
void network_send(struct node *from, const struct raft_message *message,
                  const struct frame_stamp *stamp);
/* Reads entries back from the disk for those who lack them. */
void network_read(struct node *from);
void network_state(struct node *from, unsigned to,
                   const uint8_t statement[BOOTSTRAP_MESSAGE_BYTES]);

#endif
