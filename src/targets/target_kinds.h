/* target_kinds.h - one target for all publishers, which hands each delivery to the target of its
 * publisher's type.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_TARGET_KINDS_H
#define POSTOFFICE_TARGETS_TARGET_KINDS_H

#include "pull_target.h"
#include "src/delivery/common/target.h"

/* Creates the target. It owns `http`, `pubsub` and `link`, and borrows `pull`. */
struct delivery_target *target_kinds_new(struct delivery_target *http,
                                         struct delivery_target *pubsub,
                                         struct delivery_target *link, struct pull_target *pull);

#endif
