/* pull.h - the target pull://NAME/PATH, whose requests are fetched by the token called NAME, and the
 * polls that fetch them.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_PULL_H
#define POSTOFFICE_STORAGE_MODEL_PULL_H

#include "base/slice.h"

#define PULL_SCHEME "pull://"

enum {
    PULL_WAIT_SECONDS = 25,     /* Proxies and NATs forget a silent connection, some after 30 s. */
    PULL_WAIT_SECONDS_MAX = 50, /* A follower waits 60 s for its leader. */
    /* A poll that has waited for longer gets no requests, since its client may be gone. */
    PULL_FRESH_MS = 1000,
    /* An answer may be read so slowly: half of a line of 64 kbit/s. */
    PULL_BYTES_PER_SECOND = 4096,
    /* Any line carries so much of an answer well within the usual time-out. */
    PULL_QUICK_BYTES = 64 * 1024,
    /* A worker that says when it reads a larger one has so long to say it again. */
    PULL_READING_MS = 5000,
};

/* Returns by how much an answer of this size may extend the time-out of its requests. */
static inline uint64_t pull_allowance_ms(size_t bytes)
{
    return bytes > PULL_QUICK_BYTES
               ? (uint64_t)(bytes - PULL_QUICK_BYTES) * 1000 / PULL_BYTES_PER_SECOND
               : 0;
}

static inline bool target_is_pulled(struct slice target)
{
    return target.length >= sizeof PULL_SCHEME &&
           memcmp(target.data, PULL_SCHEME, sizeof PULL_SCHEME - 1) == 0;
}

/* These take such a target. The path includes the query. */
struct slice pull_name(struct slice target);
struct slice pull_path(struct slice target);

/* Returns whether a URL that gets this path appended keeps its host and its own path. */
bool pull_path_is_safe(struct slice path);

/* The receiver's answer to a request that it has fetched. */
struct pull_result {
    struct slice receipt;
    uint32_t status; /* 0: the receiver's service could not be reached. */
    struct slice body;
    struct slice headers; /* A text list of names and values. */
    bool has_retry_after;
    uint32_t retry_after; /* In seconds. */
    bool is_stale;        /* The leader sets it: nothing waits for this result. */
};

struct pull_poll {
    struct slice name;   /* Of the token. */
    struct slice topics; /* It is limited to this text list; empty: it is not limited. */
    uint64_t fetcher;    /* Tells the processes that share the token apart; 0: not given. */
    uint32_t max;
    uint32_t wait_seconds;
    bool tells_reading; /* Its worker gets the allowance only while it says ... */
    bool is_reading;    /* ... this: an earlier answer is still arriving. */
    struct pull_result *results;
    uint32_t result_count;
};

#endif
