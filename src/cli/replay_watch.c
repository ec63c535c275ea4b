#include "replay.h"

#include "base/clock.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { WATCH_US = 500 * 1000, PATIENCE_MS = 60 * 1000 };

static void show_step(const json_t *data)
{
    const json_t *publisher = json_object_get(data, "publisher_state");
    struct encoder line = {0};
    cell_add(&line, CELL_NUMBER, json_object_get(data, "done"));
    encoder_print(&line, " done of ");
    cell_add(&line, CELL_NUMBER, json_object_get(data, "matched"));
    if (strcmp(json_text_of(publisher, "state"), "active") != 0) {
        encoder_print(&line, ", the publisher is ");
        cell_add(&line, CELL_WORD, json_object_get(publisher, "state"));
    }
    fprintf(stderr, "\r%s\033[K", encoder_text(&line));
    encoder_close(&line);
}

struct answer replay_watch(struct client *client, const char *path,
                           bool started)
{
    struct client_request request = {.method = "GET", .path = path};
    bool steps = isatty(STDERR_FILENO) != 0;
    uint64_t heard_ms = clock_ms();
    bool away = false;
    struct answer answer;
    while (true) {
        answer = client_call(client, &request);
        const json_t *data = json_object_get(answer.json, "data");
        if (strcmp(json_text_of(data, "state"), "running") == 0) {
            heard_ms = clock_ms();
            started = true;
            if (steps)
                show_step(data);
        } else if (!started || !answer_may_pass(&answer) ||
                   clock_ms() - heard_ms >= PATIENCE_MS) {
            break;
        } else if (!away) {
            fprintf(stderr, "%s(%s does not answer; retrying)\n",
                    steps ? "\r\033[K" : "", client_url(client));
        }
        away = answer.status != 200;
        usleep(WATCH_US);
    }
    if (steps)
        fputs("\r\033[K", stderr);
    return answer;
}
