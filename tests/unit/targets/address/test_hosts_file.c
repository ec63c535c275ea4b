/* Reading the file. tests/fuzz/fuzz_hosts.c and test_lookup_law.py check what its lines mean. */
#include "src/targets/address/hosts_file.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

static bool is_forbidden;

int __real_open(const char *path, int flags, int mode);

int __wrap_open(const char *path, int flags, int mode)
{
    errno = EACCES;
    return is_forbidden ? -1 : __real_open(path, flags, mode);
}

static void append(int file, const char *text)
{
    assert_int_equal(write(file, text, strlen(text)), strlen(text));
}

static uint32_t count_after_refresh(struct hosts_file *hosts, const char *path)
{
    assert_true(hosts_file_refresh(hosts, path));
    return hosts_file_find(hosts, "crm", AF_INET).count;
}

static void test_changes_are_followed_and_a_failure_is_no_empty_file(void **state)
{
    (void)state;
    char path[] = "/tmp/postoffice-hosts-XXXXXX";
    struct hosts_file hosts = {.count = 0};
    struct rlimit limit;
    int file = mkstemp(path);
    assert_int_equal(count_after_refresh(&hosts, path), 0);
    append(file, "\xef\xbb\xbf"
                 "192.0.2.1 CRM\r\n");
    assert_int_equal(count_after_refresh(&hosts, path), 1);

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    assert_int_equal(count_after_refresh(&hosts, path), 1);
    append(file, "192.0.2.2 crm crm\n");
    assert_false(hosts_file_refresh(&hosts, path));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(count_after_refresh(&hosts, path), 2);

    append(file, "\n");
    is_forbidden = true;
    assert_int_equal(count_after_refresh(&hosts, path), 0);
    is_forbidden = false;
    append(file, "\n");
    assert_int_not_equal(count_after_refresh(&hosts, path), 0);

    assert_true(lseek(file, 65 << 20, SEEK_END) > 0); /* As a list that blocks advertising. */
    append(file, "\n192.0.2.3 crm\n");
    assert_int_equal(count_after_refresh(&hosts, path), 3);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(count_after_refresh(&hosts, path), 0);
    close(file);
    hosts_file_close(&hosts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_changes_are_followed_and_a_failure_is_no_empty_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
