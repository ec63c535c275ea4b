#include "http/rules/inbox_scheme.h"

#include "http/rules/inbox_pattern.h"
#include "storage/model/command.h"
#include "storage/model/inbox_kinds.h"
#include "storage/model/original.h"

/* ---- The table ---- */

/* clang-format off */
#define TEXT(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define SIGNED_IN(name, before) \
    .header = TEXT(name), .prefix = TEXT(before), .missing = "The header " name " is missing."
#define FROM_OPTIONS .missing = "The header that inbox_auth_header names is missing."
#define SIGNS(pattern) .signs = TEXT(pattern)
#define TIME(place) .time = TEXT(place)
#define OLDEST(seconds, words) \
    .oldest_seconds = (seconds), .too_old = "The signature is older than " words ", by this node's clock."
#define ID(place) .id = TEXT(place)
#define SCOPE(place) .scope = TEXT(place)
#define FOUR_TEXTS(a, b, c, d, ...) {TEXT(a), TEXT(b), TEXT(c), TEXT(d)}
#define KEEPS(...) .own_headers = FOUR_TEXTS(__VA_ARGS__, "", "", "", "")
#define WHEN(where, what) .place = (where), .word = (what)
#define SHOPIFY(family) \
    SIGNED_IN(family "hmac-sha256", ""), .encoding = HMAC_BASE64, ID(family "webhook-id"), \
    SCOPE(family "shop-domain")
#define STANDARD(family) \
    SIGNED_IN(family "signature", "v1,"), .separator = ' ', .sends_lists = true, \
    .encoding = HMAC_BASE64, .decodes_secret = true, SIGNS("{id}.{seconds}.{body}"), \
    TIME(family "timestamp"), .keeps_fresh_time = true, .allows_leading_zero = true, ID(family "id")
#define ROW(name, type, ...) {__VA_ARGS__},

static const struct inbox_scheme hub_sha1 = {SIGNED_IN("x-hub-signature", "sha1="), .hash = HMAC_SHA1};
static const struct inbox_scheme shopify_events = {SHOPIFY("shopify-")};
static const struct inbox_scheme svix = {STANDARD("svix-")};
static const struct inbox_scheme schemes[] = {[INBOX_GITHUB] = INBOX_KINDS(ROW)};
/* clang-format on */

const struct inbox_scheme *inbox_scheme_row(enum inbox_kind kind)
{
    return &schemes[kind];
}

/* ---- The parts of a request ---- */

struct slice inbox_header(const struct inbox_request *request, struct slice name)
{
    for (uint32_t i = 0; i < request->field_count; i++)
        if (slice_equal_ignoring_case(request->fields[i].name, name))
            return request->fields[i].value;
    return slice_of(NULL, 0);
}

/* Returns the scope that CloudEvents and Pub/Sub give their ids. */
static struct slice usual_scope(struct slice id, const struct inbox_request *request)
{
    struct slice type = inbox_header(request, slice_text("content-type"));
    if (slice_is_word(id, "ce-id"))
        return slice_text("ce-source");
    if (slice_is(id, "/id") && slice_take_prefix(&type, "application/cloudevents"))
        return slice_text("/source");
    return slice_text(slice_is(id, "/message/messageId") ? "/subscription" : NULL);
}

struct inbox_scheme inbox_scheme_of(const struct inbox_options *inbox,
                                    const struct inbox_request *request)
{
    const struct inbox_scheme *row = &schemes[inbox->kind];
    if (row->renamed != NULL && inbox_header(request, row->header).length == 0 &&
        inbox_header(request, row->renamed->header).length > 0)
        return *row->renamed;
    if (!inbox_is_generic(inbox->kind))
        return *row;
    struct slice prefix = inbox->hmac_prefix;
    bool has_comma = prefix.length > 0 && memchr(prefix.data, ',', prefix.length) != NULL;
    return (struct inbox_scheme){
        .header = inbox->auth_header,
        .missing = row->missing,
        .prefix = prefix,
        .separator = has_comma ? '\n' : ',', /* No header has a line feed. */
        .signs = inbox->hmac_signs,
        .time = inbox->hmac_time,
        .hash = inbox->hmac_hash,
        .encoding = inbox->hmac_encoding,
        .id = inbox->id,
        .scope = inbox->scope.length > 0 ? inbox->scope : usual_scope(inbox->id, request)};
}

char inbox_separator(const struct inbox_scheme *scheme)
{
    return (char)(scheme->separator != 0 ? scheme->separator : ',');
}

bool inbox_signs_url(const struct inbox_options *inbox)
{
    return inbox_pattern_has(inbox_scheme_of(inbox, &(struct inbox_request){0}).signs, PATTERN_URL);
}

bool inbox_next_element(struct slice *list, const struct inbox_scheme *scheme, struct slice prefix,
                        struct slice *ret_value)
{
    while (list->length > 0) {
        struct slice element = slice_trim(slice_take_until(list, inbox_separator(scheme)));
        if (element.length >= prefix.length &&
            slice_equal_ignoring_case(slice_of(element.data, prefix.length), prefix)) {
            *ret_value = slice_after(element, prefix.length);
            return true;
        }
    }
    return false;
}

struct slice inbox_time_header(const struct inbox_scheme *scheme)
{
    struct slice time = scheme->time;
    return time.length > 0 && time.data[time.length - 1] == '=' ? slice_of(NULL, 0) : time;
}

struct slice inbox_signed_time(const struct inbox_scheme *scheme,
                               const struct inbox_request *request)
{
    struct slice time = slice_of(NULL, 0);
    if (scheme->time.length == 0)
        return time;
    if (inbox_time_header(scheme).length > 0)
        return inbox_header(request, scheme->time);
    struct slice list = inbox_header(request, scheme->header);
    (void)inbox_next_element(&list, scheme, scheme->time, &time);
    return time;
}

/* ---- Ids and headers ---- */

struct inbox_identity inbox_identity_of(const struct inbox_options *inbox,
                                        const struct inbox_request *request)
{
    const struct inbox_scheme scheme = inbox_scheme_of(inbox, request);
    return (struct inbox_identity){.id_place = scheme.id,
                                   .scope_place = scheme.scope,
                                   .signed_time = inbox_signed_time(&scheme, request)};
}

bool inbox_is_senders_header(const struct inbox_options *inbox, struct slice name)
{
    const struct slice *own = schemes[inbox->kind].own_headers;
    if (inbox->kind == INBOX_HMAC)
        return inbox_header_fits(inbox->auth_header, name) || inbox_header_fits(inbox->id, name) ||
               inbox_header_fits(inbox->hmac_time, name);
    for (size_t i = 0; i < INBOX_OWN_HEADERS && own[i].length > 0; i++)
        if (inbox_header_fits(own[i], name))
            return true;
    return false;
}

bool inbox_keeps_header(const struct inbox_options *inbox, struct slice name)
{
    struct slice list = inbox->headers, pattern;
    bool kept = inbox_is_senders_header(inbox, name);
    while (!kept && text_list_next(&list, &pattern) == 0)
        kept = inbox_header_fits(pattern, name);
    return kept && !header_is_credential(name) && !slice_take_prefix(&name, ORIGINAL_QUERY);
}
