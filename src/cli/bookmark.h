/* checkpoint.h - the file in which `send --resume` records its progress.
 *
 * The file is synced and replaced atomically before each request and after each answer. After
 * a crash it therefore never counts more messages than were stored. A request whose answer was
 * not recorded is repeated with the same lines and the same idempotency keys, so its messages
 * are stored once.
 *
 * A digest of the finished lines shows whether a later run has the same input. Thread: main. */
#ifndef POSTOFFICE_CLI_BOOKMARK_H
#define POSTOFFICE_CLI_BOOKMARK_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

/* Includes the NUL, and leaves room for ":LINE:n". */
enum { BOOKMARK_KEY_SIZE = 224 };

struct bookmark {
    char key[BOOKMARK_KEY_SIZE]; /* The prefix of all idempotency keys. */
    uint64_t line;               /* The number of finished lines. */
    uint64_t until;              /* Lines up to here may be stored already. */
    bool grouped; /* The lines up to `until` were sent with ?group=topic. */
    /* The digest of the message prefix and the finished lines. */
    uint64_t digest;
    uint64_t stored;
    uint64_t refused;
};

/* Sets *ret_found to false if the file does not exist. Returns ERR_INVALID if it is not a
 * checkpoint. */
int bookmark_load(const char *path, struct bookmark *ret_bookmark,
                  bool *ret_found, struct error *error);
int bookmark_save(const char *path, const struct bookmark *bookmark,
                  struct error *error);

#endif
