/* link_book.h - the marks of all links (model/link_mark.h), in memory: a part of the catalog.
 * link_intake.h judges requests by them.
 * Thread: the loop. */
#ifndef POSTOFFICE_STORAGE_LINK_BOOK_H
#define POSTOFFICE_STORAGE_LINK_BOOK_H

#include "base/table.h"
#include "storage/apply/applied.h"
#include "storage/model/link_mark.h"

struct view;

/* A zeroed book is empty. */
struct link_book {
    struct link_mark **marks; /* The marks, in the order of their keys. */
    size_t count;
    size_t capacity;
};

/* Loads the marks of the topics that are in the table. */
int link_book_load(struct link_book *book, struct view *view, const struct table *topics,
                   struct error *error);
/* Updates the book after a command was applied at this feature level, whatever the command's
 * result. */
void link_book_apply(struct link_book *book, const struct applied *applied, uint32_t level);
void link_book_close(struct link_book *book);

/* Returns the mark with this key, or NULL. The results of this function and of those below are
 * valid until the next command. */
const struct link_mark *link_book_find(const struct link_book *book, const struct link_key *key);

struct link_range {
    struct link_mark *const *marks;
    size_t count;
};
/* These return the marks of a topic: all of them, or those whose key has this id space. */
struct link_range link_book_of_topic(const struct link_book *book, uint32_t topic_id);
struct link_range link_book_of_space(const struct link_book *book, uint32_t topic_id,
                                     uint64_t id_space);

/* Lists the links, and returns their number. Links of the same site and topic are next to each
 * other, and the topics' names are not filled in. A link's silence is measured from `since_ms` at
 * the earliest. */
uint32_t link_book_list(const struct link_book *book, uint64_t since_ms, struct arena *arena,
                        struct link_view **ret_links);

#endif
