/* query_former.h - lists a topic's former publishers. Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_QUERY_FORMER_H
#define POSTOFFICE_STORAGE_QUERY_FORMER_H

#include "storage/query/query.h"

/* Lists the topic's former publishers in the format of storage/model/former_publishers.h, in the
 * arena. It leaves out those that were deleted before the oldest stored message came.
 * Errors: ERR_NOT_FOUND. */
int query_former_publishers(struct view *view, uint32_t topic_id, struct arena *arena,
                            struct slice *ret_list, struct error *error);

#endif
