/* cluster_home.h - the directory of a node's Raft state: whether its parts
 * belong together, and how it is founded.
 *
 *     directory/vote    who this node is, term and vote
 *     directory/log/    segments
 *
 * A new node writes the vote file first, marked as founding; then the log with
 * its first entry, the membership of itself alone; then the mark is taken
 * away. A crash on the way leaves the mark, and the next start begins again.
 * The first members of a cluster of several write the vote file with a nonce
 * and wait, marked as founding, until cluster_home_found() (founding.h). While
 * the mark is there nothing was stored, so that a later start may bring another
 * node id or other first members.
 * A node that is none of the first members waits with a nonce, too, until another
 * member gives it a state (door.h, src/home/install.h).
 * Without the mark both must be there: one without the other means that
 * acknowledged state was lost.
 * Thread: the opener; it waits for the disk. */
#ifndef POSTOFFICE_RAFT_CLUSTER_HOME_H
#define POSTOFFICE_RAFT_CLUSTER_HOME_H

#include "base/codec.h"
#include "raft/cluster.h"
#include "raft/entry.h"
#include "raft/vote.h"

#include <stddef.h>

struct cluster_home {
    int directory; /* -1: not open, as the next one. */
    int log_directory;
    struct vote_file *vote_file;
    struct vote vote;
    /* For cluster_home_found(), unless one of the next two is true. There is no
     * log, or none that counts. */
    bool waiting;
    bool joins;   /* It is to be taken in by a cluster that others have. */
    bool removed; /* It was a member. */
};

struct cluster_home_options {
    const char *directory;
    uint32_t node_id;
    const char *address;
    uint64_t segment_bytes;
    uint64_t applied_index;
    const char *home; /* What people call the directory. */
    /* Borrowed until close: more than one: the first members. */
    const struct cluster_address *members;
    size_t members_count;
    bool needs_members; /* A cluster of one is founded only when named. */
    bool joins; /* Unless it is one of `members`: it founds nothing, and waits
                 * to be taken in. The same when the list names only others. */
    bool lost;  /* As in cluster_options. */
};

/* Errors: as cluster_open(). On failure nothing is left to close. */
int cluster_home_open(const struct cluster_home_options *options,
                      struct cluster_home *ret, struct error *error);
/* Makes the log of a node that waits, under `vote.log_id`, which all first members
 * have agreed on. After an error the next start waits again.
 * Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_home_found(struct cluster_home *home,
                       const struct cluster_home_options *options,
                       struct error *error);
void cluster_home_close(struct cluster_home *home);

/* The Raft id of a node that waits to be taken in: a life that nobody has had. It
 * lasts as long as its vote file. */
uint64_t cluster_home_newcomer(const struct cluster_home *home);
/* The first members have begun without this one, or with an earlier life of it:
 * from now on it joins. Waits for the disk, which a node without a cluster can
 * afford on its loop. Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_home_join(struct cluster_home *home, struct error *error);

/* What a copy of the state begins with: the log's id, and where it stands. */
void cluster_origin_encode(struct encoder *out, uint64_t log_id,
                           const struct log_base *base);
/* `index` is what the state holds. The configuration is a new buffer. Errors:
 * ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
int cluster_origin_decode(struct slice bytes, uint64_t index,
                          uint64_t *ret_log_id, struct log_base *ret_base);

/* A node that goes on from a state that it was given. */
struct cluster_home_seed {
    struct vote vote;       /* Its stage does not matter. */
    struct log_base base;   /* Behind the last entry that the state holds. */
    uint64_t segment_bytes; /* 0: the default. */
};
/* Makes vote file and log in a directory that has none, durably. Creates the
 * directory; its parent must exist. Errors: ERR_IO, ERR_NO_SPACE. */
int cluster_home_make(const char *directory,
                      const struct cluster_home_seed *seed,
                      struct error *error);

/* Encodes the configuration of a cluster that has this voter alone. NULL: no
 * memory. */
struct buffer *cluster_home_alone(uint64_t raft_id, const char *address);

#endif
