/* audit_routine.h - which rows of the audit log are routine, and so are removed first.
 *
 * Routine rows are retention's counts, backups, erasures that found no message, and the tokens of portal
 * links. If each customer has a topic, they come by the thousand. All members must agree on which
 * rows are routine, so a change of this rule needs a feature level.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_APPLY_AUDIT_ROUTINE_H
#define POSTOFFICE_STORAGE_APPLY_AUDIT_ROUTINE_H

#include "storage/model/audit.h"

bool audit_row_is_routine(const struct audit_row *row);

#endif
