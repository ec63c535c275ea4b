/* match.h - finds the publisher that each entry of a definitions file means.
 *
 * Each publisher belongs to at most one entry. These are tried in turn, each for all entries:
 *
 *     1. its name     2. its topic, type and target     3. moved_from
 *     4. a name that a publisher had before, or a former target of a publisher without a name
 *
 * An entry that matches no publisher may *follow* one. That is a publisher that had the
 * entry's name or target, but is deleted, has another name now, or belongs to another
 * entry. No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_MATCH_H
#define POSTOFFICE_DEFINITIONS_MATCH_H

#include "definitions.h"

/* Sets `shown` and `follows` of each entry. The lists have the rows of GET /api/publishers and of
 * GET /api/topics/{name}/former-publishers. */
void match_publishers(struct definitions *wanted, const json_t *publishers, const json_t *former);

#endif
