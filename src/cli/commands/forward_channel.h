/* forward_channel.h - a connection on which `postoffice forward` sends polls to a node, one at a
 * time. It notes when bytes last moved, since a connection that a network has lost is only silent.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_FORWARD_CHANNEL_H
#define POSTOFFICE_CLI_FORWARD_CHANNEL_H

#include "forward_job.h"
#include "src/cli/client/client_internal.h"

TAILQ_HEAD(forward_jobs, forward_job);

struct forward_channel {
    /* The user sets these for each poll. */
    struct encoder body;
    struct forward_jobs results; /* Those in the body that wait for its answer. */
    uint32_t wait_seconds;
    bool tells_reading;
    bool reconnects; /* The next poll uses none of the connections that were kept. */
    /* The user reads these. */
    struct client *client;
    CURL *easy; /* NULL: it is idle. */
    uint64_t began_ms;
    bool is_answering; /* An answer has begun to arrive. */
    /* Private. */
    CURLM *multi;
    CURLSH *connections;
    curl_off_t moved_bytes;
    uint64_t moved_ms;
};

void forward_channel_open(struct forward_channel *channel, const struct invocation *invocation);
/* The multi handle of its last poll must still exist. */
void forward_channel_close(struct forward_channel *channel);

void forward_channel_begin(struct forward_channel *channel, CURLM *multi, uint64_t now_ms);
/* Call it after libcurl has worked. */
void forward_channel_watch(struct forward_channel *channel, uint64_t now_ms);
/* Returns from when on its silence counts: a large body may still be on its way. */
uint64_t forward_channel_silent_ms(const struct forward_channel *channel);
/* Ends its poll with libcurl's result, or with CURLE_ABORTED_BY_CALLBACK before that. */
struct answer forward_channel_end(struct forward_channel *channel, CURLcode code);

#endif
