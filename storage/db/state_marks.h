/* state_marks.h - the state hash at a few log indexes, so that members at different indexes can
 * compare their states.
 *
 * The marks are the newest entry, for idle members, and the last two multiples of 1024, 8192,
 * 65,536 and 524,288. So two members that are up to half a million entries apart have a mark in
 * common: the slower one has passed one of the other's last two.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_STATE_MARKS_H
#define POSTOFFICE_STORAGE_STATE_MARKS_H

#include "storage/model/results.h"

enum {
    STATE_MARK_LEVELS = 4,
    /* The distance between marks at the first level. Each further level has eight times the
     * distance. */
    STATE_MARK_EVERY = 1024,
    STATE_MARKS = 1 + 2 * STATE_MARK_LEVELS,
};

struct state_mark {
    uint64_t index; /* The log index of the mark; 0: there is no mark. */
    struct state_hash hash;
};
struct state_marks {
    struct state_mark marks[STATE_MARKS]; /* The marks. The first is that of the newest entry. */
};

/* Returns whether a mark lies between `from` and the entry before `index`. Only then does
 * state_marks_pass() need the hash. */
static inline bool state_marks_passes(uint64_t from, uint64_t index)
{
    return (index - 1) / STATE_MARK_EVERY * STATE_MARK_EVERY >= from;
}

/* Sets the marks that lie from `from` up to, but not including, `index`. The state had `hash` at
 * all those entries. There can be several such entries, because entries without commands are not
 * applied. */
void state_marks_pass(struct state_marks *marks, uint64_t from, uint64_t index,
                      struct state_hash hash);

#endif
