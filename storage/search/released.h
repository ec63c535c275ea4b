/* released.h - the messages of a topic that were scheduled, and have got positions between two others.
 * later.h fills and reads the list. */
#ifndef POSTOFFICE_STORAGE_SEARCH_RELEASED_H
#define POSTOFFICE_STORAGE_SEARCH_RELEASED_H

#include <stddef.h>
#include <stdint.h>

struct released_list {
    struct released *all; /* Sorted by key and position. The list's owner frees it. */
    size_t count;
    size_t capacity;
    uint64_t after;
    uint64_t end; /* 0: nothing was read. */
};

#endif
