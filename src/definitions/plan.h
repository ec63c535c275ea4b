/* plan.h - what must change so that a cluster has what a file defines.
 *
 * Compares definitions with what the API shows, and lists requests in an order in which
 * each can succeed. An existing publisher is neither paused nor resumed: somebody may have
 * paused it for a reason. No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_PLAN_H
#define POSTOFFICE_DEFINITIONS_PLAN_H

#include "definitions.h"

struct plan_choice {
    bool prune;             /* Deletes what the file lacks, ... */
    bool discard_backlog;   /* ... even what still has messages to deliver. */
    bool no_conditions;     /* The cluster does not know ?if_settled yet. */
    bool renew_credentials; /* Sends those of existing publishers again. */
    /* No person has asked: it respects the hold of a restored cluster (storage/restore.h), and
     * sends the credentials that come from files again. */
    bool automatic;
    uint64_t
        applied_ms; /* When the file was read that was applied last; 0: not known. */
};

enum change_kind { CHANGE_CREATE, CHANGE_OPTIONS, CHANGE_DELETE };

struct change {
    enum change_kind kind;
    /* Changes of one step may be made in any order, or at once; those of the next one need
     * them. */
    unsigned step;
    char *
        subject; /* Such as "publisher 3: orders -> https://crm.example/hook". */
    json_t *from; /* The options that change, as they are ... */
    json_t *to; /* ... and as they will be; NULL: it is no change of options. */
    const char *method;
    char *path;
    json_t *body; /* May hold credentials; NULL: none. */
    bool
        gets_old; /* A new publisher, which gets the messages that its topic has. */
    bool unseen; /* Only sends secrets again, which may be the stored ones. */
};

struct plan {
    struct change *changes;
    size_t count;
    size_t unseen; /* Of them. */
    size_t
        held; /* Changes that are left out, since the cluster was restored. */
    const char *release; /* The commands that end that hold; static. */
    /* Subjects of publishers that the file lacks and that stay, each with whether a new one
     * of its topic may be meant to replace it. */
    json_t *others;
};

/* `topics` and `publishers`: what the lists of the API have as data. Errors: ERR_INVALID
 * (a credential is missing), ERR_CONFLICT (messages would be lost). */
int plan_make(const struct definitions *wanted, const json_t *topics,
              const json_t *publishers, struct plan_choice choice,
              struct plan *ret, struct error *error);
void plan_close(struct plan *plan);

#endif
