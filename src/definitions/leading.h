/* leading.h - the file of `serve --definitions`: applied whenever this node begins to
 * lead, and when the file, or one that it names, changes while it leads.
 *
 * What the file lacks is left alone. A change that fails for want of room or of a majority
 * is tried again. One that stays refused (run.h) is logged and shown in `told`, and waits
 * until the file changes or a node begins to lead. Thread: the loop. */
#ifndef POSTOFFICE_DEFINITIONS_LEADING_H
#define POSTOFFICE_DEFINITIONS_LEADING_H

#include "http/server.h"
#include "named_files.h"
#include "run.h"

struct definitions_leading {
    const char *path; /* NULL: there is none, and nothing happens. */
    struct http_server *server;
    uv_timer_t timer; /* The next request, or the next attempt. */
    uv_work_t work;   /* Reads the file, or compares it with what is there. */
    bool works; /* On another thread; `run` and the last members are its. */
    bool leads;
    bool released; /* The hold may have ended since the lists were read. */
    bool held;     /* The last plan has left changes out. */
    bool
        again; /* Something has changed: begin anew once nothing is under way. */
    bool
        failed; /* What is under way is waited for, and nothing more is sent. */
    unsigned asked;   /* Requests that are under way. */
    uint64_t wait_ms; /* Until the next attempt. */
    struct definitions_run *run;
    struct definitions read;
    struct encoder list; /* An answer that has a part of a list. */
    struct error error;
    struct backend_definitions told;
    uint64_t read_ms; /* When the file was read last, by the wall clock. */
    uint64_t
        applied_ms; /* The same for the last time that all of it was applied. */
    struct named_files named;
    size_t changes; /* That this run has made. */
};

/* `path` and `server` must live until definitions_leading_close(). */
void definitions_leading_open(struct definitions_leading *leading,
                              uv_loop_t *loop, struct http_server *server,
                              const char *path);
void definitions_leading_begin(struct definitions_leading *leading);
void definitions_leading_stop(struct definitions_leading *leading);
/* The file has changed. */
void definitions_leading_reload(void *leading);
/* A publisher was resumed or deleted, or a topic deleted: the hold of a restored cluster
 * may have ended. */
void definitions_leading_released(struct definitions_leading *leading);
/* Call it once the server is closed. Its memory must stay until the loop ends. */
void definitions_leading_close(struct definitions_leading *leading);

#endif
