/* target_host.h - the service that a target belongs to, by which publishers are grouped.
 * Thread: any. */
#ifndef POSTOFFICE_MODEL_TARGET_HOST_H
#define POSTOFFICE_MODEL_TARGET_HOST_H

#include "base/memory.h"
#include "base/slice.h"

/* Returns a URL's host in lower case, with its port unless that is the default. For other targets it
 * is "pull://TOKEN-NAME" or "projects/PROJECT". The text is in the arena, and holds no secret. */
struct slice target_host(struct slice target, struct arena *arena);

#endif
