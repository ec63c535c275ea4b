/* authorities.h - when the certificates that a publisher trusts expire. Thread: any. */
#ifndef POSTOFFICE_BASE_AUTHORITIES_H
#define POSTOFFICE_BASE_AUTHORITIES_H

#include "base/slice.h"

/* Returns when the last certificate of a PEM text expires, since any one may vouch for the target;
 * 0: it has none. It reads only the dates, which is quick enough for lists. */
uint64_t authorities_expire_ms(struct slice pem);

#endif
