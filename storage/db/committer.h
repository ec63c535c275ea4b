/* committer.h - begins and commits the store's write transactions.
 *
 *     store's writer              committer
 *     committer_begin()     -->   begin
 *     puts, reads           <--
 *     committer_give()      -->   commit, sync, begin the next one
 *     (applies on, deferred.h)
 *     committer_take()      <--
 *
 * LMDB's write lock belongs to the thread that begins a transaction. So one thread begins and ends
 * all transactions, and the writer uses them in between. Until committer_start(), that thread is
 * the caller's own: a commit then runs inside committer_take(), and everything is deterministic.
 * Thread: the store's writer, for all functions. */
#ifndef POSTOFFICE_STORAGE_COMMITTER_H
#define POSTOFFICE_STORAGE_COMMITTER_H

#include "storage/db/environment.h"

#include <pthread.h>

enum committer_state {
    COMMITTER_IDLE,
    COMMITTER_BUSY, /* The thread owns `transaction`, `rc` and `error`. */
    COMMITTER_DONE,
    COMMITTER_STOPPING,
};

struct committer {
    struct environment *environment;
    bool threaded;
    pthread_t thread;
    pthread_mutex_t mutex; /* Guards `state`. */
    pthread_cond_t changed;
    enum committer_state state;
    void (*done)(void *context);
    void *context;
    /* The thread's work and its result. */
    struct transaction transaction;
    int rc;
    struct error error;
};

void committer_open(struct committer *committer, struct environment *environment);
/* Aborts a transaction that was given and not taken. */
void committer_close(struct committer *committer);

/* Starts the thread; calls `done` on it after each commit. No transaction may be open. */
void committer_start(struct committer *committer, void (*done)(void *context), void *context);
/* Aborts the open transaction and ends the thread. Does nothing if no thread was started. */
void committer_stop(struct committer *committer, struct transaction *transaction);

/* Begins a transaction and waits for it. */
int committer_begin(struct committer *committer, struct transaction *transaction,
                    struct error *error);
/* Hands the transaction over to be committed. */
void committer_give(struct committer *committer, struct transaction *transaction);
/* Returns whether committer_take() would return at once. */
bool committer_done(struct committer *committer);
/* Waits for the commit, and returns its error. *transaction is then the next transaction. If no
 * thread was started, it is not open. */
int committer_take(struct committer *committer, struct transaction *transaction,
                   struct error *error);

#endif
