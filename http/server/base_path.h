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
/* Removes the path of `url` from the front of a request's path, and returns the rest. A path that
 * already matches a route is returned unchanged. */
struct slice base_path_remove(const char *url, const struct route *routes, struct slice path);

#endif
