/* masks.h - keeps a plan from storing the mask *** as a secret.
 *
 * A definition has a mask where a reference has no value, or where somebody has copied an answer.
 * Today's nodes refuse a mask that stands for nothing, but nodes up to 0.3.0 store some of them.
 * Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_MASKS_H
#define POSTOFFICE_DEFINITIONS_MASKS_H

#include "definitions.h"

/* Call this after matching and before planning. Where the node shows the values of headers,
 * as up to 0.2.0, the definitions get those instead of masks. Errors: ERR_INVALID if a mask stands
 * for nothing that is stored, ERR_VERSION if the node cannot mask a secret target. */
int masks_resolve(struct definitions *wanted, const json_t *topics, struct error *error);

#endif
