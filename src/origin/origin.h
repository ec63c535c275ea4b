/* origin.h - decides the next step in recovering the messages of one origin host. No I/O.
 *
 *     list --> read the keys of messages published before
 *          --> each entry: publish what is new --> commit --> delete at the host
 *          --> forget the keys of messages that the host no longer lists
 *          --> wait, longer after each failure
 *
 * This order neither loses nor duplicates a message: an entry is deleted only when all its messages
 * are committed, and a key is forgotten only when its message cannot come back. An entry with a
 * message that cannot be published stays at the host; its other messages are published once. No
 * entry blocks the later ones, nor does a host that does not answer DELETE, or ignores it.
 *
 * The list gets shorter if the host sends nothing in time, and longer if entries that cannot be
 * published fill it.
 *
 * Each call returns one action. The caller carries it out, and calls the function that takes its
 * result. Thread: any; plain data. */
#ifndef POSTOFFICE_RECOVERY_ORIGIN_H
#define POSTOFFICE_RECOVERY_ORIGIN_H

#include "origin_list.h"
#include "storage/model/command.h"

enum {
    ORIGIN_POLL_MS = 30 * 1000,
    ORIGIN_POLL_MS_MAX = 300 * 1000, /* The longest wait between polls after failures. */
    /* The number of entries that a host lists without ?limit. */
    ORIGIN_LIST_DEFAULT = 100,
    ORIGIN_LIST_MAX = 100 * 1000,
    ORIGIN_ERROR_SIZE = 400,
};

enum origin_action {
    ORIGIN_LIST, /* GET `url` into `answer`; then origin_listed(). */
    ORIGIN_READ, /* Read the stored keys of the host `key`; then origin_known(). */
    /* Publish each message of `entry` that has neither `published` nor a `problem`, and set
     * one of the two; then origin_published(). */
    ORIGIN_PUBLISH,
    ORIGIN_DELETE, /* DELETE `url`; then origin_deleted(). */
    ORIGIN_FORGET, /* Propose `forget`; then origin_continue(). */
    ORIGIN_YIELD,  /* Yield to the loop; then origin_continue(). */
    ORIGIN_WAIT,   /* Call origin_poll() at `next_poll_ms`. */
};

struct origin {
    /* Set by origin_open(). */
    /* The URL at which the origin host lists the messages that it could not publish. */
    struct slice host;
    uint8_t key[8]; /* The key that identifies the host. */
    size_t message_bytes_max;

    /* The status for users. */
    uint64_t next_poll_ms;
    uint32_t failures;  /* Polls that failed in a row. */
    uint32_t waiting;   /* The entries that could not be published, and stayed at the host. */
    uint64_t recovered; /* The number of messages published. */
    char last_error[ORIGIN_ERROR_SIZE]; /* The error of the last poll; empty: none. */

    /* The arguments and results of the actions. */
    struct encoder url;
    struct encoder answer;
    struct origin_entry entry;
    struct command_recovery_forget forget;

    /* The rest is private. */
    uint64_t began_ms;
    uint32_t limit;      /* How many entries to ask for; 0: the host's default. */
    uint32_t ceiling;    /* A limit that was too large for the host; 0: none is known. */
    uint64_t ceiling_ms; /* When `ceiling` was found. */
    struct origin_list list;
    struct arena arena; /* The memory for the current entry. */
    struct arena keys;  /* The memory for the current poll. */
    struct recovered_key *known;
    uint32_t known_count;
    bool *listed; /* Whether the host still lists known[i]. */
    struct encoder gone;
    size_t gone_at;
    /* The hashes of the ids whose deletion the host has confirmed, in the last poll and in
     * this one. They reveal a host that ignores DELETE. */
    struct encoder claimed;
    struct encoder claiming;
    bool is_new; /* The entry had messages to publish. */
    uint32_t seen;
    uint32_t deleted;
    uint32_t unanswered; /* DELETEs of this poll that got no answer. */
    bool truncated;      /* The answer is only the beginning of the list. */
    char error[ORIGIN_ERROR_SIZE];
};

/* Opens the state for one host. `host` is borrowed. `place` is its normalised form, which
 * identifies it. */
void origin_open(struct origin *origin, struct slice host, struct slice place,
                 size_t message_bytes_max);
void origin_close(struct origin *origin);

enum origin_action origin_poll(struct origin *origin, uint64_t now_ms);
/* Takes the host's list. `is_long` says that it was longer than the caller reads, so
 * `answer` has only its beginning. */
enum origin_action origin_listed(struct origin *origin, const struct attempt *attempt, bool is_long,
                                 uint64_t now_ms);
/* Takes the keys of the messages that were published before. `known` is in ascending order,
 * and is copied. */
enum origin_action origin_known(struct origin *origin, const struct recovered_key *known,
                                uint32_t count, uint64_t now_ms);
enum origin_action origin_published(struct origin *origin, uint64_t now_ms);
enum origin_action origin_deleted(struct origin *origin, const struct attempt *attempt,
                                  uint64_t now_ms);
enum origin_action origin_continue(struct origin *origin, uint64_t now_ms);
/* Ends the poll and schedules a retry. */
enum origin_action origin_failed(struct origin *origin, const char *reason, uint64_t now_ms);

#endif
