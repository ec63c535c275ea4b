/* link_book.h - the marks of all links (model/link_mark.h), in memory: a part of the catalog.
 * link_intake.h judges requests by them.
 * Thread: the loop. */
#ifndef POSTOFFICE_STORAGE_LINK_BOOK_H
#define POSTOFFICE_STORAGE_LINK_BOOK_H

#include "base/table.h"
#include "storage/apply/applied.h"
#include "storage/model/link_mark.h"

struct view;

/* Zero-initialised: empty. */
struct link_book {
    struct link_mark **marks; /* In the order of their keys. */
    size_t count;
    size_t capacity;
};

/* Loads the marks of the topics that are in the table. */
int link_book_load(struct link_book *book, struct view *view, const struct table *topics,
                   struct error *error);
/* Follows a command that was applied at this feature level, whatever its result. */
void link_book_apply(struct link_book *book, const struct applied *applied, uint32_t level);
void link_book_close(struct link_book *book);

/* Returns NULL if there is none. This and the following borrow until the next command. */
const struct link_mark *link_book_find(const struct link_book *book, const struct link_key *key);

struct link_range {
    struct link_mark *const *marks;
    size_t count;
};
/* Return the marks of a topic, and those of them with this id space in their key. */
struct link_range link_book_of_topic(const struct link_book *book, uint32_t topic_id);
struct link_range link_book_of_space(const struct link_book *book, uint32_t topic_id,
                                     uint64_t id_space);

/* Lists the links, without their topics' names, and returns their number. Those of one site and topic
 * are neighbours. Silence counts from `since_ms` at the earliest. */
uint32_t link_book_list(const struct link_book *book, uint64_t since_ms, struct arena *arena,
                        struct link_view **ret_links);

#endif
