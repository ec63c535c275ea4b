/* compression.h - which answers are compressed, and where.
 *
 * Those to GET and HEAD are, from 1 KiB on, for clients that accept gzip.
 * Answers that were compressed before, streams of events and those of the routes
 * that publish are not. Small ones are compressed on the loop, large ones on
 * libuv's threads, so that no heartbeat waits for them.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_COMPRESSION_H
#define POSTOFFICE_HTTP_COMPRESSION_H

#include "http/request.h"

typedef void (*compression_done)(struct request *request, int status,
                                 const char *type);

/* Compresses request->answer, if that is to be. True: send() is called later;
 * `type` must live as long as the request. */
bool compression_begin(struct request *request, int status, const char *type,
                       compression_done send);

#endif
