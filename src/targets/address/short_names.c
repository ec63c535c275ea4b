#include "short_names.h"

#include "base/bounds.h"
#include "base/memory.h"

#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct short_name {
    const char *host;
    char *full_name;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static void *tree; /* The names by host, for tsearch(3). */
static uint32_t count;

static int compare(const void *a, const void *b)
{
    return strcasecmp(((const struct short_name *)a)->host, ((const struct short_name *)b)->host);
}

static struct short_name *find(const char *host)
{
    void *found = tfind(&(struct short_name){.host = host}, &tree, compare);
    return found == NULL ? NULL : *(struct short_name **)found;
}

void short_names_set(const char *host, const char *full_name)
{
    pthread_mutex_lock(&mutex);
    struct short_name *name = find(host);
    if (name == NULL && count < BOUND_SHORT_NAMES) {
        name = memory_new_zeroed(1, sizeof *name);
        name->host = memory_text(host);
        if (tsearch(name, &tree, compare) == NULL)
            abort(); /* As with all small allocations, failure is fatal. */
        count++;
    }
    if (name != NULL) {
        free(name->full_name);
        name->full_name = memory_text(full_name);
    }
    pthread_mutex_unlock(&mutex);
}

bool short_names_get(const char *host, char ret_full_name[NAME_SEARCH_SIZE])
{
    pthread_mutex_lock(&mutex);
    const struct short_name *name = find(host);
    if (name != NULL)
        snprintf(ret_full_name, NAME_SEARCH_SIZE, "%s", name->full_name);
    pthread_mutex_unlock(&mutex);
    return name != NULL;
}
