/* scrubber.h - looks for damage in the store while the node runs, so slowly that nobody notices: a
 * few MB a second when nothing else happens, and less the longer reading takes.
 * Thread: the loop. */
#ifndef POSTOFFICE_STATE_SCRUBBER_H
#define POSTOFFICE_STATE_SCRUBBER_H

#include "base/error.h"
#include "storage/apply/store.h"

struct scrubber;

/* Starts the thread. The store notes the damage that it meets (store_damage()). `errors` were
 * found before. */
struct scrubber *scrubber_start(struct store *store, uint64_t errors);

struct scrub_figures {
    uint64_t bytes; /* Read since the start. */
    uint64_t
        errors; /* Bad records found since the start; at least 1 if another read has met damage. */
    uint64_t completed_ms; /* Wall clock: the end of the last pass; 0: none. */
};
/* NULL stands for a store that is too damaged to be scrubbed, and has one error. */
struct scrub_figures scrubber_figures(const struct scrubber *scrubber);

/* Waits for the thread. The store may be closed from then on. NULL is fine. */
void scrubber_stop(struct scrubber *scrubber);
void scrubber_free(struct scrubber *scrubber); /* Stopped, or NULL. */

#endif
