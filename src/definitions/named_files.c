#include "named_files.h"

#include "credential.h"

enum { CHECK_MS = 1000 };

static void check_files(uv_work_t *work)
{
    struct named_files *named = work->data;
    const char *path;
    json_t *mark;
    named->difference = 0;
    json_object_foreach(named->checking, path, mark)
    {
        uint64_t before = (uint64_t)json_integer_value(mark);
        named->difference += credential_stamp(path).mark ^ before;
    }
}

static void on_checked(uv_work_t *work, int status)
{
    struct named_files *named = work->data;
    bool current = named->checking == named->files;
    (void)status; /* The job is never cancelled. */
    json_decref(named->checking);
    named->checking = NULL;
    if (!current)
        return;
    if (named->difference == 0 || named->difference != named->difference_before) {
        named->difference_before = named->difference;
        return;
    }
    named_files_watch(named, NULL);
    named->changed(named->context);
}

static void on_timer(uv_timer_t *timer)
{
    struct named_files *named = timer->data;
    if (named->checking != NULL)
        return;
    named->checking = json_incref(named->files);
    uv_queue_work(timer->loop, &named->work, check_files, on_checked);
}

void named_files_open(struct named_files *named, uv_loop_t *loop, void (*changed)(void *context),
                      void *context)
{
    *named = (struct named_files){.changed = changed, .context = context};
    uv_timer_init(loop, &named->timer);
    named->timer.data = named;
    named->work.data = named;
}

void named_files_watch(struct named_files *named, json_t *files)
{
    json_decref(named->files);
    named->files = json_object_size(files) > 0 ? json_incref(files) : NULL;
    named->difference_before = 0;
    if (named->files != NULL)
        uv_timer_start(&named->timer, on_timer, CHECK_MS, CHECK_MS);
    else
        uv_timer_stop(&named->timer);
}

void named_files_close(struct named_files *named)
{
    named_files_watch(named, NULL);
    uv_close((uv_handle_t *)&named->timer, NULL);
}
