/* secrets.h - the script `secrets`: all topics and publishers have a secret, and the operator keeps
 * rotating its key, or switches encryption off, by editing the nodes' files in any order.
 *
 * No node may lack a key that it needs, no secret may be plain in the log while the cluster has a key,
 * no reseal may change an option, and each request must have its publisher's secret. At the end all
 * records must have the last key. Without the script these functions do nothing. */
#ifndef POSTOFFICE_TESTS_SIM_SECRETS_H
#define POSTOFFICE_TESTS_SIM_SECRETS_H

#include "sim.h"
#include "src/leader/sealer.h"

struct node;
struct world;

struct node_secrets {
    unsigned edition; /* The edition of the file on its disk. */
    /* The rest ends with the process. */
    struct seal_keys keys;
    struct sealer sealer;
    unsigned agreeing; /* A bit for each node that has last reported this node's first key. */
};

sim_script secrets_run;
void secrets_start(struct world *world);
bool secrets_are_settled(const struct world *world, char *text, size_t size);

/* Reads the file. Call it before the store is opened. */
void secrets_boot(struct node *node);
void secrets_hear(struct node *node, const struct node *other);
/* Call it periodically on the leader. */
void secrets_tick(struct node *node);

/* These give new options a secret, and seal them. */
void secrets_add_to_topic(struct node *node, struct topic_options *options, struct arena *arena);
void secrets_add_to_publisher(struct node *node, struct publisher_options *options,
                              struct arena *arena);

/* Checks and opens a command, before the catalog takes it. */
void secrets_open(struct node *node, struct applied *applied, struct arena *arena);
void secrets_check_request(struct node *node, const struct publisher_options *options);

#endif
