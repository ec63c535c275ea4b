#include "storage/query/link_echo.h"

#include "storage/query/query.h"
#include "storage/query/view.h"
#include "storage/tables/body.h"

struct search {
    struct view *view;
    struct body_reader reader;
    struct global_row global;
    struct id_spaces spaces;
    uint32_t topic_id;
};

static bool is_same(const struct search *search, const struct message *message,
                    const struct provenance *from)
{
    struct provenance own = {.id = message->id};
    if (!message_provenance(message, &own))
        own.id_space = provenance_origin_space(id_space_of(&search->spaces, own.id), message);
    return own.id == from->id && own.id_space == from->id_space;
}

/* A removed message was no younger than the one behind it. */
static int may_have_been(struct search *search, uint64_t id, const struct provenance *from,
                         bool *ret_may, struct error *error)
{
    struct arena arena = {0};
    struct feed_item *next;
    uint32_t count = 0;
    int rc = query_feed(search->view, search->topic_id, id, 1, 1, &arena, &next, &count, error);
    *ret_may = rc != 0 || count == 0 || next->message.lost ||
               message_since_ms(&next->message) >= from->received_ms;
    arena_close(&arena);
    return rc;
}

static int was_here(struct search *search, uint32_t lower_id, const struct provenance *from,
                    bool *ret_was, struct error *error)
{
    uint64_t last_id = search->global.next_message_id - 1;
    uint32_t back = (uint32_t)last_id - lower_id;
    struct message message = {0};
    *ret_was = lower_id == 0; /* It has left before ids were told. */
    if (*ret_was || back >= last_id)
        return 0;
    int rc = body_get(&search->reader, last_id - back, &message, NULL, error);
    if (rc == ERR_NOT_FOUND)
        return may_have_been(search, last_id - back, from, ret_was, error);
    *ret_was = rc == 0 && is_same(search, &message, from);
    return rc == ERR_CORRUPT ? 0 : rc; /* A damaged one is as good as lost. */
}

int query_link_echoes(struct view *view, uint32_t topic_id, uint64_t place, struct link_line *lines,
                      uint32_t count, struct error *error)
{
    struct search search = {.view = view, .topic_id = topic_id};
    int rc = record_get_global(&view->transaction, &search.global, error);
    if (rc == 0)
        rc = record_get_id_spaces(&view->transaction, &search.global, &search.spaces, error);
    if (rc == 0)
        rc = body_reader_open(&view->transaction, &search.reader, error);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct link_line *line = &lines[i];
        struct slice via = line->provenance.via;
        uint32_t lower_id;
        bool was = false;
        while (rc == 0 && !was && provenance_next_visit(&via, place, &lower_id))
            rc = was_here(&search, lower_id, &line->provenance, &was, error);
        line->is_foreign = !was;
    }
    body_reader_close(&search.reader);
    return rc;
}
