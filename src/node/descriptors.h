/* descriptors.h - divides the limit of open files among the node, its clients and its targets. */
#ifndef POSTOFFICE_NODE_DESCRIPTORS_H
#define POSTOFFICE_NODE_DESCRIPTORS_H

#include "base/error.h"

#include <stdint.h>

/* Raises the soft limit to the hard one. Errors: ERR_INVALID if that is too low for a node. */
int descriptors_raise_limit(uint32_t http_threads, struct error *error);
/* Returns how many descriptors clients get, and targets too: half of those that the node does not
 * reserve, and at most `most`. */
uint32_t descriptors_share(uint32_t http_threads, uint32_t most);

#endif
