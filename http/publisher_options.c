/* Each row of the table has its reader and its writer; most are of a few
 * kinds. Enums are read and written by the index of their word, which is
 * their value. */
#include "http/publisher_options.h"

#include "base/bounds.h"
#include "base/client_certificate.h"
#include "base/clock.h"
#include "http/publisher_secrets.h"
#include "http/target.h"

#include <assert.h>
#include <stdio.h>

enum {
    DAY_SECONDS = 24 * 3600,
    /* Longer waits than these are mistakes of a unit. */
    TIMEOUT_SECONDS_MAX = 3600,
    RETRY_SECONDS_MAX = 30 * DAY_SECONDS,
    EXPIRE_SECONDS_MAX = 3650 * DAY_SECONDS,
    ATTEMPTS_MAX = 1000000,
    RATE_MAX = 1000000,
    CHUNK_MAX = 1000,
};

struct option {
    const char *name;
    size_t offset; /* In struct publisher_options. */
    size_t size;
    /* A value that is there, blank or not. */
    void (*read)(struct body_fields *fields, const struct option *option,
                 void *member);
    void (*write)(struct json_writer *json, const struct option *option,
                  const void *member);
    uint32_t standard; /* Of numbers and words. */
    uint32_t lowest;
    uint32_t highest;
    const char *const *words;
};

/* ---- Numbers and words ---- */

static void read_number(struct body_fields *fields, const struct option *option,
                        void *member)
{
    uint32_t *number = member;
    *number = option->standard;
    body_fields_integer(fields, option->name, option->lowest, option->highest,
                        number);
}

static void write_number(struct json_writer *json, const struct option *option,
                         const void *member)
{
    json_member_u64(json, option->name, *(const uint32_t *)member);
}

/* Where 0 stands for none. */
static void write_number_or_null(struct json_writer *json,
                                 const struct option *option,
                                 const void *member)
{
    json_member_u64_or_null(json, option->name, *(const uint32_t *)member);
}

static const char *const orderings[] = {"none", "key", "strict", NULL};
static const char *const poisons[] = {"dead_letter", "block", NULL};
static const char *const guarantees[] = {"at_least_once", "at_most_once", NULL};
static const char *const auth_methods[] = {"client_secret_basic",
                                           "client_secret_post", NULL};
static const char *const formats[] = {"payload", "payload_with_attributes",
                                      "cloudevents", "envelope", NULL};
static_assert(ORDERING_STRICT == 2 && POISON_BLOCK == 1 && AT_MOST_ONCE == 1 &&
                  BODY_ENVELOPE == 3 && CLIENT_SECRET_POST == 1,
              "words stand in the order of their enums");
static_assert(sizeof(enum ordering) == sizeof(uint32_t),
              "enums are read as numbers");

static void read_word(struct body_fields *fields, const struct option *option,
                      void *member)
{
    uint32_t index = option->standard;
    body_fields_choice(fields, option->name, option->words, &index);
    memcpy(member, &index, sizeof index);
}

static void write_word(struct json_writer *json, const struct option *option,
                       const void *member)
{
    uint32_t index;
    memcpy(&index, member, sizeof index);
    json_member_string(json, option->name, option->words[index]);
}

/* ---- Texts ---- */

static void read_text(struct body_fields *fields, const struct option *option,
                      void *member)
{
    struct slice *text = member;
    *text = slice_of(NULL, 0);
    body_fields_text(fields, option->name, BODY_OPTIONAL, option->highest,
                     text);
}

static void write_text(struct json_writer *json, const struct option *option,
                       const void *member)
{
    json_member_text_or_null(json, option->name, *(const struct slice *)member);
}

static void write_masked(struct json_writer *json, const struct option *option,
                         const void *member)
{
    const struct slice *secret = member;
    json_member_string(json, option->name,
                       secret->length > 0 ? SECRET_MASK : NULL);
}

/* `fault` stands behind "is invalid: ". */
static void tell_invalid(struct body_fields *fields, const char *name,
                         const char *fault)
{
    char words[320];
    snprintf(words, sizeof words, PROBLEM_INVALID ": %s", fault);
    struct slice kept = arena_copy(fields->arena, slice_text(words));
    problem_field(fields->problem, name, (const char *)kept.data);
}

/* A change does not say of which type the publisher is. */
static bool is_pubsub_name(struct slice text)
{
    static const char prefix[] = "projects/";
    return text.length >= sizeof prefix &&
           memcmp(text.data, prefix, sizeof prefix - 1) == 0;
}

/* Credentials in the URL are those of basic_auth. */
static void read_target(struct body_fields *fields, const struct option *option,
                        void *member)
{
    struct publisher_options *options =
        (struct publisher_options *)((char *)member - option->offset);
    struct slice text;
    struct target target;
    if (!body_fields_text(fields, option->name, BODY_REQUIRED, 2 * BOUND_TARGET,
                          &text))
        return;
    if (is_pubsub_name(text))
        options->type = PUBLISHER_PUBSUB;
    if (options->type == PUBLISHER_PUBSUB) {
        options->target = text; /* Checked behind the port. */
        return;
    }
    const char *fault = target_read(text, fields->arena, &target);
    if (fault == NULL) {
        options->target = target.url;
        options->basic_auth = target.credentials;
        return;
    }
    tell_invalid(fields, option->name, fault);
}

/* Read behind the target: what is blank leaves its credentials. */
static void read_basic_auth(struct body_fields *fields,
                            const struct option *option, void *member)
{
    if (body_fields_filled(fields, option->name) != NULL)
        read_text(fields, option, member);
}

/* ---- Client certificates and OAuth ---- */

static void read_certificate(struct body_fields *fields,
                             const struct option *option, void *member)
{
    struct slice text = {0};
    read_text(fields, option, &text);
    const char *fault = text.length == 0
                            ? NULL
                            : client_certificate_read(text, clock_wall_ms(),
                                                      fields->arena, member);
    if (fault != NULL)
        tell_invalid(fields, option->name, fault);
}

static void write_certificate(struct json_writer *json,
                              const struct option *option, const void *member)
{
    struct client_certificate certificate;
    json_write_name(json, option->name);
    if (!client_certificate_describe(*(const struct slice *)member,
                                     &certificate)) {
        json_write_null(json);
    } else {
        json_write_begin(json, '{');
        json_member_text(json, "subject", certificate.subject);
        json_member_time(json, "expires_at", certificate.expires_ms);
        json_member_text(json, "fingerprint", certificate.fingerprint);
        json_write_end(json, '}');
    }
}

static void read_client_key(struct body_fields *fields,
                            const struct option *option, void *member)
{
    struct slice text = {0};
    read_text(fields, option, &text);
    const char *fault =
        text.length == 0 ? NULL : client_key_read(text, fields->arena, member);
    if (fault != NULL)
        tell_invalid(fields, option->name, fault);
}

static void read_token_url(struct body_fields *fields,
                           const struct option *option, void *member)
{
    struct slice text = {0};
    struct target url;
    read_text(fields, option, &text);
    if (text.length == 0)
        return;
    const char *fault = target_read(text, fields->arena, &url);
    if (fault == NULL && url.credentials.length > 0)
        fault = "it holds credentials, which belong in oauth_client_id and "
                "oauth_client_secret";
    if (fault == NULL)
        *(struct slice *)member = url.url;
    else
        tell_invalid(fields, option->name, fault);
}

/* ---- Filter and headers ---- */

static void read_filter(struct body_fields *fields, const struct option *option,
                        void *member)
{
    struct slice *filter = member;
    *filter = slice_of(NULL, 0);
    body_fields_filter(fields, option->name, filter);
}

static void write_filter(struct json_writer *json, const struct option *option,
                         const void *member)
{
    const struct slice *filter = member;
    json_write_name(json, option->name);
    if (filter->length > 0)
        json_write_raw(json, *filter);
    else
        json_write_null(json);
}

/* NULL, or what is wrong with it. What may be in a header is decided where
 * requests are made (backend.h). */
static const char *add_header(struct encoder *list, struct slice name,
                              const struct json_value *value,
                              struct arena *arena)
{
    struct slice text;
    if (value->kind != KIND_STRING || json_value_text(value, arena, &text) != 0)
        return "is invalid: a text is expected";
    if (name.length == 0 || name.length > BOUND_HEADER_NAME)
        return "has a name that is not 1 to 128 bytes long";
    if (text.length > BOUND_HEADER_VALUE)
        return "is longer than 1024 bytes";
    if (publisher_header_find(encoder_slice(list), name, NULL))
        return "is given twice";
    text_list_add(list, name);
    text_list_add(list, text);
    return NULL;
}

static void read_headers(struct body_fields *fields,
                         const struct option *option, void *member)
{
    struct slice *headers = member;
    struct encoder list = {0};
    struct json_value name, value;
    uint32_t count = 0;
    const struct json_value *object = body_fields_filled(fields, option->name);
    *headers = slice_of(NULL, 0);
    if (object == NULL || body_fields_is_empty_list(object))
        return;
    if (object->kind != KIND_OBJECT) {
        body_fields_expect(fields, option->name, "an object of texts");
        return;
    }
    struct json_scan scan = json_scan_of(object->span);
    json_scan_enter(&scan, KIND_OBJECT);
    while (json_scan_member(&scan, &name, &value)) {
        struct slice decoded = {0};
        const char *fault = PROBLEM_INVALID;
        if (count++ == BOUND_HEADERS) {
            problem_field(fields->problem, option->name,
                          "has more than 32 members");
            break;
        }
        if (json_value_text(&name, fields->arena, &decoded) == 0)
            fault = add_header(&list, decoded, &value, fields->arena);
        if (fault != NULL)
            problem_element(fields->problem, option->name, decoded, fault);
    }
    *headers = arena_copy(fields->arena, encoder_slice(&list));
    encoder_close(&list);
}

static void write_headers(struct json_writer *json, const struct option *option,
                          const void *member)
{
    struct slice list = *(const struct slice *)member;
    struct slice name, value;
    json_write_name(json, option->name);
    json_write_begin(json, '{');
    while (text_list_next(&list, &name) == 0 &&
           text_list_next(&list, &value) == 0) {
        json_write_name_slice(json, name);
        json_write_text(json, slice_text(SECRET_MASK));
    }
    json_write_end(json, '}');
}

/* ---- The table ---- */

#define OPTION(text, member, reader, writer)                                   \
    .name = (text), .offset = offsetof(struct publisher_options, member),      \
    .size = sizeof((struct publisher_options *)NULL)->member,                  \
    .read = (reader), .write = (writer)
#define NUMBER(text, member, first, least, most)                               \
    {                                                                          \
        OPTION(text, member, read_number, write_number),                       \
            .standard = (first), .lowest = (least), .highest = (most)          \
    }
/* None unless it is given. */
#define LIMIT(text, member, most)                                              \
    {                                                                          \
        OPTION(text, member, read_number, write_number_or_null),               \
            .lowest = 1, .highest = (most)                                     \
    }
#define WORD(text, member, list)                                               \
    {                                                                          \
        OPTION(text, member, read_word, write_word), .words = (list)           \
    }
#define TEXT(text, member, writer, most)                                       \
    {                                                                          \
        OPTION(text, member, read_text, writer), .highest = (most)             \
    }

/* In the order of PUBLISHER_OPTION_NAMES. */
static const struct option options_table[] = {
    {OPTION("target", target, read_target, write_text)},
    NUMBER("seconds_timeout", timeout_seconds, 30, 1, TIMEOUT_SECONDS_MAX),
    NUMBER("seconds_retry", retry_seconds, 30, 1, RETRY_SECONDS_MAX),
    NUMBER("retry_max_seconds", retry_seconds_max, 3600, 1, RETRY_SECONDS_MAX),
    NUMBER("chunk_size", chunk_size, 100, 1, CHUNK_MAX),
    NUMBER("max_in_flight", max_in_flight, 16, 1, BOUND_OPEN_POSITIONS),
    NUMBER("max_attempts", max_attempts, 100, 1, ATTEMPTS_MAX),
    WORD("guarantee", guarantee, guarantees),
    TEXT("description", description, write_text, BOUND_DESCRIPTION),
    LIMIT("expire_after_seconds", expire_after_seconds, EXPIRE_SECONDS_MAX),
    LIMIT("rate_limit_per_second", rate_limit_per_second, RATE_MAX),
    WORD("ordering", ordering, orderings),
    WORD("on_poison", on_poison, poisons),
    WORD("body_format", body_format, formats),
    {OPTION("filter", filter, read_filter, write_filter)},
    {OPTION("headers", headers, read_headers, write_headers)},
    TEXT("secret", secret, write_masked, BOUND_HEADER_VALUE),
    {OPTION("basic_auth", basic_auth, read_basic_auth, write_masked),
     .highest = BOUND_HEADER_VALUE},
    TEXT("bearer_token", bearer_token, write_masked, BOUND_BEARER_TOKEN),
    {OPTION("client_certificate", client_certificate, read_certificate,
            write_certificate),
     .highest = BOUND_CLIENT_CERTIFICATE},
    {OPTION("client_key", client_key, read_client_key, write_masked),
     .highest = BOUND_CLIENT_KEY},
    {OPTION("oauth_token_url", oauth_token_url, read_token_url, write_text),
     .highest = 2 * BOUND_TARGET},
    TEXT("oauth_client_id", oauth_client_id, write_text, BOUND_OAUTH_TEXT),
    TEXT("oauth_client_secret", oauth_client_secret, write_masked,
         BOUND_OAUTH_TEXT),
    TEXT("oauth_scope", oauth_scope, write_text, BOUND_OAUTH_TEXT),
    TEXT("oauth_audience", oauth_audience, write_text, BOUND_OAUTH_TEXT),
    WORD("oauth_auth_method", oauth_auth_method, auth_methods),
};
enum { OPTIONS = sizeof options_table / sizeof *options_table };

static void *member_of(struct publisher_options *options,
                       const struct option *option)
{
    return (char *)options + option->offset;
}

void publisher_options_init(struct publisher_options *options)
{
    *options = (struct publisher_options){.type = PUBLISHER_HTTP};
    for (unsigned i = 0; i < OPTIONS; i++)
        if (options_table[i].read == read_number)
            memcpy(member_of(options, &options_table[i]),
                   &options_table[i].standard, sizeof(uint32_t));
}

bool publisher_options_gives(uint32_t given, const char *name)
{
    for (unsigned i = 0; i < OPTIONS; i++)
        if (strcmp(options_table[i].name, name) == 0)
            return (given & 1u << i) != 0;
    return false;
}

/* Returns whether the option ends together with the one that it belongs to: the
 * key with its certificate, the rest of OAuth with the token URL. */
static bool goes_along(uint32_t given, const char *name,
                       const struct publisher_options *options)
{
    static const char oauth[] = "oauth_";
    if (strcmp(name, "client_key") == 0)
        return publisher_options_gives(given, "client_certificate") &&
               options->client_certificate.length == 0;
    return strncmp(name, oauth, sizeof oauth - 1) == 0 &&
           publisher_options_gives(given, "oauth_token_url") &&
           options->oauth_token_url.length == 0;
}

/* Returns whether a change sends back the mask that an answer had for this secret. */
static bool is_mask(const struct option *option, const struct json_value *value)
{
    return option->write == write_masked && value->kind == KIND_STRING &&
           json_value_is(value, SECRET_MASK);
}

uint32_t publisher_options_read(struct body_fields *fields, bool change,
                                struct publisher_options *options)
{
    uint32_t given = 0;
    for (unsigned i = 0; i < OPTIONS; i++) {
        const struct option *option = &options_table[i];
        const struct json_value *value =
            body_fields_value(fields, option->name);
        if (value == NULL || (change && is_mask(option, value)))
            continue;
        option->read(fields, option, member_of(options, option));
        given |= 1u << i;
    }
    for (unsigned i = 0; i < OPTIONS; i++)
        if ((options_table[i].read == read_basic_auth &&
             options->basic_auth.length > 0) ||
            goes_along(given, options_table[i].name, options))
            given |= 1u << i;
    return given;
}

void publisher_options_merge(struct publisher_options *options,
                             const struct publisher_options *from,
                             uint32_t given)
{
    for (unsigned i = 0; i < OPTIONS; i++) {
        const struct option *option = &options_table[i];
        if (given & 1u << i)
            memcpy(member_of(options, option),
                   (const char *)from + option->offset, option->size);
    }
}

/* Returns the first option that is only for publishers of type http. */
static const char *http_option(const struct publisher_options *options)
{
    return options->headers.length > 0              ? "headers"
           : options->secret.length > 0             ? "secret"
           : options->basic_auth.length > 0         ? "basic_auth"
           : options->bearer_token.length > 0       ? "bearer_token"
           : options->client_certificate.length > 0 ? "client_certificate"
           : options->client_key.length > 0         ? "client_key"
           : options->oauth_token_url.length > 0    ? "oauth_token_url"
                                                    : NULL;
}

static const char *
authorization_conflict(const struct publisher_options *options,
                       const char **ret_text)
{
    bool basic = options->basic_auth.length > 0;
    bool bearer = options->bearer_token.length > 0;
    bool oauth = options->oauth_token_url.length > 0;
    if (basic && bearer) {
        *ret_text = "cannot stand beside basic_auth";
        return "bearer_token";
    }
    if (oauth && (basic || bearer)) {
        *ret_text = basic ? "cannot stand beside basic_auth"
                          : "cannot stand beside bearer_token";
        return "oauth_token_url";
    }
    if ((basic || bearer || oauth) &&
        publisher_header_find(options->headers, slice_text("authorization"),
                              NULL)) {
        *ret_text = oauth ? "holds an authorization beside oauth_token_url"
                          : "holds an authorization beside basic_auth or "
                            "bearer_token";
        return "headers";
    }
    return NULL;
}

static bool is_plain(struct slice url)
{
    static const char scheme[] = "http:";
    return url.length >= sizeof scheme &&
           memcmp(url.data, scheme, sizeof scheme - 1) == 0;
}

const char *publisher_options_conflict(const struct publisher_options *options,
                                       const char **ret_text)
{
    bool certificate = options->client_certificate.length > 0;
    if (options->type == PUBLISHER_PUBSUB) {
        *ret_text =
            "is for publishers of type http: Pub/Sub has credentials of "
            "the node (--pubsub-credentials)";
        return http_option(options);
    }
    if (certificate && options->client_key.length > 0 &&
        !client_key_fits(options->client_key, options->client_certificate)) {
        *ret_text = "does not belong to client_certificate, in which the own "
                    "certificate stands before its chain";
        return "client_key";
    }
    if (certificate && is_plain(options->target)) {
        *ret_text = "needs a target that begins with https://";
        return "client_certificate";
    }
    return authorization_conflict(options, ret_text);
}

const char *publisher_options_gap(const struct publisher_options *options,
                                  const char **ret_text)
{
    bool certificate = options->client_certificate.length > 0;
    if (certificate != (options->client_key.length > 0)) {
        *ret_text = certificate ? "must be given with client_certificate"
                                : "must be given with client_key";
        return certificate ? "client_key" : "client_certificate";
    }
    if (options->oauth_token_url.length > 0) {
        *ret_text = "must be given with oauth_token_url";
        return options->oauth_client_id.length == 0 ? "oauth_client_id"
               : options->oauth_client_secret.length == 0
                   ? "oauth_client_secret"
                   : NULL;
    }
    *ret_text = "is missing beside other options of OAuth";
    return options->oauth_client_id.length > 0 ||
                   options->oauth_client_secret.length > 0 ||
                   options->oauth_scope.length > 0 ||
                   options->oauth_audience.length > 0 ||
                   options->oauth_auth_method != CLIENT_SECRET_BASIC
               ? "oauth_token_url"
               : NULL;
}

void publisher_options_tell_gap(const struct publisher_options *options,
                                struct problem *problem)
{
    const char *text;
    const char *field =
        problem->status == 0 ? publisher_options_gap(options, &text) : NULL;
    if (field != NULL)
        problem_field(problem, field, text);
}

void publisher_options_write(struct json_writer *json,
                             const struct publisher_options *options,
                             bool clear)
{
    json_member_string(json, "type", publisher_type_text(options->type));
    for (unsigned i = 0; i < OPTIONS; i++) {
        const struct option *option = &options_table[i];
        const void *member = (const char *)options + option->offset;
        if (clear && member == &options->secret)
            write_text(json, option, member);
        else
            option->write(json, option, member);
    }
}

const char *publisher_type_text(enum publisher_type type)
{
    return type == PUBLISHER_PUBSUB ? "pubsub" : "http";
}
