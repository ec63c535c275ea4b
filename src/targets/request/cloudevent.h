/* cloudevent.h - writes a message as a CloudEvent 1.0 in structured JSON.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_CLOUDEVENT_H
#define POSTOFFICE_TARGETS_CLOUDEVENT_H

#include "base/codec.h"
#include "src/delivery/common/target.h"

void cloudevent_write(struct encoder *out, const struct delivery_send *send, const char *public_id);

#endif
