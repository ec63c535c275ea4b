/* `recover`, `restore` and `compact` are killed before each of their calls that change something,
 * and run again. In between no node may start with half of what they make.
 * Finds an interrupted command that destroys the last copy of the data, and a `compact` that loses
 * a vote or an entry, or leaves removed data. */
#include "base/clock.h"
#include "raft/cluster/cluster_dir.h"
#include "raft/log/log.h"
#include "src/datadir/install.h"
#include "src/offline/compact.h"
#include "src/offline/inspect.h"
#include "src/offline/old_log.h"
#include "src/offline/recover.h"
#include "src/offline/restore.h"
#include "tests/temporary.h"
#include "tests/unit/storage/fixture.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum {
    LOG_ID = 7,
    VOTED_FOR = 1 << 16 | 2,
    BASE = 5,     /* The log begins behind this entry. */
    APPLIED = 12, /* In the store. */
    LAST = 20,    /* In the log; each entry is a message. */
    SEGMENT = 64 * 1024,
    KILLED = 9,
    FAILED = 10,
    CALLS_MAX = 400,
};

static char template[64]; /* What a run begins with. */
static char work[80];
static unsigned calls_left; /* Before the process is killed; 0: it lives. */

/* ---- The moments ---- */

static void live_or_die(void)
{
    if (calls_left > 0 && --calls_left == 0)
        _exit(KILLED);
}

/* Each call that changes the disk, of those that these programs make. */
#define WRAP(type, name, parameters, arguments)                                                    \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters                                                                  \
    {                                                                                              \
        live_or_die();                                                                             \
        return __real_##name arguments;                                                            \
    }

WRAP(int, rename, (const char *from, const char *to), (from, to))
WRAP(int, unlink, (const char *path), (path))
WRAP(int, remove, (const char *path), (path))
WRAP(int, mkdir, (const char *path, mode_t mode), (path, mode))
WRAP(int, fsync, (int file), (file))
WRAP(int, renameat, (int a, const char *from, int b, const char *to), (a, from, b, to))
WRAP(int, store_commit, (struct store * store, struct error *error), (store, error))
WRAP(int, store_sync, (struct store * store, struct error *error), (store, error))
WRAP(int, disk_write,
     (int file, const void *bytes, size_t length, uint64_t offset, const char *name,
      struct error *error),
     (file, bytes, length, offset, name, error))

/* Each of the hundreds of runs would otherwise write a segment of 64 MiB. */
typeof(cluster_dir_create) __real_cluster_dir_create, __wrap_cluster_dir_create;
int __wrap_cluster_dir_create(const char *directory, const struct cluster_dir_seed *seed,
                              struct error *error)
{
    struct cluster_dir_seed small = *seed;
    if (small.segment_bytes == 0 && getenv("POSTOFFICE_TEST_DEFAULTS") == NULL)
        small.segment_bytes = UINT64_C(4) * 1024 * 1024;
    return __real_cluster_dir_create(directory, &small, error);
}

/* Runs it in a process of its own. Returns KILLED, FAILED or 0. */
static int run(int (*command)(struct error *error), unsigned calls)
{
    struct error error = {0};
    fflush(stdout);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        calls_left = calls;
        int rc = command(&error);
        if (rc != 0)
            fprintf(stderr, "%s\n", error.text);
        _exit(rc == 0 ? 0 : FAILED);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

/* ---- A member of three ---- */

static uint64_t spoiled_index; /* This entry cannot be applied; 0: none. */
static uint64_t change_index;  /* This entry changes the members; 0: none. */

static void encode_entry(struct encoder *entry, uint64_t index)
{
    const struct topic_options topic = fixture_topic("orders");
    const struct command_init init = {.cluster_id = "the first one", .id_space = 7};
    if (index == BASE) {
        command_init_encode(entry, 1000, &init);
        encode_level(entry, FEATURE_LEVEL_KNOWN);
        command_topic_create_encode(entry, 1000, &topic);
    } else if (index == spoiled_index)
        command_id_encode(entry, COMMAND_EXPIRE, 1000, 1);
    else
        encode_messages(entry, 1000 + index, 1, 1, "\"some\"");
}

static struct buffer *three_voters(void)
{
    struct raft_configuration configuration;
    struct raft_buffer bytes;
    raft_configuration_init(&configuration);
    for (unsigned i = 1; i <= 3; i++)
        raft_configuration_add(&configuration, 1 << 16 | i,
                               i == 1   ? "a:1"
                               : i == 2 ? "b:1"
                                        : "c:1",
                               RAFT_VOTER);
    raft_configuration_encode(&configuration, &bytes);
    raft_configuration_close(&configuration);
    struct buffer *buffer = entry_copy(slice_of(bytes.base, bytes.len));
    raft_free(bytes.base);
    return buffer;
}

static void wake(void *context)
{
    (void)context;
}

static void on_written(void *context, struct log_write *write)
{
    (void)context;
    assert_int_equal(write->result, 0);
    entry_unref(&write->entries[0]);
    free(write->entries);
    free(write->places);
    free(write);
}

static void append(struct log *log, uint64_t index)
{
    struct encoder bytes = {0};
    struct log_write *write = memory_new_zeroed(1, sizeof *write);
    encode_entry(&bytes, index);
    struct buffer *buffer =
        index == change_index ? three_voters() : entry_copy(encoder_slice(&bytes));
    encoder_close(&bytes);
    write->count = 1;
    write->entries = memory_new_zeroed(1, sizeof *write->entries);
    write->places = memory_new_zeroed(1, sizeof *write->places);
    write->base = (struct log_base){.index = index - 1, .term = 3};
    write->entries[0] = (struct entry){
        .index = index,
        .term = 3,
        .type = index == change_index ? ENTRY_CHANGE : ENTRY_COMMAND,
        .checksum = entry_checksum(buffer_slice(buffer)),
        .payload = buffer_slice(buffer),
        .buffer = buffer,
    };
    log_append(log, write);
    log_work(log, false);
}

static void make_log(const struct data_dir *dir, uint64_t last)
{
    char path[PATH_MAX + 8];
    struct error error = {0};
    struct log *log;
    struct log_found found = {0};
    struct cluster_dir_seed seed = {
        .vote = {.term = 3, .vote = VOTED_FOR, .log_id = LOG_ID, .node_id = 1, .incarnation = 1},
        .base = {.index = BASE,
                 .term = 3,
                 .configuration_index = 1,
                 .configuration = three_voters()},
        .segment_bytes = SEGMENT,
    };
    expect_ok(cluster_dir_create(dir->log, &seed, &error), &error);
    buffer_unref(seed.base.configuration);
    snprintf(path, sizeof path, "%s/log", dir->log);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const struct log_options options = {.directory = directory,
                                        .log_id = LOG_ID,
                                        .segment_bytes = SEGMENT,
                                        .threadless = true,
                                        .wake = wake,
                                        .written = on_written};
    expect_ok(log_open(&options, &log, &found, &error), &error);
    expect_ok(log_start(log, &error), &error);
    for (uint64_t index = BASE + 1; index <= last; index++)
        append(log, index);
    log_close(log);
    log_found_close(&found);
    close(directory);
}

static void make_store(const struct data_dir *dir)
{
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct error error = {0};
    struct store *store;
    expect_ok(store_open(dir->store, &options, &store, &error), &error);
    for (uint64_t index = BASE; index <= APPLIED; index++) {
        struct encoder entry = {0};
        struct arena arena = {0};
        struct command_result *results;
        uint32_t count;
        encode_entry(&entry, index);
        expect_ok(
            store_apply(store, index, encoder_slice(&entry), &arena, &results, &count, &error),
            &error);
        arena_close(&arena);
        encoder_close(&entry);
    }
    expect_ok(store_commit(store, &error), &error);
    expect_ok(store_sync(store, &error), &error);
    store_close(store);
}

static void clear(void)
{
    char command[300];
    snprintf(command, sizeof command, "rm -rf %s", work);
    assert_int_equal(system(command), 0);
}

static void copy_template(void)
{
    char command[300];
    snprintf(command, sizeof command, "rm -rf %s && cp -a %s %s", work, template, work);
    assert_int_equal(system(command), 0);
}

/* ---- What must hold ---- */

static void expect_message(uint64_t id)
{
    char path[100];
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct error error = {0};
    struct store *store;
    struct view *view;
    struct verify_report report;
    snprintf(path, sizeof path, "%s/store", work);
    expect_ok(store_open(path, &options, &store, &error), &error);
    expect_ok(view_begin(store, &view, &error), &error);
    expect_ok(verify_all(view, &report, &error), &error);
    struct message_view message;
    struct arena arena = {0};
    expect_ok(query_message(view, id, &arena, &message, &error), &error);
    arena_close(&arena);
    view_end(view);
    store_close(store);
}

/* As a node starts: it refuses, or finds a state that is whole. */
static void expect_no_half_state(void)
{
    struct data_dir dir;
    struct error error = {0};
    struct inspection found;
    expect_ok(data_dir_open(work, &dir, &error), &error);
    expect_ok(install_finish(&dir, &error), &error);
    bool refuses = install_check(&dir, &error) != 0;
    data_dir_close(&dir);
    if (refuses || access(dir.log, F_OK) != 0)
        return;
    expect_ok(inspect_data_dir(work, &found, &error), &error);
    if (inspection_failed(&found))
        fail_msg("%s%s%s", found.vote_fault.text, found.log_fault.text, found.store_fault.text);
}

/* `last` is the newest message that must be there then. */
static void break_off_everywhere(void (*begin)(void), int (*command)(struct error *error),
                                 uint64_t last)
{
    unsigned calls = 1;
    for (;; calls++) {
        assert_true(calls < CALLS_MAX);
        begin();
        int result = run(command, calls);
        if (result == 0)
            break; /* It needs no more calls than that. */
        assert_int_equal(result, KILLED);
        if (calls % 2 == 0)
            expect_no_half_state();
        assert_int_equal(run(command, 0), 0);
        expect_no_half_state();
        expect_message(last);
    }
    print_message("%u moments\n", calls - 1);
    assert_true(calls > 10);
}

/* ---- The commands ---- */

static int recover(struct error *error)
{
    struct recover_plan plan;
    int rc = recover_prepare(work, 1, &plan, error);
    if (rc != 0)
        return rc;
    if (!plan.needless)
        rc = recover_force_new_cluster(&plan, "a:1", error);
    recover_close(&plan);
    return rc;
}

static void test_recover(void **state)
{
    (void)state;
    break_off_everywhere(copy_template, recover, LAST - BASE);
}

static char backup[80];

static int write_to(void *context, struct slice bytes, struct error *error)
{
    (void)error;
    return fwrite(bytes.data, 1, bytes.length, context) == bytes.length ? 0 : ERR_IO;
}

static void make_backup(void)
{
    char path[100];
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct error error = {0};
    struct store *store;
    struct view *view;
    snprintf(path, sizeof path, "%s/store", template);
    snprintf(backup, sizeof backup, "%s.backup", template);
    FILE *file = fopen(backup, "w");
    assert_non_null(file);
    expect_ok(store_open(path, &options, &store, &error), &error);
    expect_ok(view_begin(store, &view, &error), &error);
    expect_ok(copy_send(view, 1000, slice_text("origin"), write_to, file, &error), &error);
    view_end(view);
    store_close(store);
    fclose(file);
}

static int restore(struct error *error)
{
    const struct restore_options options = {
        .file = backup, .data_dir = work, .node_id = 1, .raft_address = "a:1", .hold = true};
    struct restore_summary summary;
    int rc = restore_backup(&options, &summary, error);
    /* It was done: only the last word was missing. */
    return rc == ERR_EXISTS ? 0 : rc;
}

static void test_restore(void **state)
{
    (void)state;
    make_backup();
    break_off_everywhere(clear, restore, APPLIED - BASE);
    assert_int_equal(unlink(backup), 0);
}

static int compact(struct error *error)
{
    struct compaction done;
    return compact_data_dir(work, &done, error);
}

/* Returns the first entry of the log that a node would start with. */
static uint64_t expect_same_member(uint64_t last)
{
    struct data_dir dir;
    struct old_log log;
    struct inspection found;
    struct error error = {0};
    expect_ok(data_dir_open(work, &dir, &error), &error);
    expect_ok(install_finish(&dir, &error), &error);
    expect_ok(install_check(&dir, &error), &error);
    expect_ok(old_log_open(&dir, LOG_ID, APPLIED, &log, &error), &error);
    assert_int_equal(old_log_count_members(&log), 3);
    assert_int_equal(old_log_base(&log, APPLIED).term, 3);
    old_log_close(&log);
    data_dir_close(&dir);
    expect_ok(inspect_data_dir(work, &found, &error), &error);
    assert_false(inspection_failed(&found));
    assert_int_equal(found.vote.term, 3);
    assert_int_equal(found.vote.vote, VOTED_FOR);
    assert_int_equal(found.applied_index, APPLIED);
    assert_int_equal(found.log.last_index, last);
    return found.log.first_index;
}

static void test_compact_keeps_vote_and_entries_wherever_it_is_killed(void **state)
{
    (void)state;
    unsigned calls = 0;
    for (int result = KILLED; result != 0;) {
        assert_true(++calls < CALLS_MAX);
        for (int starts = 0; starts < 2; starts++) {
            copy_template();
            result = run(compact, calls);
            assert_int_not_equal(result, FAILED);
            if (starts)
                expect_same_member(LAST);
            assert_int_equal(run(compact, 0), 0);
            assert_int_equal(expect_same_member(LAST), APPLIED + 1);
            expect_message(APPLIED - BASE);
        }
    }
    assert_true(calls > 30);
}

static void make_member(uint64_t last)
{
    struct data_dir dir;
    struct error error = {0};
    clear();
    expect_ok(data_dir_open(work, &dir, &error), &error);
    make_log(&dir, last);
    make_store(&dir);
    data_dir_close(&dir);
}

static void test_compact_keeps_entries_that_fill_several_segments(void **state)
{
    (void)state;
    const uint64_t last = SEGMENT / RECORD_HEADER;
    make_member(last);
    assert_int_equal(run(compact, 0), 0);
    assert_int_equal(expect_same_member(last), APPLIED + 1);
    assert_int_equal(run(recover, 0), 0);
    expect_message(last - BASE);
}

static void test_compact_keeps_a_change_of_members_that_is_not_applied(void **state)
{
    (void)state;
    change_index = APPLIED + 2;
    make_member(LAST);
    change_index = 0;
    assert_int_equal(run(compact, 0), 0);
    assert_int_equal(expect_same_member(LAST), APPLIED + 1);
}

static void test_compact_refuses_a_log_that_has_lost_entries(void **state)
{
    (void)state;
    char path[160];
    make_member(APPLIED - 1);
    assert_int_equal(compact(&(struct error){0}), ERR_CORRUPT);
    make_member(SEGMENT / RECORD_HEADER);
    snprintf(path, sizeof path, "%s/log/log/segment-0000000002", work);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(compact(&(struct error){0}), ERR_CORRUPT);
}

static void test_check_tries_the_entries_that_are_not_applied(void **state)
{
    struct inspection found;
    struct data_dir dir;
    struct error error = {0};
    char directory[64];
    (void)state;
    for (int i = 0; i < 2; i++) {
        expect_ok(inspect_data_dir(template, &found, &error), &error);
        assert_false(inspection_failed(&found));
        assert_int_equal(found.applied_index, APPLIED);
    }
    fixture_make_directory(directory);
    expect_ok(data_dir_open(directory, &dir, &error), &error);
    spoiled_index = LAST;
    make_log(&dir, LAST);
    make_store(&dir);
    spoiled_index = 0;
    data_dir_close(&dir);
    expect_ok(inspect_data_dir(directory, &found, &error), &error);
    assert_non_null(strstr(found.store_fault.text, "apply entry 20"));
    char command[100];
    snprintf(command, sizeof command, "rm -rf %s", directory);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_recover),
        cmocka_unit_test(test_restore),
        cmocka_unit_test(test_compact_keeps_vote_and_entries_wherever_it_is_killed),
        cmocka_unit_test(test_compact_keeps_entries_that_fill_several_segments),
        cmocka_unit_test(test_compact_keeps_a_change_of_members_that_is_not_applied),
        cmocka_unit_test(test_compact_refuses_a_log_that_has_lost_entries),
        cmocka_unit_test(test_check_tries_the_entries_that_are_not_applied)};
    struct data_dir dir;
    struct error error = {0};
    if (!temporary_directory(template, sizeof template))
        return 1;
    snprintf(work, sizeof work, "%s-work", template);
    if (data_dir_open(template, &dir, &error) != 0)
        return 1;
    make_log(&dir, LAST);
    make_store(&dir);
    data_dir_close(&dir);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    char command[300];
    snprintf(command, sizeof command, "rm -rf %s %s", template, work);
    return system(command) == 0 ? failed : 1;
}
