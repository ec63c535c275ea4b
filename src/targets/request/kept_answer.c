#include "kept_answer.h"

#include "base/endpoint.h"
#include "base/slice_parse.h"
#include "echo_mask.h"
#include "header_rule.h"
#include "storage/model/attempt.h"

#include <ctype.h>

static bool ends_with(struct slice name, const char *end)
{
    size_t length = strlen(end);
    return name.length >= length && slice_is_word(slice_after(name, name.length - length), end);
}

static bool is_kept_with_failure(struct slice name)
{
    static const char *const names[] = {"location", "allow", "www-authenticate", "retry-after",
                                        "cf-ray"};
    static const char *const ends[] = {"request-id", "requestid", "correlation-id", "trace-id"};
    bool is_kept = false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        is_kept |= slice_is_word(name, names[i]);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        is_kept |= ends_with(name, ends[i]);
    return is_kept;
}

static void write_masked(struct encoder *out, const struct answered_request *request,
                         struct slice text)
{
    const struct outgoing *outgoing = request->outgoing;
    const char *line = (const char *)outgoing->headers.data;
    struct echo_mask mask;
    echo_mask_begin(&mask, text);
    for (uint32_t i = 0; i < outgoing->header_count; i++, line += strlen(line) + 1)
        if (i >= outgoing->public_count)
            echo_mask_add_header(&mask, line);
    if (request->authorization != NULL)
        echo_mask_add_header(&mask, request->authorization);
    if (request->secret_url != NULL) {
        struct slice url = slice_text(request->secret_url);
        (void)endpoint_take_scheme(&url);
        echo_mask_add(&mask, slice_after(url, endpoint_authority_length(url)));
    }
    echo_mask_write(&mask, out);
}

/* Returns how many bytes the text has before the first of `stops`. */
static size_t span_before(struct slice text, const char *stops)
{
    size_t length = 0;
    while (length < text.length && strchr(stops, text.data[length]) == NULL)
        length++;
    return length;
}

/* Writes a Location with its secrets masked. A redirect may carry a ticket in its query or
 * in `;jsessionid=`. If the request's URL is secret, the whole path is masked, because it
 * may be a new secret. */
static void write_location(struct encoder *out, const struct answered_request *request,
                           struct slice url)
{
    size_t start = span_before(url, "/?#");
    if (start + 1 < url.length && (start == 0 || url.data[start - 1] == ':') &&
        url.data[start] == '/' && url.data[start + 1] == '/') {
        write_masked(out, request, slice_of(url.data, start + 2));
        url = slice_after(url, start + 2);
        size_t end = span_before(url, "/?#");
        const uint8_t *at = memrchr(url.data, '@', end);
        size_t host = at == NULL ? 0 : (size_t)(at - url.data);
        encoder_bytes(out, slice_text(at == NULL ? "" : SECRET_MASK));
        write_masked(out, request, slice_of(url.data + host, end - host));
        url = slice_after(url, end);
    }
    size_t shown = request->secret_url != NULL ? 0 : span_before(url, ";?#");
    write_masked(out, request, slice_of(url.data, shown));
    if (shown == url.length)
        return;
    if (strchr("/;?#", url.data[shown]) != NULL)
        encoder_u8(out, url.data[shown]);
    encoder_bytes(out, slice_text(SECRET_MASK));
}

static bool is_secret(struct slice name)
{
    static const char *const ends[] = {"cookie", "token", "secret", "api-key", "apikey"};
    /* Refresh is a redirect too. */
    bool is_found = header_is_credential(name) || slice_is(name, "refresh");
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        is_found |= ends_with(name, ends[i]);
    return is_found;
}

/* Joins the values of all headers with this name, as HTTP allows. */
static void write_values(struct encoder *out, const struct answered_request *request,
                         struct slice name, struct slice headers)
{
    struct slice each, value;
    if (is_secret(name)) {
        encoder_bytes(out, slice_text(SECRET_MASK));
        return;
    }
    while (text_list_next(&headers, &each) == 0 && text_list_next(&headers, &value) == 0) {
        if (!slice_is_word(each, (const char *)name.data))
            continue;
        encoder_bytes(out, slice_text(out->length > 0 ? ", " : ""));
        if (ends_with(name, "location"))
            write_location(out, request, value);
        else
            write_masked(out, request, value);
    }
}

static bool has_name(struct slice headers, struct slice name)
{
    struct slice each, value;
    while (text_list_next(&headers, &each) == 0 && text_list_next(&headers, &value) == 0)
        if (slice_equal(each, name))
            return true;
    return false;
}

/* Writes the headers that are kept, and leaves out those that do not fit. */
static void write_headers(struct encoder *out, const struct answered_request *request,
                          struct slice headers)
{
    enum { NAME_MAX_BYTES = 64, LENGTHS_BYTES = 4 };
    size_t bytes_max = request->is_test ? BOUND_RESPONSE_KEPT : BOUND_ANSWER_HEADERS_KEPT;
    struct encoder values = {0};
    struct slice rest = headers, name, value;
    while (text_list_next(&rest, &name) == 0 && text_list_next(&rest, &value) == 0) {
        char lower[NAME_MAX_BYTES + 1] = "";
        if (name.length > NAME_MAX_BYTES || !header_name_is_token(name) ||
            !(request->is_test || is_kept_with_failure(name)))
            continue;
        for (size_t i = 0; i < name.length; i++)
            lower[i] = (char)tolower(name.data[i]);
        name = slice_text(lower);
        if (has_name(encoder_slice(out), name))
            continue;
        values.length = 0;
        write_values(&values, request, name, headers);
        if (out->length + LENGTHS_BYTES + name.length + values.length > bytes_max)
            continue;
        text_list_add(out, name);
        text_list_add(out, encoder_slice(&values));
    }
    encoder_close(&values);
}

void kept_answer_take(struct kept_answer *kept, const struct answered_request *request,
                      struct attempt *attempt)
{
    attempt_see_through_envoy(attempt);
    kept->body.length = kept->headers.length = 0;
    if (attempt->class != ATTEMPT_OK || request->is_test) {
        write_masked(&kept->body, request, attempt->response);
        write_headers(&kept->headers, request, attempt->answer_headers);
    }
    attempt->response = encoder_slice(&kept->body);
    attempt->answer_headers = encoder_slice(&kept->headers);
}

void kept_answer_close(struct kept_answer *kept)
{
    encoder_close(&kept->body);
    encoder_close(&kept->headers);
}
