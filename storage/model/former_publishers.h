/* former_publishers.h - the names and targets that a topic's publishers have given up, by a change
 * or by their deletion.
 *
 * A file of definitions may still use an old name or target. These records tell which publisher it
 * means. If that was deleted, they tell where a new one must begin so that it repeats nothing. A
 * list consists of encoded entries, oldest first. Thread: any; plain data. */
#ifndef POSTOFFICE_MODEL_FORMER_PUBLISHERS_H
#define POSTOFFICE_MODEL_FORMER_PUBLISHERS_H

#include "base/bounds.h"
#include "base/codec.h"
#include "base/memory.h"
#include "model.h"

struct former_publisher {
    uint32_t id;
    enum publisher_type type;
    /* The topic's next position when the publisher was deleted; 0: the publisher still exists. */
    uint64_t end;
    /* The former name; empty: there was none, or a customer may have chosen it. */
    struct slice name;
    /* The former target, with its path masked; empty: this entry stands for all deleted publishers
     * that have been forgotten. */
    struct slice target;
};

/* Removes the first entry from the list. Errors: ERR_END, ERR_CORRUPT. */
int former_publishers_next(struct slice *list, struct former_publisher *ret);
void former_publishers_append(struct encoder *list, struct former_publisher entry);
/* Appends an entry for each of a publisher's former targets (former_targets.h). */
void former_publishers_append_targets(struct encoder *list, uint32_t id, enum publisher_type type,
                                      struct slice targets);

/* Returns the list with the name and target of `old` added, which the publisher has given up. If
 * the publisher is deleted, `end` is not 0, and `targets` is its list of former targets. */
struct slice former_publishers_add(struct slice list, uint32_t id,
                                   const struct publisher_options *old, struct slice targets,
                                   uint64_t end, struct arena *arena);

/* Returns the latest `end` of the deleted publishers that had, or may have had, the target of
 * `options`; 0: none has ended after the position `start`. */
uint64_t former_publishers_end_at(struct slice list, const struct publisher_options *options,
                                  uint64_t start);

#endif
