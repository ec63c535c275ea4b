/* failure_log.h - decides when the node logs that deliveries to a target fail, and that they
 * succeed again; without I/O.
 *
 * One line is logged when the cause (class and status) differs from the last one, and one at the
 * first success: an outage of a week is two lines. For a target that keeps changing, the number of
 * lines a minute is limited; metrics and the messages' histories have the rest.
 * Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_FAILURE_LOG_H
#define POSTOFFICE_DELIVERY_FAILURE_LOG_H

#include "storage/model/model.h"

enum {
    FAILURE_LOG_LINES_MAX = 4, /* Of one publisher within the window. */
    FAILURE_LOG_WINDOW_MS = 60 * 1000,
};

/* The last line of one publisher. Zero-initialised: none. */
struct failure_log {
    enum attempt_class class; /* ATTEMPT_OK: deliveries succeed. */
    uint16_t status;
    uint32_t lines; /* Since `window_ms`. */
    uint64_t window_ms;
};

enum failure_event { FAILURE_NOT_LOGGED, FAILURE_BEGAN, FAILURE_ENDED };

/* Records an attempt and returns what to log; the caller must log it. */
enum failure_event failure_log_note(struct failure_log *log, const struct attempt *attempt,
                                    uint64_t now_ms);

#endif
