#include "forward_job.h"

#include "base/base64.h"
#include "base/bounds.h"
#include "base/certificate.h"
#include "base/clock.h"
#include "base/json_scan.h"
#include "base/json_write.h"
#include "src/cli/term/terminal.h"
#include "src/targets/header_rule.h"
#include "storage/model/link_request.h"
#include "storage/model/pull.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CONNECT_MS_MAX = 10 * 1000,
    /* Servers close idle connections after two seconds or more. A request that meets that moment
     * would be in doubt. */
    IDLE_SECONDS_MAX = 1,
    RESPONSE_BYTES_MAX = 256 * 1024, /* The answer to a link may refuse each line. */
    STATUS_BAD_GATEWAY = 502,        /* It says that the request may have arrived. */
};

/* ---- The request ---- */

static bool read_text(struct forward_job *job, const struct json_value *value, struct slice *ret)
{
    if (value->kind != KIND_STRING || json_value_text(value, &job->arena, ret) != 0)
        return false;
    if (!value->escaped)
        *ret = arena_copy(&job->arena, *ret);
    return true;
}

static bool read_headers(struct forward_job *job, struct slice json)
{
    struct json_scan scan = json_scan_of(json);
    struct json_value name, value;
    struct head *head = &job->head;
    json_scan_enter(&scan, KIND_OBJECT);
    while (json_scan_member(&scan, &name, &value)) {
        struct head_field field;
        if (!read_text(job, &name, &field.name) || !read_text(job, &value, &field.value))
            return false;
        job->fields = memory_grow(job->fields, &job->capacity, job->field_count, sizeof field);
        job->fields[job->field_count++] = field;
        if (head->field_count < HEAD_FIELDS_MAX)
            head->fields[head->field_count++] = field;
    }
    return json_scan_end(&scan);
}

static bool read_base64(struct forward_job *job, const struct json_value *value)
{
    struct slice text;
    if (value->kind != KIND_STRING || json_value_text(value, &job->arena, &text) != 0)
        return false;
    uint8_t *bytes = arena_take(&job->arena, base64_size(text.length));
    job->body.data = bytes;
    return base64_decode(text, bytes, &job->body.length);
}

bool forward_job_read(struct forward_job *job, struct slice json, uint64_t now_ms)
{
    struct json_scan scan = json_scan_of(json);
    struct json_value name, value;
    uint64_t seconds = 0;
    bool good = json_scan_enter(&scan, KIND_OBJECT);
    arena_close(&job->arena);
    job->receipt = job->body = job->head.target = slice_of(NULL, 0);
    job->head.method = slice_text("POST");
    job->head.field_count = 0;
    job->field_count = job->response.length = job->response_bytes = 0;
    job->was_sent = job->is_late = false;
    job->retry_seconds = job->status = 0;
    job->failure = NULL;
    while (good && json_scan_member(&scan, &name, &value)) {
        if (json_value_is(&name, "receipt"))
            good = read_text(job, &value, &job->receipt);
        else if (json_value_is(&name, "path"))
            good = read_text(job, &value, &job->head.target);
        else if (json_value_is(&name, "body"))
            good = read_text(job, &value, &job->body);
        else if (json_value_is(&name, "body_base64"))
            good = read_base64(job, &value);
        else if (json_value_is(&name, "headers"))
            good = read_headers(job, value.span);
        else if (json_value_is(&name, "seconds_timeout"))
            good = json_value_u64(&value, &seconds);
    }
    job->timeout_ms = seconds * 1000;
    job->began_ms = now_ms;
    return good && job->receipt.length > 0 && seconds > 0 && seconds <= INT32_MAX / 1000;
}

static bool is_link(const struct forward_job *job)
{
    int at = head_find(job->head.fields, job->head.field_count, "content-type");
    return at >= 0 && slice_is(job->head.fields[at].value, LINK_CONTENT_TYPE);
}

/* ---- Its transfer ---- */

static size_t on_response(char *bytes, size_t size, size_t count, void *context)
{
    struct forward_job *job = context;
    job->response_bytes += size * count;
    if (job->response_bytes > RESPONSE_BYTES_MAX)
        return CURL_WRITEFUNC_ERROR;
    encoder_bytes(&job->response, slice_of(bytes, size * count));
    return size * count;
}

/* libcurl sends a request again if a connection that it has used before ends without an answer.
 * Only the node may repeat it, with a mark. */
static int on_connected(void *context, char *address, char *own_address, int port, int own_port)
{
    struct forward_job *job = context;
    (void)address;
    (void)own_address;
    (void)port;
    (void)own_port;
    if (job->was_sent)
        return CURL_PREREQFUNC_ABORT;
    job->was_sent = true;
    return CURL_PREREQFUNC_OK;
}

static CURL *easy_new(struct forward_job *job)
{
    CURL *easy = curl_easy_init();
    if (easy == NULL)
        abort(); /* There is no memory. */
    curl_easy_setopt(easy, CURLOPT_PRIVATE, job);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_response);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, job);
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, job);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, job->error);
    curl_easy_setopt(easy, CURLOPT_CAINFO,
                     certificate_authorities_file(curl_version_info(CURLVERSION_NOW)->cainfo));
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_MAXAGE_CONN, (long)IDLE_SECONDS_MAX);
    return easy;
}

/* Refuses what a publisher cannot set, except for the names that the node sets itself. */
static bool may_pass(const struct head_field *field)
{
    struct slice name = field->name;
    if (header_is_credential(name) || !header_value_is_safe(field->value))
        return false;
    if (slice_is(name, "message-id") || slice_is(name, "traceparent"))
        return true;
    (void)(slice_take_prefix(&name, "postoffice-") || slice_take_prefix(&name, "webhook-"));
    return header_check(name, slice_of(NULL, 0)) == NULL;
}

static void set_headers(struct forward_job *job, const struct forward_service *service,
                        struct encoder *line)
{
    for (size_t i = 0; i < job->field_count; i++) {
        const struct head_field *field = &job->fields[i];
        if (!may_pass(field))
            continue;
        line->length = 0;
        encoder_bytes(line, field->name);
        /* For libcurl, "name;" is a header with an empty value. */
        encoder_bytes(line, slice_text(field->value.length > 0 ? ": " : ";"));
        encoder_bytes(line, field->value);
        job->headers = curl_slist_append(job->headers, encoder_text(line));
    }
    if (service->authorization != NULL)
        job->headers = curl_slist_append(job->headers, service->authorization);
    job->headers = curl_slist_append(job->headers, "expect:");
    curl_easy_setopt(job->easy, CURLOPT_HTTPHEADER, job->headers);
}

/* The path "/" stands for the URL itself. */
static void write_url(struct encoder *out, const char *url, struct slice path)
{
    encoder_bytes(out, slice_text(url));
    if (path.length == 1 || path.data[1] == '?' || out->data[out->length - 1] == '/')
        path = slice_after(path, 1);
    encoder_bytes(out, path);
}

static void fail(struct forward_job *job, unsigned status, const char *text)
{
    job->status = status;
    job->failure = text;
    job->response.length = 0;
    encoder_print(&job->response, "postoffice forward: %s", text);
}

CURL *forward_job_begin(struct forward_job *job, const struct forward_service *service)
{
    struct encoder text = {0};
    uint64_t connect_ms = job->timeout_ms / 2;
    if (!pull_path_is_safe(job->head.target)) {
        fail(job, 0, "the path leads away from the URL");
        return NULL;
    }
    if (job->easy == NULL)
        job->easy = easy_new(job);
    write_url(&text, service->url, job->head.target);
    curl_easy_setopt(job->easy, CURLOPT_URL, encoder_text(&text));
    set_headers(job, service, &text);
    encoder_close(&text);
    curl_easy_setopt(job->easy, CURLOPT_TIMEOUT_MS, (long)job->timeout_ms);
    curl_easy_setopt(job->easy, CURLOPT_CONNECTTIMEOUT_MS,
                     (long)(connect_ms < CONNECT_MS_MAX ? connect_ms : CONNECT_MS_MAX));
    curl_easy_setopt(job->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)job->body.length);
    curl_easy_setopt(job->easy, CURLOPT_POSTFIELDS,
                     job->body.length == 0 ? "" : (const char *)job->body.data);
    return job->easy;
}

/* As for a target, a success counts only if the request was sent whole and the response is complete,
 * or too long to be read. */
void forward_job_end(struct forward_job *job, CURLcode code)
{
    long status = 0;
    curl_off_t sent = 0, retry_seconds = 0;
    curl_easy_getinfo(job->easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(job->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    curl_easy_getinfo(job->easy, CURLINFO_RETRY_AFTER, &retry_seconds);
    curl_slist_free_all(job->headers);
    job->headers = NULL;
    bool is_whole = (code == CURLE_OK || job->response_bytes > RESPONSE_BYTES_MAX) &&
                    (size_t)sent >= job->body.length;
    if (status >= 200 && status <= 599 && (is_whole || status >= 300)) {
        job->status = (unsigned)status;
        job->retry_seconds =
            retry_seconds < 0 || retry_seconds > INT32_MAX ? 0 : (uint64_t)retry_seconds;
        if (!is_link(job) && (status < 300 || job->response.length > BOUND_RESPONSE_KEPT))
            job->response.length = status < 300 ? 0 : BOUND_RESPONSE_KEPT;
    } else if (!job->was_sent) {
        fail(job, 0, job->error[0] != '\0' ? job->error : curl_easy_strerror(code));
    } else {
        job->is_late = code == CURLE_OPERATION_TIMEDOUT;
        fail(job, STATUS_BAD_GATEWAY, job->is_late ? "no answer in time" : "no complete answer");
    }
}

/* ---- The result ---- */

void forward_job_describe(const struct forward_job *job, uint64_t now_ms, bool has_colours,
                          struct encoder *out)
{
    enum terminal_colour colour = job->status / 100 == 2 ? COLOUR_GOOD : COLOUR_BAD;
    listen_summarize(out, &job->head, clock_wall_ms() / 1000);
    encoder_print(out, " -> %s", has_colours ? terminal_colour_on(colour) : "");
    if (job->failure != NULL)
        terminal_escape(out, slice_text(job->failure));
    else
        encoder_decimal(out, job->status);
    encoder_print(out, "%s (%" PRIu64 " ms)\n", has_colours ? terminal_colour_off(colour) : "",
                  now_ms - job->began_ms);
}

void forward_job_write_result(const struct forward_job *job, struct encoder *out)
{
    struct json_writer json = json_writer_of(out);
    json_write_begin(&json, '{');
    json_member_text(&json, "receipt", job->receipt);
    json_member_u64(&json, "status", job->status);
    if (job->response.length > 0)
        json_member_text(&json, "body", encoder_slice(&job->response));
    if (job->retry_seconds > 0)
        json_member_u64(&json, "retry_after", job->retry_seconds);
    json_write_end(&json, '}');
}

void forward_job_free(struct forward_job *job)
{
    curl_easy_cleanup(job->easy);
    curl_slist_free_all(job->headers);
    arena_close(&job->arena);
    encoder_close(&job->response);
    free(job->fields);
    free(job);
}
