/* visit.h - one attempt to get a state: a thread asks one member after the other
 * until somebody decides, and loads the state that comes.
 *
 * The struct is shared: who started the visit reads the results after the thread
 * has ended, and the progress at any time. */
#ifndef POSTOFFICE_REBUILD_VISIT_H
#define POSTOFFICE_REBUILD_VISIT_H

#include "raft/door.h"
#include "src/access/session.h"
#include "src/home/install.h"
#include "src/rebuild/join_url.h"
#include "storage/copy.h"

#include <pthread.h>
#include <stdatomic.h>

struct visit_options {
    const struct data_dir *dir;
    struct door_request request;
    struct door_visitor
        visitor; /* cluster_visitor(); its credentials go along. */
    uint64_t map_bytes;
    struct join_url join;
    char pass[SESSION_TEXT_SIZE];
    struct address_file known;
    /* On the thread, at its end. */
    void (*ended)(void *context);
    void *context;
};

struct visit_thread {
    struct visit_options options;
    pthread_t thread;
    _Atomic bool stopping;
    pthread_mutex_t mutex;
    const struct wire *wire; /* Under the mutex: to be interrupted. */
    _Atomic uint64_t bytes;
    _Atomic uint64_t about;
    _Atomic uint64_t began_ms; /* Of the copy. */
    /* Results. */
    int rc; /* 0: `answer` counts. Else `error` does. */
    struct error error;
    struct door_answer answer;
    uint64_t applied; /* The state in DIR/incoming/store holds it; 0: none. */
    struct encoder origin; /* cluster_origin_decode() */
};

/* Takes the options over. Errors: ERR_NO_MEMORY (no thread). */
int visit_start(struct visit_thread *visit,
                const struct visit_options *options);
/* Breaks off what it does. It ends soon. */
void visit_interrupt(struct visit_thread *visit);
/* Waits for the thread; the results stay. */
void visit_join(struct visit_thread *visit);
void visit_clear(struct visit_thread *visit);

#endif
