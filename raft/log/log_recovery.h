/* log_recovery.h - reads all segments of a directory and reconstructs the log, or says why it
 * cannot.
 *
 * Thread: the opener; it waits for the disk. */
#ifndef POSTOFFICE_RAFT_LOG_RECOVERY_H
#define POSTOFFICE_RAFT_LOG_RECOVERY_H

#include "raft/log/log.h"

/* The result that log_open() continues from. */
struct log_recovery {
    struct positions positions;
    struct log_found found;
    uint64_t log_id; /* As the last segment that was read has it. */
    /* The newest segment with records, and where the next record goes. */
    uint64_t segment;
    struct segment_cursor cursor;
    /* The prepared empty segment after it; number 0: none. */
    struct segment_header next;
    uint64_t extra_segment; /* A second empty one; 0: none. */
    uint64_t *spares;
    size_t spares_count;
    /* Segments up to this one are obsolete; 0: none is. */
    uint64_t obsolete_segment;
};

/* Errors: as log_open(). On failure nothing is left to close. */
int log_recover(const struct log_options *options, struct log_recovery *ret, struct error *error);
void log_recovery_close(struct log_recovery *recovery);

/* Reads the last copy of a log up to the first lost entry. Changes no file, except to repair single
 * wrong bytes. *ret_fault says why the log is incomplete; its code is 0 if it is complete. Returns
 * an error if nothing is readable. log_id 0 accepts any log. */
int log_salvage(int directory, uint64_t log_id, uint64_t applied_index, struct log_recovery *ret,
                struct error *ret_fault);

/* Reads and checks like log_recover(), but reports all damage and changes nothing. Of a log with
 * more than BOUND_KEPT_ENTRIES it returns the newest, and all after applied_index. */
int log_inspect(int directory, uint64_t log_id, uint64_t applied_index, struct log_found *ret,
                struct error *error);

#endif
