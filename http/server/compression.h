/* compression.h - compresses answers with gzip.
 *
 * It compresses answers to GET and HEAD of 1 KiB or more for clients that accept gzip, except
 * streams and files that are already compressed. Small answers are compressed on the loop. Large
 * ones go to libuv's threads, so that no heartbeat waits for them.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_COMPRESSION_H
#define POSTOFFICE_HTTP_COMPRESSION_H

#include "http/server/request.h"

typedef void (*compression_done)(struct request *request, int status, const char *type);

/* Compresses request->answer if it qualifies. Returns true if that happens in the background.
 * send() is then called later, and `type` must live as long as the request. */
bool compression_begin(struct request *request, int status, const char *type,
                       compression_done send);

#endif
