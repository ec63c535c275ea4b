/* journal.h - the log and the vote of a node as files: the program's own code (raft/log.h,
 * raft/vote.h) on the simulated disk (files.h), without threads.
 *
 *   disk.c, when a write ends --> log --> files in memory
 *   a crash --> any call fails, also during recovery --> recovery says what is left
 *
 * What the disk counts as durable must be what recovery finds. Space may be short, so
 * that no further segment is to be made, or gone. */
#ifndef POSTOFFICE_TESTS_SIM_JOURNAL_H
#define POSTOFFICE_TESTS_SIM_JOURNAL_H

#include "files.h"
#include "raft/log.h"
#include "raft/vote.h"

struct disk;
struct node;
struct write;

struct journal {
    int directory; /* File descriptor + 1; 0: none. */
    uint64_t log_id;
    struct log *log;             /* While the process runs; NULL. */
    struct vote_file *vote_file; /* The same. */
    struct vote vote;            /* As the last start found it. */
    enum space space;
    bool damaged;
};

/* A new log; durable. */
void journal_found(struct node *node, uint64_t log_id,
                   const struct entry *first);
void journal_found_behind(struct node *node, uint64_t log_id,
                          const struct log_base *base);
void journal_remove(struct node *node);
void journal_close(struct node *node);

/* At the start: recovers the log beside a store that has entries up to applied_index, and
 * compares it with the disk's durable entries. The caller closes *ret. Errors: as
 * log_open(). */
int journal_open(struct node *node, uint64_t applied_index,
                 struct log_found *ret, struct error *error);
/* False: it has to wait for the next segment, and so does all behind it. */
bool journal_write(struct node *node, const struct write *write);
/* The process ends, and `write` (NULL: none) was under way. Returns how many of its
 * entries are there; 1 for a vote that is. */
size_t journal_crash(struct node *node, const struct write *write);
/* Where the log would begin if entries up to this index were not needed; 0: as it does. */
uint64_t journal_begins_at(struct node *node, uint64_t index);
/* Entries up to this index are no longer needed. */
void journal_trim(struct node *node, uint64_t index);
/* As log_has_room(), after the preparer has had its turn. */
bool journal_has_room(struct node *node, size_t bytes, size_t reserve);
bool journal_no_space(const struct node *node);

/* As the log's reader: several entries from there on. */
struct log_read *journal_read(const struct node *node, uint64_t first,
                              size_t count);
/* Several bytes of an entry change. */
void journal_damage(struct node *node, uint64_t index);
/* Entries from there on are gone; the process is down. */
void journal_cut(struct node *node, uint64_t first);

#endif
