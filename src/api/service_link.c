/* The centre's side of links (storage/query/link_book.h). */
#include "service_internal.h"

#include "base/clock.h"
#include "storage/model/feature_level.h"

/* With fewer links, a sync for each request costs little. */
enum { MANY_LINKS = 32 };

/* ---- Requests of sites ---- */

static void propose_forget(struct service *service, const struct link_mark *mark)
{
    struct encoder *out = proposer_begin(service->parts.proposer);
    size_t begun = command_begin(out, COMMAND_LINK_FORGET, clock_wall_ms());
    link_key_encode(out, &mark->key);
    command_end(out, begun);
}

/* Answers through the read queue: done() must not run before the operation returns. */
static void answer_unstored(struct service *service, uint64_t ticket, bool behind)
{
    struct service_read *read = service_read_new(service, ticket, NULL);
    read->result.published.behind = behind;
    reads_return(service->parts.reads, &read->job);
}

static void on_taken(void *context, uint64_t ticket, int code, uint64_t index,
                     const struct command_result *result)
{
    if (code == 0 && result->code == ERR_STALE)
        service_answer(
            context, &(struct backend_result){.ticket = ticket,
                                              .code = ERR_BUSY,
                                              .detail = "another request of this link came first"});
    else
        service_on_published(context, ticket, code, index, result);
}

static void propose(struct service *service, uint64_t ticket, uint32_t topic_id,
                    const struct link_arrival *arrival, struct slice command)
{
    const struct link_key key = {topic_id, arrival->head.id_space, arrival->head.publisher_id};
    const struct link_book *book = catalog_links(service->parts.catalog);
    const struct link_mark *victim = link_book_victim(book, &key, arrival->site);
    struct proposer *proposer = service->parts.proposer;
    struct command proposed;
    if (victim != NULL) {
        propose_forget(service, victim);
        proposer_end(proposer, NULL, NULL, 0);
    }
    for (uint32_t i = 0; i < arrival->count; i++)
        service->published_bytes += arrival->lines[i].message.payload.length;
    leadership_release_due(service->parts.leadership, topic_id, clock_wall_ms());
    proposer_add(proposer, command, on_taken, service, ticket);
    if (book->count >= MANY_LINKS)
        proposer_let_wait(proposer);
    else if (proposer_can_grant_early(proposer, &proposed))
        leadership_grant_early(service->parts.leadership, &proposed, clock_wall_ms());
}

/* Returns whether the site's topic cannot be told from this one. All its lines would be skipped, as
 * messages that come back. */
static bool is_from_itself(const struct link_arrival *arrival, const struct id_spaces *spaces)
{
    uint64_t place = provenance_place(id_space_of(spaces, UINT64_MAX), arrival->topic);
    struct slice via = arrival->count == 0 ? slice_of(NULL, 0) : arrival->lines[0].provenance.via;
    return via.length > 0 && get_u64(via.data + via.length - sizeof place) == place;
}

void service_link_take(void *context, uint64_t ticket, const struct link_arrival *arrival)
{
    struct service *service = context;
    const struct catalog *catalog = service->parts.catalog;
    const struct cluster_identity *identity = catalog_identity(catalog);
    const struct topic *topic = catalog_topic_named(catalog, arrival->topic);
    struct encoder command = {0};
    const char *detail;
    int rc = service_publish_check(service, 0, &detail);
    if (rc == 0 && identity->level < FEATURE_LEVEL_LINKS) {
        rc = service_level_code(service);
        detail = FEATURE_LEVEL_NEEDED("A link", 5, "0.4.0");
    }
    if (rc == 0 && topic == NULL)
        rc = ERR_NOT_FOUND;
    if (rc == 0 && is_from_itself(arrival, &identity->id_spaces)) {
        rc = ERR_CONFLICT;
        detail = "The site is this cluster, or one has a copy of the other's data directory. Give "
                 "one of them an empty directory, or one that `postoffice restore` has made.";
    }
    bool stores = rc == 0 && !arrival->head.test &&
                  link_book_command(catalog_links(catalog), topic->id, arrival,
                                    &identity->id_spaces, clock_wall_ms(), &command);
    if (stores)
        rc = service_publish_check(service, command.length, &detail);
    service->refused += rc != 0 && rc != ERR_NOT_FOUND;
    if (rc != 0)
        service_refuse(service, ticket, rc, NULL, detail);
    else if (stores)
        propose(service, ticket, topic->id, arrival, encoder_slice(&command));
    else
        answer_unstored(service, ticket, !arrival->head.test);
    encoder_close(&command);
}

const struct link_mark *service_link_find(void *context, struct slice name,
                                          const struct link_head *head)
{
    const struct catalog *catalog = ((struct service *)context)->parts.catalog;
    const struct topic *topic = catalog_topic_named(catalog, name);
    return topic == NULL
               ? NULL
               : link_book_find(catalog_links(catalog),
                                &(struct link_key){topic->id, head->id_space, head->publisher_id});
}

/* ---- Lists ---- */

uint32_t service_links(void *context, struct arena *arena, const struct link_view **ret_links)
{
    return catalog_list_links(((struct service *)context)->parts.catalog, arena, ret_links);
}

static void on_forgotten(void *context, uint64_t ticket, int code, uint64_t index,
                         const struct command_result *result)
{
    (void)index;
    if (!service_failed(context, ticket, code, result, NULL))
        service_answer(context, &(struct backend_result){.ticket = ticket});
}

void service_link_forget(void *context, uint64_t ticket, struct slice name, struct slice site)
{
    struct service *service = context;
    const struct link_book *book = catalog_links(service->parts.catalog);
    const struct topic *topic = catalog_topic_named(service->parts.catalog, name);
    const struct link_mark *last = NULL;
    int rc = service_change_check(service);
    for (size_t i = 0; rc == 0 && topic != NULL && i < book->count; i++) {
        const struct link_mark *mark = book->marks[i];
        if (mark->key.topic_id != topic->id || !slice_equal(mark->site, site))
            continue;
        if (last != NULL) {
            propose_forget(service, last);
            proposer_end(service->parts.proposer, NULL, NULL, 0);
        }
        last = mark;
    }
    if (last == NULL) {
        service_refuse(service, ticket, rc != 0 ? rc : ERR_NOT_FOUND, NULL,
                       rc == 0 && topic != NULL ? "This site has no link to the topic." : NULL);
        return;
    }
    propose_forget(service, last);
    service_propose(service, on_forgotten, ticket);
}
