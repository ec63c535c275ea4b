/* link_intake.h - turns the request of a link into commands, by the marks of link_book.h.
 *
 * A link's mark belongs to its site's id space, its publisher, and the name of its token: another
 * name is another site. Marks of one site and one topic there are *siblings*: a publisher was made
 * again, or there is a second route. Each request is judged by its siblings, too.
 *
 * The leader proposes the messages together with the new mark. Apply refuses both if the mark has
 * changed meanwhile (apply_link.c). Siblings take turns, so that each sees what the other has brought.
 * Thread: the loop. */
#ifndef POSTOFFICE_STORAGE_LINK_INTAKE_H
#define POSTOFFICE_STORAGE_LINK_INTAKE_H

#include "link_book.h"

/* Returns the key of the mark for requests with this head and name. */
struct link_key link_intake_key(const struct link_book *book, uint32_t level, uint32_t topic_id,
                                const struct link_head *head, struct slice site);

/* Appends the command for a request, with its messages and its mark. Errors, with nothing
 * appended: ERR_STALE if it is behind its mark; ERR_NO_SPACE if there is no room for a new mark. */
int link_intake(const struct link_book *book, const struct link_key *key,
                const struct link_arrival *arrival, const struct link_centre *centre,
                struct encoder *out);

/* The requests whose commands are proposed, and not applied yet. Zero-initialised: none. */
struct link_turns {
    struct link_turn *all;
    size_t count;
    size_t capacity;
};
/* Returns false if a sibling has its turn. Otherwise call
 * link_turns_end() with the same number. */
bool link_turns_begin(struct link_turns *turns, const struct link_key *key,
                      const struct link_head *head, uint64_t number);
void link_turns_end(struct link_turns *turns, uint64_t number);
void link_turns_close(struct link_turns *turns);

#endif
