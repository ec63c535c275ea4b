/* gzip.h - compresses bytes in the gzip format (RFC 1952). Thread: any, one at a time. */
#ifndef POSTOFFICE_HTTP_GZIP_H
#define POSTOFFICE_HTTP_GZIP_H

#include "base/codec.h"

#include <stdbool.h>

/* It holds 256 KiB, which take longer to set up than a small answer takes to compress. */
struct gzip;

struct gzip *gzip_new(void);       /* Returns NULL if memory is exhausted. */
void gzip_free(struct gzip *gzip); /* NULL is fine. */

/* Appends the compressed bytes to *out. Returns false, and leaves *out alone, if that fails. */
bool gzip_compress(struct gzip *gzip, struct slice plain, struct encoder *out);

#endif
