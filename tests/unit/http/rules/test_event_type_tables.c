/* The law of spreadsheets: whatever its title, header and columns, a file gives the right types or a
 * doubt. A file that has only types, descriptions and a plain header gives the right types alone. */
#include "http/rules/event_types.h"

#include "base/codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { TYPES = 2, PLAIN_HEADERS = 3, PLAIN_LAYOUTS = 1 };

static const char *const names[][TYPES] = {{"order.paid", "user.deleted"},
                                           {"ORDER_PAID", "USER_DELETED"},
                                           {"orders/paid", "jira:issue_created"},
                                           {"order-paid", "push"}};
static const char *const titles[] = {NULL, "Our events", "Webhooks", "ACME Inc. 2027",
                                     "31.01.2027"};
static const char *const footers[] = {NULL, "Total"};
/* Each has a type, a description, a number, an owner and an empty cell. */
static const char *const headers[][5] = {{NULL},
                                         {"type", "description", "id", "owner", ""},
                                         {"Event Type", "Description", "No", "Team", ""},
                                         {"Typ", "Beschreibung", "Nr", "Abteilung", ""}};
static const char *const layouts[] = {"01", "0", "10", "013", "201", "301", "401", "0144"};

struct table {
    const char *layout;
    char separator;
    const char *quote;
    struct encoder text;
};

static size_t pick(size_t *number, size_t count)
{
    size_t picked = *number % count;
    *number /= count;
    return picked;
}

/* A title has only one cell. */
static void add_row(struct table *table, const char *const *cells, bool is_title)
{
    for (const char *at = table->layout; cells[0] != NULL && *at != '\0'; at++) {
        const char *cell = !is_title ? cells[*at - '0'] : at == table->layout ? cells[0] : "";
        const char *quote = cell[0] != '\0' ? table->quote : "";
        encoder_print(&table->text, "%s%s%s%c", quote, cell, quote,
                      at[1] != '\0' ? table->separator : '\n');
    }
}

static int load(const char *text, struct event_types *types)
{
    char path[32];
    struct error error = {0};
    int file = memfd_create("types", 0);
    assert_int_equal(write(file, text, strlen(text)), strlen(text));
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    int rc = event_types_load(path, types, &error);
    close(file);
    return rc;
}

/* Returns false after the last table. */
static bool check_table(size_t number)
{
    const char *const *name = names[pick(&number, COUNT(names))];
    size_t title = pick(&number, COUNT(titles)), footer = pick(&number, COUNT(footers));
    size_t header = pick(&number, COUNT(headers)), layout = pick(&number, COUNT(layouts));
    struct table table = {.layout = layouts[layout], .separator = ",;\t"[pick(&number, 3)]};
    struct event_types types = {0};
    table.quote = pick(&number, 2) == 0 ? "" : "\"";
    add_row(&table, &titles[title], true);
    add_row(&table, headers[header], false);
    add_row(&table, (const char *[]){name[0], "An order was paid", "1", "Sales", ""}, false);
    add_row(&table, (const char *[]){name[1], "Somebody left", "2", "Support", ""}, false);
    add_row(&table, &footers[footer], true);

    bool is_silent = load(encoder_text(&table.text), &types) == 0 && types.doubt == NULL;
    bool is_right = types.count == TYPES && slice_is(types.all[0].name, name[0]) &&
                    slice_is(types.all[1].name, name[1]);
    bool is_plain = title + footer == 0 && header < PLAIN_HEADERS && layout < PLAIN_LAYOUTS;
    if (is_silent ? !is_right : is_plain)
        fail_msg("%s:\n%s", is_silent ? "misread" : "doubted", encoder_text(&table.text));
    event_types_close(&types);
    encoder_close(&table.text);
    return number == 0;
}

static void test_no_table_is_misread_silently(void **state)
{
    size_t number = 0;
    (void)state;
    while (check_table(number))
        number++;
}

static void test_a_doubt_names_its_line_and_a_plain_list_has_none(void **state)
{
    static const struct {
        const char *text;
        unsigned count, line;
    } files[] = {
        {"ping  A test, sent once\npush\tCommits\npull_request\norder.paid Over 1,000", 4, 0},
        {"OrderPaid,Paid\nUserDeleted,A user left", 2, 0},
        {"# Ours\n\nOur events,\n,\ntype,description\norder.paid,Paid", 2, 3},
        {"order.paid,Paid\nUsers,\nuser.deleted,Left", 3, 2},
        {"order.paid,\"Paid\nin full\"", 2, 1},
        {"type\norder.paid", 2, 1},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(files); i++) {
        struct event_types types = {0};
        assert_int_equal(load(files[i].text, &types), 0);
        assert_int_equal(types.count, files[i].count);
        assert_int_equal(types.doubt_line, files[i].line);
        event_types_close(&types);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_table_is_misread_silently),
        cmocka_unit_test(test_a_doubt_names_its_line_and_a_plain_list_has_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
