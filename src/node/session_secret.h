/* session_secret.h - the secret under which the sessions of the web admin are made
 * (access/session.h).
 *
 * It is normally the cluster secret, so that a session is valid on every node. A node
 * without one keeps a random secret in DIR/session-key; if that file is deleted, people
 * must sign in again. Anybody with that file and the store could forge a session. So a node
 * that starts with --secrets-key-file derives the secret from that key instead. Thread:
 * main; blocks on the disk. */
#ifndef POSTOFFICE_SESSION_SECRET_H
#define POSTOFFICE_SESSION_SECRET_H

#include "cluster_secret.h"
#include "src/access/session.h"
#include "storage/model/seal_keys.h"

/* Sets the session keys. If DIR/session-key cannot be read or written, that is logged, and
 * the secret lasts only as long as the process. */
void session_secret_load(const struct settings *settings, const struct cluster_secrets *secrets,
                         const struct seal_keys *seal_keys, struct session_keys *keys);

#endif
