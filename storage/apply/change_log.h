/* change_log.h - records each change once, for the history and for the audit log.
 *
 * change_apply() looks at a command's subject before and after the command, and derives the rows of
 * both views from that. The functions that apply commands know nothing of either view.
 *
 *     view       databases      key                        rows
 *     history    hist, histc    log index, number in it    model/history.h
 *     audit log  audit          a counter                  model/audit.h
 *
 * The views have separate databases because audit rows are part of the state hash, and are kept
 * longer. The history is derived from the log by each member, so that it needs no feature level.
 * `histc` has the rows of circuits, which come by the thousand when a network fails.
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_CHANGE_LOG_H
#define POSTOFFICE_STORAGE_CHANGE_LOG_H

#include "storage/apply/apply.h"
#include "storage/model/audit.h"

/* The id of a history row has this many bits for its number within a log entry. */
enum { HISTORY_NUMBER_BITS = 14 };

/* Applies a command with `function`, and records what it has changed. Only a command with an author
 * gets an audit row. */
int change_apply(struct store *store, const struct command *command, apply_function *function,
                 struct command_result *result, struct error *error);
/* Adds a row to the history, with the time of the log's clock. Its texts may borrow from the
 * store. */
int change_add_history(struct store *store, struct history_row row, struct error *error);
/* Adds messages that retention has removed to the topic's audit row of today. */
int change_add_expired(struct store *store, struct topic_state *topic, uint32_t count,
                       struct error *error);
/* Adds the audit row of a member that was added or removed. Without a name, the author is the
 * system. */
int change_add_member(struct store *store, enum audit_action action, uint32_t node_id,
                      const struct author *author, struct error *error);

/* ---- change_snapshot.c ---- */

struct change_subject {
    enum audit_action action;
    uint64_t id;           /* The subject's id; 0: it does not exist yet. */
    uint32_t publisher_id; /* The publisher of a retry or discard; 0: all. */
};

/* The subject at one moment. Slices are in the command's arena. */
struct change_snapshot {
    struct slice name; /* The name of a topic or token. */
    /* The subject as an audit row shows it, without secrets; empty: the subject does not exist. */
    struct slice audit;
    /* The options of a topic, or of a publisher's topic. */
    struct topic_options topic;
    struct publisher_row publisher; /* The publisher's row, including its secrets. */
    bool circuit_open;
};

/* Fills a zeroed snapshot. */
int change_snapshot_take(struct store *store, const struct change_subject *subject,
                         struct change_snapshot *snapshot, struct error *error);
/* Decodes the options of a topic that exists; the texts are in the command's arena. */
int change_snapshot_topic(struct store *store, uint32_t topic_id, struct topic_options *ret_options,
                          struct error *error);

#endif
