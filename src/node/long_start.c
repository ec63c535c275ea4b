#include "long_start.h"

#include "base/logger.h"
#include "base/notify.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { TICK_MS = 20, SILENT_MS = 1000 };

static struct http_options http;
static pthread_t thread;
static bool has_begun;
static atomic_bool has_ended;

static void tell_status(void *context, struct backend_status *status)
{
    (void)context;
    *status = (struct backend_status){.live = true,
                                      .ready_reason = "the store is being checked or repaired"};
}

static const struct topic *find_no_topic(void *context, struct slice name)
{
    (void)context;
    (void)name;
    return NULL;
}

static void obey_signals(void)
{
    sigset_t pending;
    if (sigpending(&pending) != 0 ||
        !(sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT)))
        return;
    LOG_INFO("node", "stopped before the store was ready; the next start begins again");
    notify(NOTIFY_STOPPING);
    logger_flush();
    _exit(0);
}

static void on_tick(uv_timer_t *timer)
{
    obey_signals();
    if (!has_ended)
        return;
    if (timer->data != NULL)
        http_server_close(timer->data, 0, NULL, NULL);
    uv_close((uv_handle_t *)timer, NULL);
}

static void *stand_in(void *unused)
{
    const struct backend backend = {.status = tell_status, .topic_find = find_no_topic};
    struct http_server *server = NULL;
    struct error error = {0};
    uv_loop_t loop;
    uv_timer_t tick;
    (void)unused;
    prctl(PR_SET_NAME, "long-start");
    for (int ms = 0; ms < SILENT_MS && !has_ended; ms += TICK_MS)
        uv_sleep(TICK_MS);
    if (has_ended || uv_loop_init(&loop) != 0)
        return NULL;
    if (http_server_open(&loop, &http, &backend, &server, &error) != 0)
        LOG_WARN("http", "cannot answer probes during the start", FIELD_TEXT("error", error.text));
    uv_timer_init(&loop, &tick);
    tick.data = server;
    uv_timer_start(&tick, on_tick, 0, TICK_MS);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return NULL;
}

void long_start_begin(struct http_options options)
{
    if (has_begun)
        return;
    http = options;
    http.is_starting = true;
    has_begun = pthread_create(&thread, NULL, stand_in, NULL) == 0;
}

void long_start_end(void)
{
    if (has_begun && !atomic_exchange(&has_ended, true))
        pthread_join(thread, NULL);
}
