/* creation.h - an idempotent `create`: it succeeds if an equal object already exists.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_CREATION_H
#define POSTOFFICE_CLI_CREATION_H

#include "client.h"

struct creation {
    const char *path;         /* The path for the POST. */
    const char *preview_path; /* The path to which a dry run posts instead; otherwise NULL. */
    /* The path of the existing object, or of a list that has it. An error that names the object
     * overrides it. */
    const char *existing;
    json_t *body;            /* The request's body, which creation_run() frees. */
    answer_show *show;       /* Prints the new object. */
    answer_show *show_found; /* Prints the object that already existed. */
    /* Called after the error was printed, if the request conflicts with another object; may
     * be NULL. */
    void (*on_conflict)(struct client *client, const struct invocation *invocation,
                        const struct creation *creation);
};

/* Creates the object unless an equal one exists, and returns the exit status. */
int creation_run(const struct invocation *invocation, const struct creation *creation);

#endif
