/* A follower whose disk is nearly full, with a log that has just begun: there is little to recycle.
 * It must go on, for the others may need its vote. */
#include "tests/unit/raft/trio.h"

#include "raft/cluster/cluster_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cmocka.h>

enum { SEGMENT = 64 * 1024 };

static struct trio trio;
static _Atomic ino_t short_directory; /* Of a log; 0: none. */

int __real_fstatvfs(int file, struct statvfs *ret);
int __wrap_fstatvfs(int file, struct statvfs *ret);
int __wrap_fstatvfs(int file, struct statvfs *ret)
{
    struct stat status;
    int rc = __real_fstatvfs(file, ret);
    if (short_directory != 0 && fstat(file, &status) == 0 && status.st_ino == short_directory)
        ret->f_bavail = SEGMENT / ret->f_frsize;
    return rc;
}

/* What was handed over is in the stores at once. */
static void store(void)
{
    for (unsigned i = 0; i < TRIO; i++)
        if (trio.members[i].cluster != NULL)
            cluster_durable(trio.members[i].cluster, trio.members[i].last_index);
}

static void submit(unsigned count)
{
    for (; count > 0; count--) {
        trio_submit(&trio, 1, 4000);
        store();
    }
}

static void shorten_disk(const struct trio_member *member)
{
    struct stat status;
    assert_int_equal(fstat(member->cluster->dir.log_directory, &status), 0);
    short_directory = status.st_ino;
}

static const struct trio_member *roomy; /* The follower whose disk is not short. */

static bool roomy_has_all(struct trio *all)
{
    return roomy->last_index >= all->acknowledged;
}

/* The follower's disk is short after so many entries; the leader dies after more. */
static void play(unsigned before, unsigned after)
{
    short_directory = 0;
    trio_init(&trio);
    trio.options.segment_bytes = SEGMENT;
    trio_open_all(&trio);
    submit(before);
    unsigned leader = trio_leader(&trio)->number;
    shorten_disk(&trio.members[(leader + 1) % TRIO]);
    submit(after);
    /* A short disk keeps no log for others, and a trio cannot send snapshots. */
    roomy = &trio.members[(leader + 2) % TRIO];
    trio_run_until(&trio, roomy_has_all, "all entries on the other follower");
    trio_stop(&trio, leader);
    submit(20);
    trio_agree(&trio);
    trio_close(&trio);
}

static void test_it_votes_and_follows(void **state)
{
    (void)state;
    play(1, 60);
    play(20, 60);
    play(60, 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_votes_and_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
