/* session_cookie.h - the cookie with which a browser stays signed in to the web admin (RFC 6265).
 *
 * Its name ends with the cluster's id, because browsers share cookies between the ports of a host.
 * Scripts cannot read it, requests from other sites do not carry it, and it ends when the browser
 * is closed.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_SESSION_COOKIE_H
#define POSTOFFICE_HTTP_SESSION_COOKIE_H

#include "http/server/request.h"

/* Finds the session in the request's cookies. */
bool session_cookie_find(const struct request *request, struct slice *ret_session);

/* Returns whether the cluster has an id yet, which the cookie's name needs. */
bool session_cookie_can_be_set(const struct request *request);
/* Adds the cookie to the answer. If `session` is NULL, it tells the browser to remove the
 * cookie. */
void session_cookie_set(struct request *request, const char *session);

#endif
