#include "client.h"

#include "base/bounds.h"
#include "base/certificate.h"
#include "base/endpoint.h"
#include "base/memory.h"
#include "base/setting_text.h"
#include "client_internal.h"
#include "path.h"
#include "src/targets/client/curl_reuse.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/x509_vfy.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CONNECT_SECONDS = 10,
    /* This is longer than a node waits for a leader before it answers 503. */
    SILENT_SECONDS = 60,
    /* libcurl counts what the kernel has taken, so the kernel takes little more than it can send. */
    UNSENT_BYTES_MAX = 32 * 1024,
    /* This limit stops an endless answer. A page of the largest messages is smaller. */
    ANSWER_BYTES_MAX = 64 * 1024 * 1024,
    PART_BYTES = 256 * 1024, /* The buffer size for streamed answers. */
};

struct node {
    char *url;
    char *shown; /* The URL without user name and password. */
};

/* The index of the node to ask first. A command's clients share it, so that only one of them waits
 * for a node that is down. */
static size_t preferred;

struct client {
    CURL *easy;
    /* The connections that must outlive `easy`, if each request replaces that; else NULL. */
    CURLSH *connections;
    struct node *nodes;
    size_t node_count;
    size_t asked;        /* The last request went to this node. */
    size_t failures;     /* So many nodes have failed for that request. */
    char *authorization; /* The whole header line, or NULL. */
    struct encoder body;
    json_t *json;
    char error_text[CURL_ERROR_SIZE];
    /* Receives a streamed answer; NULL: it goes into `body`. */
    client_part *part;
    void *part_context;
    bool was_get;    /* The last request was a GET. */
    bool repeatable; /* It is carried out once, however often it is sent. */
    bool was_sent;   /* It has had a connection to the node. */
    bool any_body;
    bool is_raw;
    bool has_timeout;
    bool (*is_cancelled)(void); /* NULL: never. */
    struct curl_slist *headers; /* The headers of the request in flight. */
};

static size_t on_answer(char *bytes, size_t size, size_t count, void *argument)
{
    struct client *client = argument;
    long status = 0;
    if (client->part != NULL)
        curl_easy_getinfo(client->easy, CURLINFO_RESPONSE_CODE, &status);
    /* What was passed on cannot be taken back. */
    client->repeatable &= status != 200;
    if (status == 200)
        return client->part(client->part_context, slice_of(bytes, size * count))
                   ? size * count
                   : CURL_WRITEFUNC_ERROR;
    if (client->body.length + size * count > ANSWER_BYTES_MAX)
        return CURL_WRITEFUNC_ERROR;
    encoder_bytes(&client->body, slice_of(bytes, size * count));
    return size * count;
}

/* ---- Sockets ---- */

/* After an ordinary close the kernel would go on sending a request that was given up, also when
 * the program is interrupted. */
static int on_socket(void *argument, curl_socket_t socket, curlsocktype purpose)
{
    const struct linger reset = {.l_onoff = 1};
    const int unsent = UNSENT_BYTES_MAX;
    (void)argument;
    (void)purpose;
    (void)setsockopt(socket, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    return CURL_SOCKOPT_OK;
}

/* libcurl sends a request again if a connection that it has used before ends without an answer. */
static int on_connected(void *argument, char *address, char *own_address, int port, int own_port)
{
    struct client *client = argument;
    (void)address;
    (void)own_address;
    (void)port;
    (void)own_port;
    if (client->was_sent && !client->repeatable)
        return CURL_PREREQFUNC_ABORT;
    client->was_sent = true;
    return CURL_PREREQFUNC_OK;
}

/* ---- The client ---- */

/* Removes the credentials, because error messages end up in logs. */
static char *without_password(const char *url)
{
    struct encoder shown = {0};
    const char *scheme_end = strstr(url, "://");
    const char *host = scheme_end == NULL ? url : scheme_end + 3;
    const char *end = host + strcspn(host, "/?#");
    const char *at = memrchr(host, '@', (size_t)(end - host));
    encoder_print(&shown, "%.*s%s", (int)(host - url), url, at == NULL ? host : at + 1);
    char *text = memory_text(encoder_text(&shown));
    encoder_close(&shown);
    return text;
}

static bool has_scheme(const char *url)
{
    return strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0;
}

/* Returns the length of the list's first URL. A comma before an @ is part of a password, unless
 * another URL begins after it. */
static size_t first_length(const char *list)
{
    const char *comma = strchr(list, ',');
    while (comma != NULL && !has_scheme(comma + 1 + strspn(comma + 1, " ")) &&
           comma[strcspn(comma, "@/")] == '@')
        comma = strchr(comma + 1, ',');
    return comma == NULL ? strlen(list) : (size_t)(comma - list);
}

static void take_urls(struct client *client, const struct invocation *invocation)
{
    const char *list = flag_or_variable(invocation, "url");
    size_t capacity = 0;
    if (list == NULL)
        list = "http://127.0.0.1:4000";
    while (*list != '\0') {
        size_t length = first_length(list);
        char *url = memory_text(list);
        url[length] = '\0';
        list += length + strspn(list + length, ", ");
        if (!has_scheme(url))
            usage_error(invocation,
                        "--url, or POSTOFFICE_URL, is '%s', expected one such as "
                        "http://127.0.0.1:4000",
                        setting_text_shown(url));
        while (url[length - 1] == '/' || url[length - 1] == ' ')
            url[--length] = '\0';
        client->nodes =
            memory_grow(client->nodes, &capacity, client->node_count, sizeof *client->nodes);
        client->nodes[client->node_count++] = (struct node){url, without_password(url)};
    }
    client->asked = preferred;
}

/* Refuses control characters, because a line break would start another header. */
static void take_token(struct client *client, const struct invocation *invocation)
{
    const char *token = flag_or_variable(invocation, "token");
    if (token == NULL)
        return;
    for (const char *at = token; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~')
            usage_error(invocation, "--token, or POSTOFFICE_TOKEN, has a space, a line break or "
                                    "another character that no token has: copy it again");
    struct encoder header = {0};
    encoder_print(&header, "authorization: Bearer %s", token);
    client->authorization = memory_text(encoder_text(&header));
    encoder_close(&header);
}

/* Returns the PEM file that replaces the system's CA certificates, or NULL. */
static const char *find_ca_file(const struct invocation *invocation)
{
    const char *file = flag_or_variable(invocation, "ca-file");
    int number = file != NULL && access(file, R_OK) != 0 ? errno : 0;
    if (number != 0)
        usage_error(invocation, "--ca-file, or POSTOFFICE_CA_FILE, is %s: %s",
                    setting_text_shown_path(file), strerror(number));
    return file;
}

static CURLSH *share_connections(void)
{
    CURLSH *share = curl_share_init();
    curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT);
    curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_DNS);
    curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_SSL_SESSION);
    return share;
}

struct client *client_new(const struct invocation *invocation)
{
    const char *ca_file = find_ca_file(invocation);
    struct client *client = memory_new_zeroed(1, sizeof *client);
    take_urls(client, invocation);
    take_token(client, invocation);
    curl_global_init(CURL_GLOBAL_DEFAULT);
    client->connections = curl_reuse_is_safe() ? NULL : share_connections();
    client->easy = curl_easy_init();
    CURL *easy = client->easy;
    if (ca_file == NULL)
        ca_file = certificate_authorities_file(curl_version_info(CURLVERSION_NOW)->cainfo);
    curl_easy_setopt(easy, CURLOPT_CAINFO, ca_file);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_answer);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, client);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, client->error_text);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_SECONDS);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)SILENT_SECONDS);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPIDLE, (long)BOUND_TCP_SILENCE_SECONDS);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPINTVL, (long)BOUND_TCP_SILENCE_SECONDS);
    curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_socket);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "postoffice/" POSTOFFICE_VERSION);
    return client;
}

void client_free(struct client *client)
{
    if (client == NULL)
        return;
    curl_easy_cleanup(client->easy);
    curl_share_cleanup(client->connections);
    curl_global_cleanup();
    encoder_close(&client->body);
    json_decref(client->json);
    free(client->authorization);
    for (size_t i = 0; i < client->node_count; i++) {
        free(client->nodes[i].shown);
        free(client->nodes[i].url);
    }
    free(client->nodes);
    free(client);
}

void client_set_timeout(struct client *client, long timeout_ms)
{
    curl_easy_setopt(client->easy, CURLOPT_TIMEOUT_MS, timeout_ms);
    client->has_timeout = true;
}

static int on_progress(void *argument, curl_off_t to_receive, curl_off_t received,
                       curl_off_t to_send, curl_off_t sent)
{
    const struct client *client = argument;
    (void)to_receive;
    (void)received;
    (void)to_send;
    (void)sent;
    return client->is_cancelled();
}

void client_set_cancel(struct client *client, bool (*is_cancelled)(void))
{
    client->is_cancelled = is_cancelled;
    curl_easy_setopt(client->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(client->easy, CURLOPT_XFERINFODATA, client);
    curl_easy_setopt(client->easy, CURLOPT_NOPROGRESS, 0L);
}

const char *client_url(const struct client *client)
{
    return client->nodes[client->asked].shown;
}

bool client_has_choice(const struct client *client)
{
    return client->node_count > 1;
}

bool client_was_get(const struct client *client)
{
    return client->was_get;
}

void client_aim(const struct client *client, CURL *easy, const char *path)
{
    const char *base = client->nodes[preferred].url;
    struct encoder url = {0};
    struct endpoint node;
    /* A proxy from http_proxy would see the token, and cannot reach our loopback address. */
    bool is_local = endpoint_of_url(slice_text(base), &node) && endpoint_is_loopback(&node);
    curl_easy_setopt(easy, CURLOPT_PROXY, is_local ? "" : NULL);
    encoder_print(&url, "%s%s", base, path);
    curl_easy_setopt(easy, CURLOPT_URL, encoder_text(&url));
    encoder_close(&url);
}

CURL *client_new_handle(const struct client *client)
{
    return curl_easy_duphandle(client->easy);
}

const char *client_authorization(const struct client *client)
{
    return client->authorization;
}

/* Returns the headers of one request. The caller frees them. */
static struct curl_slist *make_headers(const struct client *client,
                                       const struct client_request *request)
{
    struct encoder line = {0};
    struct curl_slist *headers = NULL;
    encoder_print(&line, "content-type: %s",
                  request->type != NULL ? request->type : "application/json");
    headers = curl_slist_append(headers, encoder_text(&line));
    if (request->idempotency_key != NULL) {
        line.length = 0;
        encoder_print(&line, "idempotency-key: %s", request->idempotency_key);
        headers = curl_slist_append(headers, encoder_text(&line));
    }
    if (client->authorization != NULL)
        headers = curl_slist_append(headers, client->authorization);
    /* Without this, curl waits up to a second before it sends a large body. */
    headers = curl_slist_append(headers, "expect:");
    encoder_close(&line);
    return headers;
}

/* The copy has the same options, but belongs to no share. */
static void replace_handle(struct client *client)
{
    CURL *used = client->easy;
    client->easy = client_new_handle(client);
    curl_easy_cleanup(used);
}

CURL *client_begin(struct client *client, const struct client_request *request)
{
    if (!curl_reuse_is_safe())
        replace_handle(client);
    CURL *easy = client->easy;
    client->body.length = 0;
    client->error_text[0] = '\0';
    json_decref(client->json);
    client->json = NULL;
    client->was_get = strcmp(request->method, "GET") == 0;
    client->any_body = request->any_body;
    client->is_raw = request->is_raw;
    client->headers = make_headers(client, request);
    client->repeatable = client->was_get || request->idempotency_key != NULL;
    client->was_sent = false;
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, client);
    client->asked = preferred;
    client_aim(client, easy, request->path);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, client->headers);
    if (client->was_get) {
        curl_easy_setopt(easy, CURLOPT_HTTPGET, 1L);
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, NULL);
    } else {
        curl_easy_setopt(easy, CURLOPT_POST, 1L);
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.length);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS,
                         request->body.length == 0 ? "" : (const char *)request->body.data);
    }
    return easy;
}

/* Returns why the node's certificate was refused. If OpenSSL reports no error, the host name is
 * wrong, because curl checks that itself. */
static enum client_failure certificate_failure(CURL *easy)
{
    long result = 0;
    curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &result);
    switch (result) {
    case X509_V_OK:
    case X509_V_ERR_UNSPECIFIED: /* The chain was not verified yet. */
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return CLIENT_WRONG_NAME;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return CLIENT_UNTRUSTED;
    default:
        return CLIENT_BAD_CERTIFICATE;
    }
}

static enum client_failure failure_of(CURL *easy, CURLcode code)
{
    switch (code) {
    case CURLE_OK:
        return CLIENT_ANSWERED;
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_COULDNT_CONNECT:
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_SSL_CACERT_BADFILE:
        return CLIENT_REFUSED;
    case CURLE_PEER_FAILED_VERIFICATION:
        return certificate_failure(easy);
    case CURLE_SSL_CONNECT_ERROR:
        return CLIENT_NO_TLS;
    case CURLE_GOT_NOTHING:
    case CURLE_RECV_ERROR:
        return CLIENT_NO_BYTES;
    default:
        return CLIENT_BROKEN;
    }
}

bool answer_is_transient(const struct answer *answer)
{
    return answer->failure != CLIENT_ANSWERED || answer->status == 429 ||
           (answer->status >= 502 && answer->status <= 504);
}

void answer_unreadable(struct answer *answer)
{
    *answer = (struct answer){.failure = CLIENT_UNREADABLE,
                              .error_text = "the response is not the JSON of the API"};
}

/* Names the address, and says how far the request got. Returns false if it never began. */
static bool describe_silence(struct client *client)
{
    const char *address = NULL;
    curl_off_t began_us = 0, sent = 0, size = 0, received = 0;
    curl_easy_getinfo(client->easy, CURLINFO_PRETRANSFER_TIME_T, &began_us);
    curl_easy_getinfo(client->easy, CURLINFO_PRIMARY_IP, &address);
    curl_easy_getinfo(client->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    curl_easy_getinfo(client->easy, CURLINFO_CONTENT_LENGTH_UPLOAD_T, &size);
    curl_easy_getinfo(client->easy, CURLINFO_SIZE_DOWNLOAD_T, &received);
    if (began_us == 0 || address == NULL)
        return false;
    if (sent < size)
        snprintf(client->error_text, sizeof client->error_text,
                 "%s has taken nothing for %d s, after %lld of %lld bytes of the request", address,
                 SILENT_SECONDS, (long long)sent, (long long)size);
    else
        snprintf(client->error_text, sizeof client->error_text,
                 "nothing has come from %s for %d s, after %lld bytes of the answer", address,
                 SILENT_SECONDS, (long long)received);
    return true;
}

struct answer client_end(struct client *client, CURLcode code)
{
    struct answer answer = {.error_text = client->error_text};
    curl_easy_setopt(client->easy, CURLOPT_HTTPHEADER, NULL);
    curl_easy_setopt(client->easy, CURLOPT_PREREQFUNCTION, NULL);
    curl_slist_free_all(client->headers);
    client->headers = NULL;
    /* Such an error is about libcurl's second connection; the first has taken the request. */
    if (code == CURLE_ABORTED_BY_CALLBACK || (client->was_sent && !client->was_get &&
                                              failure_of(client->easy, code) >= CLIENT_REFUSED)) {
        code = CURLE_GOT_NOTHING;
        snprintf(client->error_text, sizeof client->error_text,
                 "the connection has ended without an answer");
    }
    answer.failure = failure_of(client->easy, code);
    if (code == CURLE_OPERATION_TIMEDOUT && !client->has_timeout && describe_silence(client))
        answer.failure = CLIENT_SILENT;
    if (code != CURLE_OK) {
        if (client->error_text[0] == '\0')
            snprintf(client->error_text, sizeof client->error_text, "%s", curl_easy_strerror(code));
        return answer;
    }
    curl_off_t wait_seconds = 0;
    curl_easy_getinfo(client->easy, CURLINFO_RESPONSE_CODE, &answer.status);
    curl_easy_getinfo(client->easy, CURLINFO_RETRY_AFTER, &wait_seconds);
    answer.retry_after_ms = (uint64_t)wait_seconds * 1000;
    struct curl_header *warning;
    if (answer.status / 100 == 2 && curl_easy_header(client->easy, "postoffice-warning", 0,
                                                     CURLH_HEADER, -1, &warning) == CURLHE_OK)
        answer.warning = warning->value;
    answer.body = encoder_slice(&client->body);
    if (!client->is_raw || answer.status != 200)
        client->json = json_tree_read(answer.body, false, NULL);
    answer.json = client->json;
    const json_t *data = json_object_get(answer.json, "data");
    if (answer.status / 100 == 2 && answer.status != 204 && !client->any_body &&
        !json_is_object(data) && !json_is_array(data))
        answer_unreadable(&answer);
    return answer;
}

bool client_tries_next(struct client *client, const struct answer *answer)
{
    /* Some proxies answer 503 also when the node has taken the request. */
    bool not_done =
        !client->was_sent ||
        (answer->status == 503 && strcmp(json_text_of(answer->json, "code"), "unavailable") == 0);
    bool unknown =
        answer->failure != CLIENT_ANSWERED || (answer->status >= 502 && answer->status <= 504);
    if ((not_done || unknown) && preferred == client->asked)
        preferred = (preferred + 1) % client->node_count;
    bool is_cancelled = client->is_cancelled != NULL && client->is_cancelled();
    if (!is_cancelled && (not_done || (unknown && client->repeatable)) &&
        ++client->failures < client->node_count)
        return true;
    client->failures = 0;
    return false;
}

static struct answer perform(struct client *client, CURL *easy)
{
    curl_easy_setopt(easy, CURLOPT_SHARE, client->connections);
    return client_end(client, curl_easy_perform(easy));
}

struct answer client_call(struct client *client, const struct client_request *request)
{
    struct answer answer;
    do
        answer = perform(client, client_begin(client, request));
    while (client_tries_next(client, &answer));
    return answer;
}

void client_prefer_without_warning(struct client *client, const char *path)
{
    const struct client_request request = {.method = "GET", .path = path, .any_body = true};
    size_t fallback = SIZE_MAX;
    if (!client_has_choice(client))
        return;
    for (preferred = 0; preferred < client->node_count; preferred++) {
        CURL *easy = client_begin(client, &request);
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
        struct answer answer = perform(client, easy);
        curl_easy_setopt(easy, CURLOPT_NOBODY, 0L);
        if (answer.status == 200 && answer.warning == NULL)
            return;
        if (answer.status == 200 && fallback == SIZE_MAX)
            fallback = preferred;
    }
    preferred = fallback == SIZE_MAX ? 0 : fallback;
}

struct answer client_stream(struct client *client, const char *path, client_part *part,
                            void *context)
{
    CURL *easy = client->easy;
    struct client_request request = {.method = "GET", .path = path, .any_body = true};
    client->part = part;
    client->part_context = context;
    curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, (long)PART_BYTES);
    struct answer answer = client_call(client, &request);
    client->part = NULL;
    return answer;
}
