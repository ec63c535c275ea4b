/* What a link tells its centre besides the messages, and what it learns from the answers
 * (storage/model/link_mark.h). Nothing of it is in the log: the centre tells the next leader again.
 *
 * A link has one request under way. One that has nothing to send sends *beats*: requests without
 * lines, by which the centre knows that the site lives. */
#include "pipeline_internal.h"

#include "storage/model/attempt.h"

static uint32_t beat_seconds(const struct pipeline *pipeline)
{
    return 2 * pipeline->options.retry_seconds_max;
}

static const struct link_head *make_head(struct pipeline *pipeline, bool again, uint64_t next,
                                         uint64_t now_ms)
{
    struct link_head *head = &pipeline->link.head;
    head->again = again;
    head->idle = pipeline->link.beat == BEAT_SENT;
    head->next = next;
    head->continues |= pipeline->controller.success_ms != 0;
    head->beat_seconds = beat_seconds(pipeline);
    pipeline->link.sent_ms = now_ms;
    return head;
}

void link_begin_request(struct pipeline *pipeline, const struct slot *first, uint64_t now_ms)
{
    (void)make_head(pipeline, !first->ordered, first->position, now_ms);
}

bool link_is_busy(const struct pipeline *pipeline)
{
    return pipeline_is_link(pipeline) &&
           (pipeline->slots.by_state[SLOT_SENDING] > 0 || pipeline->link.beat == BEAT_SENT);
}

/* The new target may be the old centre, restored at another address. */
void link_reset(struct pipeline *pipeline)
{
    struct link_head *head = &pipeline->link.head;
    *head =
        (struct link_head){.topic_id = head->topic_id,
                           .publisher_id = head->publisher_id,
                           .continues = head->continues || pipeline->controller.success_ms != 0};
    pipeline->link.sent_ms = 0;
}

/* ---- Beats ---- */

static bool is_idle(const struct pipeline *pipeline)
{
    const struct feed *feed = &pipeline->feed;
    /* The last messages may have been removed before their turn. */
    bool has_all = feed->next > feed->last_position ||
                   (pipeline_waits_for_messages(pipeline) && feed->ahead.count + feed->grants == 0);
    return pipeline->slots.used == 0 && pipeline->order.waits == 0 && has_all &&
           !pipeline->reload.needs_counts && pipeline->link.replay != REPLAY_PROPOSED;
}

static uint64_t plan_beat(struct pipeline *pipeline, bool stopped, uint64_t now_ms)
{
    uint64_t sent_ms = pipeline->link.sent_ms;
    uint64_t due_ms = sent_ms + (uint64_t)beat_seconds(pipeline) * 1000u;
    if (pipeline->link.beat == BEAT_SENT)
        return 0;
    bool may_beat = !stopped && is_idle(pipeline);
    bool is_due = sent_ms == 0 || due_ms <= now_ms || sent_ms > now_ms;
    pipeline->link.beat = may_beat && is_due ? BEAT_DUE : BEAT_NONE;
    return may_beat ? due_ms : 0;
}

void link_send_beat(struct pipeline *pipeline, uint64_t now_ms, struct delivery_send *ret_send)
{
    pipeline->link.beat = BEAT_SENT;
    *ret_send = pipeline_empty_send(pipeline, PIPELINE_BEAT_TOKEN);
    ret_send->link = make_head(pipeline, false, pipeline->feed.next, now_ms);
}

/* ---- What the centre has lost ---- */

static void propose_replay(struct pipeline *pipeline, struct pipeline_effects *effects)
{
    pipeline->link.replay = REPLAY_PROPOSED;
    effects->replay = &pipeline->link.loss;
}

void link_replay_applied(struct pipeline *pipeline, int code)
{
    pipeline->link.replay = REPLAY_NONE;
    if (code == 0)
        pipeline->link.head.resent_upto = pipeline->link.loss.upto;
}

static void note_loss(struct pipeline *pipeline, const struct link_answer *answer)
{
    if (answer->lost_upto == 0)
        pipeline->link.head.resent_upto = 0;
    if (answer->lost_upto == pipeline->link.head.resent_upto ||
        pipeline->link.replay != REPLAY_NONE)
        return;
    pipeline->link.replay = REPLAY_DUE;
    pipeline->link.loss = (struct link_loss){answer->lost_from, answer->lost_upto};
}

uint64_t link_step(struct pipeline *pipeline, bool stopped, uint64_t now_ms,
                   struct pipeline_effects *effects)
{
    if (!pipeline_is_link(pipeline))
        return 0;
    if (pipeline->link.replay == REPLAY_DUE && !stopped)
        propose_replay(pipeline, effects);
    return plan_beat(pipeline, stopped, now_ms);
}

/* ---- Answers ---- */

void link_take_result(struct pipeline *pipeline, const struct slot *slot,
                      const struct target_result *result)
{
    struct link_head *head = &pipeline->link.head;
    const struct link_answer *answer = result->link;
    if (slot == NULL) {
        pipeline->link.beat = BEAT_NONE;
        if (result->end == TARGET_STALE) /* The next one gets a new connection. */
            pipeline->link.sent_ms = 0;
    }
    if (answer == NULL || (slot != NULL && slot->old_target))
        return;
    if (answer->behind) {
        head->rewinds = true;
        return;
    }
    note_loss(pipeline, answer);
    if (slot != NULL && slot->ordered && result->attempt->class == ATTEMPT_OK) {
        head->acknowledged = slot->position;
        head->rewinds &= slot->position < answer->reached;
    }
}
