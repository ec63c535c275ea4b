/* What a status means, against the table of the manual. */
#include "storage/model/attempt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STATUSES = 600 };

/* In the order of enum meaning. */
static const char *const words[] = {"rejected", "refused", "down", "timed out", "yes"};

static void read_row(char *line, unsigned *meanings)
{
    unsigned said = 0;
    for (int i = 0; i < 2; i++) /* The last column is prose. */
        *strrchr(line, '|') = '\0';
    for (unsigned i = 0; i < sizeof words / sizeof *words; i++)
        said |= strstr(line, words[i]) != NULL ? 1u << i : 0;
    do
        meanings[strtoul(line + 1, &line, 10) % STATUSES] |= said; /* 503 has two rows. */
    while (*line == ',');
}

static void test_each_status_means_what_the_manual_says(void **state)
{
    unsigned meanings[STATUSES] = {
        [499] = MEANS_IN_DOUBT, [520] = MEANS_IN_DOUBT}; /* In its text. */
    char line[1024];
    bool in_table = false;
    FILE *page = fopen(POSTOFFICE_PAGE, "r");
    (void)state;
    assert_non_null(page);
    while (fgets(line, sizeof line, page) != NULL) {
        if (in_table && line[0] == '|')
            read_row(line, meanings);
        else
            in_table = strstr(line, "| response | means |") != NULL;
    }
    fclose(page);
    for (unsigned status = 300; status < STATUSES; status++) {
        const struct attempt attempt = {.class = ATTEMPT_HTTP_5XX, .status = (uint16_t)status};
        for (unsigned i = 0; i < sizeof words / sizeof *words; i++)
            if (attempt_means(&attempt, (enum meaning)(1u << i)) != (meanings[status] >> i & 1))
                fail_msg("%u: \"%s\"", status, words[i]);
    }
}

static void expect_like(uint16_t status, const char *body)
{
    const struct attempt plain = {.class = ATTEMPT_HTTP_5XX, .status = status};
    struct attempt attempt = {
        .class = ATTEMPT_HTTP_5XX, .status = 503, .response = slice_text(body)};
    attempt_see_through_envoy(&attempt);
    for (unsigned bit = 1; bit <= MEANS_IN_DOUBT; bit *= 2)
        if (attempt_means(&attempt, (enum meaning)bit) != attempt_means(&plain, (enum meaning)bit))
            fail_msg("\"%s\" is not like %u", body, status);
}

#define RESET "upstream connect error or disconnect/reset before headers"

static void test_a_503_of_envoy_is_like_502_unless_nothing_was_sent(void **state)
{
    (void)state;
    expect_like(502, RESET);
    expect_like(502, RESET ". reset reason: connection termination");
    expect_like(502, RESET ". reset reason: remote reset");
    expect_like(502, RESET ". reset reason: one of a later version");
    expect_like(502, RESET ". retried and the latest reset reason: remote connection failure");
    expect_like(503, RESET ". reset reason: connection failure, transport failure reason: TLS");
    expect_like(503, RESET ". reset reason: remote connection failure");
    expect_like(503, RESET ". reset reason: overflow");
    expect_like(503, "no healthy upstream");
    expect_like(503, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_status_means_what_the_manual_says),
        cmocka_unit_test(test_a_503_of_envoy_is_like_502_unless_nothing_was_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
