/* inbox_scheme.h - how each kind of sender signs its requests, and which headers are its own.
 *
 * All signatures are HMACs, and are compared in constant time. No I/O. Thread: any; a
 * verifier belongs to one. */
#ifndef POSTOFFICE_HTTP_INBOX_SCHEME_H
#define POSTOFFICE_HTTP_INBOX_SCHEME_H

#include "base/codec.h"
#include "http/wire/head.h"
#include "storage/model/inbox_secret.h"
#include "storage/model/model.h"

/* A signed time may differ from ours by so much, in either direction. */
enum { INBOX_TOLERANCE_SECONDS = 300 };

struct inbox_request {
    const struct head_field *fields; /* Each name occurs once. */
    uint32_t field_count;
    struct slice body;
};

/* Returns whether such an inbox checks a signature, and so needs a secret. */
static inline bool inbox_is_signed(enum inbox_kind kind)
{
    return kind != INBOX_NONE && kind != INBOX_TOKEN;
}

/* Returns whether its options say where a request has its id and its proof. */
static inline bool inbox_is_generic(enum inbox_kind kind)
{
    return kind == INBOX_TOKEN || kind == INBOX_HMAC;
}

/* Returns the value of a header, whatever the case of its name; without data if there is none. */
struct slice inbox_header(const struct inbox_request *request, struct slice name);

/* Returns why such an inbox cannot use this secret (static), or NULL. */
const char *inbox_secret_fault(enum inbox_kind kind, struct slice secret);

struct inbox_verifier;
struct inbox_verifier *inbox_verifier_new(void);
void inbox_verifier_free(struct inbox_verifier *verifier); /* NULL is fine. */

/* Checks the signature of a request to a signed inbox. Returns why it is refused (static), or
 * NULL. */
const char *inbox_verify(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         const struct inbox_request *request, uint64_t now_ms);

/* A signature that the node has made, for the second that it was asked in. */
struct inbox_signature {
    struct slice header;
    struct slice time_header; /* It must carry that second; empty: `value` has it. */
    struct encoder value;     /* It is reused; the caller closes it. */
};

/* A stored webhook on its way to a receiver. */
struct inbox_webhook {
    struct slice attributes;
    struct slice body;
    bool wants_new_secret; /* Otherwise a single signature stays while a replaced secret holds. */
};
/* What replaces the sender's signatures. Some senders have two headers for them. */
struct inbox_renewal {
    struct inbox_signature signatures[2];
    uint32_t count;
    enum inbox_secret secret; /* The one that the receiver needs. */
};
/* Signs a webhook of a signed inbox anew if its signature has aged, or was made with an earlier
 * secret. Where the scheme has a list, a replaced secret that still holds signs too. The caller has
 * zeroed `count` and `secret`. */
void inbox_renew(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                 const struct inbox_webhook *webhook, uint64_t now_ms,
                 struct inbox_renewal *renewal);
/* Signs it in the same way for the header webhook-signature, with this id. For INBOX_STANDARD. */
bool inbox_sign_standard(struct inbox_verifier *verifier, const struct inbox_options *inbox,
                         struct slice attributes, struct slice id, struct slice body,
                         uint64_t now_ms, struct inbox_signature *signature);

/* What tells a repetition from another event. A place is a header's name or a JSON pointer. Each
 * member may be empty. */
struct inbox_identity {
    struct slice id_place;
    struct slice scope_place; /* An id is unique only among requests with the same value there. */
    struct slice signed_time; /* As it was sent. */
};
struct inbox_identity inbox_identity_of(const struct inbox_options *inbox,
                                        const struct inbox_request *request);

/* Returns whether this kind of sender marks its requests with this header. */
bool inbox_is_senders_header(const struct inbox_options *inbox, struct slice name);
/* Returns whether a header becomes an attribute. Credentials never do. */
bool inbox_keeps_header(const struct inbox_options *inbox, struct slice name);

#endif
