/* request_head.h - the head of an HTTP/1.1 request: its first line and headers; without I/O.
 *
 * It has the same lines as libcurl's. URLs that libcurl interprets before it sends them
 * (credentials, "/../", addresses in odd notations, names that are not ASCII) are left to it.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_REQUEST_HEAD_H
#define POSTOFFICE_TARGETS_REQUEST_HEAD_H

#include "base/codec.h"
#include "base/endpoint.h"

#include <curl/curl.h>

/* Returns whether the URL can go into a request unchanged. If so, sets *ret_path to its
 * path and query, which may be empty. */
bool request_head_takes(struct slice url, struct slice *ret_path);

/* Writes the head of a request with a body. `headers` are in libcurl's form: "name;" has an
 * empty value, and "name:" leaves the header out. */
void request_head_write(struct encoder *to, const char *method, const struct endpoint *endpoint,
                        bool secure, struct slice path, const struct curl_slist *headers,
                        size_t body_length);

#endif
