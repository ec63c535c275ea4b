#include "member_notes.h"

#include "src/cli/args/suggestion.h"

#include <stdio.h>

enum { BAR = 20, MB = 1000 * 1000 };

static double number_in(const json_t *object, const char *name)
{
    return json_number_value(json_object_get(object, name));
}

/* Prints "node 3 is copying the state [####......] 41 % 560 of about 1352 MB, 190 MB/s". */
static void print_progress(const json_t *member, const json_t *progress)
{
    double of = number_in(progress, "of");
    double part = of > 0 ? number_in(progress, "bytes") / of : 0;
    int full = (int)(part * BAR);
    printf("node %.0f is copying the state  [", number_in(member, "id"));
    for (int i = 0; i < BAR; i++)
        putchar(i < full ? '#' : '.');
    printf("]  %.0f %%  %.0f of about %.0f MB, %.0f MB/s\n", part * 100,
           number_in(progress, "bytes") / MB, of / MB,
           number_in(progress, "bytes_per_second") / MB);
}

/* Only a leader can remove a member. */
static void print_missing(const json_t *cluster, double id)
{
    if (json_is_null(json_object_get(cluster, "leader")))
        printf("node %.0f is missing: a leader needs a majority of the members\n", id);
    else
        suggest(stdout,
                "node %.0f is missing: start it, or if it is gone for good, `postoffice cluster "
                "remove %.0f'\n",
                id, id);
}

void member_notes_print(const json_t *cluster, bool only_progress)
{
    const json_t *members = json_object_get(cluster, "members");
    size_t i;
    const json_t *member;
    json_array_foreach(members, i, member)
    {
        const json_t *progress = json_object_get(member, "progress");
        const char *reason = json_string_value(json_object_get(member, "state_reason"));
        if (json_is_object(progress))
            print_progress(member, progress);
        if (only_progress)
            continue;
        if (reason != NULL)
            printf("node %.0f: %s\n", number_in(member, "id"), reason);
        if (json_is_string(json_object_get(member, "unreachable_since")))
            print_missing(cluster, number_in(member, "id"));
    }
}
