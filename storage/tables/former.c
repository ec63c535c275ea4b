#include "storage/tables/former.h"

#include "storage/tables/log_walk.h"

int former_get(struct transaction *transaction, uint32_t topic_id, struct slice *ret_list,
               struct error *error)
{
    struct key key = key_of_u32(topic_id);
    int rc = record_get(transaction, DATABASE_FORMER, key_slice(&key), ret_list, error);
    if (rc != 0)
        *ret_list = slice_of(NULL, 0);
    return rc == ERR_NOT_FOUND || record_is_lost(transaction, rc) ? 0 : rc;
}

/* Counts the stored messages in [from, end). It reads only their positions. */
static int count_between(struct transaction *transaction, uint32_t topic_id, uint64_t from,
                         uint64_t end, uint64_t *ret_count, struct error *error)
{
    struct log_walk walk = {0};
    struct log_pair pair;
    *ret_count = 0;
    int rc = log_walk_open(transaction, topic_id, from, &walk, error);
    while (rc == 0 && (rc = log_walk_next(&walk, &pair, error)) == 0 && pair.position < end)
        ++*ret_count;
    log_walk_close(&walk);
    return rc == ERR_END ? 0 : rc;
}

int former_find_end(struct transaction *transaction, uint32_t topic_id,
                    const struct topic_row *topic, uint32_t publisher_id, uint64_t *ret_end,
                    uint64_t *ret_later, struct error *error)
{
    struct slice list;
    struct former_publisher entry;
    uint64_t earlier;
    *ret_end = 0;
    int rc = former_get(transaction, topic_id, &list, error);
    while (former_publishers_next(&list, &entry) == 0)
        if (entry.id == publisher_id)
            *ret_end = entry.end;
    if (rc != 0 || *ret_end == 0)
        return rc;
    /* Retention and erasing leave gaps, so the shorter side is counted. */
    if (2 * *ret_end > topic->first_position + topic->last_position)
        return count_between(transaction, topic_id, *ret_end, UINT64_MAX, ret_later, error);
    rc = count_between(transaction, topic_id, 0, *ret_end, &earlier, error);
    *ret_later = topic->messages - topic->gone - earlier;
    return rc;
}
