/* similar.h - what a person may have meant by a misspelt word.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_SIMILAR_H
#define POSTOFFICE_BASE_SIMILAR_H

/* A search for the candidate that is most like `word`. Pass each one to similar_offer(). */
struct similar {
    const char *word;
    const char *best; /* The best candidate so far; NULL: none was similar enough. */
    unsigned changes; /* The edit distance of `best`: the letters to add, drop, replace or swap. */
};

void similar_offer(struct similar *similar, const char *candidate);

#endif
