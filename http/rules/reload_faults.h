/* reload_faults.h - the files that a node cannot reload. It goes on with their old content, so a
 * revoked token may still work, and the next start may fail. No I/O, no clock. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_RELOAD_FAULTS_H
#define POSTOFFICE_HTTP_RELOAD_FAULTS_H

#include "base/error.h"

#include <stdint.h>

/* The files that a node reloads. Files that are read together count as one. Members send each other
 * masks with the bit 1 << value, so add new values at the end. */
enum reloaded_file {
    RELOADED_TOKENS,
    RELOADED_SEAL_KEYS,
    RELOADED_CLUSTER_SECRETS,
    RELOADED_API_CERTIFICATE,
    RELOADED_CLUSTER_CERTIFICATE,
    RELOADED_TARGET_CA,
    RELOADED_TARGET_PROXY,
    RELOADED_EVENT_TYPES,
    RELOADED_PUBSUB_CREDENTIALS,
    RELOADED_DEFINITIONS,
    RELOADED_FILES
};

struct reloaded_traits {
    const char *label; /* The name of the file's first setting, without dashes. */
    const char *flags; /* The flags of all its settings, for use in a sentence. */
    uint32_t grace_ms; /* How long the file may fail to load before that counts as a fault. */
};
extern const struct reloaded_traits reloaded_traits[RELOADED_FILES];

struct reload_faults {
    /* The time since which each file has been refused, by clock_ms(); 0: it is not refused. */
    uint64_t refused_ms[RELOADED_FILES];
    struct error causes[RELOADED_FILES]; /* Why each was last refused. */
    uint32_t detached; /* The mask of the files for which file_is_detached() holds. */
};

/* Returns the mask of the files that have been refused for longer than their `grace_ms`. */
uint32_t reload_faults_refused(const struct reload_faults *faults, uint64_t now_ms);

#endif
