/* name_search.h - the names under which a host is looked up, one after another; without I/O.
 *
 * The order is glibc's: the host in each domain of the search list, and the host alone. That comes
 * first if it has at least `ndots` dots, and otherwise last. The first name with addresses wins.
 *
 * A failure for one name does not end the search, because some search domains always fail.
 * But it never takes the search past the name under which the host was last found: a later
 * name may belong to a stranger. For example, orders.shop is both a Kubernetes Service and
 * a public domain.
 *
 * A host is *short* once it was found in a domain that comes before the host alone. The search for it
 * then ends at that full name, even if the name is absent. The full name also takes the place of the
 * host alone, which is thus not looked up even after the search list has changed.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_NAME_SEARCH_H
#define POSTOFFICE_TARGETS_NAME_SEARCH_H

#include "search_list.h"

enum { NAME_SEARCH_SIZE = 2 * NAME_SIZE + 1 };

/* Why a name has brought no addresses. */
enum name_miss {
    NAME_ABSENT, /* A server has said that there are none. */
    NAME_FAILED, /* The servers have failed or refused. */
    NAME_SILENT, /* No server has answered. */
};

struct name_search {
    /* The name to look up now. It ends in a dot, or c-ares would also try this machine's
     * own domain. */
    char name[NAME_SEARCH_SIZE];
    const struct search_list *list;
    const char *host;
    const char *plain; /* The name at `plain_at`: the host, or the full name of a short host. */
    bool is_short;
    int count;       /* The number of names to try. */
    int position;    /* The position of `name` among them. */
    int plain_at;    /* The position of the host alone. */
    int found_at;    /* The position where the host was last found, or `count`. */
    bool has_failed; /* A lookup has failed, so the host's old addresses may still be right. */
};

/* Begins a search at its first name. `found_as` is the name under which the host was last
 * found, or NULL. A short host has one. `list`, `host` and a short host's `found_as` must outlive the
 * search. */
void name_search_begin(struct name_search *search, const struct search_list *list, const char *host,
                       const char *found_as, bool is_short);

/* Returns whether the host is short, if the current name has brought addresses. */
static inline bool name_search_finds_short(const struct name_search *search)
{
    return search->is_short || search->position < search->plain_at;
}

/* Moves on to the next name, or returns false. */
bool name_search_next(struct name_search *search, enum name_miss miss);

#endif
