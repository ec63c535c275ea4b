#include "http/server/inbox_refusals.h"

#include "base/bounds.h"
#include "base/memory.h"
#include "base/serialize.h"
#include "base/slice_parse.h"

#include <stdlib.h>

enum {
    REASON_BYTES = 200,
    HEADERS_BYTES = 600,
    NEWS_BYTES = 64 * 1024, /* Further entries wait for the next call. */
};

struct entry {
    struct inbox_refusal refusal; /* Its texts follow. */
    bool is_news;
    uint8_t texts[];
};

struct refused_topic {
    TAILQ_ENTRY(refused_topic) link;
    uint32_t id;
    uint32_t count;
    struct entry *entries[BOUND_INBOX_REFUSALS]; /* The newest first. */
};

void inbox_refusals_init(struct inbox_refusals *refusals)
{
    *refusals = (struct inbox_refusals){0};
    TAILQ_INIT(&refusals->topics);
}

static void topic_free(struct inbox_refusals *refusals, struct refused_topic *topic)
{
    TAILQ_REMOVE(&refusals->topics, topic, link);
    refusals->topic_count--;
    for (uint32_t i = 0; i < topic->count; i++)
        free(topic->entries[i]);
    free(topic);
}

void inbox_refusals_close(struct inbox_refusals *refusals)
{
    struct refused_topic *topic, *next;
    TAILQ_FOREACH_SAFE(topic, &refusals->topics, link, next)
    topic_free(refusals, topic);
}

/* ---- Entries ---- */

static struct refused_topic *find_topic(const struct inbox_refusals *refusals, uint32_t id)
{
    struct refused_topic *topic = TAILQ_FIRST(&refusals->topics);
    while (topic != NULL && topic->id != id)
        topic = TAILQ_NEXT(topic, link);
    return topic;
}

static struct refused_topic *touch_topic(struct inbox_refusals *refusals, uint32_t id)
{
    struct refused_topic *topic = find_topic(refusals, id);
    if (topic != NULL) {
        TAILQ_REMOVE(&refusals->topics, topic, link);
    } else {
        if (refusals->topic_count == BOUND_INBOX_REFUSING)
            topic_free(refusals, TAILQ_LAST(&refusals->topics, refused_topics));
        topic = memory_new_zeroed(1, sizeof *topic);
        topic->id = id;
        refusals->topic_count++;
    }
    TAILQ_INSERT_HEAD(&refusals->topics, topic, link);
    return topic;
}

static bool is_same(const struct inbox_refusal *a, const struct inbox_refusal *b)
{
    return a->node_id == b->node_id && a->status == b->status &&
           slice_equal(a->reason, b->reason) && slice_equal(a->headers, b->headers);
}

static struct slice copy_to(uint8_t *to, struct slice text)
{
    if (text.length > 0)
        memcpy(to, text.data, text.length);
    return slice_of(to, text.length);
}

static struct entry *entry_new(const struct inbox_refusal *refusal)
{
    struct entry *entry =
        memory_new_zeroed(1, sizeof *entry + refusal->reason.length + refusal->headers.length);
    entry->refusal = *refusal;
    entry->refusal.count = 0;
    entry->refusal.reason = copy_to(entry->texts, refusal->reason);
    entry->refusal.headers = copy_to(entry->texts + refusal->reason.length, refusal->headers);
    return entry;
}

static struct slice cut(struct slice text, size_t most)
{
    return slice_of(text.data, text.length < most ? text.length : most);
}

/* Finds or makes the refusal's entry, and gives it the refusal's time, size and place. The caller
 * sets the count. */
static struct entry *enter(struct inbox_refusals *refusals, struct inbox_refusal refusal)
{
    struct refused_topic *topic = touch_topic(refusals, refusal.topic_id);
    struct entry **entries = topic->entries;
    uint32_t at = 0;
    refusal.reason = cut(refusal.reason, REASON_BYTES);
    refusal.headers = cut(refusal.headers, HEADERS_BYTES);
    while (at < topic->count && !is_same(&entries[at]->refusal, &refusal))
        at++;
    struct entry *entry = at < topic->count ? entries[at] : entry_new(&refusal);
    if (at == BOUND_INBOX_REFUSALS)
        free(entries[--at]);
    else if (at == topic->count)
        topic->count++;
    for (; at > 0 && entries[at - 1]->refusal.last_ms <= refusal.last_ms; at--)
        entries[at] = entries[at - 1];
    entries[at] = entry;
    entry->refusal.last_ms = refusal.last_ms;
    entry->refusal.body_bytes = refusal.body_bytes;
    return entry;
}

void inbox_refusals_add(struct inbox_refusals *refusals, struct inbox_refusal refusal)
{
    struct entry *entry = enter(refusals, refusal);
    entry->refusal.count++;
    entry->is_news = true;
}

/* ---- Other nodes ---- */

static void refusal_serialize(struct serializer *s, struct inbox_refusal *refusal)
{
    serialize_u32(s, &refusal->topic_id);
    serialize_u32(s, &refusal->node_id);
    serialize_u16(s, &refusal->status);
    serialize_u64(s, &refusal->count);
    serialize_u64(s, &refusal->last_ms);
    serialize_u64(s, &refusal->body_bytes);
    serialize_string(s, &refusal->reason);
    serialize_string(s, &refusal->headers);
}

void inbox_refusals_take_news(struct inbox_refusals *refusals, struct encoder *out)
{
    struct refused_topic *topic;
    TAILQ_FOREACH(topic, &refusals->topics, link)
    {
        for (uint32_t i = topic->count; i > 0 && out->length < NEWS_BYTES; i--) {
            struct entry *entry = topic->entries[i - 1];
            if (entry->is_news)
                refusal_serialize(&(struct serializer){.out = out}, &entry->refusal);
            entry->is_news = false;
        }
    }
}

void inbox_refusals_add_news(struct inbox_refusals *refusals, struct slice news)
{
    struct decoder in = decoder_of(news);
    while (decoder_left(&in) > 0) {
        struct inbox_refusal refusal = {0};
        refusal_serialize(&(struct serializer){.in = &in}, &refusal);
        if (in.failed)
            return;
        enter(refusals, refusal)->refusal.count = refusal.count;
    }
}

/* ---- As JSON ---- */

static void write_refusal(struct json_writer *json, const struct inbox_refusal *refusal)
{
    struct slice names = refusal->headers;
    json_write_begin(json, '{');
    json_member_time(json, "last_at", refusal->last_ms);
    json_member_u64(json, "count", refusal->count);
    json_member_u64(json, "node", refusal->node_id);
    json_member_u64(json, "status", refusal->status);
    json_member_text(json, "reason", refusal->reason);
    json_member_u64(json, "body_bytes", refusal->body_bytes);
    json_write_name(json, "headers");
    json_write_begin(json, '[');
    while (names.length > 0)
        json_write_text(json, slice_take_until(&names, ' '));
    json_write_end(json, ']');
    json_write_end(json, '}');
}

void inbox_refusals_write(const struct inbox_refusals *refusals, uint32_t topic_id,
                          struct json_writer *json)
{
    const struct refused_topic *topic = find_topic(refusals, topic_id);
    json_write_begin(json, '[');
    for (uint32_t i = 0; topic != NULL && i < topic->count; i++)
        write_refusal(json, &topic->entries[i]->refusal);
    json_write_end(json, ']');
}
