/* replay_left.h - counts the messages that a search lists, but that its replay or discard leaves.
 *
 * It runs the search itself, and judges each message once. Subtracting two counts would be wrong for
 * a publisher that delivers meanwhile. The scheduled messages that a discard leaves are not counted
 * here, because its dry run does that.
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_SEARCH_REPLAY_LEFT_H
#define POSTOFFICE_STORAGE_SEARCH_REPLAY_LEFT_H

#include "storage/search/search.h"

/* Adds one page of `*search` to `*left`, and moves the search's cursor; its id is 0 after the last
 * page. `job` has its positions. `*search` needs only its states, terms and cursor, because `job` has
 * the other conditions. */
int search_replay_left(struct view *view, struct index *index, const struct replay *job,
                       struct message_query *search, struct replay_left *left, struct error *error);

#endif
