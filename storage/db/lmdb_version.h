/* lmdb_version.h - the check of the LMDB that the system has loaded. Thread: any. */
#ifndef POSTOFFICE_STORAGE_LMDB_VERSION_H
#define POSTOFFICE_STORAGE_LMDB_VERSION_H

#include "base/error.h"

/* Checks the version of LMDB. Call it before a data directory is opened, because an LMDB with
 * another file format would report a sound store as corrupt. Errors: ERR_VERSION. */
int lmdb_version_check(struct error *error);

#endif
