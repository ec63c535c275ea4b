/* link_echo.h - tells a message that comes back to its topic from one that a copy of this cluster has
 * sent. Both say that they have left this place, and with which id (provenance.h).
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_LINK_ECHO_H
#define POSTOFFICE_STORAGE_LINK_ECHO_H

#include "base/error.h"
#include "storage/model/link_request.h"

struct view;

/* Sets `is_foreign` of each line that has left this place, unless the topic has its message or
 * its tombstone. */
int query_link_echoes(struct view *view, uint32_t topic_id, uint64_t place, struct link_line *lines,
                      uint32_t count, struct error *error);

#endif
