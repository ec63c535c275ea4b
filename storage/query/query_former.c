#include "storage/query/query_former.h"

#include "storage/query/view.h"
#include "storage/tables/former.h"

/* Publishers also know the targets that they had before FEATURE_LEVEL_FORMER. */
static int append_own(struct view *view, const struct topic *topic, struct encoder *out,
                      struct error *error)
{
    struct arena arena = {0};
    uint32_t *ids, count;
    int rc = view_topic_publishers(view, topic->id, 0, topic->publishers + 1, &arena, &ids, &count,
                                   error);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct arena scratch = {0};
        struct publisher publisher;
        rc = view_publisher(view, ids[i], &scratch, &publisher, error);
        if (rc == 0)
            former_publishers_append_targets(out, ids[i], publisher.options.type,
                                             publisher.former_targets);
        arena_close(&scratch);
    }
    arena_close(&arena);
    return rc;
}

int query_former_publishers(struct view *view, uint32_t topic_id, struct arena *arena,
                            struct slice *ret_list, struct error *error)
{
    struct encoder out = {0};
    struct former_publisher entry;
    struct topic topic;
    struct slice list;
    int rc = query_topic(view, topic_id, arena, &topic, error);
    if (rc == 0)
        rc = append_own(view, &topic, &out, error);
    if (rc == 0)
        rc = former_get(&view->transaction, topic_id, &list, error);
    while (rc == 0 && former_publishers_next(&list, &entry) == 0)
        if (entry.end == 0 || (topic.first_position != 0 && topic.first_position < entry.end))
            former_publishers_append(&out, entry);
    *ret_list = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return rc;
}
