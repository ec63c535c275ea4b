/* Signs people in to the web admin, by exchanging a token for a cookie. */
#include "http/json/body_fields.h"
#include "http/routes/resources.h"
#include "http/rules/event_types.h"
#include "http/server/access_log.h"
#include "http/server/identity.h"
#include "http/server/server_internal.h"
#include "http/server/session_cookie.h"

static void write_event_types(struct json_writer *json, const struct event_types *types)
{
    json_write_name(json, "event_types");
    json_write_begin(json, '[');
    for (uint32_t i = 0; types != NULL && i < types->count; i++) {
        json_write_begin(json, '{');
        json_member_text_or_null(json, "name", types->all[i].name);
        json_member_text_or_null(json, "description", types->all[i].description);
        json_write_end(json, '}');
    }
    json_write_end(json, ']');
}

static void write_states(struct json_writer *json, const char *name, int first, int last)
{
    json_write_name(json, name);
    json_write_begin(json, '[');
    for (int state = first; state <= last; state++)
        json_write_text(json, slice_text(delivery_state_text((enum delivery_state)state)));
    json_write_end(json, ']');
}

/* Writes the states that a decision on one message can change (storage/apply/apply_decision.c). */
static void write_decisions(struct json_writer *json)
{
    json_write_name(json, "decisions");
    json_write_begin(json, '{');
    write_states(json, "retry", DELIVERY_RETRYING, DELIVERY_DISCARDED);
    write_states(json, "discard", DELIVERY_SCHEDULED, DELIVERY_DEAD);
    json_write_end(json, '}');
}

/* `caller` is NULL if nobody is signed in and a token is needed. */
static void send_session(struct request *request, const struct backend_caller *caller)
{
    const struct backend *backend = request_backend(request);
    const char *cluster_name = request->server->options.cluster_name;
    struct backend_status status = {0};
    backend->status(backend->context, &status);
    struct json_writer json = json_writer_of(&request->answer);
    json_write_begin(&json, '{');
    json_member_boolean(&json, "needed", caller == NULL || caller->kind != CALLER_ANONYMOUS);
    json_member_text_or_null(&json, "name", caller == NULL ? slice_of(NULL, 0) : caller->name);
    json_member_text_or_null(&json, "role",
                             slice_text(caller == NULL ? "" : role_text(caller->role)));
    token_topics_write(&json, caller == NULL ? slice_of(NULL, 0) : caller->topics);
    json_member_time(&json, "expires_at", caller == NULL ? 0 : caller->expires_ms);
    json_member_text_or_null(&json, "cluster_name",
                             slice_text(cluster_name == NULL ? "" : cluster_name));
    json_member_u64(&json, "node", status.node_id);
    json_member_string(&json, "version", POSTOFFICE_VERSION);
    json_member_u64(&json, "level", status.level);
    write_event_types(&json, caller == NULL ? NULL : request->server->options.event_types);
    json_member_string(&json, "portal_name", request->server->options.portal_name);
    json_member_u64_or_null(&json, "customer_disable_after_seconds",
                            caller == NULL ? 0 : request->server->options.disable_seconds);
    if (caller != NULL)
        write_decisions(&json);
    json_write_end(&json, '}');
    request_header(request, "cache-control", slice_text("no-store"));
    request_send_json(request, 200);
}

void session_get(struct request *request)
{
    struct backend_caller caller;
    enum identity_found found = identity_find(request, &caller);
    if (found != IDENTITY_WAITS)
        send_session(request, found == IDENTITY_FOUND ? &caller : NULL);
}

static void read_token(struct request *request, struct problem *problem, struct slice *ret_token)
{
    static const char *const names[] = {"token", NULL};
    struct body_fields fields;
    if (body_fields_scan_strict(&fields, request->body, names, &request->arena, problem))
        body_fields_text(&fields, "token", BODY_REQUIRED, BOUND_TOKEN_TEXT, ret_token);
}

static void sign_in(struct request *request, struct slice token)
{
    const struct backend *backend = request_backend(request);
    struct backend_caller caller;
    char session[BACKEND_SESSION_SIZE];
    if (!identity_of_token(request, token, &caller)) {
        identity_refuse_token(request);
        return;
    }
    /* The token may be the cluster's first. */
    if (caller.kind == CALLER_ANONYMOUS && park_until_current(request))
        return;
    /* A node that needs no token makes no session. */
    if (caller.kind != CALLER_ANONYMOUS &&
        backend->session_make(backend->context, token, session)) {
        session_cookie_set(request, session);
        access_log_sign_in(request, caller.name);
    }
    send_session(request, &caller);
}

void session_create(struct request *request)
{
    struct problem problem = {0};
    struct slice token = {0};
    read_token(request, &problem, &token);
    if (problem.status == 0 && !session_cookie_can_be_set(request))
        problem_from_code(&problem, ERR_UNAVAILABLE, NULL, "The cluster is not bootstrapped yet.");
    if (!request_failed(request, &problem))
        sign_in(request, token);
}

void session_delete(struct request *request)
{
    session_cookie_set(request, NULL);
    request_send(request, 204, NULL);
}
