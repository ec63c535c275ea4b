#include "storage/apply/seal_ids.h"

#include "storage/apply/apply.h"

static void add(struct seal_ids *ids, uint64_t id)
{
    for (uint32_t i = 0; i < ids->count; i++)
        if (ids->all[i] == id)
            return;
    if (id != 0 && ids->count < BOUND_SEAL_FILE_KEYS)
        ids->all[ids->count++] = id;
}

static void add_topic(struct seal_ids *ids, const struct topic_row *row)
{
    struct topic_options options;
    if (topic_options_decode(row->options, &options) == 0)
        add(ids, options.sealed_by);
}

void seal_ids_add_record(struct seal_ids *ids, enum database database, struct slice key,
                         struct slice content)
{
    struct global_row global;
    struct topic_row topic;
    struct publisher_row publisher;
    if (database == DATABASE_GLOBAL && slice_is(key, GLOBAL_KEY) &&
        global_row_decode(content, &global) == 0)
        add(ids, global.seal_key);
    else if (database == DATABASE_TOPIC && topic_row_decode(content, &topic) == 0)
        add_topic(ids, &topic);
    else if (database == DATABASE_PUBLISHER && publisher_row_decode(content, &publisher) == 0)
        add(ids, publisher.options.sealed_by);
}

void seal_ids_add_store(struct seal_ids *ids, struct store *store)
{
    struct publisher_row row;
    struct error ignored;
    add(ids, store->global.seal_key);
    for (uint32_t id = 1; id < store->global.next_topic_id; id++)
        if (machine_topic(store, id) != NULL)
            add_topic(ids, &machine_topic(store, id)->row);
    if (machine_begin(store, &ignored) != 0)
        return;
    for (uint32_t id = 0; machine_next_publisher(store, 0, &id) != NULL;)
        if (publisher_row_get(store, id, &row, &ignored) == 0)
            add(ids, row.options.sealed_by);
}
