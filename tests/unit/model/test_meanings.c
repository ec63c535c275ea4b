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
        meanings[strtoul(line + 1, &line, 10) % STATUSES] = said;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_status_means_what_the_manual_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
