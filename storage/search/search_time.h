/* search_time.h - converts times of arrival to ids and back. The log's clock never runs back and
 * ids are allotted in its order, so runs of messages are also sorted by time. Thread: the
 * view's. */
#ifndef POSTOFFICE_STORAGE_SEARCH_TIME_H
#define POSTOFFICE_STORAGE_SEARCH_TIME_H

#include "storage/query/view.h"

/* Finds the id of the first message that arrived at or after `ms`; UINT64_MAX: none. */
int search_id_from(struct view *view, uint64_t ms, uint64_t *ret_id, struct error *error);
/* Finds when the last stored message below this id arrived; 0: there is none. */
int search_time_at(struct view *view, uint64_t id, uint64_t *ret_ms, struct error *error);
/* Finds the last position that a release gave to a scheduled message that arrived between these
 * times, inclusive; 0: none; UINT64_MAX: there are too many to read. */
int search_last_released(struct view *view, uint64_t from_ms, uint64_t to_ms,
                         uint64_t *ret_position, struct error *error);

#endif
