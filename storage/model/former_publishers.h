/* former_publishers.h - the names and targets that a topic's publishers have given up, by a change
 * or by their deletion.
 *
 * A file of definitions may still have them. They tell which publisher such an entry means, or where
 * its successor must begin so that it repeats nothing. A list is its entries back to back, oldest
 * first. Thread: any; plain data. */
#ifndef POSTOFFICE_MODEL_FORMER_PUBLISHERS_H
#define POSTOFFICE_MODEL_FORMER_PUBLISHERS_H

#include "base/bounds.h"
#include "base/codec.h"
#include "base/memory.h"
#include "model.h"

struct former_publisher {
    uint32_t id;
    enum publisher_type type;
    uint64_t end;      /* The topic's next position when it was deleted; 0: it still exists. */
    struct slice name; /* Empty: none, or one that a customer may have chosen. */
    /* With its path masked. Empty: this entry stands for all deleted ones that are forgotten. */
    struct slice target;
};

/* Removes the first entry from the list. Errors: ERR_END, ERR_CORRUPT. */
int former_publishers_next(struct slice *list, struct former_publisher *ret);
void former_publishers_append(struct encoder *list, struct former_publisher entry);
/* Appends an entry for each of a publisher's former targets (former_targets.h). */
void former_publishers_append_targets(struct encoder *list, uint32_t id, enum publisher_type type,
                                      struct slice targets);

/* Returns the list after a publisher has given up these options. With `end` it is deleted, and
 * `targets` are its former ones. */
struct slice former_publishers_add(struct slice list, uint32_t id,
                                   const struct publisher_options *old, struct slice targets,
                                   uint64_t end, struct arena *arena);

#endif
