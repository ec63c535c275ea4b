#include "replay.h"

#include "base/clock.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { WATCH_US = 500 * 1000, TIMEOUT_MS = 60 * 1000 };

static bool waits_for_space(const json_t *data)
{
    return json_is_true(json_object_get(data, "waits_for_space"));
}

static void show_progress(const json_t *data)
{
    const json_t *publisher = json_object_get(data, "publisher_state");
    struct encoder line = {0};
    value_format(&line, VALUE_NUMBER, json_object_get(data, "done"));
    encoder_print(&line, " done");
    if (json_is_integer(json_object_get(data, "matched")))
        encoder_print(&line, " of %lld", json_count_of(data, "matched"));
    if (strcmp(json_text_of(publisher, "state"), "active") != 0) {
        encoder_print(&line, ", the publisher is ");
        value_format(&line, VALUE_WORD, json_object_get(publisher, "state"));
    }
    if (waits_for_space(data))
        encoder_print(&line, ", waiting for space");
    if (json_count_of(data, "missed") > 0)
        encoder_print(&line, ", up to %lld missed", json_count_of(data, "missed"));
    fprintf(stderr, "\r%s\033[K", encoder_text(&line));
    encoder_close(&line);
}

struct answer replay_watch(struct client *client, const char *path, bool started)
{
    struct client_request request = {.method = "GET", .path = path};
    bool shows_progress = isatty(STDERR_FILENO) != 0;
    uint64_t answered_ms = clock_ms();
    bool unreachable = false;
    bool has_waited = false;
    struct answer answer;
    while (true) {
        answer = client_call(client, &request);
        const json_t *data = json_object_get(answer.json, "data");
        if (strcmp(json_text_of(data, "state"), "running") == 0) {
            answered_ms = clock_ms();
            started = true;
            if (shows_progress)
                show_progress(data);
            else if (waits_for_space(data) && !has_waited)
                fputs("(waiting for space in the store)\n", stderr);
            has_waited |= waits_for_space(data);
        } else if (!started || !answer_is_transient(&answer) ||
                   clock_ms() - answered_ms >= TIMEOUT_MS) {
            break;
        } else if (!unreachable) {
            fprintf(stderr, "%s(%s does not answer; retrying)\n", shows_progress ? "\r\033[K" : "",
                    client_url(client));
        }
        unreachable = answer.status != 200;
        usleep(WATCH_US);
    }
    if (shows_progress)
        fputs("\r\033[K", stderr);
    return answer;
}
