/* inbox_signature.h - verifies a sender's signature, and makes it anew for a receiver.
 *
 * A signed time is renewed only after 30 seconds, so a fresh webhook keeps its sender's signature.
 * The kind `standard` stores no webhook-signature, so a change to another kind and back leaves its
 * backlog unsigned.
 *
 * All signatures are HMACs, and are compared in constant time. No I/O. Thread: any; each verifier
 * belongs to one thread. */
#ifndef POSTOFFICE_HTTP_INBOX_SIGNATURE_H
#define POSTOFFICE_HTTP_INBOX_SIGNATURE_H

#include "base/codec.h"
#include "http/rules/inbox_pattern.h"
#include "http/rules/inbox_scheme.h"
#include "storage/model/inbox_secret.h"

/* The most by which a signed time may differ from this node's clock, in either direction. */
enum { INBOX_TOLERANCE_SECONDS = 300 };

/* Returns a static text that says why this kind of inbox cannot use the secret, or NULL. */
const char *inbox_secret_fault(enum inbox_kind kind, struct slice secret);

struct inbox_verifier;
struct inbox_verifier *inbox_verifier_new(void);
void inbox_verifier_free(struct inbox_verifier *verifier); /* NULL is fine. */

/* Checks the signature of a request to a signed inbox. Returns NULL, or a static text that says why
 * the request is refused. */
const char *inbox_verify(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_request *request, uint64_t now_ms);

/* Writes the HMAC of a challenge, made with the secret that has signed this verified request.
 * Returns false for a text whose HMAC could pass for a webhook's signature. */
bool inbox_prove(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_request *request, struct slice challenge, struct encoder *out);

/* A signature that this node has made for the current second. */
struct inbox_signature {
    struct slice header;
    /* The header in which to send `time`; empty: the time is part of `value`. */
    struct slice time_header;
    char time[INBOX_TIME_SIZE];
    /* The value of `header`. Its memory is reused, and the caller closes it. */
    struct encoder value;
};

/* A stored webhook on its way to a receiver. */
struct inbox_webhook {
    uint64_t message_id;
    struct slice attributes;
    struct slice body;
    /* The receiver wants the new secret. This matters while a replaced secret is still valid, and
     * the scheme has room for only one signature. Without the flag, a fresh webhook stays signed
     * with the old secret. */
    bool wants_new_secret;
};
/* The signatures that replace those of the sender. Some senders sign in two headers. */
struct inbox_renewal {
    struct inbox_signature signatures[2];
    uint32_t count;
    enum inbox_secret secret; /* The secret with which the receiver can verify the request. */
    bool is_guess;            /* `secret` was chosen according to `wants_new_secret`. */
};
/* Signs a stored webhook of a signed inbox anew, if its signature has aged or was made with an
 * earlier secret. If the scheme allows a list of signatures, a replaced secret that is still valid
 * signs too. A webhook that arrived before the inbox changed its kind is signed only if its own
 * signature is right. Zero `count`, `secret` and `is_guess` of *renewal before the call. */
void inbox_renew(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_webhook *webhook, uint64_t now_ms,
                 struct inbox_renewal *renewal);
/* Signs a stored webhook of an INBOX_STANDARD for the header webhook-signature, with `id` as its
 * webhook-id. The rules are those of inbox_renew(). */
bool inbox_sign_standard(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_webhook *webhook, struct slice id, uint64_t now_ms,
                         struct inbox_signature *signature);

#endif
