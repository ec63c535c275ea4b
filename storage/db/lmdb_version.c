#include "storage/db/lmdb_version.h"

#include <lmdb.h>

int lmdb_version_check(struct error *error)
{
    int major, minor, patch;
    (void)mdb_version(&major, &minor, &patch);
    /* As in cmake/dependencies.cmake. Previews of 1.0 call themselves 0.9.90. */
    if (major == 0 && minor == 9 && patch >= 24 && patch < 90)
        return 0;
    return error_set(error, ERR_VERSION,
                     "cannot use LMDB %d.%d.%d: install a release of LMDB 0.9, from 0.9.24 on. The "
                     "data was not touched",
                     major, minor, patch);
}
