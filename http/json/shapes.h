/* shapes.h - writes publishers, messages and explanations as the API shows them.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_SHAPES_H
#define POSTOFFICE_HTTP_SHAPES_H

#include "base/json_write.h"
#include "http/json/attempt_write.h"
#include "http/json/backend.h"
#include "http/rules/diagnosis.h"

/* Writes a member with two decimals (publisher_write.c). */
void rate_write(struct json_writer *json, const char *name, double rate);
/* Writes the member `diagnosis`, which is null with CAUSE_NONE. */
void diagnosis_write(struct json_writer *json, const struct diagnosis *diagnosis);
/* Writes the members of a publisher. With `clear`, its secret is not masked. */
void publisher_write(struct json_writer *json, const struct backend_result *result, uint32_t index,
                     bool clear);
/* Writes only the members that say whether the publisher delivers, and if not, why and for how
 * long. */
void publisher_write_state(struct json_writer *json, const struct backend_result *result,
                           uint32_t index);
const char *publisher_state(const struct publisher_view *view,
                            const struct publisher_activity *activity, uint64_t now_ms);
/* Writes one of the result's explanations as an object (explanation_write.c). */
void explanation_write(struct json_writer *json, const struct backend_result *result,
                       uint32_t index);
/* message_write() writes one of the result's messages as an object, in one of these forms. */
enum message_depth {
    MESSAGE_WHOLE, /* With the payload, and the history and explanation of each delivery. */
    /* With a preview, and with deliveries that have neither history nor explanation. */
    MESSAGE_LISTED,
};
/* `is_shared`: the message is scheduled, and publishers that the reader cannot see get it too. */
void message_write(struct json_writer *json, const struct backend_result *result, uint32_t index,
                   enum message_depth depth, enum role reader, bool is_shared);

#endif
