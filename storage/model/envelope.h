/* envelope.h - a message with its metadata as a JSON object. It is a format of bodies, and the source
 * of all placeholders.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_ENVELOPE_H
#define POSTOFFICE_STORAGE_MODEL_ENVELOPE_H

#include "base/json_write.h"
#include "model.h"

void envelope_write(struct encoder *out, const struct message *message, struct slice topic,
                    const char *public_id);
/* Writes the member "attributes". */
void envelope_write_attributes(struct json_writer *json, struct slice attributes);

/* Returns the name of the encoding in the API; NULL for ENCODING_NONE. */
const char *payload_encoding_text(enum payload_encoding encoding);

#endif
