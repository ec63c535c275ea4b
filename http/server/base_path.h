/* base_path.h - the path below which browsers reach this node.
 *
 * A proxy may serve the web admin below a path, which --advertise-url names. Some proxies remove it
 * from the requests that they pass on, and others do not. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_BASE_PATH_H
#define POSTOFFICE_HTTP_BASE_PATH_H

#include "base/slice.h"
#include "http/server/router.h"

/* Returns the path of a node's URL without trailing slashes, which is usually empty. The URL may be
 * NULL. The result borrows from it. */
struct slice base_path_of(const char *url);
/* Returns a request's path without that of the URL. A path that has a route stays as it is. */
struct slice base_path_remove(const char *url, const struct route *routes, struct slice path);

#endif
