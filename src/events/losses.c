#include "losses.h"

#include "base/logger.h"
#include "base/memory.h"

#include <stdlib.h>

enum { LOG_EVERY_MS = 60 * 1000 };

void losses_close(struct losses *losses)
{
    struct topic_losses *each;
    for (uint32_t id = 0; (each = table_next(&losses->topics, &id)) != NULL;)
        free(each);
    table_close(&losses->topics);
}

static struct topic_losses *losses_of(struct losses *losses, uint32_t topic_id)
{
    struct topic_losses *found = table_get(&losses->topics, topic_id);
    if (found == NULL) {
        found = memory_new_zeroed(1, sizeof *found);
        found->topic_id = topic_id;
        table_set(&losses->topics, topic_id, found);
    }
    return found;
}

static void forget(struct losses *losses, uint32_t topic_id)
{
    struct topic_losses *found = table_get(&losses->topics, topic_id);
    if (found != NULL)
        table_set(&losses->topics, topic_id, NULL);
    free(found);
}

/* Returns whether a line of the log is due. */
static bool add(struct loss *loss, uint64_t count, uint64_t now_ms)
{
    if (!loss_lasts(loss, now_ms))
        *loss = (struct loss){.first_ms = now_ms};
    loss->count += count;
    loss->last_ms = now_ms;
    /* Times of commands step back a little by themselves, and far when the clock is set back. */
    if (now_ms < loss->logged_ms + LOG_EVERY_MS && loss->logged_ms < now_ms + LOG_EVERY_MS)
        return false;
    loss->logged_ms = now_ms;
    return true;
}

static void note_dropped(struct losses *losses, const struct catalog *catalog,
                         const struct applied *applied, bool leading)
{
    const struct topic *topic = catalog_topic(catalog, applied->result->topic_id);
    if (topic == NULL)
        return;
    struct loss *loss = &losses_of(losses, topic->id)->dropped;
    losses->dropped_total += leading ? applied->result->dropped : 0;
    if (add(loss, applied->result->dropped, applied->time_ms) && leading)
        LOG_WARN("retention", "a full topic drops undelivered messages",
                 FIELD_SLICE("topic", topic->options.name), FIELD_U64("so_far", loss->count));
}

static void note_expired(struct losses *losses, const struct catalog *catalog,
                         const struct applied *applied, bool leading)
{
    const struct catalog_publisher *found =
        catalog_publisher(catalog, applied->decision_step.publisher_id);
    if (found == NULL || applied->decision_step.cutoff_ms == 0 || applied->result->count == 0)
        return;
    const struct topic *topic = catalog_topic(catalog, found->publisher.topic_id);
    struct loss *loss = &losses_of(losses, topic->id)->expired;
    losses->expired_total += leading ? applied->result->count : 0;
    if (add(loss, applied->result->count, applied->time_ms) && leading)
        LOG_INFO("retention", "discarding dead letters after their dead_letter_seconds",
                 FIELD_SLICE("topic", topic->options.name), FIELD_U64("so_far", loss->count));
}

static void note_request(struct losses *losses, const struct applied *applied)
{
    const struct command_result *result = applied->result;
    if (result->code == ERR_NO_SPACE)
        losses_of(losses, result->topic_id)->refused_ms = applied->time_ms;
    if (result->code == ERR_BUSY && result->topic_id == 0)
        losses->keys_refused_ms = applied->time_ms;
    if (result->code != 0 || result->count == 0)
        return;
    struct topic_losses *found = table_get(&losses->topics, result->topic_id);
    if (applied->keyed)
        losses->keys_refused_ms = 0;
    if (found == NULL)
        return;
    found->refused_ms = 0;
    if (!loss_lasts(&found->dropped, applied->time_ms) &&
        !loss_lasts(&found->expired, applied->time_ms))
        forget(losses, result->topic_id);
}

static void note_change(struct losses *losses, const struct catalog *catalog,
                        const struct command_topic_update *update)
{
    const struct topic *before = catalog_topic(catalog, update->topic_id);
    struct topic_losses *found = table_get(&losses->topics, update->topic_id);
    if (found == NULL || before == NULL ||
        (before->options.max_backlog_bytes == update->options.max_backlog_bytes &&
         before->options.when_full == update->options.when_full))
        return;
    found->refused_ms = 0;
    found->dropped = (struct loss){0};
}

void losses_apply(struct losses *losses, const struct catalog *catalog,
                  const struct applied *applied, bool leading)
{
    if (applied->result->dropped > 0)
        note_dropped(losses, catalog, applied, leading);
    if (applied->type == COMMAND_MESSAGES)
        note_request(losses, applied);
    if (applied->result->code != 0)
        return;
    if (applied->type == COMMAND_DISCARD_STEP)
        note_expired(losses, catalog, applied, leading);
    else if (applied->type == COMMAND_TOPIC_UPDATE)
        note_change(losses, catalog, &applied->topic_update);
    else if (applied->type == COMMAND_TOPIC_DELETE)
        forget(losses, applied->topic_delete.topic_id);
}
