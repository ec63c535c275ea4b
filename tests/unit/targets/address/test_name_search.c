/* The order of a search, and its laws for every combination of answers. */
#include "src/targets/address/name_search.h"

#include "base/codec.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum {
    NAMES = 4,
    FOUND = NAME_SILENT + 1,
    ANSWERS,
    WORLDS = ANSWERS * ANSWERS * ANSWERS * ANSWERS
};

/* Each has the host alone at another position. */
static const char *const files[] = {"search a b c\noptions ndots:0", "search a . b c",
                                    "search a b c"};
static struct search_list list;

static void use(const char *file)
{
    search_list_parse(&list, &(struct search_sources){.file = slice_text(file)});
}

static void expect_names(const char *file, const char *host, enum name_miss miss, const char *names)
{
    struct name_search search;
    struct encoder asked = {0};
    use(file);
    name_search_begin(&search, &list, host, "crm.elsewhere.", false);
    do {
        encoder_bytes(&asked, slice_text(search.name));
        encoder_u8(&asked, ' ');
    } while (name_search_next(&search, miss));
    assert_string_equal(encoder_text(&asked), names);
    assert_int_equal(search.has_failed, miss != NAME_ABSENT);
    encoder_close(&asked);
}

static void test_names_come_in_the_order_of_glibc(void **state)
{
    (void)state;
    expect_names("", "crm", NAME_ABSENT, "crm. ");
    expect_names("search a. .b", "crm", NAME_ABSENT, "crm.a. crm.b. crm. ");
    expect_names("search a . b", "crm", NAME_ABSENT, "crm.a. crm. crm.b. ");
    expect_names("search a b", "crm.x", NAME_ABSENT, "crm.x. crm.x.a. crm.x.b. ");
    expect_names("search a b", "crm.", NAME_ABSENT, "crm. ");
    expect_names("search a b", "crm", NAME_FAILED, "crm.a. crm.b. crm. ");
    expect_names("search a b", "crm", NAME_SILENT, "crm.a. crm. ");
}

/* A world's digits say how each name is answered. */
static int answer_of(int world, int position)
{
    for (; position > 0; position--)
        world /= ANSWERS;
    return world % ANSWERS;
}

/* Returns whether a host that was last found at `last` is searched as the laws say. */
static bool obeys(int world, int last, bool remembers)
{
    struct name_search before, search;
    name_search_begin(&before, &list, "crm", NULL, false);
    while (before.position < last)
        assert_true(name_search_next(&before, NAME_ABSENT));
    name_search_begin(&search, &list, "crm", remembers ? before.name : NULL, false);
    int answer = answer_of(world, 0);
    while (answer != FOUND && name_search_next(&search, (enum name_miss)answer))
        answer = answer_of(world, search.position);

    for (int earlier = 0; earlier < last && answer_of(world, earlier) != NAME_SILENT; earlier++)
        if (answer_of(world, earlier) == FOUND)
            return answer == FOUND && search.position == earlier;
    if (answer == FOUND)
        return search.position <= last || answer_of(world, last) == NAME_ABSENT;
    return answer_of(world, last) != FOUND &&
           search.has_failed == (answer_of(world, last) != NAME_ABSENT);
}

static int count_breaches(bool remembers)
{
    int breaches = 0;
    for (size_t file = 0; file < sizeof files / sizeof *files; file++) {
        use(files[file]);
        for (int world = 0; world < WORLDS; world++)
            for (int last = 0; last < NAMES; last++)
                breaches += !obeys(world, last, remembers);
    }
    return breaches;
}

static void test_only_an_answer_moves_a_host_to_another_name(void **state)
{
    (void)state;
    assert_int_equal(count_breaches(true), 0);
    assert_int_not_equal(count_breaches(false), 0);
}

static void test_a_host_is_short_if_found_before_it_was_tried_alone(void **state)
{
    struct name_search search;
    (void)state;
    for (size_t file = 0; file < sizeof files / sizeof *files; file++) {
        bool was_alone = false;
        use(files[file]);
        name_search_begin(&search, &list, "crm", NULL, false);
        do {
            was_alone |= strcmp(search.name, "crm.") == 0;
            assert_int_equal(name_search_finds_short(&search), !was_alone);
        } while (name_search_next(&search, NAME_ABSENT));
    }
}

/* That holds for all answers, and for search lists that have changed since. */
static void test_a_short_host_is_asked_for_in_full_and_never_alone(void **state)
{
    static const char *const all_files[] = {"search a b c", "search a . b c",
                                            "search b\noptions ndots:0", "search a c", ""};
    struct name_search search;
    (void)state;
    for (size_t file = 0; file < sizeof all_files / sizeof *all_files; file++) {
        use(all_files[file]);
        for (int world = 0; world < WORLDS; world++) {
            bool has_asked = false;
            name_search_begin(&search, &list, "crm", "crm.b.", true);
            do {
                assert_string_not_equal(search.name, "crm.");
                assert_true(file != 0 || !has_asked);
                has_asked |= strcmp(search.name, "crm.b.") == 0;
            } while (name_search_next(&search,
                                      (enum name_miss)(answer_of(world, search.position) % FOUND)));
            assert_true(has_asked);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_come_in_the_order_of_glibc),
        cmocka_unit_test(test_only_an_answer_moves_a_host_to_another_name),
        cmocka_unit_test(test_a_host_is_short_if_found_before_it_was_tried_alone),
        cmocka_unit_test(test_a_short_host_is_asked_for_in_full_and_never_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
