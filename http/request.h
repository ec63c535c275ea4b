/* request.h - one request, as the resources see it.
 *
 * A handler either answers at once (request_send, request_fail) or takes a
 * ticket with request_wait(), gives it to the backend and returns; `finish`
 * is called with the result when it comes, unless the request has gone by
 * then. Each request is answered exactly once.
 *
 * A request comes from a client (client.h) or from another node (forwarded.c), and its
 * source takes the answer. Everything in the struct lives until then. The arena
 * is for the handler's own use: a request that waits for a leader is handled
 * again and again, each time from an empty one.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_REQUEST_H
#define POSTOFFICE_HTTP_REQUEST_H

#include "base/codec.h"
#include "base/json_write.h"
#include "base/list.h"
#include "base/memory.h"
#include "http/backend.h"
#include "http/problem.h"
#include "http/query_string.h"
#include "http/request_body.h"
#include "http/router.h"
#include "http/server.h"

struct request;
struct head_field;

/* Where a request came from. */
struct request_source {
    /* Sends request->answer with its headers, and may free the request. */
    void (*send)(struct request *request, int status, const char *type);
    /* Whether nobody waits for the answer any more; NULL: that is never known. */
    bool (*is_gone)(const struct request *request);
};

struct request_header {
    const char *name;
    struct slice value;
};

enum { REQUEST_ID_MAX = 128 };
enum { REQUEST_HEADERS_MAX = 12 }; /* Of an answer, beside its type. */

typedef void (*request_finish)(struct request *request,
                               const struct backend_result *result);

struct request {
    struct http_server *server;
    const struct request_source *source;
    LIST_ENTRY(request) link; /* In a list of the server. */
    uint64_t started_us;

    /* What was asked. */
    struct slice method;
    struct slice path;               /* Without the query, as sent. */
    struct slice query_text;         /* Behind the question mark. */
    const struct head_field *fields; /* Of the header; each name once. */
    uint32_t field_count;
    struct slice content_type; /* Empty: not given. */
    struct slice body;
    struct slice id; /* x-request-id */
    bool head;
    bool old;       /* HTTP/1.0 */
    bool forwarded; /* Another node sent it on. */
    bool spare;     /* There is room for it only if it is a probe. */

    /* What was found out before its handler. */
    const struct route *route;
    struct slice parameter;       /* The path's; empty: none. */
    struct query_string query;    /* Checked against the route. */
    struct backend_caller caller; /* Its texts live in the arena. */
    bool by_cookie; /* Its caller is known by the cookie of the web admin. */
    enum backend_consistency consistency;

    /* Its handling. */
    uint64_t ticket; /* 0: none. */
    request_finish finish;
    request_finish
        fail;   /* For a result with an error; NULL: the usual answer. */
    bool keyed; /* Has an idempotency key. */
    void *held; /* What the handler's callbacks need besides. */
    struct arena arena; /* Begun anew when it is tried again ... */
    struct arena kept;  /* ... unlike what was found out before that. */

    /* Its answer. */
    struct encoder answer; /* The body being made. */
    struct request_header headers[REQUEST_HEADERS_MAX];
    uint32_t header_count;
    const struct problem_warnings *warnings; /* NULL: none. */
    const char *refusal;                     /* The problem's code, and its */
    struct slice refused_fields;             /* fields; both for the log. */
    bool closes; /* The connection is to end behind it. */
};

const struct backend *request_backend(const struct request *request);
const struct body_limits *request_limits(const struct request *request);
/* Writes what the server itself tells in /metrics. */
void request_tell_server(struct request *request);
/* A buffer of the server for what is borrowed only during one call; empty. */
struct encoder *request_scratch(struct request *request);

/* A header of the request by its lower-case name. One that is given more than
 * once counts as a list (RFC 9110, section 5.3): "a, b". */
bool request_find_header(const struct request *request, const char *name,
                         struct slice *ret_value);

/* Whether a node that does not lead must send it on, or have it wait for a
 * leader. */
bool request_needs_leader(const struct request *request);

/* A ticket for the backend; `finish` follows, or nothing when the request
 * goes before. */
uint64_t request_wait(struct request *request, request_finish finish);

/* Both texts must live as long as the request. */
void request_header(struct request *request, const char *name,
                    struct slice value);
void request_header_number(struct request *request, const char *name,
                           uint64_t value);
/* Sends request->answer with this type; 204 has neither. */
void request_send(struct request *request, int status, const char *type);
void request_send_json(struct request *request, int status);
/* The answer {"data": ...}: what is written between the two is its value. */
struct json_writer request_data_begin(struct request *request);
/* Ends the answer's object, with the warnings if there are any, and sends it. */
void request_data_send(struct request *request, struct json_writer *json,
                       int status);
void request_fail(struct request *request, const struct problem *problem);
/* The same when there is a problem at all, which it tells. Without one keeps the
 * warnings for the answer. */
bool request_failed(struct request *request, const struct problem *problem);
/* The media type of its body, without parameters. */
struct slice request_bare_type(const struct request *request);
/* Whether its body is of this media type, whatever the parameters. */
bool request_type_is(const struct request *request, const char *type);
/* What is wrong, of a result with an error code; then the answer to it. */
void request_problem(const struct request *request,
                     const struct backend_result *result,
                     struct problem *problem);
void request_fail_result(struct request *request,
                         const struct backend_result *result);

/* The path's parameter as an id: 1 to 2^53 - 1. False when it has no such
 * form; then the request has been answered. */
bool request_id_parameter(struct request *request, uint64_t *ret_id);
/* The same for what is numbered with 32 bits: a larger id is well formed, and
 * not found. */
bool request_small_id(struct request *request, uint32_t *ret_id);
/* A query parameter as such an id; false when it is not given. */
bool request_query_id(const struct request *request, const char *name,
                      uint32_t *ret_id, struct problem *problem);

/* Lists. The backend is asked for one element more than the page has, which
 * tells whether there is a next one. False: the request has been answered. */
bool request_page(struct request *request, char kind,
                  struct backend_page *ret_page);
/* How many of `found` elements belong to the page. */
uint32_t request_page_count(const struct request *request, uint32_t found);
/* Ends the list and the answer's object with `next_cursor`, and sends it. 0:
 * there is no next page. */
void request_page_end(struct request *request, struct json_writer *json,
                      char kind, uint64_t next);

#endif
