/* audit_routine.h - which rows of the audit log are routine, and so leave first.
 *
 * They come by the thousand with a topic for each customer: retention's counts, erasures of no message,
 * and the tokens of portal links. All members must agree on them, so a change needs a feature level.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_APPLY_AUDIT_ROUTINE_H
#define POSTOFFICE_STORAGE_APPLY_AUDIT_ROUTINE_H

#include "storage/model/audit.h"

bool audit_row_is_routine(const struct audit_row *row);

#endif
