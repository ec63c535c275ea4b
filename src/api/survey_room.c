/* The troubles of disks and of the store's limit. They judge by the room for further messages, as
 * admission does, and name what takes that room. Their commands only look. */
#include "survey.h"

#include "storage/model/target_host.h"

enum { HOLDER_SHARE = 100 }; /* A publisher with less than one part in so many is not named. */

void survey_find_holder(struct survey *survey)
{
    struct trouble_list *list = survey->list;
    struct store_holder *holder = &list->holder;
    const struct catalog_publisher *known =
        catalog_publisher(survey->service->parts.catalog, holder->publisher_id);
    if (known == NULL || holder->bytes < survey->topic_bytes / HOLDER_SHARE) {
        *holder = (struct store_holder){0};
        return;
    }
    holder->topic = (const char *)arena_copy(list->arena, known->publisher.topic).data;
    holder->host = (const char *)target_host(known->publisher.options.target, list->arena).data;
}

static const char *describe_sizes(struct survey *survey, const struct backend_member *member)
{
    struct trouble_list *list = survey->list;
    const char *before = "; the largest topics:";
    const char *sizes = troubles_print(list, "The store takes %s of the disk's %s",
                                       troubles_size(list, member->store_bytes),
                                       troubles_size(list, member->disk_total_bytes));
    for (unsigned i = 0; i < SURVEY_LARGEST; i++) {
        const struct topic *topic =
            catalog_topic(survey->service->parts.catalog, survey->largest[i].id);
        if (topic == NULL)
            continue;
        sizes = troubles_print(
            list, "%s%s %.*s (%s)", sizes, before, (int)topic->options.name.length,
            (const char *)topic->options.name.data, troubles_size(list, survey->largest[i].bytes));
        before = ",";
    }
    return sizes;
}

static void add(struct survey *survey, enum trouble_kind kind, const struct backend_member *member,
                bool by_disk, const char *text)
{
    struct trouble_list *list = survey->list;
    const struct store_holder *holder = &list->holder;
    struct trouble_entry *entry = troubles_add(list, kind);
    if (entry == NULL)
        return;
    entry->node_id = kind == TROUBLE_DISK_LOW ? member->id : 0;
    entry->text = troubles_print(list, "%s %s.", text, describe_sizes(survey, member));
    entry->advice =
        by_disk
            ? troubles_print(
                  list, "Free or enlarge the disk, or lower --min-free-bytes, which keeps %s free.",
                  troubles_size(list, member->disk_reserve_bytes))
            : "Raise --max-store-bytes.";
    if (holder->publisher_id != 0) {
        entry->text = troubles_print(list, "%s Publisher %u of %s holds about %s for %s.",
                                     entry->text, holder->publisher_id, holder->topic,
                                     troubles_size(list, holder->bytes), holder->host);
        entry->advice = troubles_print(
            list,
            "%s Retention frees what that publisher holds only once it is delivered or discarded.",
            entry->advice);
        entry->command = troubles_print(list, "postoffice publisher show %u", holder->publisher_id);
    } else if (survey->topic_bytes > 0) {
        entry->advice = troubles_print(
            list, "%s Settled messages stay until their topic's retention is over.", entry->advice);
        entry->command = "postoffice topic list";
    }
}

static uint64_t store_room(struct survey *survey)
{
    return watermarks_store_room(service_statistics(survey->service),
                                 &survey->service->parts.watermarks);
}

void survey_add_no_room(struct survey *survey, const struct backend_member *own, const char *reason)
{
    add(survey, TROUBLE_DISK_FULL, own, own->disk_full || store_room(survey) > 0,
        troubles_print(survey->list, "Messages are refused: %s. Deliveries go on.", reason));
}

void survey_check_room(struct survey *survey, const struct backend_member *member)
{
    struct trouble_list *list = survey->list;
    uint64_t room = member->disk_room_bytes;
    if (member->disk_full)
        add(survey, TROUBLE_DISK_LOW, member, true,
            troubles_print(list,
                           "Its disk is full: %s are free. Messages are accepted only while a "
                           "majority has room.",
                           troubles_size(list, member->disk_free_bytes)));
    else if (member->store_low && store_room(survey) < room)
        add(survey, TROUBLE_DISK_LOW, member, false,
            troubles_print(list,
                           "Its store is near --max-store-bytes: there is room for about %s of "
                           "further messages.",
                           troubles_size(list, store_room(survey))));
    else if (member->disk_low)
        add(survey, TROUBLE_DISK_LOW, member, true,
            troubles_print(
                list, "Its disk is nearly full: there is room for about %s of further messages.",
                troubles_size(list, room)));
}
