#include "name_search.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static int count_dots(const char *host)
{
    int dots = 0;
    for (; *host != '\0'; host++)
        dots += *host == '.';
    return dots;
}

static bool is_absolute(const char *name)
{
    return name[0] != '\0' && name[strlen(name) - 1] == '.';
}

static void move_to(struct name_search *search, int position)
{
    bool is_plain = position == search->plain_at;
    const char *last =
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): no position is negative. */
        is_plain ? search->plain : search->list->domains[position - (position > search->plain_at)];
    search->position = position;
    snprintf(search->name, sizeof search->name, "%s%s%s%s", is_plain ? "" : search->host,
             is_plain ? "" : ".", last, is_absolute(last) ? "" : ".");
}

static int position_of(struct name_search *search, const char *name)
{
    for (int position = 0; name != NULL && position < search->count; position++) {
        move_to(search, position);
        if (strcasecmp(search->name, name) == 0)
            return position;
    }
    return search->count;
}

void name_search_begin(struct name_search *search, const struct search_list *list, const char *host,
                       const char *found_as, bool is_short)
{
    bool is_plain_first = is_absolute(host) || count_dots(host) >= list->ndots;
    *search = (struct name_search){.list = list,
                                   .host = host,
                                   .plain = is_short ? found_as : host,
                                   .is_short = is_short,
                                   .count = is_absolute(host) ? 1 : list->count + 1,
                                   .plain_at = is_plain_first ? 0 : list->root_at};
    search->found_at = position_of(search, found_as);
    move_to(search, 0);
}

bool name_search_next(struct name_search *search, enum name_miss miss)
{
    int next = search->position + 1;
    if (search->position < search->found_at) {
        search->has_failed |= miss != NAME_ABSENT;
    } else if (search->position == search->found_at) {
        /* The old addresses belong to this name, so only its answer says whether they are
         * still valid. */
        search->has_failed = miss != NAME_ABSENT;
        if (search->has_failed || (search->is_short && search->position != search->plain_at))
            return false;
    }
    /* After a timeout skip the other domains, each of which would take as long. */
    while (miss == NAME_SILENT && next < search->count && next != search->plain_at &&
           next != search->found_at)
        next++;
    if (next == search->count)
        return false;
    move_to(search, next);
    return true;
}
