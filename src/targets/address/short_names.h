/* short_names.h - the hosts that this process has found in a search domain, each with its full name.
 *
 * Such a host must never be looked up alone (name_search.h). A resolver's cache cannot keep that
 * knowledge: it drops names, and each thread has its own. So this list is one for the process, and
 * forgets nothing. Once it has BOUND_SHORT_NAMES hosts, it takes no more.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_SHORT_NAMES_H
#define POSTOFFICE_TARGETS_SHORT_NAMES_H

#include "name_search.h"

/* Notes or replaces the host's full name. Case does not matter. */
void short_names_set(const char *host, const char *full_name);
/* Copies the host's full name, or returns false if it has none. */
bool short_names_get(const char *host, char ret_full_name[NAME_SEARCH_SIZE]);

#endif
