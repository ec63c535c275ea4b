/* descriptors.h - divides the limit of open files among the node, its clients and its targets. */
#ifndef POSTOFFICE_NODE_DESCRIPTORS_H
#define POSTOFFICE_NODE_DESCRIPTORS_H

#include "base/error.h"
#include "settings.h"

#include <stdint.h>

/* The limit of open files, as the node has divided it at its start. */
struct descriptors {
    uint32_t sender_threads; /* The setting, or the default for this machine and this limit. */
    uint64_t half;           /* Half of the descriptors that the node does not reserve. */
};

/* Raises the soft limit to the hard one. Errors: ERR_INVALID if that is too low for a node. */
int descriptors_divide(const struct settings *settings, struct descriptors *ret_descriptors,
                       struct error *error);
/* Returns how many descriptors the clients get, and likewise the targets: one half each,
 * but at most `most`. */
uint32_t descriptors_share(const struct descriptors *descriptors, uint32_t most);

#endif
