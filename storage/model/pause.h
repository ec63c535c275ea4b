/* pause.h - why Postoffice itself has paused a publisher.
 *
 * The log and the store have only a pause's reason, which people give freely. These reasons are
 * therefore part of the format, and must not be reworded.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_PAUSE_H
#define POSTOFFICE_STORAGE_MODEL_PAUSE_H

#include "model.h"

#define GONE_REASON "gone: the target answered 410"
#define RESTORED_REASON "restored"
#define REPAIR_REASON "damaged"

enum pause_cause {
    PAUSE_OTHER, /* Also if it is not paused. */
    PAUSE_GONE,
    PAUSE_RESTORED,
};

/* A person who pauses the publisher again with a reason takes the pause over. */
static inline enum pause_cause pause_cause(const struct publisher *publisher)
{
    if (!publisher->paused || publisher->paused_by.length > 0)
        return PAUSE_OTHER;
    if (slice_is(publisher->pause_reason, GONE_REASON))
        return PAUSE_GONE;
    return slice_is(publisher->pause_reason, RESTORED_REASON) ? PAUSE_RESTORED : PAUSE_OTHER;
}

#endif
