/* authorities.h - when the certificates that a publisher trusts expire. Thread: any. */
#ifndef POSTOFFICE_BASE_AUTHORITIES_H
#define POSTOFFICE_BASE_AUTHORITIES_H

#include "base/slice.h"

/* Returns the latest expiry among the certificates of a PEM text, or 0 if it has none. The latest
 * counts because any one of them may vouch for the target. Only the dates are parsed, which is fast
 * enough for lists. */
uint64_t authorities_expire_ms(struct slice pem);

#endif
