/* needed_level.h - refuses to send a new option to an older cluster, which would ignore it.
 *
 * An older leader creates a topic or publisher without the options that it does not know, and only
 * warns. Without its path_template, for example, a publisher would deliver to the bare target.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_NEEDED_LEVEL_H
#define POSTOFFICE_CLI_NEEDED_LEVEL_H

#include "client.h"
#include "storage/model/options.h"

/* Returns the option that needs the highest feature level, among those that the body sets
 * and `newest`, which may be NULL. Returns NULL if no option needs a check. */
const struct option_info *needed_level_find(const struct option_table *table, const json_t *body,
                                            const struct option_info *newest);
/* Returns whether the cluster has the level of that option, and prints an error if not. */
bool needed_level_check(const struct invocation *invocation, const struct option_info *newest);
/* Calls needed_level_find() and needed_level_check() for one body. */
bool needed_level_allows(const struct invocation *invocation, const struct option_table *table,
                         const json_t *body);

/* Finds the cluster's level; 0: the node is too old to tell. Prints an error and returns false if no
 * node answers. */
bool needed_level_ask(const struct invocation *invocation, uint32_t *ret_level);

#endif
