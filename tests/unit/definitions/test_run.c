/* Which requests are sent, and which of them at once. */
#include "src/definitions/run.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { TOPICS = 4 * DEFINITIONS_IN_FLIGHT_MAX };

static struct definitions_run *run;

static void add(struct definition **list, size_t *count, int kind, const char *text)
{
    struct error error = {0};
    json_t *entry = json_loads(text, 0, NULL);
    *list = realloc(*list, (*count + 1) * sizeof **list);
    struct definition *ret = &(*list)[(*count)++];
    int rc = kind == 't' ? definition_topic(entry, "entry", ret, &error)
                         : definition_publisher(entry, "entry", ret, &error);
    if (rc != 0)
        fail_msg("%s", error.text);
    json_decref(entry);
}

/* As many topics as TOPICS, t0 and so on, each with a publisher. */
static struct definitions definitions_of_many(void)
{
    struct definitions wanted = {0};
    char text[128];
    for (int i = 0; i < TOPICS; i++) {
        snprintf(text, sizeof text, "{\"name\": \"t%d\", \"origin_host\": \"h\"}", i);
        add(&wanted.topics, &wanted.topic_count, 't', text);
        snprintf(text, sizeof text, "{\"topic\": \"t%d\", \"target\": \"http://h/%d\"}", i, i);
        add(&wanted.publishers, &wanted.publisher_count, 'p', text);
    }
    return wanted;
}

/* Answers the next request, which must be this one, with a list. */
static void read_list(const char *path, const char *data, const char *cursor)
{
    struct definitions_request next, none;
    struct error error = {0};
    assert_true(definitions_run_next(run, &next));
    assert_null(next.change);
    assert_string_equal(next.method, "GET");
    assert_string_equal(next.path, path);
    assert_false(definitions_run_next(run, &none));
    json_t *answer =
        json_pack("{s:o, s:s?}", "data", json_loads(data, 0, NULL), "next_cursor", cursor);
    if (definitions_run_take(run, answer, &error) != 0)
        fail_msg("%s", error.text);
    json_decref(answer);
}

static void open_run(struct definitions wanted, struct plan_options choice, const char *topics,
                     const char *publishers)
{
    struct definitions_request none;
    run = definitions_run_new(&wanted, choice);
    read_list("/api/topics?limit=1000", "[]", "x1");
    read_list("/api/topics?limit=1000&cursor=x1", topics, NULL);
    read_list("/api/publishers?limit=1000", publishers, NULL);
    assert_false(definitions_run_next(run, &none));
    definitions_run_start_changes(run);
}

/* Takes requests until there is none; returns how many came. */
static size_t send_all(char *ret_kinds)
{
    struct definitions_request next;
    size_t count = 0;
    while (definitions_run_next(run, &next)) {
        assert_non_null(next.change);
        ret_kinds[count++] = strstr(next.path, "/topics") != NULL ? 't' : 'p';
        assert_true(count <= DEFINITIONS_IN_FLIGHT_MAX);
    }
    ret_kinds[count] = '\0';
    return count;
}

static void answer(size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_int_equal(definitions_run_take(run, NULL, NULL), 0);
}

static void test_more_and_more_at_once(void **state)
{
    char kinds[DEFINITIONS_IN_FLIGHT_MAX + 1];
    size_t under_way = 0, most = 0;
    (void)state;
    open_run(definitions_of_many(), (struct plan_options){0}, "[]", "[]");
    assert_int_equal(definitions_run_plan(run)->count, 2 * TOPICS);
    for (size_t done = 0; done < TOPICS; done++) {
        under_way += send_all(kinds);
        assert_true(done >= DEFINITIONS_SERIAL ? under_way <= done / 2 : under_way == 1);
        if (under_way > most)
            most = under_way;
        answer(1);
        under_way--;
    }
    assert_int_equal(most, DEFINITIONS_IN_FLIGHT_MAX);
    definitions_run_free(run);
}

/* A publisher is made once its topic is there. */
static void test_topics_before_publishers(void **state)
{
    char kinds[DEFINITIONS_IN_FLIGHT_MAX + 1];
    size_t topics = 0, count;
    (void)state;
    open_run(definitions_of_many(), (struct plan_options){0}, "[]", "[]");
    while ((count = send_all(kinds)) > 0 && kinds[0] == 't') {
        assert_int_equal(strspn(kinds, "t"), count);
        topics += count;
        answer(count - 1);
        size_t more = send_all(kinds);
        assert_int_equal(strspn(kinds, "t"), more);
        topics += more;
        answer(more + 1);
    }
    assert_int_equal(topics, TOPICS);
    assert_int_equal(strspn(kinds, "p"), count);
    answer(count);
    while ((count = send_all(kinds)) > 0)
        answer(count);
    definitions_run_free(run);
}

/* A topic goes once its publishers are gone, and both after what is new. */
static void test_what_is_lacking_goes_last(void **state)
{
    static const char *const methods[] = {"POST", "POST", "DELETE", "DELETE"};
    static const char *const paths[] = {"/api/topics", "/api/publishers",
                                        "/api/publishers/7?if_settled=true", "/api/topics/old"};
    struct definitions wanted = {0};
    struct definitions_request next, none;
    (void)state;
    add(&wanted.topics, &wanted.topic_count, 't', "{\"name\": \"new\", \"origin_host\": \"h\"}");
    add(&wanted.publishers, &wanted.publisher_count, 'p',
        "{\"topic\": \"new\", \"target\": \"http://h/\"}");
    open_run(wanted, (struct plan_options){.prune = true},
             "[{\"name\": \"old\", \"scheduled\": 0}]",
             "[{\"id\": 7, \"topic\": \"old\", \"type\": \"http\", "
             "\"target\": \"http://h/\", \"backlog\": 0}]");
    for (unsigned i = 0; i < 4; i++) {
        assert_true(definitions_run_next(run, &next));
        assert_string_equal(next.method, methods[i]);
        assert_string_equal(next.path, paths[i]);
        assert_true(i == 0 || next.change->step > next.change[-1].step);
        assert_false(definitions_run_next(run, &none));
        answer(1);
    }
    assert_false(definitions_run_next(run, &none));
    definitions_run_free(run);
}

/* A busy publisher has no backlog whenever it is listed, and one whenever it is deleted. */
static void test_discard_backlog_prunes_a_publisher_whose_messages_keep_arriving(void **state)
{
    static const char shown[] = "[{\"id\": 7, \"topic\": \"old\", \"type\": \"http\", "
                                "\"target\": \"http://h/\", \"backlog\": 0}]";
    struct definitions_request next;
    (void)state;
    for (int discards = 0; discards < 2; discards++) {
        open_run((struct definitions){0},
                 (struct plan_options){.prune = true, .discard_backlog = discards}, "[]", shown);
        assert_true(definitions_run_next(run, &next));
        assert_string_equal(next.path, "/api/publishers/7?if_settled=true");
        assert_true(definitions_run_refused(run, next.change, 409, NULL));
        assert_true(definitions_run_replan(run));
        read_list("/api/topics?limit=1000", "[]", NULL);
        read_list("/api/publishers?limit=1000", shown, NULL);
        const struct change *again = &definitions_run_plan(run)->changes[0];
        assert_string_equal(again->path,
                            discards ? "/api/publishers/7" : "/api/publishers/7?if_settled=true");
        assert_int_equal(again->loses != NULL, discards);
        assert_int_equal(definitions_run_has_new_changes(run), discards);
        definitions_run_free(run);
    }
}

/* The node adds the project: what is named without it is there already, once. */
static void test_short_names_of_pubsub(void **state)
{
    static const char shown[] = "[{\"id\": 1, \"topic\": \"a\", \"type\": \"pubsub\", "
                                "\"target\": \"projects/p/topics/out\", \"backlog\": 0},"
                                " {\"id\": 2, \"topic\": \"a\", \"type\": \"pubsub\", "
                                "\"target\": \"projects/q/topics/out\", \"backlog\": 0}]";
    static const char whole_name[] = "{\"topic\": \"a\", \"type\": \"pubsub\", "
                                     "\"target\": \"projects/p/topics/out\"}";
    static const char *const wanted[] = {
        whole_name,
        "{\"topic\": \"a\", \"type\": \"pubsub\", \"target\": \"out\"}",
        "{\"topic\": \"a\", \"type\": \"pubsub\", \"target\": \"in\"}",
        "{\"topic\": \"b\", \"type\": \"pubsub\", \"target\": \"out\"}",
    };
    struct definitions definitions = {0};
    (void)state;
    for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
        add(&definitions.publishers, &definitions.publisher_count, 'p', wanted[i]);
    open_run(definitions, (struct plan_options){.prune = true}, "[]", shown);
    const struct plan *plan = definitions_run_plan(run);
    size_t created = 0;
    for (size_t i = 0; i < plan->count; i++) {
        assert_int_not_equal(plan->changes[i].kind, CHANGE_DELETE);
        created += plan->changes[i].kind == CHANGE_CREATE;
    }
    assert_int_equal(created, 2);
    definitions_run_free(run);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_more_and_more_at_once),
        cmocka_unit_test(test_topics_before_publishers),
        cmocka_unit_test(test_what_is_lacking_goes_last),
        cmocka_unit_test(test_discard_backlog_prunes_a_publisher_whose_messages_keep_arriving),
        cmocka_unit_test(test_short_names_of_pubsub),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
