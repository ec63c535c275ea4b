/* What scans and lookups ask of the kernel, in a file whose databases are mixed and whose pages
 * have been reused. The test stands in for the two system calls, so it needs no cold disk. */
#include "tests/unit/storage/fixture.h"

#include "storage/db/pages.h"
#include "storage/db/read_ahead.h"
#include "storage/db/record.h"

#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

enum { RECORDS = 4000, PAGE = 4096, PAGES = 1 << 16, COMMIT_EVERY = 100, LARGE = 50 * PAGE };
enum { LARGER_PAGE = 4 * PAGE };

static const struct {
    enum database database;
    size_t bytes;
} tables[] = {{DATABASE_CHUNK, 4000}, {DATABASE_MESSAGE, 1000}, {DATABASE_DELIVERY, 300}};
enum { TABLES = sizeof tables / sizeof *tables };

static char directory[64];
static struct environment *environment;
static uint64_t random_state;
static bool warm;
static bool has_larger_pages;
static long faults;
static struct {
    bool asked[PAGES];
    bool read[PAGES];
    uint32_t asked_count;
    uint32_t read_count;
    uint32_t waits; /* Pages that were read without having been requested. */
} disk;

int getrusage(__rusage_who_t who, struct rusage *usage)
{
    (void)who;
    faults += !warm;
    *usage = (struct rusage){.ru_majflt = faults};
    return 0;
}

int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    (void)fd;
    for (off_t at = offset; advise == POSIX_FADV_WILLNEED && at < offset + len; at += PAGE) {
        assert_true(at / PAGE < PAGES);
        disk.asked_count += !disk.asked[at / PAGE];
        disk.asked[at / PAGE] = true;
    }
    return 0;
}

static void put(struct transaction *transaction, enum database database, uint64_t number,
                size_t bytes)
{
    static const uint8_t zeros[LARGE];
    struct key key = key_of_u64(number);
    assert_int_equal(
        record_put(transaction, database, key_slice(&key), slice_of(zeros, bytes), NULL), 0);
}

/* Creates the empty file of another machine: two meta pages, which state their size. */
static void create_with_larger_pages(void)
{
    enum { SIZE_OFFSET = 40 };
    static uint32_t pages[2][LARGER_PAGE / 4];
    char path[96];
    MDB_env *env;
    assert_int_equal(mdb_env_create(&env), 0);
    assert_int_equal(mdb_env_open(env, directory, 0, 0600), 0);
    mdb_env_close(env);
    snprintf(path, sizeof path, "%s/data.mdb", directory);
    int file = open(path, O_RDWR | O_CLOEXEC);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(read(file, pages[i], PAGE), PAGE);
        pages[i][SIZE_OFFSET / 4] = LARGER_PAGE;
    }
    assert_int_equal(pwrite(file, pages, sizeof pages, 0), sizeof pages);
    close(file);
}

static void open_empty(void)
{
    const struct environment_options options = {
        .map_bytes = (uint64_t)PAGES * PAGE, .end = DATABASE_COUNT, .unsynced = true};
    random_state = random_seed(20261231);
    fixture_make_directory(directory);
    if (has_larger_pages)
        create_with_larger_pages();
    assert_int_equal(environment_open(directory, &options, &environment, NULL), 0);
}

static int fill(void **state)
{
    struct transaction transaction;
    (void)state;
    open_empty();
    for (uint32_t first = 0; first < RECORDS; first += COMMIT_EVERY) {
        assert_int_equal(transaction_begin(environment, true, &transaction, NULL), 0);
        for (uint32_t number = first; number < first + COMMIT_EVERY; number++)
            for (int i = 0; i < TABLES; i++) {
                put(&transaction, tables[i].database, number, tables[i].bytes);
                put(&transaction, tables[i].database, random_below(&random_state, number + 1),
                    tables[i].bytes);
            }
        put(&transaction, DATABASE_AUDIT, 0, LARGE);
        assert_int_equal(transaction_commit(&transaction, NULL), 0);
    }
    return 0;
}

/* Fills a new file, in which each database's pages follow the order of its keys. */
static int fill_in_order(void **state)
{
    struct transaction transaction;
    (void)state;
    open_empty();
    assert_int_equal(transaction_begin(environment, true, &transaction, NULL), 0);
    for (int i = 0; i < TABLES; i++)
        for (uint32_t number = 0; number < RECORDS; number++)
            put(&transaction, tables[i].database, number, tables[i].bytes);
    assert_int_equal(transaction_commit(&transaction, NULL), 0);
    return 0;
}

static int remove_all(void **state)
{
    (void)state;
    environment_close(environment);
    fixture_remove_directory(directory);
    return 0;
}

static void get(struct transaction *transaction, enum database database, uint64_t number)
{
    struct key key = key_of_u64(number);
    struct slice value = {0};
    assert_int_equal(record_get(transaction, database, key_slice(&key), &value, NULL), 0);
    uint64_t page = ((uintptr_t)value.data - transaction->map->start) / PAGE;
    if (page >= PAGES || disk.read[page])
        return;
    disk.read[page] = true;
    disk.read_count++;
    disk.waits += !disk.asked[page];
}

static void begin(struct transaction *transaction, bool write)
{
    memset(&disk, 0, sizeof disk);
    assert_int_equal(transaction_begin(environment, write, transaction, NULL), 0);
}

/* Like the node's scans, it takes a new transaction now and then. */
static void scan(enum database database, bool rising, uint32_t stride_max)
{
    struct transaction transaction;
    begin(&transaction, false);
    get(&transaction, database, RECORDS / 2); /* Ends the previous scan. */
    for (uint32_t i = 0; i < RECORDS; i += 1 + random_below(&random_state, stride_max)) {
        get(&transaction, database, rising ? i : RECORDS - 1 - i);
        if (random_below(&random_state, 20) == 0) {
            transaction_abort(&transaction);
            assert_int_equal(transaction_begin(environment, false, &transaction, NULL), 0);
        }
    }
    transaction_abort(&transaction);
}

static void test_a_scan_requests_its_pages_and_few_others(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * TABLES; i++) {
        scan(tables[i % TABLES].database, i < TABLES, 1);
        assert_in_range(disk.waits, 0, disk.read_count / 20);
        assert_in_range(disk.asked_count, 0, disk.read_count * 5 / 4);
    }
}

static void test_a_scan_that_skips_records_seldom_waits(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * TABLES; i++) {
        scan(tables[i % TABLES].database, i < TABLES, 8);
        assert_in_range(disk.waits, 0, disk.read_count / 20);
    }
}

static void test_deleting_in_order_requests_what_reading_does(void **state)
{
    struct transaction transaction;
    (void)state;
    for (int i = 0; i < TABLES; i++) {
        scan(tables[i].database, true, 1);
        uint32_t pages = disk.read_count;
        begin(&transaction, true);
        for (uint32_t number = 0; number < RECORDS; number++) {
            struct key key = key_of_u64(number);
            assert_int_equal(record_delete(&transaction, tables[i].database, key_slice(&key), NULL),
                             0);
        }
        transaction_abort(&transaction);
        assert_in_range(disk.asked_count, pages * 9 / 10, pages * 5 / 4);
    }
}

static void test_lookups_request_next_to_nothing(void **state)
{
    struct transaction transaction;
    (void)state;
    begin(&transaction, false);
    for (int i = 0; i < 1000; i++)
        get(&transaction, tables[i % TABLES].database, random_below(&random_state, RECORDS));
    transaction_abort(&transaction);
    assert_in_range(disk.asked_count, 0, disk.read_count / 5);
}

static void test_an_announced_lookup_does_not_wait(void **state)
{
    struct transaction transaction;
    (void)state;
    for (int i = 0; i < 200; i++) {
        uint32_t number = random_below(&random_state, RECORDS);
        struct key key = key_of_u64(number);
        begin(&transaction, false);
        read_ahead_key(&transaction, DATABASE_DELIVERY, key_slice(&key));
        assert_int_equal(disk.asked_count, 1);
        get(&transaction, DATABASE_DELIVERY, number);
        assert_int_equal(disk.waits, 0);
        transaction_abort(&transaction);
    }
}

static void test_a_large_value_is_requested_whole(void **state)
{
    struct transaction transaction;
    (void)state;
    begin(&transaction, false);
    get(&transaction, DATABASE_AUDIT, 0);
    transaction_abort(&transaction);
    assert_int_equal(disk.asked_count, LARGE / PAGE + 1);
}

static void test_a_cached_file_gets_no_requests(void **state)
{
    (void)state;
    warm = true;
    for (int i = 0; i < 3; i++)
        scan(DATABASE_CHUNK, true, 1);
    warm = false;
    assert_int_equal(disk.asked_count, 0);
}

static void test_rare_misses_leave_a_thread_mostly_warm(void **state)
{
    enum { LOOKUPS = 100000, MISS_EVERY = 4000 };
    struct transaction transaction;
    uint32_t cold = 0;
    (void)state;
    warm = true;
    begin(&transaction, false);
    for (int i = 0; i < LOOKUPS; i++) {
        faults += i % MISS_EVERY == 0;
        get(&transaction, DATABASE_CHUNK, random_below(&random_state, RECORDS));
        cold += read_ahead_is_cold();
    }
    transaction_abort(&transaction);
    warm = false;
    assert_in_range(cold, 1, LOOKUPS / 10);
}

static void scan_every(enum database database, bool rising, uint32_t stride)
{
    struct transaction transaction;
    begin(&transaction, false);
    for (uint32_t i = 0; i < RECORDS; i += stride)
        get(&transaction, database, rising ? i : RECORDS - 1 - i);
    transaction_abort(&transaction);
}

/* One of 50 topics has every 13th chunk of long runs, or every 50th run of a single message. */
static void test_a_scan_of_one_topic_among_many_seldom_waits(void **state)
{
    (void)state;
    for (int rising = 0; rising < 2; rising++) {
        scan_every(DATABASE_CHUNK, rising, 13);
        assert_in_range(disk.waits, 0, disk.read_count / 5);
        scan_every(DATABASE_MESSAGE, rising, 50);
        assert_in_range(disk.waits, 0, disk.read_count / 5);
    }
}

static void test_a_scan_of_distant_messages_requests_nothing(void **state)
{
    (void)state;
    scan_every(DATABASE_CHUNK, true, 70);
    assert_int_equal(disk.asked_count, 0);
}

static void test_a_scan_of_larger_pages_seldom_waits(void **state)
{
    (void)state;
    scan(DATABASE_MESSAGE, true, 1);
    assert_true(disk.read_count > RECORDS / 5);
    assert_in_range(disk.waits, 0, disk.read_count / 10);
}

/* The kernel aligns a map only to its own pages. */
static void test_a_map_of_larger_pages_is_located_at_any_alignment(void **state)
{
    static alignas(PAGE) uint8_t memory[2 * LARGER_PAGE];
    struct transaction transaction;
    MDB_cursor *cursor;
    MDB_val name;
    (void)state;
    begin(&transaction, false);
    struct page_map map = *transaction.map;
    assert_int_equal(map.page_bytes, LARGER_PAGE);
    assert_int_equal(mdb_cursor_open(transaction.txn, map.names, &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &name, &(MDB_val){0}, MDB_FIRST), 0);
    size_t in_file = (uintptr_t)name.mv_data - map.start;
    size_t in_page = in_file % LARGER_PAGE;
    for (uint8_t *page = memory; page < memory + LARGER_PAGE; page += PAGE) {
        assert_int_equal(pread(map.file, page, LARGER_PAGE, (off_t)(in_file - in_page)),
                         LARGER_PAGE);
        page_map_locate(&map, page + in_page);
        assert_int_equal(map.start + in_file, (uintptr_t)(page + in_page));
    }
    mdb_cursor_close(cursor);
    transaction_abort(&transaction);
}

static void test_read_ahead_needs_a_kernel_with_pages_of_4_kib(void **state)
{
    (void)state;
    skip();
}

int main(void)
{
    const struct CMUnitTest other_kernel[] = {
        cmocka_unit_test(test_read_ahead_needs_a_kernel_with_pages_of_4_kib),
    };
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_scan_requests_its_pages_and_few_others),
        cmocka_unit_test(test_a_scan_that_skips_records_seldom_waits),
        cmocka_unit_test(test_deleting_in_order_requests_what_reading_does),
        cmocka_unit_test(test_lookups_request_next_to_nothing),
        cmocka_unit_test(test_an_announced_lookup_does_not_wait),
        cmocka_unit_test(test_a_large_value_is_requested_whole),
        cmocka_unit_test(test_a_cached_file_gets_no_requests),
        cmocka_unit_test(test_rare_misses_leave_a_thread_mostly_warm),
    };
    const struct CMUnitTest in_order[] = {
        cmocka_unit_test(test_lookups_request_next_to_nothing),
        cmocka_unit_test(test_a_scan_of_one_topic_among_many_seldom_waits),
        cmocka_unit_test(test_a_scan_of_distant_messages_requests_nothing),
    };
    const struct CMUnitTest larger[] = {
        cmocka_unit_test(test_a_scan_of_larger_pages_seldom_waits),
        cmocka_unit_test(test_a_map_of_larger_pages_is_located_at_any_alignment),
    };
    /* The sizes of the records, and the counts that the tests expect, are made for these pages. */
    if (sysconf(_SC_PAGESIZE) != PAGE)
        return cmocka_run_group_tests(other_kernel, NULL, NULL);
    int failed = cmocka_run_group_tests(tests, fill, remove_all);
    failed += cmocka_run_group_tests(in_order, fill_in_order, remove_all);
    has_larger_pages = true;
    return failed + cmocka_run_group_tests(larger, fill, remove_all);
}
