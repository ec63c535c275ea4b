/* scrubber.h - looks for damage in the store while the node runs, so slowly that nobody notices: a
 * few MB a second when nothing else happens, and less the longer reading takes.
 * Thread: the loop. */
#ifndef POSTOFFICE_STATE_SCRUBBER_H
#define POSTOFFICE_STATE_SCRUBBER_H

#include "base/error.h"
#include "storage/apply/store.h"

struct scrubber;

/* Starts the thread. The store notes any corruption that is found (store_damage()).
 * `errors` is the number of errors that were found earlier. */
struct scrubber *scrubber_start(struct store *store, uint64_t errors);

struct scrub_figures {
    uint64_t bytes; /* The bytes read since the start. */
    uint64_t
        errors; /* Bad records found since the start; at least 1 if another read has met damage. */
    uint64_t completed_ms; /* When the last pass ended, by the wall clock; 0: none has. */
};
/* Returns the figures. If `scrubber` is NULL, the store is too corrupt to be scrubbed, and
 * one error is reported. */
struct scrub_figures scrubber_figures(const struct scrubber *scrubber);

/* Ends the thread, after which the store may be closed. Accepts NULL. */
void scrubber_stop(struct scrubber *scrubber);
void scrubber_free(struct scrubber *scrubber); /* The scrubber must be stopped, or NULL. */

#endif
