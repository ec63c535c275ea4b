/* scrubber.h - looks for damage in the store while the node runs, so slowly that nobody notices: a
 * few MB a second when nothing else happens, and less the longer reading takes.
 * Thread: the loop. */
#ifndef POSTOFFICE_STATE_SCRUBBER_H
#define POSTOFFICE_STATE_SCRUBBER_H

#include "base/error.h"
#include "storage/store.h"

#include <uv.h>

struct scrubber;

/* `damaged` is called on the loop, once a pass, with the first damage that it has found. Starts the
 * thread. */
struct scrubber *scrubber_start(uv_loop_t *loop, struct store *store,
                                void (*damaged)(void *context, const struct error *error),
                                void *context);

struct scrub_figures {
    uint64_t bytes;        /* Read since the start. */
    uint64_t errors;       /* Damaged records found since the start. */
    uint64_t completed_ms; /* Wall clock: the end of the last pass; 0: none. */
};
struct scrub_figures scrubber_figures(const struct scrubber *scrubber);

/* Waits for the thread. The store may be closed from then on. NULL is fine. */
void scrubber_stop(struct scrubber *scrubber);
/* Frees a stopped one, then calls closed(). */
void scrubber_close(struct scrubber *scrubber, void (*closed)(void *context), void *context);

#endif
