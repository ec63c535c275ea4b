/* Serves GET /api/publishers, with filters, order and totals.
 *
 * A cursor names the place where a page ended, so it stays valid while publishers are created and
 * deleted. It holds an id and, for any other order, the sort key. */
#include "http/routes/resources.h"
#include "http/server/identity.h"

#include "base/bounds.h"

#include <inttypes.h>
#include <stdio.h>

enum { RANK_CURSOR_SIZE = 1 + 2 * CURSOR_DIGITS + 1 };

/* ---- What is asked for ---- */

static void read_conditions(const struct query_string *query, uint32_t *ret_set,
                            struct problem *problem)
{
    struct slice text;
    for (unsigned at = 0; query_string_next(query, "state", &at, &text);) {
        uint32_t i = 0;
        while (i <= PUBLISHER_THROTTLED &&
               !slice_is(text, publisher_condition_text((enum publisher_condition)i)))
            i++;
        if (i > PUBLISHER_THROTTLED)
            problem_parameter(problem, "state",
                              "is invalid: active, paused, throttled or circuit_open is expected");
        else
            *ret_set |= 1u << i;
    }
}

static const char *const orders[] = {
    [PUBLISHER_BY_ID] = "id",
    [PUBLISHER_BY_AGE] = "oldest_undelivered_at",
    [PUBLISHER_BY_BACKLOG] = "backlog",
    [PUBLISHER_BY_DEAD] = "dead",
};

static void read_order(const struct query_string *query, enum publisher_order *ret_order,
                       struct problem *problem)
{
    struct slice text;
    uint32_t i = 0;
    if (!query_string_get(query, "sort", &text))
        return;
    while (i <= PUBLISHER_BY_DEAD && !slice_is(text, orders[i]))
        i++;
    if (i > PUBLISHER_BY_DEAD)
        problem_parameter(problem, "sort",
                          "is invalid: id, oldest_undelivered_at, backlog or dead is expected");
    else
        *ret_order = (enum publisher_order)i;
}

static void read_rank_cursor(const struct query_string *query, struct publisher_cursor *place,
                             struct problem *problem)
{
    struct slice text;
    uint64_t id = 0;
    if (!query_string_get(query, "cursor", &text))
        return;
    struct slice numbers = text.length == RANK_CURSOR_SIZE - 1
                               ? slice_of(text.data + 1, text.length - 1)
                               : slice_of(NULL, 0);
    if (!cursor_number(&numbers, &place->rank) || text.data[0] != 'a' ||
        !cursor_number(&numbers, &id) || id == 0 || id > UINT32_MAX)
        problem_parameter(problem, "cursor", PROBLEM_INVALID);
    place->id = (uint32_t)id;
}

static void read_cursor(const struct query_string *query, struct publisher_query *list,
                        struct problem *problem)
{
    uint64_t id;
    query_string_limit(query, &list->limit, problem);
    if (list->order != PUBLISHER_BY_ID) {
        read_rank_cursor(query, &list->after, problem);
        return;
    }
    query_string_page(query, 'p', UINT32_MAX, &id, &list->limit, problem);
    list->after.id = (uint32_t)id;
}

static void read_text(const struct query_string *query, const char *name, struct slice *ret_text,
                      struct problem *problem)
{
    if (query_string_get(query, name, ret_text) &&
        (ret_text->length < 1 || ret_text->length > BOUND_SEARCH_TEXT))
        problem_parameter(problem, name, "is invalid: 1 to 1024 bytes are expected");
}

static void read_list(struct request *request, struct publisher_query *list,
                      struct problem *problem)
{
    const struct query_string *query = &request->query;
    *list = (struct publisher_query){.reach = request->caller.topics};
    if (query_string_get(query, "topic", &list->topic)) {
        if (!topic_name_is_valid(list->topic))
            problem_parameter(problem, "topic", PROBLEM_INVALID);
        identity_check_topic(request, list->topic, problem);
    }
    read_text(query, "q", &list->text, problem);
    read_text(query, "name", &list->name, problem);
    read_text(query, "host", &list->host, problem);
    read_conditions(query, &list->conditions, problem);
    read_order(query, &list->order, problem);
    read_cursor(query, list, problem);
}

/* ---- The answer ---- */

static void write_cursor(struct json_writer *json, struct publisher_cursor next)
{
    char text[RANK_CURSOR_SIZE];
    if (next.rank != 0)
        snprintf(text, sizeof text, "a%016" PRIx64 "%016" PRIx64, next.rank, (uint64_t)next.id);
    else
        cursor_format(text, 'p', next.id);
    json_member_string(json, "next_cursor", next.id != 0 ? text : NULL);
}

static void write_totals(struct json_writer *json, const struct publisher_totals *totals)
{
    json_write_name(json, "totals");
    json_write_begin(json, '{');
    json_member_u64(json, "publishers", totals->publishers);
    json_member_u64(json, "backlog", totals->backlog);
    json_member_u64(json, "unexamined", totals->unexamined);
    json_member_u64(json, "dead", totals->dead);
    json_member_u64(json, "ambiguous", totals->ambiguous);
    json_write_end(json, '}');
}

static void on_list(struct request *request, const struct backend_result *result)
{
    struct json_writer json = request_data_begin(request);
    json_write_begin(&json, '[');
    for (uint32_t i = 0; i < result->publishers.count; i++) {
        json_write_begin(&json, '{');
        publisher_write(&json, result, i, false);
        json_write_end(&json, '}');
    }
    json_write_end(&json, ']');
    write_cursor(&json, result->publishers.page->next);
    write_totals(&json, &result->publishers.page->totals);
    json_write_end(&json, '}');
    request_send_json(request, 200);
}

void publisher_list(struct request *request)
{
    const struct backend *backend = request_backend(request);
    struct problem problem = {0};
    struct publisher_query list;
    read_list(request, &list, &problem);
    if (!request_failed(request, &problem))
        backend->publisher_list(backend->context, request_wait(request, on_list),
                                request->consistency, &list);
}
