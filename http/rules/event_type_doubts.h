/* event_type_doubts.h - finds lines of --event-types-file that are probably misread.
 *
 * Any word can be a type, so such a doubt only causes a warning. Thread: any. */
#ifndef POSTOFFICE_HTTP_EVENT_TYPE_DOUBTS_H
#define POSTOFFICE_HTTP_EVENT_TYPE_DOUBTS_H

#include "http/rules/event_types.h"

/* Returns whether the line is a header row such as "type,description", which is no type. */
bool event_type_is_header(struct slice line);

/* Returns why a line that was read as `type` is probably misread, or NULL. It looks only at this
 * line. */
const char *event_type_doubt_alone(struct slice line, struct listed_type type);
/* Returns why the line of the type at `index` is probably misread, or NULL. It compares that type
 * with the others. */
const char *event_type_doubt_among(struct slice line, const struct event_types *types,
                                   uint32_t index);

#endif
