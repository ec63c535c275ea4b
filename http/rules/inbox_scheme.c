#include "http/rules/inbox_scheme.h"

#include "base/base64.h"
#include "base/bounds.h"
#include "base/hex.h"
#include "base/memory.h"
#include "storage/model/command.h"
#include "storage/model/original.h"

#include <inttypes.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DIGEST_SIZE_MAX = 64,
    TIME_DIGITS_MAX = 12,
    /* A younger signature goes on as it is. Receivers allow five minutes, some only one. */
    AGED_SECONDS = 30,
};

static const struct {
    const char *name;
    size_t size;
} hashes[] = {
    [HMAC_SHA256] = {"SHA256", 32}, [HMAC_SHA1] = {"SHA1", 20}, [HMAC_SHA512] = {"SHA512", 64}};
enum { HASHES = sizeof hashes / sizeof *hashes };

struct scheme {
    struct slice header; /* It has the signature, or a list of them. */
    const char *missing;
    struct slice prefix; /* Each signature begins with it. */
    char separator;      /* Of that list. */
    bool sends_lists;    /* Its receivers take such a list. */
    enum hmac_hash hash;
    enum hmac_encoding encoding;
    bool decodes_secret;
    /* What is signed before the body: %t stands for the time, and %i for the header `id`. NULL:
     * nothing. */
    const char *lead;
    struct slice time_header; /* Empty: the time is the element t= of the list. */
    struct slice id;
    struct slice scope;
    struct slice own_headers[2];
};

/* clang-format off */
#define TEXT(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define SIGNED_IN(name) .header = TEXT(name), .missing = "The header " name " is missing."
#define SHOPIFY(family) \
    {SIGNED_IN(family "hmac-sha256"), .separator = ',', .encoding = HMAC_BASE64, \
     .id = TEXT(family "webhook-id"), .scope = TEXT(family "shop-domain"), \
     .own_headers = {TEXT("x-shopify-*"), TEXT("shopify-*")}}
#define STANDARD(family) \
    {SIGNED_IN(family "signature"), .prefix = TEXT("v1,"), .separator = ' ', .sends_lists = true, \
     .encoding = HMAC_BASE64, .decodes_secret = true, .lead = "%i.%t.", \
     .time_header = TEXT(family "timestamp"), .id = TEXT(family "id"), \
     .own_headers = {TEXT("webhook-id"), TEXT("svix-*")}}

/* Some kinds have a second family of names for their headers. */
static const struct scheme schemes[][2] = {
    [INBOX_GITHUB] = {{SIGNED_IN("x-hub-signature-256"), .prefix = TEXT("sha256="), .separator = ',',
                       .id = TEXT("x-github-delivery"), .scope = TEXT("x-github-hook-id"),
                       .own_headers = {TEXT("x-github-*"), TEXT("x-hub-signature*")}}},
    [INBOX_STRIPE] = {{SIGNED_IN("stripe-signature"), .prefix = TEXT("v1="), .separator = ',',
                       .sends_lists = true, .lead = "%t.", .id = TEXT("/id"),
                       .scope = TEXT("/account"), .own_headers = {TEXT("stripe-signature")}}},
    [INBOX_SHOPIFY] = {SHOPIFY("x-shopify-"), SHOPIFY("shopify-")},
    [INBOX_SLACK] = {{SIGNED_IN("x-slack-signature"), .prefix = TEXT("v0="), .separator = ',',
                      .lead = "v0:%t:", .time_header = TEXT("x-slack-request-timestamp"),
                      .id = TEXT("/event_id"), .scope = TEXT("/team_id"),
                      .own_headers = {TEXT("x-slack-*")}}},
    [INBOX_STANDARD] = {STANDARD("webhook-"), STANDARD("svix-")},
    [INBOX_HMAC] = {{.missing = "The header that inbox_auth_header names is missing."}},
};
static const struct scheme github_sha1 = {SIGNED_IN("x-hub-signature"), .prefix = TEXT("sha1="),
                                          .separator = ',', .hash = HMAC_SHA1};
/* clang-format on */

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

static struct scheme scheme_of(const struct inbox_options *inbox,
                               const struct inbox_request *request)
{
    const struct scheme *families = schemes[inbox->kind];
    if (!inbox_is_generic(inbox->kind))
        return families[inbox_header(request, families[0].header).length == 0 &&
                        inbox_header(request, families[1].header).length > 0];
    struct slice prefix = inbox->hmac_prefix;
    bool has_comma = prefix.length > 0 && memchr(prefix.data, ',', prefix.length) != NULL;
    return (struct scheme){.header = inbox->auth_header,
                           .missing = families[0].missing,
                           .prefix = prefix,
                           .separator = has_comma ? '\0' : ',',
                           .hash = inbox->hmac_hash,
                           .encoding = inbox->hmac_encoding,
                           .id = inbox->id,
                           .scope = inbox->scope.length > 0 ? inbox->scope
                                                            : usual_scope(inbox->id, request)};
}

/* Removes the next element with this prefix from the list, and those before it. */
static bool next_element(struct slice *list, char separator, struct slice prefix,
                         struct slice *ret_value)
{
    while (list->length > 0) {
        struct slice element = slice_trim(slice_take_until(list, separator));
        if (element.length >= prefix.length &&
            slice_equal_ignoring_case(slice_of(element.data, prefix.length), prefix)) {
            *ret_value = slice_after(element, prefix.length);
            return true;
        }
    }
    return false;
}

/* ---- Secrets ---- */

struct key {
    struct slice bytes;
    uint8_t decoded[BOUND_INBOX_SECRET + 3];
};

static bool read_key(const struct scheme *scheme, struct slice secret, struct key *ret_key)
{
    ret_key->bytes = secret;
    if (!scheme->decodes_secret)
        return secret.length > 0;
    (void)slice_take_prefix(&secret, "whsec_");
    ret_key->bytes.data = ret_key->decoded;
    return secret.length > 0 && secret.length <= BOUND_INBOX_SECRET &&
           base64_decode(secret, ret_key->decoded, &ret_key->bytes.length);
}

const char *inbox_secret_fault(enum inbox_kind kind, struct slice secret)
{
    struct key key;
    if (secret.length == 0)
        return "can't be blank: the sender signs with it";
    bool good = read_key(&schemes[kind][0], secret, &key);
    OPENSSL_cleanse(&key, sizeof key);
    return good ? NULL
                : "is invalid: whsec_ and base64 is expected. Remove \"v1,\" before it, and put a "
                  "secret of another form into base64";
}

/* ---- Digests ---- */

/* Keeps the algorithms, because fetching one costs more than a signature. */
struct inbox_verifier {
    EVP_MAC_CTX *contexts[HASHES]; /* NULL until the first use. */
};

struct inbox_verifier *inbox_verifier_new(void)
{
    return memory_new_zeroed(1, sizeof(struct inbox_verifier));
}

void inbox_verifier_free(struct inbox_verifier *verifier)
{
    for (size_t i = 0; verifier != NULL && i < HASHES; i++)
        EVP_MAC_CTX_free(verifier->contexts[i]);
    free(verifier);
}

/* Returns NULL if OpenSSL lacks the algorithm. */
static EVP_MAC_CTX *context_of(struct inbox_verifier *verifier, enum hmac_hash hash)
{
    char name[8];
    if (verifier->contexts[hash] != NULL)
        return verifier->contexts[hash];
    snprintf(name, sizeof name, "%s", hashes[hash].name);
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name, 0),
        OSSL_PARAM_construct_end()};
    EVP_MAC *hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *context = hmac == NULL ? NULL : EVP_MAC_CTX_new(hmac);
    EVP_MAC_free(hmac); /* The context has its own reference. */
    if (context != NULL && EVP_MAC_CTX_set_params(context, parameters) == 1)
        verifier->contexts[hash] = context;
    else
        EVP_MAC_CTX_free(context);
    return verifier->contexts[hash];
}

/* What a signature covers. */
struct content {
    struct slice id;
    struct slice time;
    struct slice body;
};

static struct content content_of(const struct scheme *scheme, const struct inbox_request *request)
{
    struct content content = {.body = request->body};
    if (scheme->lead == NULL)
        return content;
    struct slice list = inbox_header(request, scheme->header);
    content.id = inbox_header(request, scheme->id);
    if (scheme->time_header.length > 0)
        content.time = inbox_header(request, scheme->time_header);
    else
        (void)next_element(&list, scheme->separator, slice_text("t="), &content.time);
    return content;
}

static bool compute(struct inbox_verifier *verifier, const struct scheme *scheme,
                    struct slice secret, const struct content *content,
                    uint8_t ret_digest[DIGEST_SIZE_MAX])
{
    EVP_MAC_CTX *context = context_of(verifier, scheme->hash);
    struct key key;
    size_t length = 0;
    bool good = context != NULL && read_key(scheme, secret, &key) &&
                EVP_MAC_init(context, key.bytes.data, key.bytes.length, NULL) == 1;
    if (scheme->decodes_secret)
        OPENSSL_cleanse(&key, sizeof key);
    for (const char *at = scheme->lead; good && at != NULL && *at != '\0'; at++) {
        struct slice part = slice_of(at, 1);
        if (*at == '%')
            part = *++at == 't' ? content->time : content->id;
        good = EVP_MAC_update(context, part.data, part.length) == 1;
    }
    return good && EVP_MAC_update(context, content->body.data, content->body.length) == 1 &&
           EVP_MAC_final(context, ret_digest, &length, DIGEST_SIZE_MAX) == 1 &&
           length == hashes[scheme->hash].size;
}

/* ---- Verifying ---- */

/* Returns false if the time is malformed. One in the future has a negative age. */
static bool read_age(struct slice time, uint64_t now_ms, int64_t *ret_seconds)
{
    int64_t seconds = 0;
    if (time.length == 0 || time.length > TIME_DIGITS_MAX)
        return false;
    for (size_t i = 0; i < time.length; i++) {
        if (time.data[i] < '0' || time.data[i] > '9')
            return false;
        seconds = seconds * 10 + (time.data[i] - '0');
    }
    *ret_seconds = (int64_t)(now_ms / 1000) - seconds;
    return true;
}

static const char *time_fault(struct slice time, uint64_t now_ms)
{
    int64_t age;
    if (!read_age(time, now_ms, &age))
        return "The signature's timestamp is missing, or is not in seconds.";
    if (age > INBOX_TOLERANCE_SECONDS)
        return "The signature is older than five minutes, by this node's clock.";
    return age < -INBOX_TOLERANCE_SECONDS
               ? "The signature is more than five minutes ahead of this node's clock."
               : NULL;
}

/* Takes the next well-formed signature off the list. */
enum { BASE64_LENGTH = (DIGEST_SIZE_MAX + 2) / 3 * 4, SIGNATURE_ROOM = BASE64_LENGTH / 4 * 3 + 3 };
static bool next_signature(const struct scheme *scheme, struct slice *list,
                           uint8_t ret_digest[SIGNATURE_ROOM])
{
    struct slice text;
    size_t length, size = hashes[scheme->hash].size;
    while (next_element(list, scheme->separator, scheme->prefix, &text)) {
        if (scheme->encoding == HMAC_BASE64
                ? text.length <= BASE64_LENGTH && base64_decode(text, ret_digest, &length) &&
                      length == size
                : hex_decode(text, ret_digest, size))
            return true;
    }
    return false;
}

static bool is_signed_with(struct inbox_verifier *verifier, const struct scheme *scheme,
                           struct slice secret, const struct content *content, struct slice list)
{
    uint8_t wanted[DIGEST_SIZE_MAX], given[SIGNATURE_ROOM];
    bool found = false;
    bool computed = compute(verifier, scheme, secret, content, wanted);
    while (computed && next_signature(scheme, &list, given))
        found |= CRYPTO_memcmp(wanted, given, hashes[scheme->hash].size) == 0;
    return found;
}

const char *inbox_verify(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_request *request, uint64_t now_ms)
{
    const struct scheme scheme = scheme_of(inbox, request);
    const struct content content = content_of(&scheme, request);
    struct slice list = inbox_header(request, scheme.header), rest = list;
    uint8_t given[SIGNATURE_ROOM];
    if (list.length == 0)
        return scheme.missing;
    if (list.length > BOUND_HEADER_VALUE || !next_signature(&scheme, &rest, given))
        return inbox->kind == INBOX_HMAC
                   ? "The signature does not fit inbox_hmac_prefix, inbox_hmac_hash and "
                     "inbox_hmac_encoding."
                   : "The signature does not have the form of this kind of inbox.";
    const char *fault = scheme.lead == NULL ? NULL : time_fault(content.time, now_ms);
    if (fault != NULL)
        return fault;
    if (context_of(verifier, scheme.hash) == NULL)
        return "This node's OpenSSL lacks the signature's algorithm.";
    if (is_signed_with(verifier, &scheme, inbox->secret, &content, list) ||
        (inbox->previous_secret_until_ms > now_ms &&
         is_signed_with(verifier, &scheme, inbox->previous_secret, &content, list)))
        return NULL;
    return "The signature is wrong: the sender has another secret, or the body was changed on its "
           "way.";
}

/* ---- Signing ---- */

static bool add_signature(struct inbox_verifier *verifier, const struct scheme *scheme,
                          struct slice secret, const struct content *content, struct encoder *list)
{
    uint8_t digest[DIGEST_SIZE_MAX];
    char hex[2 * DIGEST_SIZE_MAX + 1];
    size_t size = hashes[scheme->hash].size;
    if (!compute(verifier, scheme, secret, content, digest))
        return false;
    if (list->length > 0)
        encoder_u8(list, (uint8_t)scheme->separator);
    encoder_bytes(list, scheme->prefix);
    if (scheme->encoding == HMAC_BASE64)
        base64_encode(slice_of(digest, size), list);
    else
        encoder_bytes(list, slice_of(hex, (size_t)(hex_encode(hex, digest, size) - hex)));
    return true;
}

static bool sign(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct scheme *scheme, struct content content, uint64_t now_ms,
                 struct inbox_signature *signature)
{
    char time[24];
    struct encoder *list = &signature->value;
    snprintf(time, sizeof time, "%" PRIu64, now_ms / 1000);
    content.time = slice_text(time);
    signature->header = scheme->header;
    signature->time_header = scheme->time_header;
    list->length = 0;
    if (scheme->lead != NULL && scheme->time_header.length == 0)
        encoder_print(list, "t=%s", time);
    if (!add_signature(verifier, scheme, inbox->secret, &content, list))
        return false;
    if (scheme->sends_lists && inbox->previous_secret_until_ms > now_ms)
        (void)add_signature(verifier, scheme, inbox->previous_secret, &content, list);
    return true;
}

/* Returns the id that an inbox of Standard Webhooks has checked. A message without one came in while
 * the inbox was of another kind. */
static struct slice standard_id(struct slice attributes)
{
    struct slice id = slice_of(NULL, 0), name, value;
    while (attribute_next(&attributes, &name, &value) == 0) {
        if (slice_equal_ignoring_case(name, schemes[INBOX_STANDARD][0].id))
            return value;
        if (slice_equal_ignoring_case(name, schemes[INBOX_STANDARD][1].id))
            id = value;
    }
    return id;
}

/* Returns a request with the headers that were kept. */
static struct inbox_request kept_request(const struct inbox_webhook *webhook,
                                         struct head_field fields[BOUND_ATTRIBUTES])
{
    struct inbox_request request = {.fields = fields, .body = webhook->body};
    struct slice rest = webhook->attributes;
    struct head_field field;
    while (request.field_count < BOUND_ATTRIBUTES &&
           attribute_next(&rest, &field.name, &field.value) == 0)
        fields[request.field_count++] = field;
    return request;
}

static bool has_had_other_secret(const struct inbox_options *inbox)
{
    return inbox->previous_secret.length > 0 || inbox->replaced.length > 0;
}

static void renew(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                  const struct scheme *scheme, const struct inbox_request *request, uint64_t now_ms,
                  struct inbox_renewal *renewal)
{
    renewal->count += sign(verifier, inbox, scheme, content_of(scheme, request), now_ms,
                           &renewal->signatures[renewal->count]);
}

void inbox_renew(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_webhook *webhook, uint64_t now_ms,
                 struct inbox_renewal *renewal)
{
    struct head_field fields[BOUND_ATTRIBUTES];
    const struct inbox_request request = kept_request(webhook, fields);
    /* Of Standard Webhooks only Svix's names go on: Postoffice sets the others itself. */
    bool is_standard = inbox->kind == INBOX_STANDARD;
    const struct scheme scheme =
        is_standard ? schemes[INBOX_STANDARD][1] : scheme_of(inbox, &request);
    const struct content content = content_of(&scheme, &request);
    struct slice list = inbox_header(&request, scheme.header);
    int64_t age = 0;
    if (is_standard ? !slice_equal(content.id, standard_id(webhook->attributes)) : list.length == 0)
        return;
    if (scheme.lead != NULL && !read_age(content.time, now_ms, &age))
        return;
    bool is_aged = llabs(age) > AGED_SECONDS;
    if (!is_aged && !has_had_other_secret(inbox))
        return;
    bool is_current = is_signed_with(verifier, &scheme, inbox->secret, &content, list);
    if (!is_current && !is_standard && !has_had_other_secret(inbox))
        return; /* It came in unchecked, while the inbox was of another kind. */
    if (!scheme.sends_lists && inbox->previous_secret_until_ms > now_ms)
        renewal->secret =
            !is_aged && !is_current && !webhook->wants_new_secret &&
                    is_signed_with(verifier, &scheme, inbox->previous_secret, &content, list)
                ? INBOX_SECRET_OLD
                : INBOX_SECRET_NEW;
    if ((is_current && !is_aged) || renewal->secret == INBOX_SECRET_OLD)
        return;
    renew(verifier, inbox, &scheme, &request, now_ms, renewal);
    const struct scheme *second =
        inbox->kind == INBOX_GITHUB ? &github_sha1 : &schemes[inbox->kind][1];
    if (!slice_equal(second->header, scheme.header) &&
        inbox_header(&request, second->header).length > 0)
        renew(verifier, inbox, second, &request, now_ms, renewal);
}

bool inbox_sign_standard(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         struct slice attributes, struct slice id, struct slice body,
                         uint64_t now_ms, struct inbox_signature *signature)
{
    return standard_id(attributes).length > 0 &&
           sign(verifier, inbox, &schemes[INBOX_STANDARD][0],
                (struct content){.id = id, .body = body}, now_ms, signature);
}

/* ---- Ids and headers ---- */

struct inbox_identity inbox_identity_of(const struct inbox_options *inbox,
                                        const struct inbox_request *request)
{
    const struct scheme scheme = scheme_of(inbox, request);
    return (struct inbox_identity){.id_place = scheme.id,
                                   .scope_place = scheme.scope,
                                   .signed_time = content_of(&scheme, request).time};
}

static bool fits(struct slice pattern, struct slice name)
{
    if (pattern.length > 0 && pattern.data[pattern.length - 1] == '*' &&
        name.length >= pattern.length - 1)
        name.length = --pattern.length;
    return slice_equal_ignoring_case(pattern, name);
}

bool inbox_is_senders_header(const struct inbox_options *inbox, struct slice name)
{
    const struct slice *own = schemes[inbox->kind][0].own_headers;
    if (inbox->kind == INBOX_HMAC)
        return fits(inbox->auth_header, name) || fits(inbox->id, name);
    return fits(own[0], name) || fits(own[1], name);
}

bool inbox_keeps_header(const struct inbox_options *inbox, struct slice name)
{
    struct slice list = inbox->headers, pattern;
    bool kept = inbox_is_senders_header(inbox, name);
    while (!kept && text_list_next(&list, &pattern) == 0)
        kept = fits(pattern, name);
    return kept && !header_is_credential(name) && !slice_take_prefix(&name, ORIGINAL_QUERY);
}
