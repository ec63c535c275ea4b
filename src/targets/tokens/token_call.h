/* token_call.h - a request for a token, and the body of its answer.
 * Thread: that of its loop. */
#ifndef POSTOFFICE_TARGETS_TOKEN_CALL_H
#define POSTOFFICE_TARGETS_TOKEN_CALL_H

#include "src/targets/client/http_call.h"

enum { TOKEN_CALL_LINES = 5, TOKEN_ANSWER_BYTES_MAX = 64 * 1024 };

struct token_call {
    struct http_call call; /* The call, from which done() finds this struct. */
    struct encoder answer;

    /* Private. */
    struct http_rules rules;
    struct curl_slist lines[TOKEN_CALL_LINES];
};

/* Initialises a zeroed call. It follows `rules`, which are copied, but ignores their
 * allows(): a token may be fetched whichever node leads. */
void token_call_open(struct token_call *call, struct curl_loop *loop,
                     const struct http_rules *rules, struct resolver *resolver,
                     http_call_done done);
/* Begins a request. The list of headers ends with NULL; they and the body are borrowed until it has
 * ended. */
void token_call_begin(struct token_call *call, enum http_method method, struct slice url,
                      struct slice body, const char *const *headers, uint32_t timeout_ms);
/* Ends a request without a report, if there is one, and frees what the call owns. */
void token_call_close(struct token_call *call);

#endif
