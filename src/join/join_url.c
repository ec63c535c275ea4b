#include "src/join/join_url.h"

#include "base/certificate.h"
#include "base/codec.h"
#include "base/endpoint.h"
#include "base/pipe_copy.h"

#include <curl/curl.h>
#include <jansson.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

enum { CONNECT_S = 3, ANSWER_S = 10, ANSWER_BYTES_MAX = 1024 * 1024 };

static size_t take_some(char *bytes, size_t size, size_t count, void *context)
{
    struct encoder *answer = context;
    if (answer->length + size * count > ANSWER_BYTES_MAX)
        return 0;
    encoder_bytes(answer, slice_of(bytes, size * count));
    return size * count;
}

static int take_members(const struct encoder *answer, struct address_file *add, struct error *error)
{
    json_t *root = json_loadb((const char *)answer->data, answer->length, 0, NULL);
    json_t *members = json_object_get(json_object_get(root, "data"), "members");
    unsigned before = add->count;
    size_t i;
    json_t *member;
    json_array_foreach(members, i, member)
    {
        const char *address = json_string_value(json_object_get(member, "raft"));
        if (address != NULL)
            address_file_add(add, address);
    }
    bool found = add->count > before;
    json_decref(root);
    return found ? 0
                 : error_set(error, ERR_INVALID,
                             "its answer names no members: is it the URL of a Postoffice node?");
}

/* Credentials in the URL replace the token. */
static bool has_credentials(const char *url)
{
    const char *host = strstr(url, "://");
    host = host == NULL ? url : host + 3;
    const char *at = strchr(host, '@');
    return at != NULL && at < host + strcspn(host, "/?#");
}

static CURLcode add_authorities(CURL *easy, void *tls, void *context)
{
    const struct join_url *join = context;
    (void)easy;
    for (size_t i = 0; i < sizeof join->authorities / sizeof *join->authorities; i++) {
        const char *path = join->authorities[i];
        const char *source = path == NULL ? NULL : pipe_copy_path(path, NULL);
        if (source != NULL)
            (void)SSL_CTX_load_verify_file(tls, source);
    }
    ERR_clear_error(); /* The TLS handshake reports a missing authority. */
    return CURLE_OK;
}

static void set_way(CURL *easy, const struct join_url *join)
{
    struct endpoint member;
    curl_easy_setopt(easy, CURLOPT_CAINFO,
                     certificate_authorities_file(curl_version_info(CURLVERSION_NOW)->cainfo));
    curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, add_authorities);
    curl_easy_setopt(easy, CURLOPT_SSL_CTX_DATA, join);
    if (endpoint_of_url(slice_text(join->url), &member) && endpoint_is_loopback(&member))
        curl_easy_setopt(easy, CURLOPT_PROXY, "");
}

static int perform(CURL *easy, const char *url, const char *token, struct encoder *answer,
                   struct error *error)
{
    char words[CURL_ERROR_SIZE] = "";
    long status = 0;
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "Postoffice/" POSTOFFICE_VERSION);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT, (long)ANSWER_S);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, words);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_some);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, answer);
    if (token != NULL) {
        curl_easy_setopt(easy, CURLOPT_HTTPAUTH, (long)CURLAUTH_BEARER);
        curl_easy_setopt(easy, CURLOPT_XOAUTH2_BEARER, token);
    }
    CURLcode code = curl_easy_perform(easy);
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    if (code != CURLE_OK)
        return error_set(error, ERR_UNAVAILABLE, "%s",
                         words[0] != '\0' ? words : curl_easy_strerror(code));
    if (status == 401 || status == 403)
        return error_set(error, ERR_INVALID,
                         "it wants a token: give both nodes the same cluster secret, or a token in "
                         "the URL (http://x:TOKEN@HOST)");
    if (status != 200)
        return error_set(error, ERR_UNAVAILABLE, "it answers with status %ld", status);
    return 0;
}

int join_url_ask(const struct join_url *join, const char *token, struct address_file *add,
                 struct error *error)
{
    struct encoder path = {0};
    struct encoder answer = {0};
    const char *url = join->url;
    size_t length = strlen(url);
    while (length > 0 && url[length - 1] == '/')
        length--;
    encoder_print(&path, "%.*s/api/cluster", (int)length, url);
    CURL *easy = curl_easy_init();
    if (easy != NULL)
        set_way(easy, join);
    int rc = easy == NULL ? error_set(error, ERR_NO_MEMORY, "ask --join")
                          : perform(easy, encoder_text(&path), has_credentials(url) ? NULL : token,
                                    &answer, error);
    if (rc == 0)
        rc = take_members(&answer, add, error);
    curl_easy_cleanup(easy);
    encoder_close(&path);
    encoder_close(&answer);
    return error_wrap(error, rc, "--join");
}
