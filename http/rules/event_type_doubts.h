/* event_type_doubts.h - the signs that a line of an event types file is not what it is read as.
 *
 * Any word can be a type, so a sign only causes a warning. Thread: any. */
#ifndef POSTOFFICE_HTTP_EVENT_TYPE_DOUBTS_H
#define POSTOFFICE_HTTP_EVENT_TYPE_DOUBTS_H

#include "http/rules/event_types.h"

/* Returns whether the line is a header row such as "type,description", which is no type. */
bool event_type_is_header(struct slice line);

/* These return the cause of a doubt, or NULL. This one looks at a line that is read as `type`. */
const char *event_type_doubt_alone(struct slice line, struct listed_type type);
/* Compares the type of this line with the others. */
const char *event_type_doubt_among(struct slice line, const struct event_types *types,
                                   uint32_t index);

#endif
