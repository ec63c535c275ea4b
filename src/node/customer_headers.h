/* customer_headers.h - reads --customer-header-templates as the API reads header_templates.
 *
 * Thread: any. */
#ifndef POSTOFFICE_NODE_CUSTOMER_HEADERS_H
#define POSTOFFICE_NODE_CUSTOMER_HEADERS_H

#include "base/error.h"
#include "base/memory.h"
#include "base/slice.h"

/* Returns the option's value in `arena`. It is empty if `json` is NULL. */
int customer_headers_read(const char *json, struct arena *arena, struct slice *ret_templates,
                          struct error *error);

#endif
