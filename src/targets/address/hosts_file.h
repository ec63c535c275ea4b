/* hosts_file.h - the names and addresses of /etc/hosts, as hosts(5) has them.
 *
 * A name has the addresses of the lines that list it, and no others. c-ares reads the file too, but
 * since 1.22 it joins lines that share any name, and so returns the addresses of other hosts.
 * Thread: any; reading the file blocks. */
#ifndef POSTOFFICE_TARGETS_HOSTS_FILE_H
#define POSTOFFICE_TARGETS_HOSTS_FILE_H

#include "name_cache.h"

#include "base/codec.h"

#include <sys/stat.h>

/* Zero it first. */
struct hosts_file {
    struct encoder text;         /* The file's text, with a NUL after each word. */
    struct hosts_entry *entries; /* The entries, sorted by name and then by line. */
    size_t count;
    struct stat version; /* The status of the file when it was read. */
};

/* Replaces the entries with those of `text`. A line without a valid address is ignored. */
void hosts_file_parse(struct hosts_file *hosts, struct slice text);

/* Reads the file if it has changed. Returns false as system_file_read() does. */
bool hosts_file_refresh(struct hosts_file *hosts, const char *path);

/* Returns the host's addresses of one family, in the order of their lines. Case does not matter. */
struct name_addresses hosts_file_find(const struct hosts_file *hosts, const char *host, int family);

void hosts_file_close(struct hosts_file *hosts); /* Leaves the struct empty and reusable. */

#endif
