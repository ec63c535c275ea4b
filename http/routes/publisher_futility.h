/* publisher_futility.h - refuses options of a publisher that are valid, but can never work.
 *
 * This is no part of reading a body. Earlier versions stored such values, and a definitions file
 * that has them must stay valid. No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_FUTILITY_H
#define POSTOFFICE_HTTP_PUBLISHER_FUTILITY_H

#include "http/json/problem.h"
#include "storage/model/model.h"

/* Adds errors about a request's options to `problem`, unless that already has one. A value passes
 * if `stored` has it too; that is NULL for a new publisher. `topic` has the topic's options, as far
 * as the caller may see them. */
void publisher_refuse_futile(const struct publisher_options *options,
                             const struct publisher_options *stored,
                             const struct topic_options *topic, uint64_t now_ms,
                             struct problem *problem);

#endif
