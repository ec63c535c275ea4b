#include "http/server/inbox_checks.h"

#include "http/server/inbox_parts.h"

enum { CHECK_BYTES_MAX = 2048 }; /* Anybody can have so much read, and sent back. */

/* No browser may take a stranger's text for a page or a script of this origin. */
static bool echo(struct request *request, struct slice text)
{
    if (text.length > 0)
        request_header(request, "x-content-type-options", slice_text("nosniff"));
    encoder_bytes(&request->answer, text);
    request_send(request, 200, "text/plain; charset=utf-8");
    return true;
}

static struct slice challenge_of(struct request *request, const struct inbox_options *inbox)
{
    struct slice none = slice_of(NULL, 0), text;
    if (inbox->challenge.length == 0)
        return none;
    struct slice value = inbox_parameter(request->query_text, inbox->challenge);
    if (value.length == 0 || !form_decode(value, &request->arena, &text))
        text = inbox_text_at(request, inbox->challenge);
    return text.length <= CHECK_BYTES_MAX ? text : none;
}

/* This is the handshake of CloudEvents' webhooks (section 4). Any origin may try: its requests are
 * checked. */
static bool answer_options(struct request *request)
{
    struct slice origin;
    request_header(request, "allow", slice_text("POST, HEAD, OPTIONS"));
    if (request_find_header(request, "webhook-request-origin", &origin)) {
        request_header(request, "webhook-allowed-origin", slice_text("*"));
        request_header(request, "webhook-allowed-rate", slice_text("*"));
    }
    return echo(request, slice_of(NULL, 0));
}

/* An event may have the same words in its text, but it has a signature. */
static bool is_ssl_check(const struct request *request, const struct inbox_options *inbox)
{
    struct slice signature;
    return inbox->kind == INBOX_SLACK && request->body.length <= CHECK_BYTES_MAX &&
           !request_find_header(request, "x-slack-signature", &signature) &&
           inbox_parameter(request->body, slice_text("ssl_check")).length > 0;
}

bool inbox_answer_open_check(struct request *request, const struct inbox_options *inbox)
{
    if (slice_is(request->method, "OPTIONS"))
        return answer_options(request);
    if (request->head || is_ssl_check(request, inbox))
        return echo(request, slice_of(NULL, 0));
    if (request->body.length > 0)
        return false;
    struct slice challenge = challenge_of(request, inbox);
    return challenge.length > 0 && echo(request, challenge);
}

bool inbox_answer_signed_check(struct request *request, const struct inbox_options *inbox)
{
    return inbox->kind == INBOX_SLACK &&
           slice_is(inbox_text_at(request, slice_text("/type")), "url_verification") &&
           echo(request, inbox_text_at(request, slice_text("/challenge")));
}

void inbox_answer_stored(struct request *request, const struct inbox_options *inbox)
{
    (void)echo(request, challenge_of(request, inbox));
}
