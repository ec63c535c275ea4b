/* form.h - writes forms (application/x-www-form-urlencoded), as token servers take them: RFC 6749,
 * appendix B.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_FORM_H
#define POSTOFFICE_TARGETS_FORM_H

#include "base/codec.h"

/* Adds "name=value", behind "&" unless it is the first field. */
void form_add(struct encoder *out, const char *name, struct slice value);

#endif
