/* trace_parent.h - reads the header traceparent (W3C Trace Context, level 1), which links a
 * message's sender to its receivers.
 *
 *     00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01
 *     version, trace id, the sender's span, flags: lower-case hexadecimal
 *
 * Postoffice reports no spans, so it forwards the value unchanged (section 4.1). The sender's span
 * is then the parent of the receiver's. A new id would name a span that nobody reports.
 * Thread: any. */
#ifndef POSTOFFICE_HTTP_TRACE_PARENT_H
#define POSTOFFICE_HTTP_TRACE_PARENT_H

#include "base/slice.h"

enum { TRACE_PARENT_LENGTH = 55 };

/* Writes the value in the format of version 00, whatever its version (section 3.2.4). Returns false
 * if it is invalid and must be ignored (section 4.3). */
bool trace_parent_read(struct slice value, char ret_text[TRACE_PARENT_LENGTH + 1]);

#endif
