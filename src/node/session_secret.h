/* session_secret.h - the secret under which the sessions of the web admin are made
 * (access/session.h).
 *
 * That is the cluster secret, so that a session is good on every node. A node without one has a
 * random secret of its own, in the file DIR/session-key; if that is deleted, people sign in again.
 * With that file and the store anybody could make a session, so a node that starts with a key for
 * its secrets derives the secret from that key instead.
 * Thread: main; blocks on the disk. */
#ifndef POSTOFFICE_SESSION_SECRET_H
#define POSTOFFICE_SESSION_SECRET_H

#include "cluster_secret.h"
#include "src/access/session.h"
#include "storage/model/seal_keys.h"

/* Sets the keys. A file that cannot be read or written is logged; then the secret lasts for as long
 * as the process. */
void session_secret_load(const struct settings *settings, const struct cluster_secrets *secrets,
                         const struct seal_keys *seal_keys, struct session_keys *keys);

#endif
