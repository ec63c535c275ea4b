/* reconciler.h - applies the file of `serve --definitions`. It does so when this node becomes
 * leader, and when that file or one that it refers to changes.
 *
 * Topics and publishers that are not in the file stay. A change that gets 429 or 5xx is
 * retried. A change that stays refused (run.h) is logged and shown in `status`, and waits
 * until the file or the leader changes. Thread: the loop. */
#ifndef POSTOFFICE_DEFINITIONS_LEADING_H
#define POSTOFFICE_DEFINITIONS_LEADING_H

#include "http/server.h"
#include "named_files.h"
#include "run.h"

struct definitions_leading {
    const char *path; /* NULL: no file is given, and nothing happens. */
    struct http_server *server;
    uv_timer_t timer; /* Starts the next request or the next attempt. */
    uv_work_t work;   /* Reads the file, or compares it with the cluster. */
    /* `work` is running, and owns `run`, `read`, `list` and `error`. */
    bool works;
    bool leads;
    bool released; /* The hold may have ended since the lists were read. */
    bool held;     /* The last plan left changes out because of a hold. */
    bool again;    /* Start a new run once no request is in flight. */
    bool failed;   /* The run sends nothing more, and waits for its requests. */
    unsigned asked;   /* The number of requests in flight. */
    uint64_t wait_ms; /* The delay before the next attempt. */
    struct definitions_run *run;
    struct definitions read;
    struct encoder list; /* The answer with the latest page of a list. */
    struct error error;
    struct backend_definitions told;
    uint64_t read_ms; /* When the file was last read, by the wall clock. */
    /* The `read_ms` of the last run that applied all of it. */
    uint64_t applied_ms;
    struct named_files named;
    size_t changes; /* The number of changes that this run has made. */
};

/* `path` and `server` must live until definitions_leading_close(). */
void definitions_leading_open(struct definitions_leading *leading,
                              uv_loop_t *loop, struct http_server *server,
                              const char *path);
void definitions_leading_begin(struct definitions_leading *leading);
void definitions_leading_stop(struct definitions_leading *leading);
/* Call it when the file has changed. */
void definitions_leading_reload(void *leading);
/* Call it when a publisher was resumed or deleted, or a topic deleted. That may end the hold
 * of a restored cluster. */
void definitions_leading_released(struct definitions_leading *leading);
/* Call it after the server is closed. The struct must stay valid until the loop ends. */
void definitions_leading_close(struct definitions_leading *leading);

#endif
