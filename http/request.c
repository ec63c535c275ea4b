/* A request's life: begun by its connection, answered at once or after a wait. */
#include "http/server_inside.h"

#include "http/cors.h"
#include "http/forward.h"

#include "base/certificate.h"
#include "base/clock.h"
#include "base/logger.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- A request's life ---- */

/* Unique within the process's life and unlikely to meet another's
 * (splitmix64 over a random seed). */
void request_new_id(struct http_server *server, char text[20])
{
    uint64_t value = server->id_seed + ++server->id_count * 0x9e3779b97f4a7c15u;
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9u;
    value = (value ^ value >> 27) * 0x94d049bb133111ebu;
    value ^= value >> 31;
    for (int i = 0; i < 16; i++)
        text[i] = "0123456789abcdef"[value >> (60 - 4 * i) & 15];
    text[16] = '\0';
}

static bool id_is_sane(struct slice id)
{
    if (id.length < 1 || id.length > REQUEST_ID_MAX)
        return false;
    for (size_t i = 0; i < id.length; i++) {
        uint8_t byte = id.data[i];
        bool letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        bool digit = byte >= '0' && byte <= '9';
        if (!letter && !digit && byte != '.' && byte != '_' && byte != '-')
            return false;
    }
    return true;
}

static struct slice choose_id(struct request *request)
{
    struct slice given;
    if (request_find_header(request, "x-request-id", &given) &&
        id_is_sane(given))
        return given;
    request_new_id(request->server, request->id_text);
    return slice_text(request->id_text);
}

static void log_access(const struct request *request, int status)
{
    /* A probe that is answered "not now" once a second is no news. */
    bool probe =
        status == 503 && request->route != NULL && !request->route->leader;
    enum logger_level level =
        status >= 400 && !probe ? LOGGER_INFO : LOGGER_DEBUG;
    LOGGER_LINE(
        level, "http",
        status == 0 ? "client went before its answer" : "request",
        FIELD_SLICE("request_id", request->id),
        FIELD_SLICE("method", request->method),
        FIELD_SLICE("path", request->path), FIELD_U64("status", status),
        FIELD_U64("duration_us", clock_us() - request->started_us),
        /* A NULL ends the list. */
        FIELD_TEXT(request->refusal == NULL ? NULL : "code", request->refusal),
        FIELD_SLICE(request->refused_fields.length == 0 ? NULL : "fields",
                    request->refused_fields));
}

static void count_traffic(const struct request *request, int status)
{
    struct traffic *traffic = &request->server->traffic;
    if (request->forwarded != NULL)
        traffic->served++;
    else
        traffic_count(traffic, request->route, status,
                      clock_us() - request->started_us);
}

void request_answered(struct request *request, int status)
{
    request->answered = true;
    log_access(request, status);
    count_traffic(request, status);
}

void request_free(struct request *request)
{
    if (request->ticket != 0)
        ticket_void(&request->server->tickets, request->ticket);
    if (!request->answered) {
        log_access(request, 0);
        count_traffic(request, 0);
    }
    if (request->stream != NULL)
        request->stream->forget(request);
    arena_close(&request->arena);
    arena_close(&request->kept);
    encoder_close(&request->answer);
    free(request);
}

/* One that is given more than once counts as a list (RFC 9110, section 5.3): "a, b". It is
 * made at once with the first of them: made longer one by one, it would take many times the
 * memory of the header. */
static void add_field(struct request *request, struct head_field *fields,
                      const struct head *head, uint32_t at)
{
    struct head_field field = head->fields[at];
    struct encoder list = {0};
    for (uint32_t i = 0; i < request->field_count; i++)
        if (head_same_name(fields[i].name, field.name))
            return;
    for (uint32_t i = at + 1; i < head->field_count; i++) {
        if (!head_same_name(head->fields[i].name, field.name))
            continue;
        if (list.length == 0)
            encoder_bytes(&list, field.value);
        encoder_bytes(&list, slice_text(", "));
        encoder_bytes(&list, head->fields[i].value);
    }
    if (list.length > 0)
        field.value = arena_copy(&request->arena, encoder_slice(&list));
    encoder_close(&list);
    fields[request->field_count++] = field;
}

static void set_target(struct request *request, struct slice target)
{
    const uint8_t *mark =
        target.length == 0 ? NULL : memchr(target.data, '?', target.length);
    request->path = target.length == 0 ? slice_text("/") : target;
    if (mark == NULL)
        return;
    request->path.length = (size_t)(mark - target.data);
    request->query_text =
        slice_of(mark + 1, target.length - request->path.length - 1);
}

struct request *request_new(struct connection *connection,
                            const struct head *head, struct slice body)
{
    size_t fields = head->field_count * sizeof *head->fields;
    struct request *request = memory_new(sizeof *request + fields);
    memset(request, 0, sizeof *request);
    request->server = connection->server;
    request->started_us = clock_us();
    request->connection = connection;
    connection->steps++;
    request->method = head->method;
    request->head = slice_is(request->method, "HEAD");
    request->old = head->old;
    set_target(request, head->target);
    request->body = body;
    request->fields = (struct head_field *)(request + 1);
    for (uint32_t i = 0; i < head->field_count; i++)
        add_field(request, (struct head_field *)(request + 1), head, i);
    request_find_header(request, "content-type", &request->content_type);
    request->id = choose_id(request);
    return request;
}

const struct backend *request_backend(const struct request *request)
{
    return &request->server->backend;
}

const struct body_limits *request_limits(const struct request *request)
{
    return &request->server->limits;
}

bool request_find_header(const struct request *request, const char *name,
                         struct slice *ret_value)
{
    if (request->forwarded != NULL)
        return forward_find_header(request->forwarded, name, ret_value);
    int at = head_find(request->fields, request->field_count, name);
    if (at >= 0)
        *ret_value = request->fields[at].value;
    return at >= 0;
}

void request_tell_server(struct request *request)
{
    const struct http_server *server = request->server;
    struct encoder *out = &request->answer;
    traffic_write(&server->traffic, out);
    encoder_print(
        out,
        "# HELP postoffice_http_connections Connections of clients.\n"
        "# TYPE postoffice_http_connections gauge\n"
        "postoffice_http_connections %" PRIu32 "\n"
        "# HELP postoffice_http_connections_limit As many clients "
        "may be connected.\n"
        "# TYPE postoffice_http_connections_limit gauge\n"
        "postoffice_http_connections_limit %" PRIu32 "\n"
        "# HELP postoffice_http_refused_total Clients refused because "
        "all connections were taken.\n"
        "# TYPE postoffice_http_refused_total counter\n"
        "postoffice_http_refused_total %" PRIu64 "\n"
        "# HELP postoffice_http_certificate_expiry_timestamp_seconds When the "
        "certificate for clients expires; 0: there is none.\n"
        "# TYPE postoffice_http_certificate_expiry_timestamp_seconds gauge\n"
        "postoffice_http_certificate_expiry_timestamp_seconds %" PRIu64 "\n",
        server->connection_count, server->options.connections_max,
        server->refused_count, certificate_expires_s(server->tls));
}

struct encoder *request_scratch(struct request *request)
{
    request->server->scratch.length = 0;
    return &request->server->scratch;
}

/* ---- Answers ---- */

/* Keeps for the log why a request is refused: nothing of what the fields hold. */
static void keep_refusal(struct request *request, const struct problem *problem)
{
    enum { NAMED_MAX = 4 };
    struct encoder fields = {0};
    for (unsigned i = 0; i < problem->error_count && i < NAMED_MAX; i++) {
        if (i > 0)
            encoder_u8(&fields, ' ');
        encoder_bytes(&fields, slice_text(problem->errors[i].field));
    }
    request->refusal = problem->code;
    request->refused_fields =
        arena_copy(&request->arena, encoder_slice(&fields));
    encoder_close(&fields);
}

/* "publisher" of "/api/publishers/{id}/pause"; empty: the pattern names nothing. */
static struct slice thing_of(const struct route *route)
{
    const char *end = strstr(route->pattern, "s/{");
    const char *start = end;
    if (end == NULL)
        return slice_of(NULL, 0);
    while (start[-1] != '/')
        start--;
    return slice_of(start, (size_t)(end - start));
}

/* Names what the path asks for, as it was asked for: so nobody can tell what is not there
 * from what a token may not see. Leaves words about something else. */
static const char *missing_words(struct request *request,
                                 const struct problem *problem)
{
    struct slice name = request->parameter;
    const char *detail = problem->detail;
    if (problem->status != 404 || name.length == 0)
        return detail;
    struct slice thing = thing_of(request->route);
    if (thing.length == 0)
        return detail;
    bool plain =
        detail == NULL || strcmp(detail, error_text(ERR_NOT_FOUND)) == 0;
    if (!plain && strncmp(detail, (const char *)thing.data, thing.length) != 0)
        return detail;
    if (name.length > PROBLEM_NAME_MAX)
        name.length = PROBLEM_NAME_MAX;
    struct encoder words = {0};
    encoder_print(&words, "%.*s %.*s: %s", (int)thing.length,
                  (const char *)thing.data, (int)name.length,
                  (const char *)name.data, error_text(ERR_NOT_FOUND));
    struct slice kept = arena_copy(&request->arena, encoder_slice(&words));
    encoder_close(&words);
    return (const char *)kept.data;
}

void request_fail(struct request *request, const struct problem *problem)
{
    struct problem told = *problem;
    told.detail = missing_words(request, problem);
    keep_refusal(request, problem);
    request->answer.length = 0;
    problem_write(&told, request->path, request->id, &request->answer);
    if (problem->retry_after != 0)
        request_header_number(request, "retry-after", problem->retry_after);
    if (problem->close && request->connection != NULL)
        connection_drain(request->connection);
    request_send(request, problem->status, PROBLEM_TYPE);
}

static bool only_reads(const struct request *request)
{
    return request->head || slice_is(request->method, "GET");
}

/* Logs each name once a minute: a client repeats its mistake with each message. */
static void log_ignored(struct request *request,
                        const struct problem_warnings *warnings)
{
    static const struct log_rate rate = {.lines = 1, .window_ms = 60000};
    for (unsigned i = 0; i < warnings->count; i++) {
        const char *field = (const char *)warnings->fields[i].data;
        const char *similar = warnings->similar[i];
        uint64_t silenced;
        if (log_throttle_allows(&request->server->ignored_fields, &rate,
                                log_throttle_key(field), clock_ms(), &silenced))
            LOG_WARN("http", "a request has a field that is not known: ignored",
                     FIELD_SLICE("request_id", request->id),
                     FIELD_SLICE("path", request->path),
                     FIELD_TEXT("field", field),
                     FIELD_TEXT("similar", similar == NULL ? "" : similar),
                     FIELD_U64("not_logged_before", silenced));
    }
}

static void keep_warnings(struct request *request,
                          const struct problem_warnings *warnings)
{
    struct problem_warnings *kept = arena_take(&request->arena, sizeof *kept);
    *kept = *warnings;
    request->warnings = kept;
    log_ignored(request, kept);
}

bool request_failed(struct request *request, const struct problem *problem)
{
    if (problem->status != 0)
        request_fail(request, problem);
    else if (problem->warnings.count > 0)
        keep_warnings(request, &problem->warnings);
    return problem->status != 0;
}

void request_problem(const struct request *request,
                     const struct backend_result *result,
                     struct problem *problem)
{
    if (request->keyed && result->code == ERR_CONFLICT &&
        result->detail == NULL)
        problem_set(problem, 422, "idempotency_key_reused",
                    "This Idempotency-Key came with another body less than 24 "
                    "hours ago.");
    problem_from_code(problem, result->code, result->field, result->detail);
    /* What asks has no body that could be wrong. */
    if (only_reads(request) && problem->error_count > 0)
        problem->errors[0].place = PROBLEM_IN_QUERY;
    /* The original's status for a bulk request whose topic is unknown. */
    if (request->bulk && result->code == ERR_NOT_FOUND)
        problem->status = 406;
}

void request_fail_result(struct request *request,
                         const struct backend_result *result)
{
    struct problem problem = {0};
    request_problem(request, result, &problem);
    request_fail(request, &problem);
}

/* ---- Waiting ---- */

bool request_needs_leader(const struct request *request)
{
    return request->route != NULL && request->route->leader &&
           request->consistency != BACKEND_LOCAL;
}

uint64_t request_wait(struct request *request, request_finish finish)
{
    const struct backend *backend = request_backend(request);
    request->author =
        (struct author){.who = request->caller.name, .request_id = request->id};
    if (backend->asked_by != NULL)
        backend->asked_by(backend->context, &request->author);
    request->finish = finish;
    request->ticket = ticket_issue(&request->server->tickets, request);
    /* There are as many tickets as connections, each with one request, and
     * as requests that other nodes may have sent on. */
    assert(request->ticket != 0);
    return request->ticket;
}

/* A local answer says how old it is, be it that there is no such thing. */
static void tell_applied_index(struct request *request,
                               const struct backend_result *result)
{
    if (request->consistency == BACKEND_LOCAL &&
        (result->code == 0 || result->code == ERR_NOT_FOUND))
        request_header_number(request, "postoffice-applied-index",
                              result->applied_index);
}

/* What only reads has no outcome that could be unknown: it can be asked
 * again. */
static int code_of(const struct request *request,
                   const struct backend_result *result)
{
    return result->code == ERR_UNKNOWN_OUTCOME && only_reads(request)
               ? ERR_UNAVAILABLE
               : result->code;
}

void http_server_done(void *context, const struct backend_result *given)
{
    struct http_server *server = context;
    struct request *request = ticket_holder(&server->tickets, given->ticket);
    if (request == NULL)
        return;
    ticket_void(&server->tickets, request->ticket);
    request->ticket = 0;
    struct backend_result result = *given;
    result.code = code_of(request, given);
    tell_applied_index(request, &result);
    if (result.code == 0)
        request->finish(request, &result);
    else if (result.code != ERR_UNAVAILABLE || !park_request(request))
        request_fail_result(request, &result);
}

void request_give_up(struct request *request)
{
    struct problem problem = {0};
    /* Who is parked waits for nobody's answer: it was not done. */
    bool undone = only_reads(request) || request->finish == NULL;
    ticket_void(&request->server->tickets, request->ticket);
    request->ticket = 0;
    problem_from_code(&problem, undone ? ERR_UNAVAILABLE : ERR_UNKNOWN_OUTCOME,
                      NULL, "This node stopped before it could answer.");
    request_fail(request, &problem);
}
