/* masks.h - keeps a plan from storing the mask *** as a secret.
 *
 * A definition has a mask where a reference has no value, or where somebody has copied it
 * from an API response. Current nodes refuse a mask that stands for no stored secret, but
 * nodes up to 0.3.0 store some such masks as they are. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_MASKS_H
#define POSTOFFICE_DEFINITIONS_MASKS_H

#include "definitions.h"

/* Checks the masks in the definitions. Call it after matching and before planning. A node
 * up to 0.2.0 shows the values of headers, and those then replace the masks. Errors:
 * ERR_INVALID if a mask stands for nothing that is stored, ERR_VERSION if the node cannot
 * mask a secret target. */
int masks_resolve(struct definitions *wanted, const json_t *topics, struct error *error);

#endif
