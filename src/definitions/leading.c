#include "leading.h"

#include "base/clock.h"
#include "base/logger.h"
#include "base/memory.h"
#include "http/own_request.h"

#include <stdio.h>
#include <stdlib.h>

enum { AGAIN_MS = 5000, RELEASED_MS = 500 };

static void on_timer(uv_timer_t *timer);

struct ending {
    uv_work_t work;
    struct definitions_run *run;
};

static void free_run(uv_work_t *work)
{
    struct ending *ending = work->data;
    definitions_run_free(ending->run);
}

static void on_freed(uv_work_t *work, int status)
{
    (void)status;
    free(work->data);
}

/* Frees the run on another thread, because thousands of definitions take too long for the
 * loop. */
static void end_run(struct definitions_leading *leading)
{
    if (leading->run != NULL) {
        struct ending *ending = memory_new_zeroed(1, sizeof *ending);
        ending->work.data = ending;
        ending->run = leading->run;
        uv_queue_work(leading->timer.loop, &ending->work, free_run, on_freed);
    }
    encoder_close(&leading->list);
    leading->run = NULL;
    leading->changes = 0;
    leading->failed = false;
    leading->wait_ms = 0;
}

/* Schedules the next step after an answer or a job. After a failure it first waits for the
 * requests in flight. */
static void go_on_soon(struct definitions_leading *leading)
{
    if (leading->asked > 0 && leading->failed)
        return;
    if (leading->leads)
        uv_timer_start(&leading->timer, on_timer, leading->wait_ms, 0);
    else if (leading->asked == 0)
        end_run(leading);
}

static void tell(struct definitions_leading *leading, const char *state,
                 const char *reason)
{
    if (!leading->leads)
        return;
    leading->told.state = state;
    snprintf(leading->told.reason, sizeof leading->told.reason, "%s", reason);
}

static void tell_error(struct definitions_leading *leading)
{
    LOG_ERROR("definitions", "the file cannot be applied",
              FIELD_TEXT("error", leading->error.text));
    tell(leading, "failed", leading->error.text);
}

static void read_file(uv_work_t *work)
{
    struct definitions_leading *leading = work->data;
    leading->error = (struct error){0};
    leading->read_ms = clock_wall_ms();
    definitions_read(leading->path, &leading->read, &leading->error);
}

static void on_read(uv_work_t *work, int status)
{
    struct definitions_leading *leading = work->data;
    (void)status;
    leading->works = false;
    if (leading->leads)
        named_files_watch(&leading->named, leading->read.files);
    if (leading->error.code != 0)
        tell_error(leading);
    else if (leading->leads)
        leading->run = definitions_run_new(
            &leading->read,
            (struct plan_choice){.automatic = true,
                                 .applied_ms = leading->applied_ms});
    definitions_close(&leading->read);
    go_on_soon(leading);
}

static const char *detail_of(const json_t *problem)
{
    const char *detail = json_string_value(json_object_get(problem, "detail"));
    return detail != NULL ? detail : "it is refused";
}

static void tell_refusals(struct definitions_leading *leading,
                          const json_t *refusals)
{
    size_t count = json_array_size(refusals);
    struct encoder reason = {0};
    for (size_t i = 0; i < count && i < DEFINITIONS_TOLD; i++) {
        const json_t *refusal = json_array_get(refusals, i);
        const char *subject =
            json_string_value(json_object_get(refusal, "subject"));
        const char *detail = detail_of(json_object_get(refusal, "problem"));
        LOG_ERROR("definitions", "a change was refused",
                  FIELD_TEXT("change", subject), FIELD_TEXT("answer", detail));
        if (i == 0)
            encoder_print(&reason, "%s: %s", subject, detail);
    }
    if (count > 1)
        encoder_print(&reason, " (and %zu other changes)", count - 1);
    tell(leading, "failed", encoder_text(&reason));
    encoder_close(&reason);
}

static void tell_hold(struct definitions_leading *leading,
                      const struct plan *plan)
{
    struct encoder reason = {0};
    encoder_print(&reason,
                  "this cluster was restored, so %zu changes that would start "
                  "deliveries or recovery wait for %s",
                  plan->held, plan->release);
    LOG_WARN("definitions", "a part of the file is held back",
             FIELD_TEXT("reason", encoder_text(&reason)));
    tell(leading, "held", encoder_text(&reason));
    encoder_close(&reason);
}

/* Logs the effects that the file's author may not expect. */
static void tell_plan(const struct plan *plan)
{
    const char *subject;
    json_t *replaced;
    unsigned told[3] = {0};
    for (size_t i = 0; i < plan->count; i++)
        if (plan->changes[i].gets_old && told[2]++ < DEFINITIONS_TOLD)
            LOG_INFO("definitions",
                     "a new publisher begins with stored messages",
                     FIELD_TEXT("change", plan->changes[i].subject));
    json_object_foreach(plan->others, subject, replaced)
    {
        if (told[json_is_true(replaced)]++ >= DEFINITIONS_TOLD)
            continue;
        if (json_is_true(replaced))
            LOG_WARN("definitions",
                     "a publisher that is not in the file keeps delivering "
                     "beside a new one; use moved_from to move a publisher",
                     FIELD_TEXT("subject", subject));
        else
            LOG_INFO("definitions",
                     "a publisher that is not in the file keeps delivering",
                     FIELD_TEXT("subject", subject));
    }
}

static void on_done(struct definitions_leading *leading)
{
    const json_t *refusals = definitions_run_refusals(leading->run);
    const struct plan *plan = definitions_run_plan(leading->run);
    leading->held = plan->held > 0;
    if (json_array_size(refusals) > 0) {
        tell_refusals(leading, refusals);
        return;
    }
    leading->applied_ms = leading->read_ms;
    if (leading->held) {
        tell_hold(leading, plan);
        return;
    }
    tell(leading, "applied", "");
    if (leading->changes > 0)
        LOG_INFO("definitions", "topics and publishers are as the file says",
                 FIELD_TEXT("file", leading->path),
                 FIELD_U64("changes", leading->changes));
}

/* A request in flight. */
struct asked {
    struct definitions_leading *leading;
    const struct change *change; /* NULL if the request reads a list. */
};

/* Adds one page of a list to the run, which makes the plan after the last page. */
static void take_list(uv_work_t *work)
{
    struct definitions_leading *leading = work->data;
    json_t *answer = json_tree_read(encoder_slice(&leading->list), false, NULL);
    leading->error = (struct error){0};
    definitions_run_take(leading->run, answer, &leading->error);
    json_decref(answer);
}

static void on_taken(uv_work_t *work, int status)
{
    struct definitions_leading *leading = work->data;
    (void)status;
    leading->works = false;
    leading->failed = leading->error.code != 0;
    if (leading->failed)
        tell_error(leading);
    else /* The plan is empty until the last page. */
        tell_plan(definitions_run_plan(leading->run));
    go_on_soon(leading);
}

static void take_refusal(struct definitions_leading *leading,
                         const struct change *change, int status,
                         struct slice body)
{
    json_t *problem = json_tree_read(body, false, NULL);
    if (!definitions_run_refused(leading->run, change, status, problem)) {
        error_set(&leading->error, ERR_INVALID, "the API answers %d: %s",
                  status, detail_of(problem));
        tell_error(leading);
        leading->failed = true;
    }
    json_decref(problem);
}

static void on_answer(void *context, int status, struct slice body)
{
    struct asked asked = *(struct asked *)context;
    struct definitions_leading *leading = asked.leading;
    free(context);
    leading->asked--;
    if (status == 429 || status >= 500) {
        leading->failed = true;
        leading->again = true;
        leading->wait_ms = AGAIN_MS;
    } else if (status >= 300) {
        take_refusal(leading, asked.change, status, body);
    } else if (asked.change == NULL) {
        leading->list.length = 0;
        encoder_bytes(&leading->list, body);
        leading->works = uv_queue_work(leading->timer.loop, &leading->work,
                                       take_list, on_taken) == 0;
        return;
    } else {
        leading->changes += !asked.change->unseen;
        definitions_run_take(leading->run, NULL, NULL);
    }
    go_on_soon(leading);
}

static void ask(struct definitions_leading *leading,
                const struct definitions_request *next)
{
    const struct own_request request = {.caller = "definitions",
                                        .method = next->method,
                                        .target = next->path,
                                        .body = next->body != NULL
                                                    ? slice_text(next->body)
                                                    : slice_of(NULL, 0)};
    struct asked *asked = memory_new(sizeof *asked);
    *asked = (struct asked){.leading = leading, .change = next->change};
    leading->asked++;
    own_request_send(leading->server, &request, on_answer, asked);
}

/* Sends all requests that need not wait for others. */
static void go_on(struct definitions_leading *leading)
{
    struct definitions_request next;
    while (!leading->failed && definitions_run_next(leading->run, &next))
        ask(leading, &next);
}

static void on_timer(uv_timer_t *timer)
{
    struct definitions_leading *leading = timer->data;
    if (!leading->leads || leading->works)
        return;
    if (leading->run != NULL && !leading->again && !leading->failed) {
        go_on(leading);
        if (leading->asked > 0 || leading->failed)
            return;
        /* The current phase is finished. */
        definitions_run_go(leading->run);
        go_on(leading);
        if (leading->asked > 0 || leading->failed)
            return;
        if (definitions_run_again(leading->run)) {
            go_on(leading);
            return;
        }
        on_done(leading);
    }
    if (leading->asked > 0)
        return;
    end_run(leading);
    leading->again |= leading->released && leading->held;
    leading->released = false;
    if (!leading->again)
        return;
    leading->again = false;
    leading->works =
        uv_queue_work(timer->loop, &leading->work, read_file, on_read) == 0;
}

void definitions_leading_open(struct definitions_leading *leading,
                              uv_loop_t *loop, struct http_server *server,
                              const char *path)
{
    *leading = (struct definitions_leading){.path = path, .server = server};
    uv_timer_init(loop, &leading->timer);
    leading->timer.data = leading;
    leading->work.data = leading;
    named_files_open(&leading->named, loop, definitions_leading_reload,
                     leading);
}

void definitions_leading_begin(struct definitions_leading *leading)
{
    leading->leads = leading->path != NULL;
    tell(leading, "applying", "");
    definitions_leading_reload(leading);
}

void definitions_leading_stop(struct definitions_leading *leading)
{
    leading->leads = false;
    leading->told = (struct backend_definitions){0};
    leading->applied_ms = 0;
    if (leading->timer.data != NULL)
        named_files_watch(&leading->named, NULL);
}

void definitions_leading_reload(void *context)
{
    struct definitions_leading *leading = context;
    leading->again = true;
    if (leading->leads)
        uv_timer_start(&leading->timer, on_timer, 0, 0);
}

void definitions_leading_released(struct definitions_leading *leading)
{
    /* A run in progress may have read the lists before the hold ended. */
    bool may_hold = leading->held || leading->works || leading->run != NULL;
    if (!leading->leads || !may_hold)
        return;
    leading->released = true;
    if (leading->run == NULL && !leading->works)
        uv_timer_start(&leading->timer, on_timer, RELEASED_MS, 0);
}

void definitions_leading_close(struct definitions_leading *leading)
{
    leading->leads = false;
    if (!leading->works)
        end_run(leading);
    if (leading->timer.data == NULL)
        return;
    named_files_close(&leading->named);
    uv_close((uv_handle_t *)&leading->timer, NULL);
}
