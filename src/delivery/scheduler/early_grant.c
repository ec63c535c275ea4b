#include "early_grant.h"

#include <assert.h>

void early_grant_add(struct early_grant *early, struct shared_message *shared)
{
    assert(early->count < BOUND_EARLY_GRANT_MESSAGES);
    early->messages[early->count++] = shared;
}

/* A different position would mean that another message was granted. */
struct shared_message *early_grant_take(struct early_grant *early, uint64_t position,
                                        uint64_t received_ms)
{
    if (early->taken == early->count)
        return NULL;
    struct shared_message *shared = early->messages[early->taken++];
    assert(shared->position == position);
    shared->message.received_ms = received_ms;
    return shared;
}

void early_grant_end(struct early_grant *early)
{
    while (early->taken < early->count)
        shared_message_unref(early->messages[early->taken++]);
    *early = (struct early_grant){0};
}
