#include "http/server/inbox_watch.h"

#include "base/bounds.h"
#include "base/memory.h"
#include "base/serialize.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    REFUSALS_MIN = 5,
    HOUR_MS = 3600 * 1000,
    DAY_MS = 24 * HOUR_MS,
};

struct counts {
    uint64_t stored;
    uint64_t repeated;
    uint64_t refused;
    /* Of the refused ones: */
    uint64_t senders;   /* those that resemble the sender's, */
    uint64_t strangers; /* other requests without a proof, */
    uint64_t too_large; /* and the sender's that were too large. */
};

struct inbox {
    uint64_t own[INBOX_RESULTS];
    struct counts news;
    struct counts all;
    struct {
        uint64_t own, news, all;
    } keyless;
    uint64_t taken_ms; /* 0: never, here and below. */
    uint64_t recent;   /* Refusals that count for TROUBLE_ONLY_REFUSES. */
    uint64_t last_refused_ms;
    uint64_t too_large_ms;
    uint64_t reported_ms[TROUBLE_TOO_LARGE + 1];
};

const char *inbox_trouble_text(enum inbox_trouble trouble)
{
    static const char *const texts[] = {NULL, "only_refuses", "too_large"};
    return texts[trouble];
}

void inbox_watch_close(struct inbox_watch *watch)
{
    struct inbox *inbox;
    for (uint32_t id = 0; (inbox = table_next(&watch->inboxes, &id)) != NULL;)
        free(inbox);
    table_close(&watch->inboxes);
}

/* ---- Counting ---- */

static struct inbox *inbox_of(struct inbox_watch *watch, uint32_t topic_id)
{
    struct inbox *inbox = table_get(&watch->inboxes, topic_id);
    if (inbox == NULL) {
        inbox = memory_new_zeroed(1, sizeof *inbox);
        table_set(&watch->inboxes, topic_id, inbox);
    }
    return inbox;
}

static void counts_add(struct counts *sum, const struct counts *more)
{
    sum->stored += more->stored;
    sum->repeated += more->repeated;
    sum->refused += more->refused;
    sum->senders += more->senders;
    sum->strangers += more->strangers;
    sum->too_large += more->too_large;
}

static bool is_within(uint64_t then_ms, uint64_t span_ms, uint64_t now_ms)
{
    return then_ms != 0 && now_ms < then_ms + span_ms;
}

static void note(struct inbox *inbox, const struct counts *counts, uint64_t now_ms)
{
    uint64_t refused =
        counts->senders + (is_within(inbox->taken_ms, DAY_MS, now_ms) ? 0 : counts->strangers);
    counts_add(&inbox->all, counts);
    if (counts->too_large > 0)
        inbox->too_large_ms = now_ms;
    if (refused > 0)
        inbox->last_refused_ms = now_ms;
    if (refused > counts->too_large)
        inbox->recent += refused - counts->too_large;
    if (counts->stored + counts->repeated == 0)
        return;
    inbox->taken_ms = now_ms;
    if (!is_within(inbox->last_refused_ms, HOUR_MS, now_ms))
        inbox->recent = 0;
}

void inbox_watch_count(struct inbox_watch *watch, const struct topic *topic,
                       enum inbox_result result, bool resembles_sender, uint64_t now_ms)
{
    struct inbox *inbox = inbox_of(watch, topic->id);
    const struct counts counts = {.stored = result == INBOX_STORED,
                                  .repeated = result == INBOX_REPEATED,
                                  .refused = result > INBOX_REPEATED,
                                  .senders = result > INBOX_REPEATED && resembles_sender,
                                  .strangers = result == INBOX_UNAUTHORIZED && !resembles_sender,
                                  .too_large = result == INBOX_TOO_LARGE && resembles_sender};
    inbox->own[result]++;
    counts_add(&inbox->news, &counts);
    note(inbox, &counts, now_ms);
}

void inbox_watch_count_keyless(struct inbox_watch *watch, const struct topic *topic)
{
    struct inbox *inbox = inbox_of(watch, topic->id);
    inbox->keyless.own++;
    inbox->keyless.news++;
    inbox->keyless.all++;
}

/* ---- Other nodes ---- */

static void news_serialize(struct serializer *s, uint32_t *topic_id, struct counts *counts)
{
    serialize_u32(s, topic_id);
    serialize_u64(s, &counts->stored);
    serialize_u64(s, &counts->repeated);
    serialize_u64(s, &counts->refused);
    serialize_u64(s, &counts->senders);
    serialize_u64(s, &counts->strangers);
    serialize_u64(s, &counts->too_large);
}

void inbox_watch_take_news(struct inbox_watch *watch, struct encoder *out)
{
    struct inbox *inbox;
    for (uint32_t id = 0; (inbox = table_next(&watch->inboxes, &id)) != NULL;) {
        if (inbox->news.stored + inbox->news.repeated + inbox->news.refused > 0)
            news_serialize(&(struct serializer){.out = out}, &id, &inbox->news);
        inbox->news = (struct counts){0};
    }
}

void inbox_watch_add_news(struct inbox_watch *watch, struct slice news, uint64_t now_ms)
{
    struct decoder in = decoder_of(news);
    while (decoder_left(&in) > 0) {
        struct counts counts = {0};
        uint32_t id = 0;
        news_serialize(&(struct serializer){.in = &in}, &id, &counts);
        if (!in.failed && watch->find(watch->context, id) != NULL)
            note(inbox_of(watch, id), &counts, now_ms);
    }
}

void inbox_watch_take_keyless(struct inbox_watch *watch, struct encoder *out)
{
    struct inbox *inbox;
    for (uint32_t id = 0; (inbox = table_next(&watch->inboxes, &id)) != NULL;) {
        if (inbox->keyless.news == 0)
            continue;
        encoder_u32(out, id);
        encoder_u64(out, inbox->keyless.news);
        inbox->keyless.news = 0;
    }
}

void inbox_watch_add_keyless(struct inbox_watch *watch, struct slice news)
{
    struct decoder in = decoder_of(news);
    while (decoder_left(&in) > 0) {
        uint32_t id = decoder_u32(&in);
        uint64_t count = decoder_u64(&in);
        if (!in.failed && watch->find(watch->context, id) != NULL)
            inbox_of(watch, id)->keyless.all += count;
    }
}

/* ---- Judging ---- */

static enum inbox_trouble trouble_of(const struct inbox *inbox, uint64_t now_ms)
{
    if (inbox->recent >= REFUSALS_MIN && is_within(inbox->last_refused_ms, DAY_MS, now_ms))
        return TROUBLE_ONLY_REFUSES;
    return is_within(inbox->too_large_ms, HOUR_MS, now_ms) ? TROUBLE_TOO_LARGE : TROUBLE_NONE;
}

void inbox_watch_tick(struct inbox_watch *watch, uint64_t now_ms, inbox_report *report,
                      void *context)
{
    struct inbox *inbox;
    for (uint32_t id = 0; (inbox = table_next(&watch->inboxes, &id)) != NULL;) {
        const struct topic *topic = watch->find(watch->context, id);
        enum inbox_trouble trouble = trouble_of(inbox, now_ms);
        uint64_t *reported_ms = &inbox->reported_ms[trouble];
        if (topic == NULL || topic->options.inbox.kind == INBOX_NONE) {
            table_set(&watch->inboxes, id, NULL);
            free(inbox);
        } else if (trouble != TROUBLE_NONE && inbox->last_refused_ms > *reported_ms &&
                   !is_within(*reported_ms, HOUR_MS, now_ms)) {
            *reported_ms = now_ms;
            report(context, topic, trouble);
        }
    }
}

const struct topic *inbox_watch_next_troubled(const struct inbox_watch *watch, uint32_t *id,
                                              uint64_t now_ms, enum inbox_trouble *ret_trouble)
{
    const struct inbox *inbox;
    const struct topic *topic;
    while ((inbox = table_next(&watch->inboxes, id)) != NULL)
        if ((*ret_trouble = trouble_of(inbox, now_ms)) != TROUBLE_NONE &&
            (topic = watch->find(watch->context, *id)) != NULL)
            return topic;
    return NULL;
}

/* ---- Writing ---- */

void inbox_watch_write(const struct inbox_watch *watch, uint32_t topic_id, uint64_t now_ms,
                       struct json_writer *json)
{
    static const struct inbox unused;
    const struct inbox *inbox = table_get(&watch->inboxes, topic_id);
    if (inbox == NULL)
        inbox = &unused;
    json_write_begin(json, '{');
    json_member_u64(json, "stored", inbox->all.stored);
    json_member_u64(json, "repeated", inbox->all.repeated);
    json_member_u64(json, "refused", inbox->all.refused);
    json_member_u64(json, "without_key", inbox->keyless.all);
    json_member_string(json, "trouble", inbox_trouble_text(trouble_of(inbox, now_ms)));
    json_write_end(json, '}');
}

/* A topic's name needs no escapes. */
static void write_series(struct encoder *out, const char *family, const struct topic *topic,
                         const char *label, const char *text, uint64_t value)
{
    if (topic != NULL)
        encoder_print(out, "postoffice_inbox_%s{topic=\"%.*s\",%s=\"%s\"} %" PRIu64 "\n", family,
                      (int)topic->options.name.length, (const char *)topic->options.name.data,
                      label, text, value);
}

static void write_keyless(const struct inbox_watch *watch, struct encoder *out)
{
    const struct inbox *inbox;
    encoder_print(out, "# HELP postoffice_inbox_without_key_total Stored webhooks in which "
                       "inbox_key has found nothing, of those that this node has answered.\n"
                       "# TYPE postoffice_inbox_without_key_total counter\n");
    for (uint32_t id = 0, count = 0;
         count < BOUND_INBOX_REFUSING && (inbox = table_next(&watch->inboxes, &id)) != NULL;
         count++) {
        const struct topic *topic = watch->find(watch->context, id);
        if (topic != NULL && topic->options.inbox.key.length > 0)
            encoder_print(out, "postoffice_inbox_without_key_total{topic=\"%.*s\"} %" PRIu64 "\n",
                          (int)topic->options.name.length, (const char *)topic->options.name.data,
                          inbox->keyless.own);
    }
}

void inbox_watch_write_metrics(const struct inbox_watch *watch, uint64_t now_ms,
                               struct encoder *out)
{
    static const char *const results[INBOX_RESULTS] = {
        "stored", "repeated", "unauthorized", "too_large", "bad_request", "unavailable", "full"};
    const struct inbox *inbox;
    encoder_print(
        out,
        "# HELP postoffice_inbox_requests_total Requests to an inbox that this node has answered.\n"
        "# TYPE postoffice_inbox_requests_total counter\n");
    for (uint32_t id = 0, count = 0;
         count < BOUND_INBOX_REFUSING && (inbox = table_next(&watch->inboxes, &id)) != NULL;
         count++)
        for (size_t i = 0; i < INBOX_RESULTS; i++)
            write_series(out, "requests_total", watch->find(watch->context, id), "result",
                         results[i], inbox->own[i]);
    write_keyless(watch, out);
    encoder_print(out, "# HELP postoffice_inbox_trouble 1 for an inbox that keeps refusing, or has "
                       "refused a request for its size in the last hour.\n"
                       "# TYPE postoffice_inbox_trouble gauge\n");
    const struct topic *topic;
    enum inbox_trouble trouble;
    for (uint32_t id = 0;
         (topic = inbox_watch_next_troubled(watch, &id, now_ms, &trouble)) != NULL;)
        write_series(out, "trouble", topic, "cause", inbox_trouble_text(trouble), 1);
}
