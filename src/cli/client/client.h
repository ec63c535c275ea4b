/* client.h - sends requests to a node's API, one at a time over a persistent connection.
 *
 * --url may list several nodes. A request goes to the next one if it certainly was not carried out, or
 * if it can be repeated safely: a GET, or one with an idempotency key.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_CLIENT_H
#define POSTOFFICE_CLI_CLIENT_H

#include "base/slice.h"
#include "src/cli/args/invocation.h"
#include "src/cli/term/grid.h"

#include <jansson.h>

struct client;

/* Creates a client from --url, --token and --ca-file, or POSTOFFICE_URL, POSTOFFICE_TOKEN and
 * POSTOFFICE_CA_FILE. Exits with a usage error if one of them is invalid. */
struct client *client_new(const struct invocation *invocation);
void client_free(struct client *client); /* NULL is fine. */
/* Limits the whole time of requests. Otherwise they end only if no byte moves for a minute. */
void client_set_timeout(struct client *client, long timeout_ms);
/* Gives up requests once `is_cancelled` returns true. It is called at least once a second. */
void client_set_cancel(struct client *client, bool (*is_cancelled)(void));
/* Returns the URL of the node that was asked last, without its credentials, for messages. */
const char *client_url(const struct client *client);
/* Returns whether --url lists several nodes. */
bool client_has_choice(const struct client *client);
/* Returns whether the last request was a GET. */
bool client_was_get(const struct client *client);

/* The reason why there was no answer. */
enum client_failure {
    CLIENT_ANSWERED,
    CLIENT_BROKEN,   /* The request may have been carried out. */
    CLIENT_NO_BYTES, /* Like CLIENT_BROKEN, and no byte came back. */
    CLIENT_SILENT,   /* Like CLIENT_BROKEN: no byte has moved for a minute. */
    /* The status is 2xx, but the body is not from our API. */
    CLIENT_UNREADABLE,
    /* With the following failures, nothing was sent. */
    CLIENT_REFUSED,    /* The connection was refused, or the host is unknown. */
    CLIENT_UNTRUSTED,  /* An unknown CA has signed the certificate. */
    CLIENT_WRONG_NAME, /* The certificate is for another host. */
    /* The certificate is invalid, for example expired. */
    CLIENT_BAD_CERTIFICATE,
    CLIENT_NO_TLS, /* The server does not speak TLS. */
};

/* An answer is valid until the client's next request. */
struct answer {
    enum client_failure failure;
    long status;             /* The HTTP status; 0: there was no answer. */
    struct slice body;       /* The bytes as received. */
    const json_t *json;      /* The parsed body; NULL: it is not JSON. */
    const char *error_text;  /* The text for `failure`. */
    uint64_t retry_after_ms; /* From Retry-After; 0: none. */
    const char *warning;     /* The header postoffice-warning; NULL: none. */
};

struct client_request {
    const char *method;
    const char *path;
    struct slice body;           /* The request's body, which may be empty. */
    const char *type;            /* The content type; NULL: application/json. */
    const char *idempotency_key; /* The idempotency key; NULL: none. */
    /* If set, the caller checks the body of a 2xx. Otherwise a body that is not a JSON object with
     * `data` is a failure, so that it is not mistaken for an empty result. */
    bool any_body;
    bool is_raw; /* With `any_body`: the body of a 200 is not parsed as JSON. */
};

struct answer client_call(struct client *client, const struct client_request *request);

/* Sends a POST with this body, which may be NULL. */
struct answer client_post(struct client *client, const char *path, const json_t *body);

/* Calls `visit` for each row of a list, page by page, until it returns false. `visit` may use the
 * client. Returns false after an error, which is reported unless `invocation` is NULL. */
typedef bool client_row(void *context, const json_t *row);
bool client_each_row(struct client *client, const struct invocation *invocation, const char *path,
                     client_row *visit, void *context);

/* Chooses the node for the next request: the first that answers a HEAD of this path with 200 and no
 * warning, or else the first with 200. */
void client_prefer_without_warning(struct client *client, const char *path);

/* Receives a part of a streamed answer. Returning false aborts the request. */
typedef bool client_part(void *context, struct slice bytes);
/* Sends a GET and passes the body of a 200 to `part` as it arrives. */
struct answer client_stream(struct client *client, const char *path, client_part *part,
                            void *context);

/* Returns whether the same request may succeed later. */
bool answer_is_transient(const struct answer *answer);
/* Turns a 2xx that lacks what the caller needs into a failure. */
void answer_unreadable(struct answer *answer);

/* Prints the error and advice to standard error. */
void client_report(const struct client *client, const struct invocation *invocation,
                   const struct answer *answer);

/* Prints the answer's warnings to standard error. */
void client_warn(const struct invocation *invocation, const struct answer *answer);
/* Works like client_warn(), but prints `subject` before each warning. */
void client_warn_about(const struct invocation *invocation, const char *subject,
                       const struct answer *answer);

/* ---- Helpers that run a whole command ---- */

/* Prints an answer's `data` for people. */
typedef void answer_show(const struct invocation *invocation, const json_t *data);

/* Sends the request and prints the answer with `show`, or unchanged with --json. Reports errors.
 * Frees the path and the body, which may be NULL. Returns the exit status. */
int client_ask(const struct invocation *invocation, const char *method, struct encoder *path,
               json_t *body, answer_show *show);

/* Fetches a list page by page and prints it as a table, or prints `none` if it is empty. The
 * command's flags must include list_flags. Frees the path. */
int client_list(const struct invocation *invocation, struct encoder *path,
                const struct grid_column *columns, const char *none);
extern const struct flag list_flags[];

/* Prints an answer's body for --json. On a terminal, control characters are escaped. */
void answer_print(const struct answer *answer);

#endif
