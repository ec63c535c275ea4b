/* list.h - intrusive lists: <sys/queue.h>, and what glibc's version lacks. */
#ifndef POSTOFFICE_BASE_LIST_H
#define POSTOFFICE_BASE_LIST_H

#include <stddef.h>
#include <sys/queue.h>

/* Walks a list whose current element may be removed, or freed, on the way. */
#define LIST_FOREACH_SAFE(element, head, field, following)                                         \
    for ((element) = LIST_FIRST(head);                                                             \
         (element) != NULL && ((following) = LIST_NEXT(element, field), 1);                        \
         (element) = (following))
#define TAILQ_FOREACH_SAFE(element, head, field, following)                                        \
    for ((element) = TAILQ_FIRST(head);                                                            \
         (element) != NULL && ((following) = TAILQ_NEXT(element, field), 1);                       \
         (element) = (following))

/* Returns the struct that holds this member. */
#define container_of(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#endif
