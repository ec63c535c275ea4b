/* listen_receiver.h - what `postoffice listen` does with a request: it checks the signature,
 * recognizes duplicates, chooses the status, and describes all that for a person.
 *
 * A duplicate has the same URL, webhook-id and postoffice-replay as a request that was answered
 * with 2xx. The URL counts because all publishers of a topic use the same id.
 * No I/O. Thread: one at a time. */
#ifndef POSTOFFICE_CLI_LISTEN_RECEIVER_H
#define POSTOFFICE_CLI_LISTEN_RECEIVER_H

#include "base/codec.h"
#include "http/wire/head.h"
#include "src/targets/request/signature.h"

/* The number of requests that are remembered to recognise duplicates. */
enum { RECEIVER_REMEMBERED = 65536 };

struct listen_receiver {
    struct signer *signer; /* NULL: signatures are not checked. */
    /* The signing keys, of which only the first is used. */
    struct signature_key keys[SIGNATURE_KEYS];
    unsigned status;         /* The status for `status_percent` of the requests. */
    unsigned status_percent; /* The other requests get 200. */
    bool shows_all_headers;

    /* Private; starts as zero. */
    unsigned percent_owed;
    uint64_t accepted_count;
    uint64_t accepted[RECEIVER_REMEMBERED]; /* A ring of hashes. */
};

/* Returns the status to answer with, and appends the description to `out`. The description is safe
 * to print on a terminal. */
unsigned listen_receiver_take(struct listen_receiver *receiver, const struct head *head,
                              struct slice body, uint64_t now_seconds, struct encoder *out);
/* Appends "12:00:07 POST /hook, topic orders, message 17, attempt 1". */
void listen_summarize(struct encoder *out, const struct head *head, uint64_t now_seconds);

#endif
