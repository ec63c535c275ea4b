/* link_target.h - a target that is a topic of another Postoffice. It joins the messages of a
 * request (storage/model/link_request.h), compresses them on a thread, and has an HTTP target send
 * them.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_LINK_TARGET_H
#define POSTOFFICE_TARGETS_LINK_TARGET_H

#include "http_target.h"

struct delivery_target *link_target_new(const struct http_target_parts *parts);

/* Returns NULL, or why this URL cannot be the target of a link. */
const char *link_target_check(struct slice url);

#endif
