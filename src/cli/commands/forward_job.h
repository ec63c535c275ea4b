/* forward_job.h - one request that `postoffice forward` has fetched: posts it to the local service,
 * and makes its result.
 *
 * The node is not trusted with the local network: a request goes only below the given URL, and
 * follows no redirect. Thread: main. */
#ifndef POSTOFFICE_CLI_FORWARD_JOB_H
#define POSTOFFICE_CLI_FORWARD_JOB_H

#include "base/list.h"
#include "base/memory.h"
#include "listen_receiver.h"

#include <curl/curl.h>

/* Where requests go. */
struct forward_service {
    const char *url;
    const char *authorization; /* The whole header line, or NULL. */
};

/* Zero-initialised, and used for one request after another. */
struct forward_job {
    TAILQ_ENTRY(forward_job) link;
    /* The request. Its texts are in the arena. */
    struct arena arena;
    struct slice receipt;
    struct head head; /* For people: it has only the first of the fields. */
    struct head_field *fields;
    size_t field_count;
    size_t capacity;
    struct slice body;
    uint64_t timeout_ms;
    uint64_t began_ms;
    /* Its transfer. */
    CURL *easy;
    struct curl_slist *headers;
    bool was_sent;
    char error[CURL_ERROR_SIZE];
    /* The result. */
    bool is_late; /* There is none: the node's time-out has passed. */
    unsigned status;
    const char *failure; /* Why the service has not answered; NULL: it has. */
    uint64_t retry_seconds;
    struct encoder response;
    size_t response_bytes; /* Including those that were not kept. */
};

/* Reads one element of a poll's `data`. Returns false if it is no request. */
bool forward_job_read(struct forward_job *job, struct slice json, uint64_t now_ms);
/* Returns the transfer to perform, whose CURLINFO_PRIVATE is the job. Returns NULL if the job has
 * its result already. */
CURL *forward_job_begin(struct forward_job *job, const struct forward_service *service);
void forward_job_end(struct forward_job *job, CURLcode code);
/* Appends a line for a person. */
void forward_job_describe(const struct forward_job *job, uint64_t now_ms, bool has_colours,
                          struct encoder *out);
/* Appends an element of a poll's `results`. */
void forward_job_write_result(const struct forward_job *job, struct encoder *out);
void forward_job_free(struct forward_job *job);

#endif
