/* scenes.h - scripts for the rules of delivery that random runs rarely test.
 *
 * A scene has one topic and one publisher, and no fault. It gives every order itself, and tells the
 * receiver how to respond. So it does the same with every seed, and the usual oracles judge it. */
#ifndef POSTOFFICE_TESTS_SIM_SCENES_H
#define POSTOFFICE_TESTS_SIM_SCENES_H

#include "sim.h"

#define SCENES(X)                                                                                  \
    X(late_pause)                                                                                  \
    X(late_target)                                                                                 \
    X(late_erasure)                                                                                \
    X(late_transfer)                                                                               \
    X(late_deletion)                                                                               \
    X(late_retry_after)                                                                            \
    X(cancelled_replay)                                                                            \
    X(replay_in_flight)                                                                            \
    X(replay_of_discarded)                                                                         \
    X(retried_replay)                                                                              \
    X(new_order)                                                                                   \
    X(busy_neighbour)                                                                              \
    X(moved_cursor)                                                                                \
    X(wide_window)                                                                                 \
    X(removed_batch)

#define X(name) sim_script scene_##name;
SCENES(X)
#undef X

#endif
