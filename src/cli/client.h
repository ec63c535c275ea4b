/* client.h - requests of the command line to a node's API, one at a time over
 * a kept-alive connection.
 *
 * Thread: main. */
#ifndef POSTOFFICE_CLI_CLIENT_H
#define POSTOFFICE_CLI_CLIENT_H

#include "base/slice.h"
#include "grid.h"
#include "invocation.h"

#include <jansson.h>

struct client;

/* --url, --token and --ca-file, or POSTOFFICE_URL, POSTOFFICE_TOKEN and
 * POSTOFFICE_CA_FILE. What cannot be used is a usage error (exits 2). Never
 * NULL. */
struct client *client_new(const struct invocation *invocation);
void client_free(struct client *client); /* NULL is fine. */
/* Gives requests up after so long; otherwise a node may take a minute. */
void client_set_patience(struct client *client, long patience_ms);
/* To be shown: without the password that it may hold. */
const char *client_url(const struct client *client);
/* Whether the last request could not change anything. */
bool client_only_read(const struct client *client);

/* Why there was no answer. */
enum client_failure {
    CLIENT_ANSWERED,
    CLIENT_BROKEN,     /* The request may have been carried out. */
    CLIENT_CUT,        /* The same, and not a byte came back. */
    CLIENT_UNREADABLE, /* A 2xx that is no answer of the API. */
    /* From here on nothing was sent. */
    CLIENT_REFUSED,         /* Nobody listens, or there is no such host. */
    CLIENT_UNTRUSTED,       /* The certificate is of an unknown authority. */
    CLIENT_WRONG_NAME,      /* The certificate is for another host. */
    CLIENT_BAD_CERTIFICATE, /* It has expired, for instance. */
    CLIENT_NO_TLS,          /* The other side does not speak TLS. */
};

/* Borrowed from the client until its next request. */
struct answer {
    enum client_failure failure;
    long status;             /* 0 without an answer. */
    struct slice body;       /* As it came. */
    const json_t *json;      /* The same, read; NULL: it is not JSON. */
    const char *words;       /* Why there was none. */
    uint64_t retry_after_ms; /* As it asks to wait; 0: it does not. */
};

struct client_request {
    const char *method;
    const char *path;
    struct slice body;           /* May be empty. */
    const char *type;            /* NULL: application/json. */
    const char *idempotency_key; /* NULL: none. */
    /* The caller checks the body of a 2xx. Otherwise one that is no JSON object with `data`
     * counts as no answer, so that nobody takes it for an empty one. */
    bool any_body;
};

struct answer client_call(struct client *client,
                          const struct client_request *request);

/* Calls `visit` for each row of a list, page by page, until it returns false. `visit` may
 * use the client. Returns false after an error, which is reported unless `invocation` is
 * NULL. */
typedef bool client_row(void *context, const json_t *row);
bool client_each_row(struct client *client, const struct invocation *invocation,
                     const char *path, client_row *visit, void *context);

/* Takes a part of a long answer; false ends the request. */
typedef bool client_part(void *context, struct slice bytes);
/* The same as client_call() for a GET whose good answer goes to `part` as it comes.
 * It may take any time, but not stand still for a minute. */
struct answer client_stream(struct client *client, const char *path,
                            client_part *part, void *context);

/* Returns whether the same request may succeed later. */
bool answer_may_pass(const struct answer *answer);
/* Returns whether the node has refused this parameter, as one of an older version does. */
bool answer_refuses(const struct answer *answer, const char *parameter);
/* Turns a 2xx that lacks what the caller needs into a failure. */
void answer_unreadable(struct answer *answer);

/* Says on standard error what is wrong and what to do about it. */
void client_report(const struct client *client,
                   const struct invocation *invocation,
                   const struct answer *answer);

/* Says on standard error what the node has ignored, as one of an older version does. */
void client_warn(const struct invocation *invocation,
                 const struct answer *answer);

/* ---- The whole of a command that asks once and shows what it is told ---- */

/* Shows an answer's `data` for people. */
typedef void answer_show(const struct invocation *invocation,
                         const json_t *data);

/* Sends the request, then shows its answer: by `show`, or with --json as it
 * came; a refusal is reported. Takes the path and the body (NULL: none).
 * Returns the exit status. */
int client_ask(const struct invocation *invocation, const char *method,
               struct encoder *path, json_t *body, answer_show *show);

/* A list, page by page: shows it as a table, or `none` when it is empty. Its
 * options are list_flags, or they include them: --limit is how many are
 * shown at most, --all shows all there are. Takes the path. */
int client_list(const struct invocation *invocation, struct encoder *path,
                const struct grid_column *columns, const char *none);
extern const struct flag list_flags[];

/* Prints an answer's body for --json: as it is; on a terminal with what could
 * act on it escaped. */
void answer_print(const struct answer *answer);

#endif
