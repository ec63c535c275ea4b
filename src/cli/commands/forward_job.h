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
    enum http_method method;
    struct slice body;
    uint64_t timeout_ms;
    uint64_t began_ms;
    uint64_t
        expires_ms; /* From then on the node may have handed out its copy, and the next ones. */
    bool may_repeat;
    bool is_in_doubt; /* It is being repeated, and may have arrived the first time. */
    /* Its call. */
    struct forward_service *service; /* NULL: it has made none yet. */
    struct http_call call;
    /* The result. */
    bool is_late; /* There is none: the node's time-out has passed. */
    unsigned status;
    struct slice failure; /* Why the service has not answered; empty: it has. */
    uint64_t retry_seconds;
    struct encoder response;
    struct slice headers; /* Of the response: a text list in `kept`. */
    struct kept_answer kept;
};

/* Reads the next element of a poll's `data`. Returns false if it is no request. */
bool forward_job_read(struct forward_job *job, struct json_scan *scan,
                      const struct forward_reading *reading, uint64_t now_ms);
/* Gives it the result of one that has expired. */
void forward_job_give_back(struct forward_job *job);
/* Returns false if the job has its result already. Otherwise done() will be called, and must call
 * forward_job_end(). */
bool forward_job_begin(struct forward_job *job, struct forward_service *service,
                       http_call_done done);
/* For forward_service_open(). */
bool forward_job_allows(void *context, struct http_exchange *exchange);
/* Returns false if the request goes out again, and done() will be called once more. */
bool forward_job_end(struct forward_job *job);
/* Appends a line for a person. */
void forward_job_describe(const struct forward_job *job, uint64_t now_ms, bool has_colours,
                          struct encoder *out);
/* Appends an element of a poll's `results`. */
void forward_job_write_result(const struct forward_job *job, struct encoder *out);
void forward_job_free(struct forward_job *job);

#endif
