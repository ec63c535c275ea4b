/* host_troubles.h - groups the troubles of publishers by host and cause: one broken service is one
 * trouble for a person, however many topics it takes.
 * No I/O, no clock. Thread: one at a time. */
#ifndef POSTOFFICE_HTTP_HOST_TROUBLES_H
#define POSTOFFICE_HTTP_HOST_TROUBLES_H

#include "http/rules/diagnosis.h"
#include "http/rules/troubles.h"

struct host_troubles {
    struct trouble_list *list; /* NULL: nothing is counted. */
    void *tree;                /* Of struct host_trouble. */
};

/* Counts a publisher's trouble; TROUBLE_KIND_COUNT is none. Copies what it needs. */
void host_troubles_count(struct host_troubles *hosts, enum trouble_kind kind,
                         const struct publisher_view *view, const struct diagnosis *diagnosis);
/* Moves the largest groups to the list, and frees the tree. */
void host_troubles_end(struct host_troubles *hosts);

#endif
