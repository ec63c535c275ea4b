#include "similar.h"

#include <stdint.h>
#include <string.h>

enum {
    LENGTH_MAX = 80, /* Longer words are like none. */
    CHANGES_MAX = 3,
};

static unsigned least(unsigned one, unsigned other)
{
    return one < other ? one : other;
}

/* Returns the number of letters to add, drop, exchange or swap with the next one
 * (Damerau-Levenshtein, optimal string alignment). */
static unsigned distance(const char *one, const char *other)
{
    unsigned rows[3][LENGTH_MAX + 1]; /* The last three letters of `one`, in turn. */
    size_t length = strlen(other), own = strlen(one);
    /* Words whose lengths differ by more than CHANGES_MAX are never alike. */
    if (length > LENGTH_MAX || own > length + CHANGES_MAX || length > own + CHANGES_MAX)
        return UINT32_MAX;
    for (unsigned i = 0; i <= length; i++)
        rows[0][i] = i;
    unsigned at = 0;
    for (; one[at] != '\0'; at++) {
        unsigned *row = rows[(at + 1) % 3];
        const unsigned *before = rows[at % 3];
        const unsigned *swapped = rows[(at + 2) % 3];
        row[0] = at + 1;
        for (size_t i = 1; i <= length; i++) {
            row[i] =
                least(before[i - 1] + (one[at] != other[i - 1]), least(before[i], row[i - 1]) + 1);
            if (at > 0 && i > 1 && one[at] == other[i - 2] && one[at - 1] == other[i - 1])
                row[i] = least(row[i], swapped[i - 2] + 1);
        }
    }
    return rows[at % 3][length];
}

/* Of a short word less may be wrong: it would be like any other. */
static unsigned most_changes(const char *word)
{
    size_t length = strlen(word);
    return length < 4 ? 1 : length < 8 ? 2 : CHANGES_MAX;
}

/* Returns whether the word lacks the end of the candidate, as "retention" lacks that of
 * "retention_seconds". */
static bool begins(const char *candidate, const char *word)
{
    size_t length = strlen(word);
    return length >= 4 && strncmp(candidate, word, length) == 0;
}

void similar_offer(struct similar *similar, const char *candidate)
{
    unsigned changes = begins(candidate, similar->word) ? 1 : distance(similar->word, candidate);
    if (changes > most_changes(similar->word) ||
        (similar->best != NULL && changes >= similar->changes))
        return;
    similar->best = candidate;
    similar->changes = changes;
}
