/* forward_job.h - one request that `postoffice forward` has fetched: sends it to the local service,
 * and makes its result.
 *
 * The node is not trusted with the local network: a request goes only below the given URL, and
 * follows no redirect. Thread: main. */
#ifndef POSTOFFICE_CLI_FORWARD_JOB_H
#define POSTOFFICE_CLI_FORWARD_JOB_H

#include "base/json_scan.h"
#include "base/list.h"
#include "base/memory.h"
#include "forward_reading.h"
#include "forward_service.h"
#include "listen_receiver.h"
#include "src/targets/request/kept_answer.h"

/* A job starts zero-initialised, and is reused for one request after another. */
struct forward_job {
    TAILQ_ENTRY(forward_job) link;
    /* The request. Its texts are in the arena. */
    struct arena arena;
    struct slice receipt;
    struct head head; /* The request's head for display, with only the first of `fields`. */
    struct head_field *fields;
    size_t field_count;
    size_t capacity;
    enum http_method method;
    struct slice body;
    uint64_t timeout_ms;
    uint64_t began_ms;
    uint64_t
        /* The last time to begin the request. Later the node may have given this message,
         * and those behind it, to another worker. */
        expires_ms;
    bool may_repeat;
    bool is_in_doubt; /* The request is being repeated, and may have arrived the first time. */
    /* The call to the local service. */
    struct forward_service *service; /* The service that `call` is open for; NULL: none yet. */
    struct http_call call;
    /* The result. */
    bool is_late; /* The node's timeout has passed, so no result is reported. */
    unsigned status;
    struct slice failure; /* Why the service has not answered; empty: it has. */
    uint64_t retry_seconds;
    struct encoder response;
    struct slice headers; /* The response's headers, as a text list in `kept`. */
    struct kept_answer kept;
};

/* Reads the next element of a poll's `data`. Returns false if it is not a valid request. */
bool forward_job_read(struct forward_job *job, struct json_scan *scan,
                      const struct forward_reading *reading, uint64_t now_ms);
/* Sets the result of a job that has expired before it was sent. */
void forward_job_give_back(struct forward_job *job);
/* Begins the request. Returns false if the job has already failed, and has its result.
 * Otherwise done() will be called, and must call forward_job_end(). */
bool forward_job_begin(struct forward_job *job, struct forward_service *service,
                       http_call_done done);
/* Returns whether the job's request may still go out. Pass it to forward_service_open(). */
bool forward_job_allows(void *context, struct http_exchange *exchange);
/* Sets the job's result after its call has ended. Returns false if the request is sent
 * again instead, and done() will be called once more. */
bool forward_job_end(struct forward_job *job);
/* Appends a line for a person. */
void forward_job_describe(const struct forward_job *job, uint64_t now_ms, bool has_colours,
                          struct encoder *out);
/* Appends an element of a poll's `results`. */
void forward_job_write_result(const struct forward_job *job, struct encoder *out);
void forward_job_free(struct forward_job *job);

#endif
