/* The CPU quota, as both versions of cgroups show it inside and outside of containers. */
#include "base/processors.h"

#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

static char root[64];

static int begin(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/postoffice-cgroup-XXXXXX");
    return mkdtemp(root) == NULL;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static int end(void **state)
{
    (void)state;
    return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static void put(const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static uint32_t quota(const char *membership)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/membership", root);
    put("membership", membership);
    return processors_quota(path, root);
}

static void test_a_quota_is_rounded_up_to_whole_processors(void **state)
{
    static const struct {
        const char *text;
        uint32_t count;
    } cases[] = {{"1000 100000\n", 1},      {"100000 100000\n", 1},       {"150000 100000\n", 2},
                 {"200000 50000\n", 4},     {"max 100000\n", UINT32_MAX}, {"", UINT32_MAX},
                 {"100000 0\n", UINT32_MAX}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        put("cpu.max", cases[i].text);
        assert_int_equal(quota("0::/\n"), cases[i].count);
    }
}

static void test_the_lowest_quota_above_a_service_counts(void **state)
{
    (void)state;
    put("system.slice/cpu.max", "300000 100000\n");
    put("system.slice/a.service/cpu.max", "max 100000\n");
    put("system.slice/b.service/cpu.max", "200000 100000\n");
    assert_int_equal(quota("0::/system.slice/a.service\n"), 3);
    assert_int_equal(quota("0::/system.slice/b.service\n"), 2);
}

static void test_a_container_of_version_1_has_its_quota_at_the_mount(void **state)
{
    static const char membership[] = "5:cpuset:/other\n4:cpu,cpuacct:/docker/abc\n0::/\n";
    (void)state;
    put("cpu/other/cpu.cfs_quota_us", "100000\n");
    put("cpu/other/cpu.cfs_period_us", "100000\n");
    put("cpu/cpu.cfs_period_us", "100000\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(quota(membership), UINT32_MAX);
    put("cpu/cpu.cfs_quota_us", "250000\n");
    assert_int_equal(quota(membership), 3);
}

static void test_a_system_without_cgroups_has_no_quota(void **state)
{
    (void)state;
    assert_int_equal(processors_quota("/nonexistent", root), UINT32_MAX);
    assert_int_equal(quota("nonsense\n"), UINT32_MAX);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_a_quota_is_rounded_up_to_whole_processors),
        TEST(test_the_lowest_quota_above_a_service_counts),
        TEST(test_a_container_of_version_1_has_its_quota_at_the_mount),
        TEST(test_a_system_without_cgroups_has_no_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
