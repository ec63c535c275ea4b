/* curl_reuse.h - says whether a libcurl handle may make a second request.
 *
 * Before version 8.1, a handle keeps a pointer to the last header of its last response, and writes
 * to that freed memory if the next response begins with a folded line.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_CURL_REUSE_H
#define POSTOFFICE_TARGETS_CURL_REUSE_H

bool curl_reuse_is_safe(void);

#endif
