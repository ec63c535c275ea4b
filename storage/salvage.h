/* salvage.h - makes a damaged record anew from the others, for the backup of a single node.
 *
 * Without its run of positions or the row of its delivery, a message that is whole would never be
 * sent by the restored node. A delivery loses its attempts, and is in doubt.
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_SALVAGE_H
#define POSTOFFICE_STORAGE_SALVAGE_H

#include "storage/view.h"

/* Appends the record's content. Returns false if the others do not tell it, or do not fit the key,
 * which may be the damaged part. It may read a whole database. */
bool salvage_record(struct view *view, const struct cursor *damaged, struct encoder *out);

#endif
