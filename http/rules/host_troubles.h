/* host_troubles.h - groups the troubles of publishers by host and cause. One broken service is then
 * shown as one trouble, however many publishers send to it.
 * No I/O, no clock. Thread: one at a time. */
#ifndef POSTOFFICE_HTTP_HOST_TROUBLES_H
#define POSTOFFICE_HTTP_HOST_TROUBLES_H

#include "http/rules/diagnosis.h"
#include "http/rules/troubles.h"

struct host_troubles {
    struct trouble_list *list; /* The list that gets the groups; NULL: nothing is counted. */
    void *tree;                /* The groups so far, as a search tree of struct host_trouble. */
};

/* Adds a publisher's trouble to its group, and copies what it needs. The kind TROUBLE_KIND_COUNT
 * means that there is no trouble. */
void host_troubles_count(struct host_troubles *hosts, enum trouble_kind kind,
                         const struct publisher_view *view, const struct diagnosis *diagnosis);
/* Moves the largest groups to the list, and frees the tree. */
void host_troubles_end(struct host_troubles *hosts);

#endif
