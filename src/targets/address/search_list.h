/* search_list.h - the domains that complete a short host name, as resolv.conf(5) has them.
 *
 * c-ares reads them, too, but since 1.22 it does not hand them out. Thread: any. */
#ifndef POSTOFFICE_TARGETS_SEARCH_LIST_H
#define POSTOFFICE_TARGETS_SEARCH_LIST_H

#include "name_cache.h"

#include "base/slice.h"

enum { SEARCH_DOMAINS = 32 }; /* The most search domains that Kubernetes allows. */

struct search_list {
    char domains[SEARCH_DOMAINS][NAME_SIZE];
    int count;
    int root_at; /* How many domains come before "."; all, if it is not listed. */
    int ndots;   /* A name with at least this many dots is first tried as it is. */
};

/* The sources of a search list. An absent one is empty. */
struct search_sources {
    struct slice file;         /* The text of resolv.conf. */
    struct slice local_domain; /* The variable LOCALDOMAIN. */
    struct slice options;      /* The variable RES_OPTIONS. */
    struct slice host_name;    /* This machine's name, whose domain is the default. */
};

void search_list_parse(struct search_list *list, const struct search_sources *sources);

/* Reads this machine's search list. Returns false if system_file_read() does, because
 * without the list a short name may lead to another host. */
bool search_list_read(struct search_list *list);

#endif
