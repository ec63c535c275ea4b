/* entity_tag.h - ETag and If-Match, by which a client makes sure that what it changes is still what
 * it has read (RFC 9110, section 13.1.1).
 *
 * The tag of a topic or publisher covers what a PATCH can change, and not its counters. It leaves
 * out secrets, since a hash of a weak password would give that away. It includes the time of the
 * last change instead.
 * Thread: any. */
#ifndef POSTOFFICE_HTTP_ENTITY_TAG_H
#define POSTOFFICE_HTTP_ENTITY_TAG_H

#include "http/json/problem.h"
#include "storage/model/model.h"

struct request;

enum { ENTITY_TAG_SIZE = 19 }; /* 16 digits in quotes, and NUL. */

void entity_tag_topic(const struct topic *topic, char tag[ENTITY_TAG_SIZE]);
void entity_tag_publisher(const struct publisher *publisher, char tag[ENTITY_TAG_SIZE]);

/* Returns the request's If-Match, or an empty slice if it has none. Sets `problem` if the header is
 * not a list of tags. */
struct slice entity_tag_condition(const struct request *request, struct problem *problem);
/* Returns whether the condition is `*` or names this tag. A weak tag, or one with a suffix such as
 * -gzip, matches too, because proxies that compress answers change our tags in these ways. */
bool entity_tag_match(struct slice condition, const char *tag);

/* Adds the header ETag to the answer. */
void entity_tag_send(struct request *request, const char *tag);

#endif
