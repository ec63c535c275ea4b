/* header_rule.h - the headers that a publisher may add to its requests.
 *
 * A name must be a token and a value visible text (RFC 9110, sections 5.1 and 5.5), so that nobody
 * can smuggle a second header or request into the first. Headers that Postoffice sets itself, or
 * that control the connection, are reserved.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_HEADER_RULE_H
#define POSTOFFICE_TARGETS_HEADER_RULE_H

#include "base/bounds.h"
#include "base/slice.h"

/* Returns why the header is not allowed (static), or NULL if it is. */
const char *header_check(struct slice name, struct slice value);

bool header_name_is_token(struct slice name);
/* Returns whether the value has no line breaks, no control characters, and no space at its ends. */
bool header_value_is_safe(struct slice value);

/* Check credentials for the header `authorization`: "user:password", and a bearer token. They
 * return a reason (static), or NULL. */
const char *header_check_basic(struct slice credentials);
const char *header_check_bearer(struct slice token);

#endif
