/* event_type.h - the type of the event that a message carries, such as "invoice.paid".
 *
 * It is the message's attribute `type` or `ce-type`, or else the text where the sender of the
 * topic's inbox puts it (inbox_kinds.h). That place does not count for a webhook without this
 * sender's headers. The type is derived for each read, and only labels the message.
 * Thread: any but the loop, because it may scan the whole payload. */
#ifndef POSTOFFICE_STORAGE_MODEL_EVENT_TYPE_H
#define POSTOFFICE_STORAGE_MODEL_EVENT_TYPE_H

#include "base/memory.h"
#include "storage/model/command.h"
#include "storage/model/model.h"

struct event_label {
    struct slice type;  /* The type; empty: the message has none. */
    struct slice place; /* The attribute's name or the JSON pointer at which it was found. */
};

/* Returns the message's event type. Its texts are static, or in the arena. */
struct event_label event_type_of(const struct message *message, enum inbox_kind kind,
                                 struct arena *arena);

#endif
