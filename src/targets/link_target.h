/* link_target.h - delivers messages to a topic of another Postoffice cluster. Several messages are
 * packed into one request (storage/model/link_request.h), which is compressed on a thread. An HTTP
 * target then sends the request.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_LINK_TARGET_H
#define POSTOFFICE_TARGETS_LINK_TARGET_H

#include "http_target.h"

struct delivery_target *link_target_new(const struct http_target_parts *parts);

/* Returns NULL, or why this URL cannot be the target of a link. */
const char *link_target_check(struct slice url);

#endif
