/* How often idle links beat. A beat costs a connection, and lines are metered, so all links together
 * beat at most one and a half times as often as one alone would.
 *
 * Among the links to one centre, one *leads*. All leading links together beat as often as a
 * single link would, so a centre soon notices that a site has died. The other links
 * together beat half as often, and at once when their leader has news. Each link tells the
 * centre its own interval, so this also works with an older centre. */
#include "scheduler_internal.h"

#include "base/memory.h"

#include <stdlib.h>
#include <xxhash.h>

/* Returns a hash that identifies the link's centre. It includes the token, because the
 * centre takes each token for a separate site. */
static uint64_t centre_of(const struct publisher_options *options)
{
    struct slice url = options->target;
    while (url.length > 0 && url.data[url.length - 1] != '/')
        url.length--;
    return XXH3_64bits_withSeed(options->bearer_token.data, options->bearer_token.length,
                                XXH3_64bits(url.data, url.length));
}

void scheduler_note_link(struct scheduler *scheduler, struct delivery_publisher *publisher,
                         bool is_gone)
{
    bool beats = !is_gone && !publisher->paused && pipeline_shares_beats(publisher->pipeline);
    scheduler->beating_changed |= beats || publisher->beats;
    if (publisher->beats)
        LIST_REMOVE(publisher, beating);
    publisher->beats = beats;
    publisher->leads = false;
    if (!beats)
        return;
    publisher->centre = centre_of(pipeline_options(publisher->pipeline));
    LIST_INSERT_HEAD(&scheduler->beating, publisher, beating);
}

/* Returns the link's rank; the lowest leads. Links that the centre does not refuse come
 * first, then those that would beat most often, and then the oldest. */
static uint64_t rank_of(const struct delivery_publisher *link)
{
    return (uint64_t)link->is_refused << 63 |
           (uint64_t)pipeline_options(link->pipeline)->retry_seconds_max << 32 |
           pipeline_id(link->pipeline);
}

static int compare_links(const void *one, const void *other)
{
    const struct delivery_publisher *a = *(struct delivery_publisher *const *)one;
    const struct delivery_publisher *b = *(struct delivery_publisher *const *)other;
    if (a->centre != b->centre)
        return a->centre < b->centre ? -1 : 1;
    return (rank_of(a) > rank_of(b)) - (rank_of(a) < rank_of(b));
}

void scheduler_share_beats(struct scheduler *scheduler)
{
    struct delivery_publisher **links = NULL;
    struct delivery_publisher *link;
    size_t capacity = 0;
    uint32_t count = 0;
    uint32_t leaders = 0;
    if (!scheduler->beating_changed)
        return;
    scheduler->beating_changed = false;
    LIST_FOREACH(link, &scheduler->beating, beating)
    {
        links = memory_grow(links, &capacity, count, sizeof(void *));
        links[count++] = link;
    }
    if (count > 1)
        qsort(links, count, sizeof(void *), compare_links);
    for (uint32_t i = 0; i < count; i++) {
        links[i]->leads = i == 0 || links[i - 1]->centre != links[i]->centre;
        leaders += links[i]->leads;
    }
    for (uint32_t i = 0; i < count; i++)
        if (pipeline_share_beats(links[i]->pipeline,
                                 links[i]->leads ? leaders : 2 * (count - leaders)))
            scheduler_queue_step(scheduler, links[i]);
    free(links);
}

void scheduler_tell_links(struct scheduler *scheduler, struct delivery_publisher *teller,
                          enum link_news news)
{
    struct delivery_publisher *link;
    if (teller->beats && teller->is_refused != pipeline_link_is_refused(teller->pipeline)) {
        teller->is_refused = !teller->is_refused;
        scheduler->beating_changed = true;
    }
    if (news == NEWS_NONE || !teller->leads)
        return;
    LIST_FOREACH(link, &scheduler->beating, beating)
    {
        if (link == teller || link->centre != teller->centre)
            continue;
        pipeline_rouse(link->pipeline, news);
        scheduler_queue_step(scheduler, link);
    }
}
