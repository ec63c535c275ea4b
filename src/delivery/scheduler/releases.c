#include "releases.h"

#include "base/list.h"
#include "base/memory.h"

#include <stdlib.h>

struct release {
    struct timer timer;
    uint32_t topic_id;
    bool busy;             /* A release, or the read after it, is in flight. */
    uint64_t scheduled_ms; /* First message scheduled since; 0: none. */
};

static struct release *get_or_make(struct releases *releases, uint32_t topic_id)
{
    struct release *release = table_get(&releases->topics, topic_id);
    if (release == NULL) {
        release = memory_new_zeroed(1, sizeof *release);
        release->topic_id = topic_id;
        table_set(&releases->topics, topic_id, release);
    }
    return release;
}

void releases_scheduled(struct releases *releases, uint32_t topic_id, uint64_t due_ms)
{
    struct release *release = get_or_make(releases, topic_id);
    if (release->busy) {
        if (release->scheduled_ms == 0 || due_ms < release->scheduled_ms)
            release->scheduled_ms = due_ms;
    } else if (!timer_is_set(&release->timer) || due_ms < release->timer.at_ms) {
        timer_heap_set(&releases->timers, &release->timer, due_ms);
    }
}

uint32_t releases_take(struct releases *releases, uint64_t now_ms)
{
    struct timer *timer = timer_heap_take(&releases->timers, now_ms);
    if (timer == NULL)
        return 0;
    struct release *release = container_of(timer, struct release, timer);
    release->busy = true;
    release->scheduled_ms = 0;
    return release->topic_id;
}

/* The read may or may not include messages that were scheduled meanwhile: the earlier time
 * counts. */
void releases_known(struct releases *releases, uint32_t topic_id, uint64_t due_ms)
{
    struct release *release = table_get(&releases->topics, topic_id);
    if (release == NULL || !release->busy)
        return;
    release->busy = false;
    if (due_ms != 0)
        releases_scheduled(releases, topic_id, due_ms);
    if (release->scheduled_ms != 0)
        releases_scheduled(releases, topic_id, release->scheduled_ms);
}

bool releases_may_be_due(const struct releases *releases, uint32_t topic_id, uint64_t now_ms)
{
    const struct release *release = table_get(&releases->topics, topic_id);
    return release != NULL &&
           (release->busy || (timer_is_set(&release->timer) && release->timer.at_ms <= now_ms));
}

void releases_forget(struct releases *releases, uint32_t topic_id)
{
    struct release *release = table_get(&releases->topics, topic_id);
    if (release == NULL)
        return;
    timer_heap_set(&releases->timers, &release->timer, 0);
    table_set(&releases->topics, topic_id, NULL);
    free(release);
}

uint64_t releases_first_ms(const struct releases *releases)
{
    return timer_heap_first_ms(&releases->timers);
}

void releases_close(struct releases *releases)
{
    struct release *release;
    for (uint32_t id = 0; (release = table_next(&releases->topics, &id)) != NULL;)
        free(release);
    table_close(&releases->topics);
    timer_heap_close(&releases->timers);
}
