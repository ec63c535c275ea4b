/* network.h - messages between members. They may be late, lost, duplicated or reordered, and a link
 * may be cut in one direction or both. Entries travel by reference. */
#ifndef POSTOFFICE_TESTS_SIM_NETWORK_H
#define POSTOFFICE_TESTS_SIM_NETWORK_H

#include "raft/cluster/bootstrap.h"
#include "raft/core/replica.h"

struct node;
struct world;

enum {
    MEMBERS_MAX = 5, /* Machines with node ids 1 to 5. */
    NODES_MAX,       /* One more has a mistyped id. */
};

/* Which Raft messages get through. */
enum pass { PASS_ALL, PASS_VOTES, PASS_NO_ENTRIES };

struct network {
    bool cut[NODES_MAX][NODES_MAX];       /* [from][to] */
    enum pass pass[NODES_MAX][NODES_MAX]; /* [from][to] */
    bool closed[NODES_MAX][NODES_MAX];    /* The cut has closed the sender's connection. */
    bool no_copies;                       /* Snapshots do not get through. */
    bool silent;                          /* Senders do not notice losses. */
    uint64_t loss;                        /* Per thousand. */
    uint64_t doubled;
    uint64_t late;
    uint64_t transit_until_ms[NODES_MAX][NODES_MAX]; /* When the last entries arrive. */
};

/* Sends a replica's message; raft/cluster/sender.c sends the entries. It goes to the address in the
 * sender's configuration, and reaches only that incarnation. */
void network_send(struct node *from, const struct raft_message *message,
                  const struct frame_stamp *stamp);
/* Returns the path from a node to a member, for replica_watch_paths(). */
enum replica_path network_path(void *from, uint64_t raft_id);
/* Wakes all processes, since a connection has closed. */
void network_announce_close(struct world *world);
/* Reads entries from disk for the members that lack them. */
void network_read(struct node *from);
void network_send_bootstrap(struct node *from, unsigned to,
                            const uint8_t bootstrap_message[BOOTSTRAP_MESSAGE_BYTES]);

#endif
