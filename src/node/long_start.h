/* long_start.h - stands in for the node while its start reads the whole store.
 *
 * A check or a repair can take hours, and would have to begin again if a failed health probe killed
 * the process. So a thread serves the API's addresses meanwhile: /livez passes, and every other
 * request gets 503. SIGTERM and SIGINT end the process at once, which is as safe as SIGKILL.
 * Thread: the one that starts the node. No thread may be handling signals yet. */
#ifndef POSTOFFICE_NODE_LONG_START_H
#define POSTOFFICE_NODE_LONG_START_H

#include "http/server/server.h"

/* Starts a thread that waits one second, and then serves the API's addresses. If long_start_end()
 * comes within that second, nothing is served. A second call does nothing. */
void long_start_begin(struct http_options options);
/* Stops serving the API's addresses, so that the node can listen on them. Does nothing unless
 * long_start_begin() was called. */
void long_start_end(void);

#endif
