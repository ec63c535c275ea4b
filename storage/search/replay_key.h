/* replay_key.h - finds the messages of a replay, with the index if it names a key.
 *
 * New messages wait while an ordered replay selects, so it must not read all the others' bodies.
 * Errors as in query.h. Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_SEARCH_REPLAY_KEY_H
#define POSTOFFICE_STORAGE_SEARCH_REPLAY_KEY_H

#include "storage/query/query_replay.h"

struct index;

/* Returns whether the index helps to find the replay's messages. It may be NULL. */
bool search_helps_replay(const struct index *index, const struct replay *replay);
/* Returns what query_replay_slice() would, but may get further. */
int search_replay_slice(struct view *view, struct index *index, const struct replay *replay,
                        uint64_t from, uint32_t count_max, size_t bytes_max, struct arena *arena,
                        struct replay_slice *ret, struct error *error);

#endif
