#include "google_credentials.h"

#include "base/bounds.h"
#include "base/endpoint.h"
#include "base/json_find.h"
#include "base/json_scan.h"
#include "base/json_write.h"
#include "form.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

static const char scope_pubsub[] = "https://www.googleapis.com/auth/pubsub";
static const char scope_all[] = "https://www.googleapis.com/auth/cloud-platform";
static const char token_endpoint[] = "https://oauth2.googleapis.com/token";

/* ---- Reading ---- */

static int missing(struct error *error, const char *name)
{
    return error_set(error, ERR_INVALID, "%s is missing in it", name);
}

static bool is_url(struct slice text)
{
    struct endpoint endpoint;
    return text.length > 0 && text.length <= BOUND_TARGET && endpoint_of_url(text, &endpoint);
}

static int read_key(struct google_credentials *credentials, struct slice json, struct error *error)
{
    struct slice pem = json_find_text(json, "private_key", &credentials->arena);
    credentials->client_email = json_find_text(json, "client_email", &credentials->arena);
    credentials->key_id = json_find_text(json, "private_key_id", &credentials->arena);
    credentials->token_url = json_find_text(json, "token_uri", &credentials->arena);
    if (!is_url(credentials->token_url))
        credentials->token_url = slice_text(token_endpoint);
    if (pem.length == 0)
        return missing(error, "private_key");
    if (credentials->client_email.length == 0)
        return missing(error, "client_email");
    /* Without a password OpenSSL would ask for one on the terminal. */
    static char no_password[] = "";
    BIO *bio = BIO_new_mem_buf(pem.data, (int)pem.length);
    if (bio != NULL)
        credentials->key = PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password);
    BIO_free(bio);
    ERR_clear_error();
    return credentials->key != NULL && EVP_PKEY_base_id(credentials->key) == EVP_PKEY_RSA
               ? 0
               : error_set(error, ERR_INVALID, "its private_key is not usable");
}

static int read_source(struct google_credentials *credentials, struct slice json,
                       struct error *error)
{
    struct slice source = json_find(json, "credential_source");
    if (source.length == 0)
        return missing(error, "credential_source");
    credentials->source_file = json_find_text(source, "file", &credentials->arena);
    if (credentials->source_file.length == 0)
        return error_set(
            error, ERR_INVALID,
            "its credential_source is not a file, which is the only kind that is supported");
    credentials->source_field = json_find_text(json_find(source, "format"),
                                               "subject_token_field_name", &credentials->arena);
    return 0;
}

static int read_external(struct google_credentials *credentials, struct slice json,
                         struct error *error)
{
    struct arena *arena = &credentials->arena;
    credentials->audience = json_find_text(json, "audience", arena);
    credentials->subject_token_type = json_find_text(json, "subject_token_type", arena);
    credentials->token_url = json_find_text(json, "token_url", arena);
    credentials->impersonation_url =
        json_find_text(json, "service_account_impersonation_url", arena);
    if (credentials->audience.length == 0)
        return missing(error, "audience");
    if (credentials->subject_token_type.length == 0)
        return missing(error, "subject_token_type");
    if (credentials->token_url.length == 0)
        return missing(error, "token_url");
    if (!is_url(credentials->token_url))
        return error_set(error, ERR_INVALID, "its token_url is not usable");
    if (credentials->impersonation_url.length > 0 && !is_url(credentials->impersonation_url))
        return error_set(error, ERR_INVALID, "its service_account_impersonation_url is not usable");
    return read_source(credentials, json, error);
}

int google_credentials_read(struct google_credentials *credentials, struct slice json,
                            struct error *error)
{
    struct json_scan scan = json_scan_foreign(json);
    struct json_value whole;
    if (!json_scan_value(&scan, &whole) || !json_scan_end(&scan) || whole.kind != KIND_OBJECT)
        return error_set(error, ERR_INVALID, "it is not a JSON object");
    struct slice type = json_find_text(json, "type", &credentials->arena);
    credentials->project = json_find_text(json, "project_id", &credentials->arena);
    if (slice_is(type, "service_account"))
        return read_key(credentials, json, error);
    if (slice_is(type, "external_account"))
        return read_external(credentials, json, error);
    if (type.length == 0)
        return missing(error, "type");
    return error_set(error, ERR_INVALID,
                     "credentials of type %.*s are not supported: service_account or "
                     "external_account is expected",
                     type.length < 64 ? (int)type.length : 64, type.data);
}

void google_credentials_close(struct google_credentials *credentials)
{
    EVP_PKEY_free(credentials->key);
    arena_close(&credentials->arena);
    *credentials = (struct google_credentials){0};
}

/* ---- Signing (RFC 7515, RS256) ---- */

/* Base64 for URLs, without padding. */
static void add_base64(struct encoder *out, struct slice bytes)
{
    size_t from = out->length;
    uint8_t *to = encoder_extend(out, (bytes.length + 2) / 3 * 4 + 1);
    EVP_EncodeBlock(to, bytes.data, (int)bytes.length);
    out->length--; /* Drop the NUL. */
    while (out->length > from && out->data[out->length - 1] == '=')
        out->length--;
    for (size_t i = from; i < out->length; i++) {
        if (out->data[i] == '+')
            out->data[i] = '-';
        else if (out->data[i] == '/')
            out->data[i] = '_';
    }
}

static void add_header(const struct google_credentials *credentials, struct encoder *out)
{
    struct encoder header = {0};
    struct json_writer json = json_writer_of(&header);
    json_write_begin(&json, '{');
    json_member_string(&json, "alg", "RS256");
    json_member_string(&json, "typ", "JWT");
    if (credentials->key_id.length > 0)
        json_member_text(&json, "kid", credentials->key_id);
    json_write_end(&json, '}');
    add_base64(out, encoder_slice(&header));
    encoder_close(&header);
}

/* The audience is the one that Google's own clients use, even with another endpoint. The
 * token's validity begins in the past, because clocks differ. */
static void add_claims(const struct google_credentials *credentials, struct slice id_audience,
                       uint64_t now_ms, struct encoder *out)
{
    enum { CLOCK_ERROR_SECONDS = 10 };
    uint64_t from = now_ms / 1000u - CLOCK_ERROR_SECONDS;
    struct encoder claims = {0};
    struct json_writer json = json_writer_of(&claims);
    json_write_begin(&json, '{');
    json_member_text(&json, "iss", credentials->client_email);
    json_member_text(&json, "sub", credentials->client_email);
    json_member_string(&json, "aud",
                       id_audience.length > 0 ? token_endpoint : "https://pubsub.googleapis.com/");
    if (id_audience.length > 0)
        json_member_text(&json, "target_audience", id_audience);
    json_member_u64(&json, "iat", from);
    json_member_u64(&json, "exp", from + GOOGLE_TOKEN_SECONDS);
    json_write_end(&json, '}');
    add_base64(out, encoder_slice(&claims));
    encoder_close(&claims);
}

static bool sign(const struct google_credentials *credentials, struct slice id_audience,
                 uint64_t now_ms, struct encoder *out)
{
    uint8_t signature[1024];
    size_t length = sizeof signature;
    size_t from = out->length;
    add_header(credentials, out);
    encoder_u8(out, '.');
    add_claims(credentials, id_audience, now_ms, out);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool signs =
        context != NULL &&
        EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, credentials->key) == 1 &&
        EVP_DigestSign(context, signature, &length, out->data + from, out->length - from) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    encoder_u8(out, '.');
    if (signs)
        add_base64(out, slice_of(signature, length));
    return signs;
}

bool google_credentials_sign(const struct google_credentials *credentials, uint64_t now_ms,
                             struct encoder *out)
{
    return sign(credentials, slice_of(NULL, 0), now_ms, out);
}

/* A signed token needs no escapes in a form. */
bool google_credentials_id_form(const struct google_credentials *credentials, struct slice audience,
                                uint64_t now_ms, struct encoder *out)
{
    form_add(out, "grant_type", slice_text("urn:ietf:params:oauth:grant-type:jwt-bearer"));
    form_add(out, "assertion", slice_text(""));
    return sign(credentials, audience, now_ms, out);
}

/* ---- Exchanging (RFC 8693) ---- */

int google_credentials_subject(struct google_credentials *credentials, struct slice text,
                               struct slice *ret_token, struct error *error)
{
    const char *name = (const char *)credentials->source_field.data;
    if (credentials->source_field.length > 0)
        text = json_find_text(text, name, &credentials->arena);
    while (text.length > 0 && text.data[text.length - 1] <= ' ')
        text.length--;
    *ret_token = text;
    if (text.length > 0)
        return 0;
    return credentials->source_field.length > 0
               ? error_set(error, ERR_INVALID, "it has no member %s", name)
               : error_set(error, ERR_INVALID, "it is empty");
}

void google_credentials_form(const struct google_credentials *credentials,
                             struct slice subject_token, struct encoder *out)
{
    out->length = 0;
    form_add(out, "grant_type", slice_text("urn:ietf:params:oauth:grant-type:token-exchange"));
    form_add(out, "requested_token_type",
             slice_text("urn:ietf:params:oauth:token-type:access_token"));
    form_add(out, "audience", credentials->audience);
    form_add(out, "scope",
             slice_text(credentials->impersonation_url.length > 0 ? scope_all : scope_pubsub));
    form_add(out, "subject_token", subject_token);
    form_add(out, "subject_token_type", credentials->subject_token_type);
}
