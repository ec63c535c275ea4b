#include "token_answer.h"

#include "base/base64.h"
#include "base/json_find.h"
#include "base/json_scan.h"
#include "token_cache.h"

#include <stdio.h>
#include <strings.h>

enum { WORDS_MAX = 160 };

/* Reads expires_in, which some servers write as a text. */
static uint64_t lifetime(struct slice body)
{
    uint64_t seconds = 0;
    struct slice value = json_find(body, "expires_in");
    for (size_t i = 0; i < value.length && seconds < TOKEN_SECONDS_MAX; i++) {
        uint8_t byte = value.data[i];
        if (byte >= '0' && byte <= '9')
            seconds = seconds * 10 + (uint64_t)(byte - '0');
        else if (byte != '"')
            break;
    }
    if (seconds == 0)
        return TOKEN_SECONDS;
    return seconds < TOKEN_SECONDS_MAX ? seconds : TOKEN_SECONDS_MAX;
}

/* Returns whether the text can be a part of a header. */
static bool is_token(struct slice text)
{
    for (size_t i = 0; i < text.length; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return text.length > 0;
}

static int cut(struct slice text, size_t most)
{
    return (int)(text.length < most ? text.length : most);
}

static bool repeats(struct slice text, struct slice secret)
{
    return secret.length > 0 && text.length >= secret.length &&
           memmem(text.data, text.length, secret.data, secret.length) != NULL;
}

/* Returns whether the body is one short line of text, and neither JSON nor a page. */
static bool is_plain_line(struct slice body)
{
    for (size_t i = 0; i < body.length; i++)
        if (body.data[i] < ' ' || body.data[i] > '~' || strchr("<{=", body.data[i]) != NULL)
            return false;
    return body.length <= WORDS_MAX;
}

/* Finds the server's words: in the standard's member, or where Google, Okta, Apigee and web
 * frameworks put them. */
static struct slice words_of(struct slice body, struct arena *arena)
{
    static const char *const names[] = {
        "error_description", "message", "errorMessage", "error_message", "errorSummary",
        "faultstring",       "detail",  "title",        "Error"};
    const struct slice objects[] = {body, json_find(body, "error"), json_find(body, "fault")};
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
        for (size_t j = 0; j < sizeof names / sizeof *names; j++) {
            struct slice words = json_find_text(objects[i], names[j], arena);
            if (words.length > 0)
                return words;
        }
    }
    while (body.length > 0 && body.data[body.length - 1] <= ' ')
        body.length--;
    return is_plain_line(body) ? body : slice_of(NULL, 0);
}

/* Writes why there is no token. The error's code is in {"error": "invalid_client"}, or in
 * Google's {"error": {"status": ...}}. */
static void explain(struct token_answer *answer, const struct attempt *attempt, struct slice body,
                    struct slice secret, struct arena *arena)
{
    struct slice code = json_find_text(body, "error", arena);
    struct slice words = words_of(body, arena);
    if (code.length == 0)
        code = json_find_text(json_find(body, "error"), "status", arena);
    if (repeats(code, secret) || repeats(words, secret))
        code = words = slice_of(NULL, 0);
    if (attempt->status == 0)
        snprintf(answer->why, sizeof answer->why, "%.*s", cut(attempt->response, 200),
                 (const char *)attempt->response.data);
    else
        snprintf(answer->why, sizeof answer->why, "the answer was %u%s%.*s%s%.*s", attempt->status,
                 code.length > 0 ? " " : "", cut(code, 60),
                 code.length > 0 ? (const char *)code.data : "", words.length > 0 ? " " : "",
                 cut(words, WORDS_MAX), words.length > 0 ? (const char *)words.data : "");
}

/* Returns whether the token is not a bearer token. Servers have many names for those, so
 * only the known other types are listed. */
static bool needs_proof(struct slice type)
{
    static const char *const types[] = {"dpop", "mac", "pop"};
    for (size_t i = 0; i < sizeof types / sizeof *types && type.length > 0; i++)
        if (strcasecmp((const char *)type.data, types[i]) == 0)
            return true;
    return false;
}

void token_answer_read(struct token_answer *answer, const struct attempt *attempt,
                       struct slice body, const char *member, struct slice secret,
                       struct arena *arena)
{
    struct slice type = json_find_text(body, "token_type", arena);
    struct slice token = json_find_text(body, member, arena);
    *answer = (struct token_answer){.seconds = lifetime(body)};
    if (attempt->class != ATTEMPT_OK)
        explain(answer, attempt, body, secret, arena);
    else if (needs_proof(type))
        snprintf(answer->why, sizeof answer->why, "the token is of type %s, not Bearer",
                 (const char *)type.data);
    else if (!is_token(token))
        snprintf(answer->why, sizeof answer->why, "the answer holds no usable token");
    else
        answer->token = token;
}

/* Returns the claim `exp` of a JSON Web Token; 0: it has none. */
static uint64_t expiry_of(struct slice token, struct arena *arena)
{
    uint8_t *text = arena_take(arena, token.length);
    uint8_t *claims = arena_take(arena, base64_size(token.length));
    size_t length = 0;
    uint64_t seconds = 0;
    for (size_t i = 0, dots = 0; i < token.length; i++) {
        uint8_t byte = token.data[i];
        if (byte == '.')
            dots++;
        else if (dots == 1)
            text[length++] = byte == '-' ? '+' : byte == '_' ? '/' : byte;
    }
    if (!base64_decode(slice_of(text, length), claims, &length))
        return 0;
    const struct json_value claim = {.kind = KIND_NUMBER,
                                     .span = json_find(slice_of(claims, length), "exp")};
    return claim.span.length > 0 && json_value_u64(&claim, &seconds) ? seconds : 0;
}

/* Cuts a plain text down to its first line. GKE's metadata server explains a refusal in
 * several long lines. */
static struct slice shorten_plain_text(struct slice body)
{
    struct slice line = slice_of(body.data, 0);
    while (line.length < body.length && line.length < WORDS_MAX && body.data[line.length] >= ' ')
        line.length++;
    return line.length > 0 && is_plain_line(line) ? line : body;
}

void token_answer_read_id(struct token_answer *answer, const struct attempt *attempt,
                          struct slice body, uint64_t now_ms, struct arena *arena)
{
    enum { SECONDS_MIN = 60 }; /* The least lifetime, since this node's clock may be ahead. */
    if (attempt->class != ATTEMPT_OK)
        body = shorten_plain_text(body);
    token_answer_read(answer, attempt, body, "id_token", slice_of(NULL, 0), arena);
    if (attempt->class != ATTEMPT_OK)
        return;
    while (body.length > 0 && body.data[body.length - 1] <= ' ')
        body.length--;
    struct slice token = answer->token.length > 0 ? answer->token : body;
    uint64_t expiry = is_token(token) ? expiry_of(token, arena) : 0;
    uint64_t seconds = expiry > now_ms / 1000 + SECONDS_MIN ? expiry - now_ms / 1000 : SECONDS_MIN;
    answer->token = expiry != 0 ? token : slice_of(NULL, 0);
    answer->seconds = seconds < TOKEN_SECONDS ? seconds : TOKEN_SECONDS;
    snprintf(answer->why, sizeof answer->why, "the answer holds no ID token");
}
