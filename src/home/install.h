/* install.h - how a data directory gets another state: a member that is rebuilt
 * from the others, a restored backup, a cluster that goes on alone.
 *
 *     DIR/incoming/store, DIR/incoming/log    made beside the present state
 *     DIR/incoming/ready                      it is whole, and shall count
 *     DIR/replaced/                           what it has replaced, while it is
 *                                             being deleted
 *     DIR/set-aside/, set-aside-2/ ...        states that may not be used, and that
 *                                             perhaps nobody else has
 *
 * The present state is never changed while it is in use. install_commit() marks
 * the new one as whole; install_finish(), which each start calls before it opens
 * anything, puts it in place by renames. Without the mark the folder is deleted.
 * So a crash at any moment leaves the old state or the new one.
 * Thread: one that may wait for the disk; the directory is locked. */
#ifndef POSTOFFICE_HOME_INSTALL_H
#define POSTOFFICE_HOME_INSTALL_H

#include "src/home/data_dir.h"

#include <stdbool.h>

/* Where the new state is made. */
struct install_paths {
    char store[PATH_MAX]; /* What store_open() opens. */
    char log[PATH_MAX];   /* Made by cluster_dir_create(). */
};

/* Makes an empty DIR/incoming, and deletes what an earlier attempt has left.
 * The caller makes one of the two folders in it, or both; a part that is missing
 * there stays as it is. */
int install_begin(const struct data_dir *dir, struct install_paths *ret_paths,
                  struct error *error);
/* Everything in DIR/incoming is synced: marks it. `complete`: it has all that is in
 * DIR/set-aside. */
int install_commit(const struct data_dir *dir, bool complete,
                   struct error *error);
/* Puts a marked state in place and deletes everything else that is not needed. */
int install_finish(const struct data_dir *dir, struct error *error);
/* Deletes the present state, log and store as a whole. */
int install_clear(const struct data_dir *dir, struct error *error);

/* Moves the present state to DIR/set-aside: it is damaged, or belongs to a life of
 * the node that is over. It may be the last copy of something, so it stays there until
 * a state is in place that has all of it (install_commit()), or a person deletes it.
 * What was set aside before gets a number. A crash on the way is made good by the next
 * call. */
int install_set_aside(const struct data_dir *dir, struct error *error);
/* Whether a crash came while the present state was set aside. */
bool install_is_half_aside(const struct data_dir *dir);
/* Puts DIR/set-aside in place again, as a whole. ERR_NOT_FOUND: there is none. */
int install_take_back(const struct data_dir *dir, struct error *error);

/* Says that a command works on the directory, before it does, and that it is done.
 * Whoever breaks off has to be run again: until then no node starts with what it has
 * left (install_check()). */
int install_begin_work(const struct data_dir *dir, const char *command,
                       struct error *error);
int install_end_work(const struct data_dir *dir, struct error *error);
/* Whether such a command has broken off. */
bool install_is_unfinished(const struct data_dir *dir);
/* ERR_CONFLICT, with words: it has. */
int install_check(const struct data_dir *dir, struct error *error);

#endif
