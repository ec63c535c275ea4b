/* inbox_signature.h - verifies a sender's signature, and makes it anew for a receiver.
 *
 * All signatures are HMACs, and are compared in constant time. No I/O. Thread: any; a
 * verifier belongs to one. */
#ifndef POSTOFFICE_HTTP_INBOX_SIGNATURE_H
#define POSTOFFICE_HTTP_INBOX_SIGNATURE_H

#include "base/codec.h"
#include "http/rules/inbox_pattern.h"
#include "http/rules/inbox_scheme.h"
#include "storage/model/inbox_secret.h"

/* A signed time may differ from ours by so much, in either direction. */
enum { INBOX_TOLERANCE_SECONDS = 300 };

/* Returns why such an inbox cannot use this secret (static), or NULL. */
const char *inbox_secret_fault(enum inbox_kind kind, struct slice secret);

struct inbox_verifier;
struct inbox_verifier *inbox_verifier_new(void);
void inbox_verifier_free(struct inbox_verifier *verifier); /* NULL is fine. */

/* Checks the signature of a request to a signed inbox. Returns why it is refused (static), or
 * NULL. */
const char *inbox_verify(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_request *request, uint64_t now_ms);

/* Writes the HMAC of a challenge, made with the secret that has signed this verified request.
 * Returns false for a text whose HMAC could pass for a webhook's signature. */
bool inbox_prove(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_request *request, struct slice challenge, struct encoder *out);

/* A signature that the node has made, for the second that it was asked in. */
struct inbox_signature {
    struct slice header;
    struct slice time_header; /* It must carry `time`; empty: `value` has it. */
    char time[INBOX_TIME_SIZE];
    struct encoder value; /* It is reused; the caller closes it. */
};

/* A stored webhook on its way to a receiver. */
struct inbox_webhook {
    uint64_t message_id;
    struct slice attributes;
    struct slice body;
    bool wants_new_secret; /* Otherwise a single signature stays while a replaced secret holds. */
};
/* What replaces the sender's signatures. Some senders have two headers for them. */
struct inbox_renewal {
    struct inbox_signature signatures[2];
    uint32_t count;
    enum inbox_secret secret; /* The one that the receiver needs. */
    bool is_guess;            /* `wants_new_secret` has decided that. */
};
/* Signs a webhook of a signed inbox anew if its signature has aged, or was made with an earlier
 * secret. Where the scheme has a list, a replaced secret that still holds signs too. A webhook from
 * before a change of kind is signed only if its signature is right. The caller has zeroed
 * `count`, `secret` and `is_guess`. */
void inbox_renew(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_webhook *webhook, uint64_t now_ms,
                 struct inbox_renewal *renewal);
/* Signs it in the same way for the header webhook-signature, with this id. For INBOX_STANDARD. */
bool inbox_sign_standard(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_webhook *webhook, struct slice id, uint64_t now_ms,
                         struct inbox_signature *signature);

#endif
