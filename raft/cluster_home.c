#include "raft/cluster_home.h"

#include "base/bounds.h"
#include "base/logger.h"
#include "raft/disk.h"
#include "raft/log.h"

#include <fcntl.h>
#include <inttypes.h>
#include <raft.h>
#include <sys/stat.h>
#include <unistd.h>

static const char log_name[] = "log";

/* The voters that a cluster begins with, in the same order everywhere. */
static int first_voters(const struct cluster_home_options *options,
                        const struct vote *vote,
                        struct raft_configuration *configuration)
{
    if (options->members_count <= 1)
        return raft_configuration_add(configuration, vote_raft_id(vote),
                                      options->address, RAFT_VOTER);
    int rc = 0;
    for (size_t i = 0; i < options->members_count && rc == 0; i++) {
        const struct cluster_address *member = &options->members[i];
        const struct vote its = {.node_id = member->node_id, .incarnation = 1};
        rc = raft_configuration_add(configuration, vote_raft_id(&its),
                                    member->address, RAFT_VOTER);
    }
    return rc;
}

/* Encodes a configuration; NULL: no memory. */
static struct buffer *encode(const struct raft_configuration *configuration)
{
    struct raft_buffer bytes = {0};
    if (raft_configuration_encode(configuration, &bytes) != 0)
        return NULL;
    struct buffer *payload = entry_copy(slice_of(bytes.base, bytes.len));
    raft_free(bytes.base);
    return payload;
}

struct buffer *cluster_home_alone(uint64_t raft_id, const char *address)
{
    struct raft_configuration configuration;
    struct buffer *bytes = NULL;
    raft_configuration_init(&configuration);
    if (raft_configuration_add(&configuration, raft_id, address, RAFT_VOTER) ==
        0)
        bytes = encode(&configuration);
    raft_configuration_close(&configuration);
    return bytes;
}

/* The first entry of every log: its members. */
static int first_entry(const struct cluster_home_options *options,
                       const struct vote *vote, struct entry *ret,
                       struct error *error)
{
    struct raft_configuration configuration;
    struct buffer *payload = NULL;
    raft_configuration_init(&configuration);
    int rc = first_voters(options, vote, &configuration);
    if (rc == 0)
        payload = encode(&configuration);
    raft_configuration_close(&configuration);
    if (payload == NULL)
        return error_set(error, ERR_NO_MEMORY, "found a cluster: %s",
                         raft_strerror(rc == 0 ? RAFT_NOMEM : rc));
    *ret = (struct entry){
        .index = 1,
        .term = 1,
        .checksum = entry_checksum(buffer_slice(payload)),
        .type = ENTRY_CHANGE,
        .payload = buffer_slice(payload),
        .buffer = payload,
    };
    return 0;
}

static int found_log(struct cluster_home *home,
                     const struct cluster_home_options *options,
                     struct error *error)
{
    struct entry entry = {0};
    int rc = first_entry(options, &home->vote, &entry, error);
    if (rc == 0)
        rc = log_create(home->log_directory, home->vote.log_id,
                        options->segment_bytes, &entry, 1, error);
    entry_unref(&entry);
    if (rc != 0)
        return rc;
    home->vote.stage = VOTE_SERVING;
    return vote_write(home->vote_file, &home->vote, error);
}

static bool is_listed(const struct cluster_home_options *options)
{
    for (size_t i = 0; i < options->members_count; i++)
        if (options->members[i].node_id == options->node_id)
            return true;
    return false;
}

static bool joins(const struct cluster_home_options *options)
{
    return options->lost || (!is_listed(options) &&
                             (options->joins || options->members_count > 0));
}

static bool founds_alone(const struct cluster_home_options *options)
{
    return !joins(options) && options->members_count <= 1;
}

/* Who founds a cluster is named; without a list it is a node alone, which one
 * that is to be one of several must not become only because nobody told it of
 * the others. */
static int check_named(const struct cluster_home_options *options,
                       struct error *error)
{
    if (options->members_count > 0 || joins(options) || !options->needs_members)
        return 0;
    return error_set(error, ERR_INVALID,
                     "%s is empty, and in Kubernetes a node founds no cluster "
                     "unasked: name all first members with --initial-cluster, "
                     "or for a single node itself: --initial-cluster %u=%.60s",
                     options->home, options->node_id, options->address);
}

static int found_vote(struct cluster_home *home,
                      const struct cluster_home_options *options,
                      struct error *error)
{
    bool alone = founds_alone(options);
    int rc = check_named(options, error);
    if (rc != 0)
        return rc;
    home->vote = (struct vote){
        .stage = VOTE_FOUNDING,
        .term = 1,
        .log_id = disk_random(),
        .node_id = options->node_id,
        .incarnation = 1,
        .nonce = alone ? 0 : disk_random() | 1,
    };
    if (alone)
        LOG_INFO("raft", "founding a cluster of this node alone",
                 FIELD_U64("node", options->node_id));
    return vote_create(home->directory, &home->vote, &home->vote_file, error);
}

static bool has_log_directory(const struct cluster_home *home)
{
    struct stat status;
    return fstatat(home->directory, log_name, &status, 0) == 0;
}

static int open_log_directory(struct cluster_home *home, bool create,
                              bool *ret_exists, struct error *error)
{
    int rc = disk_open_directory(home->directory, log_name, create,
                                 &home->log_directory, error);
    return rc == 0 ? log_exists(home->log_directory, ret_exists, error) : rc;
}

/* Without a vote file there must be nothing else. */
static int check_nothing(struct cluster_home *home,
                         const struct cluster_home_options *options,
                         struct error *error)
{
    bool exists = false;
    if (has_log_directory(home)) {
        int rc = open_log_directory(home, false, &exists, error);
        if (rc != 0)
            return rc;
        close(home->log_directory);
        home->log_directory = -1;
    }
    if (exists)
        return error_set(error, ERR_CORRUPT,
                         "there is a log in %s, but no vote file: how this "
                         "node has voted is unknown; rebuild it",
                         options->directory);
    if (options->applied_index > 0)
        return error_set(error, ERR_CORRUPT,
                         "the store holds entries up to %" PRIu64
                         ", but %s holds neither log nor vote file",
                         options->applied_index, options->directory);
    return 0;
}

static int check_vote(const struct cluster_home *home,
                      const struct cluster_home_options *options,
                      struct error *error)
{
    if (home->vote.stage < VOTE_FOUNDING || home->vote.stage > VOTE_REMOVED)
        return error_set(error, ERR_VERSION,
                         "the vote file says a state that this program does "
                         "not know");
    if (home->vote.stage != VOTE_FOUNDING &&
        home->vote.node_id != options->node_id)
        return error_set(error, ERR_CONFLICT,
                         "%s belongs to node %u, but this is node %u: give "
                         "--node-id %u, or this node's own --data-dir",
                         options->home, home->vote.node_id, options->node_id,
                         home->vote.node_id);
    return 0;
}

/* Follows settings that were corrected before anything was stored. The nonce
 * stays while there are other members: should they have founded their cluster
 * with it, this node can still follow once it is told the same as then. */
static int correct_vote(struct cluster_home *home,
                        const struct cluster_home_options *options,
                        struct error *error)
{
    struct vote *vote = &home->vote;
    bool alone = founds_alone(options);
    if (vote->nonce != 0 && options->members_count == 0 && !joins(options))
        return error_set(error, ERR_CONFLICT,
                         "%s waits for the other first members since an "
                         "earlier start: give --initial-cluster again; for a "
                         "cluster of this node alone let it name only this one",
                         options->home);
    if (vote->node_id == options->node_id && alone == (vote->nonce == 0))
        return 0;
    vote->node_id = options->node_id;
    if (alone)
        vote->nonce = 0;
    else if (vote->nonce == 0)
        vote->nonce = disk_random() | 1;
    return vote_write(home->vote_file, vote, error);
}

static int open_parts(struct cluster_home *home,
                      const struct cluster_home_options *options,
                      struct error *error)
{
    bool exists = false;
    int rc = vote_open(home->directory, &home->vote_file, &home->vote, error);
    if (rc == ERR_NOT_FOUND) {
        rc = check_nothing(home, options, error);
        if (rc == 0)
            rc = found_vote(home, options, error);
    }
    if (rc == 0)
        rc = check_vote(home, options, error);
    bool founding = home->vote.stage == VOTE_FOUNDING;
    if (rc == 0 && founding)
        rc = correct_vote(home, options, error);
    if (rc != 0)
        return rc;
    home->removed = home->vote.stage == VOTE_REMOVED;
    home->waiting = home->removed;
    if (home->removed)
        return 0;
    if (!founding && !has_log_directory(home))
        return error_set(error, ERR_CORRUPT,
                         "%s has a vote file, but its log is missing; rebuild "
                         "this node",
                         options->directory);
    rc = open_log_directory(home, founding, &exists, error);
    if (rc != 0)
        return rc;
    home->waiting = founding && home->vote.nonce != 0;
    home->joins = home->waiting && joins(options);
    if (home->waiting)
        return 0;
    if (founding)
        return found_log(home, options, error);
    if (!exists)
        return error_set(error, ERR_CORRUPT,
                         "%s has a vote file, but its log is empty; rebuild "
                         "this node",
                         options->directory);
    return 0;
}

int cluster_home_open(const struct cluster_home_options *options,
                      struct cluster_home *ret, struct error *error)
{
    struct cluster_home home = {.directory = -1, .log_directory = -1};
    int rc = disk_open_directory(AT_FDCWD, options->directory, true,
                                 &home.directory, error);
    if (rc == 0)
        rc = open_parts(&home, options, error);
    if (rc == 0)
        *ret = home;
    else
        cluster_home_close(&home);
    return rc;
}

int cluster_home_found(struct cluster_home *home,
                       const struct cluster_home_options *options,
                       struct error *error)
{
    return error_wrap(error, found_log(home, options, error),
                      "found a cluster");
}

void cluster_home_close(struct cluster_home *home)
{
    vote_close(home->vote_file);
    home->vote_file = NULL;
    if (home->log_directory >= 0)
        close(home->log_directory);
    if (home->directory >= 0)
        close(home->directory);
    home->directory = home->log_directory = -1;
}

/* The first members have the incarnation 1. */
uint64_t cluster_home_newcomer(const struct cluster_home *home)
{
    struct vote vote = home->vote;
    vote.incarnation = (uint32_t)(vote.nonce >> 32) | 2;
    return vote_raft_id(&vote);
}

int cluster_home_join(struct cluster_home *home, struct error *error)
{
    /* What was founded with the nonce of before can then not be continued. */
    home->vote.nonce = disk_random() | 1;
    home->joins = true;
    return vote_write(home->vote_file, &home->vote, error);
}

/* ---- Going on from a state ---- */

enum { ORIGIN_VERSION = 1 };

void cluster_origin_encode(struct encoder *out, uint64_t log_id,
                           const struct log_base *base)
{
    encoder_u8(out, ORIGIN_VERSION);
    encoder_u64(out, log_id);
    encoder_u64(out, base->term);
    encoder_u64(out, base->configuration_index);
    encoder_string(out, buffer_slice(base->configuration));
}

int cluster_origin_decode(struct slice bytes, uint64_t index,
                          uint64_t *ret_log_id, struct log_base *ret_base)
{
    struct decoder from = decoder_of(bytes);
    if (decoder_u8(&from) != ORIGIN_VERSION)
        return ERR_VERSION;
    *ret_log_id = decoder_u64(&from);
    *ret_base = (struct log_base){.index = index, .term = decoder_u64(&from)};
    ret_base->configuration_index = decoder_u64(&from);
    struct slice configuration = decoder_string(&from);
    if (!decoder_done(&from) || configuration.length == 0 ||
        ret_base->configuration_index > index)
        return ERR_CORRUPT;
    ret_base->configuration = entry_copy(configuration);
    return ret_base->configuration == NULL ? ERR_NO_MEMORY : 0;
}

int cluster_home_make(const char *directory,
                      const struct cluster_home_seed *seed, struct error *error)
{
    struct cluster_home home = {.directory = -1, .log_directory = -1};
    struct vote vote = seed->vote;
    vote.stage = VOTE_SERVING;
    int rc =
        disk_open_directory(AT_FDCWD, directory, true, &home.directory, error);
    if (rc == 0)
        rc = disk_open_directory(home.directory, log_name, true,
                                 &home.log_directory, error);
    if (rc == 0)
        rc = log_create_behind(home.log_directory, vote.log_id,
                               seed->segment_bytes != 0
                                   ? seed->segment_bytes
                                   : (uint64_t)BOUND_SEGMENT_BYTES,
                               &seed->base, error);
    if (rc == 0)
        rc = vote_create(home.directory, &vote, &home.vote_file, error);
    cluster_home_close(&home);
    return error_wrap(error, rc, "make %s", directory);
}
