/* token_answer.h - reads what a token server answers (RFC 6749, sections 5.1 and 5.2), and says
 * what is wrong with it; without I/O.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_TOKEN_ANSWER_H
#define POSTOFFICE_TARGETS_TOKEN_ANSWER_H

#include "base/memory.h"
#include "storage/model/model.h"

struct token_answer {
    struct slice token; /* The token; if it is empty, `why` has the reason. */
    uint64_t seconds;   /* How long the token is valid. */
    char why[320];
};

/* Reads the response to a token request. `member` names the JSON member with the token,
 * usually "access_token". The token is allocated in the arena. The reason for a failure
 * quotes the server, unless that repeats `secret`, as some do. */
void token_answer_read(struct token_answer *answer, const struct attempt *attempt,
                       struct slice body, const char *member, struct slice secret,
                       struct arena *arena);

/* Reads an ID token: the member id_token, or the whole body as the metadata server sends it. Its
 * lifetime is that of its own claim `exp`. */
void token_answer_read_id(struct token_answer *answer, const struct attempt *attempt,
                          struct slice body, uint64_t now_ms, struct arena *arena);

#endif
