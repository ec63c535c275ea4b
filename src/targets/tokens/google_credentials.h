/* google_credentials.h - a file of credentials for Google Cloud, as the console and gcloud write
 * it; without I/O.
 *
 *     service_account     a key: a token is signed here, nobody is asked
 *     external_account    the token of another system, in a file, is exchanged
 *
 * Error texts name what is wrong, never a secret.
 * Thread: one at a time. */
#ifndef POSTOFFICE_TARGETS_GOOGLE_CREDENTIALS_H
#define POSTOFFICE_TARGETS_GOOGLE_CREDENTIALS_H

#include "base/codec.h"
#include "base/error.h"
#include "base/memory.h"

struct evp_pkey_st; /* OpenSSL's EVP_PKEY */

enum { GOOGLE_TOKEN_SECONDS = 3600 };

struct google_credentials {
    struct arena arena;   /* The memory of all texts, each of which ends with a NUL. */
    struct slice project; /* The project; empty if the file has none. */
    struct slice token_url;
    /* The members of a service_account. `key` is NULL for other types. */
    struct evp_pkey_st *key;
    struct slice client_email;
    struct slice key_id;
    /* The members of an external_account. */
    struct slice audience;
    struct slice subject_token_type;
    struct slice impersonation_url; /* Empty: none. */
    struct slice source_file;
    /* The JSON member with the token; empty: the whole file is the token. */
    struct slice source_field;
};

/* Reads the file's text into zeroed credentials. ERR_INVALID: it is not of a type that is
 * supported, or something is missing. */
int google_credentials_read(struct google_credentials *credentials, struct slice json,
                            struct error *error);
void google_credentials_close(struct google_credentials *credentials);

/* Adds a token for Pub/Sub that is signed with the key, and valid for GOOGLE_TOKEN_SECONDS. Returns
 * false if signing fails. */
bool google_credentials_sign(const struct google_credentials *credentials, uint64_t now_ms,
                             struct encoder *out);
/* Adds the form that asks token_url for an ID token with this audience. Returns false if
 * signing fails. */
bool google_credentials_id_form(const struct google_credentials *credentials, struct slice audience,
                                uint64_t now_ms, struct encoder *out);

/* Finds the token in the text of source_file. */
int google_credentials_subject(struct google_credentials *credentials, struct slice text,
                               struct slice *ret_token, struct error *error);
/* Adds the form that exchanges the subject token at token_url. */
void google_credentials_form(const struct google_credentials *credentials,
                             struct slice subject_token, struct encoder *out);

#endif
