#include "mutants.h"

#include <string.h>

enum mutant mutant_now;

static const char *const names[] = {
#define X(name, flag, search, description) flag,
    MUTANTS(X)
#undef X
};

static const char *const descriptions[] = {
#define X(name, flag, search, description) description,
    MUTANTS(X)
#undef X
};

#define STAY .options = {"--members=stay"}
#define CHANGE .options = {"--members=change"}
#define STAY_LONG STAY, .is_long = true
#define CHANGE_LONG CHANGE, .is_long = true
#define ONE_NODE .options = {"--nodes=1"}
#define SCRIPT(name) .options = {"--script=" #name}
#define BATCHES .options = {"--script=batch", "--script=collapse_batch"}

static const struct mutant_search searches[] = {
#define X(name, flag, search, description) {search},
    MUTANTS(X)
#undef X
};

enum mutant mutant_named(const char *name)
{
    int at = 0;
    while (at < MUTANT_COUNT && strcmp(names[at], name) != 0)
        at++;
    return (enum mutant)at;
}

const char *mutant_name(enum mutant mutant)
{
    return names[mutant];
}

const char *mutant_description(enum mutant mutant)
{
    return descriptions[mutant];
}

const struct mutant_search *mutant_search(enum mutant mutant)
{
    return &searches[mutant];
}
