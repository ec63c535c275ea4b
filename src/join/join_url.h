/* join_url.h - finds the members of a cluster from the URL of one member's API. Thread:
 * any; it waits for the answer. */
#ifndef POSTOFFICE_REBUILD_JOIN_URL_H
#define POSTOFFICE_REBUILD_JOIN_URL_H

#include "src/datadir/address_file.h"

struct join_url {
    const char *url;            /* The URL of a member's API; NULL: none. */
    const char *authorities[3]; /* CA files to trust besides the system's; each may be NULL. */
};

/* Adds the members' cluster addresses. Sends `token` unless the URL has credentials. Errors:
 * ERR_UNAVAILABLE, ERR_INVALID. */
int join_url_ask(const struct join_url *join, const char *token, struct address_file *add,
                 struct error *error);

#endif
