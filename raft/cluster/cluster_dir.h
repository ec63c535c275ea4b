/* cluster_dir.h - the directory with a node's Raft state.
 *
 *     directory/vote    identity, term and vote
 *     directory/log/    segments
 *
 * A new node writes the vote file first, as VOTE_EMPTY; then the log, whose first entry lists the
 * initial members; then VOTE_SERVING. After a crash in between, the next start begins again. A node
 * that bootstraps with others, or joins, stays VOTE_EMPTY and has a nonce. Nothing is stored yet,
 * so a later start may bring another node id or another list. With VOTE_SERVING both parts must
 * exist: otherwise acknowledged state was lost.
 * Thread: one at a time; it waits for the disk. */
#ifndef POSTOFFICE_RAFT_CLUSTER_DIR_H
#define POSTOFFICE_RAFT_CLUSTER_DIR_H

#include "base/codec.h"
#include "raft/cluster/cluster.h"
#include "raft/core/entry.h"
#include "raft/log/vote.h"

struct cluster_dir {
    int directory; /* The directory's descriptor. It and `log_directory` are -1 while not open. */
    int log_directory;
    struct vote_file *vote_file;
    struct vote vote;
};

/* Opens the directory and says in which state the node starts. Creates the log of a node that
 * starts alone. Errors: as cluster_open(). Close *ret after an error, too. */
int cluster_dir_open(const struct cluster_options *options, struct cluster_dir *ret,
                     enum member_state *ret_state, struct error *error);
/* Creates the log with the id `vote.log_id`. Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_dir_create_log(struct cluster_dir *dir, const struct cluster_options *options,
                           struct error *error);
void cluster_dir_close(struct cluster_dir *dir);

/* Returns the node's address among the initial members, or NULL. */
const char *cluster_listed_address(const struct cluster_options *options, uint32_t node_id);

/* Returns the Raft id under which an empty node joins. The id's incarnation (membership.h) is
 * derived from the nonce in the vote file. */
uint64_t cluster_dir_joining_id(const struct cluster_dir *dir);
/* Gives an empty node a new nonce, and so a new Raft id. It waits for the disk, which a node
 * without a log can afford even on its loop. Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_dir_renew_nonce(struct cluster_dir *dir, struct error *error);

/* Records that the node was removed, so that it next starts in MEMBER_REMOVED. The directory must
 * be closed. */
int cluster_dir_mark_removed(const char *directory, struct error *error);

/* Encodes the metadata with which a snapshot begins: the log's id, and the base from which the log
 * continues. */
void snapshot_meta_encode(struct encoder *out, uint64_t log_id, const struct log_base *base);
/* Decodes a snapshot's metadata. `index` is the snapshot's last entry. The configuration in
 * *ret_base is a new buffer. Errors: ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
int snapshot_meta_decode(struct slice bytes, uint64_t index, uint64_t *ret_log_id,
                         struct log_base *ret_base);

/* The Raft state of a node that starts from a snapshot or a backup. */
struct cluster_dir_seed {
    struct vote vote;       /* The content of the vote file. Its `stage` is ignored. */
    struct log_base base;   /* The last entry that the store holds. */
    uint64_t segment_bytes; /* The size of the log's segments; 0: the default. */
};
/* Creates the directory with a vote file and an empty log, durably. Its parent must exist.
 * Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_dir_create(const char *directory, const struct cluster_dir_seed *seed,
                       struct error *error);

/* Encodes a configuration with this one voter. Returns NULL if there is no memory. */
struct buffer *cluster_single_configuration(uint64_t raft_id, const char *address);

#endif
