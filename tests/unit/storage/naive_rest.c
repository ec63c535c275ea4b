/* What was deleted or has expired leaves nothing: no row of its publisher, of its topic or of a
 * message, once the purges are through. */
#include "naive_compare.h"

#include "storage/query/view.h"
#include "storage/tables/outcome.h"

#include <stdio.h>

/* Keys begin with the owner's id; some end in a position. */
static const struct {
    enum database database;
    bool of_topic; /* Else of a publisher. */
    bool by_position;
} owned[] = {
    {DATABASE_PUBLISHER, false, false},   {DATABASE_PROGRESS, false, false},
    {DATABASE_OUT, false, false},         {DATABASE_DELIVERY, false, true},
    {DATABASE_RETRY_DUE, false, true},    {DATABASE_DELIVERY_STATE, false, true},
    {DATABASE_BLOCKED, false, false},     {DATABASE_BLOCKED_FIRST, false, false},
    {DATABASE_TOPIC, true, false},        {DATABASE_TOPIC_PUBLISHER, true, false},
    {DATABASE_TARGET, true, false},       {DATABASE_LOG, true, false},
    {DATABASE_KEY_INDEX, true, true},     {DATABASE_SCHEDULE, true, false},
    {DATABASE_SCHEDULED_ID, true, false}, {DATABASE_FORMER, true, false},
};

static bool row_is_owned(const struct comparison *c, unsigned kind, struct slice key)
{
    const struct naive *naive = c->naive;
    uint32_t id = get_key_u32(key.data);
    char what[40];
    snprintf(what, sizeof what, "owner of a row in %s", database_name(owned[kind].database));
    SAME(what, id, 0, true,
         owned[kind].of_topic ? naive->topics[id].exists : naive->publishers[id].exists);
    if (!owned[kind].by_position)
        return true;
    uint64_t position = get_key_u64(key.data + key.length - sizeof(uint64_t));
    SAME(what, id, position, true, !naive->messages[naive->at[position]].gone);
    return true;
}

static bool rows_are_owned(const struct comparison *c, unsigned kind)
{
    struct error error = {0};
    struct cursor cursor = {0};
    bool equal = true;
    int rc = cursor_open(&c->view->transaction, owned[kind].database, &cursor, &error);
    if (rc == 0)
        rc = cursor_seek(&cursor, slice_of(NULL, 0), &error);
    while (rc == 0 && equal) {
        equal = row_is_owned(c, kind, cursor.key);
        rc = cursor_next(&cursor, &error);
    }
    cursor_close(&cursor);
    expect_ok(rc == ERR_END ? 0 : rc, &error);
    return equal;
}

/* Its body, and what publishers say of it. */
static bool message_is_gone(const struct comparison *c, struct body_reader *reader, uint64_t id)
{
    const struct naive_message *gone = &c->naive->messages[id];
    struct message message;
    struct settled settled;
    struct error error = {0};
    SAME("body", 0, id, body_get(reader, id, &message, NULL, &error), ERR_NOT_FOUND);
    for (uint32_t p = 1; gone->position != 0 && p <= c->naive->publisher_count; p++)
        if (c->naive->publishers[p].exists && c->naive->publishers[p].topic_id == gone->topic_id)
            SAME("outcome", p, gone->position,
                 outcome_find(&c->view->transaction, p, gone->position, &settled, &error),
                 ERR_NOT_FOUND);
    return true;
}

static bool messages_are_gone(const struct comparison *c)
{
    struct error error = {0};
    struct body_reader reader = {0};
    bool equal = true;
    expect_ok(body_reader_open(&c->view->transaction, &reader, &error), &error);
    for (uint64_t id = 1; equal && id <= c->naive->sequence; id++)
        equal = !c->naive->messages[id].gone || message_is_gone(c, &reader, id);
    body_reader_close(&reader);
    return equal;
}

bool naive_nothing_left(const struct naive *naive, struct view *view, char *words,
                        size_t words_size)
{
    const struct comparison c = {
        .naive = naive, .view = view, .words = words, .words_size = words_size};
    for (unsigned kind = 0; kind < sizeof owned / sizeof *owned; kind++)
        if (!rows_are_owned(&c, kind))
            return false;
    return messages_are_gone(&c);
}
