/* send.h - the parts that the files of `postoffice send` share. Thread: main. */
#ifndef POSTOFFICE_CLI_SEND_H
#define POSTOFFICE_CLI_SEND_H

#include "checkpoint.h"
#include "src/cli/client/client.h"

/* Appends the prefix, the payload and "}" to `body`. With an empty prefix the payload is a whole
 * message, and is appended alone. */
void send_wrap(struct encoder *body, struct slice prefix, struct slice payload);

/* Returns whether the text is exactly one JSON value. */
bool send_is_json(struct slice text);
/* Exits with a usage error unless the argument PAYLOAD is JSON. */
void send_check_payload(const struct invocation *invocation, const char *payload);

/* The flags --attribute and --key. */
extern const struct flag send_message_flags[];

enum { SEND_RETRY_SECONDS = 60 }; /* The default of --retry-seconds. */

/* The result of a request after its retries. */
enum send_result {
    SENT,        /* The node answered with 2xx. */
    TOO_LARGE,   /* The node answered 413; a smaller request may succeed. */
    UNGROUPED,   /* The lines must be sent without ?group=topic. */
    SEND_FAILED, /* The request failed, and the error was printed. */
};

/* Sends a request, and retries transient failures for --retry-seconds. Its idempotency key makes
 * that safe. The `first` request of a run is not retried if no node can be reached. Sets *in_doubt
 * if a failed attempt may have been stored. Errors go to standard error. */
enum send_result send_with_retries(const struct invocation *invocation, struct client *client,
                                   const struct client_request *request, bool first, bool *in_doubt,
                                   struct answer *ret_answer);

/* Publishes the messages of standard input. Returns the exit status. */
int send_stream(const struct invocation *invocation, struct client *client, struct slice prefix);

/* Publishes the messages of --file. Returns the exit status. */
int send_file(const struct invocation *invocation, struct client *client, struct slice prefix);

/* Writes the prefix of the idempotency keys: --idempotency-key, or a random one. */
void send_make_key(const struct invocation *invocation, char key[CHECKPOINT_KEY_SIZE]);

#endif
