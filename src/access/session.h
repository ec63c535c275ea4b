/* session.h - the sessions of the web admin: what its cookie says.
 *
 *     MAC . EXPIRES . NAME
 *
 * NAME is that of the token that somebody has signed in with, EXPIRES a time in seconds since 1970,
 * and MAC an HMAC-SHA256 of the cluster's id, the token's digest and both. So no node keeps
 * sessions, and each that knows the token can check them alone. A session ends with its token, and
 * by itself.
 *
 * The MAC's key is derived from the cluster secret: neither a token file nor a backup is enough to
 * forge a session. Thread: any. */
#ifndef POSTOFFICE_ACCESS_SESSION_H
#define POSTOFFICE_ACCESS_SESSION_H

#include "base/bounds.h"
#include "base/slice.h"
#include "storage/model/model.h"

enum {
    SESSION_KEY_SIZE = 32,
    SESSION_MAC_LENGTH = 43, /* In base64url. */
    SESSION_TEXT_SIZE = SESSION_MAC_LENGTH + 1 + 20 + 1 + BOUND_TOKEN_NAME + 1,
    SESSION_CLUSTER_ID = 16,
};

/* While one cluster secret replaces another there are two keys. */
struct session_keys {
    uint8_t own[SESSION_KEY_SIZE];  /* Makes sessions. */
    uint8_t also[SESSION_KEY_SIZE]; /* Is accepted. */
    bool has_also;
};

void session_keys_set(struct session_keys *keys, struct slice secret, struct slice secret_also);

struct session {
    struct slice mac;
    struct slice text; /* What it is made of: all behind it. */
    struct slice name;
    uint64_t expires_s;
};

/* Writes the session of a token's holder, with a terminating NUL. */
void session_write(const struct session_keys *keys, const uint8_t cluster_id[SESSION_CLUSTER_ID],
                   const struct token *token, uint64_t expires_s, char text[SESSION_TEXT_SIZE]);

/* Reads what a client presents, which is not to be believed yet. The session borrows from the text.
 * False: it has another form. */
bool session_read(struct slice text, struct session *ret_session);

/* Returns whether this session was made for the holder of this token, whose name it has. The caller
 * looks at its time. */
bool session_belongs(const struct session *session, const struct session_keys *keys,
                     const uint8_t cluster_id[SESSION_CLUSTER_ID], const struct token *token);

#endif
