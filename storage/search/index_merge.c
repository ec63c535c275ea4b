/* Merges the small parts of a range of ids into a large one, once the range is indexed. Each row is
 * moved within one transaction, and searches read the parts of both sizes, so the merge can stop
 * anywhere and keeps no state. The rows are moved in key order, to the end of the database. */
#include "index_internal.h"

#include <assert.h>

enum { SOURCES_MAX = 32 };

struct merge {
    struct index *index;
    struct cursor cursor;
    uint64_t target;
    struct term_row heads[SOURCES_MAX]; /* The first row of each small part. */
    uint32_t count;
};

/* Finds the oldest small parts, unless their large part is still incomplete. */
static int find_heads(struct merge *merge, uint64_t upto, struct error *error)
{
    struct term_level large = merge->index->large;
    struct term_row row = {0};
    int rc;
    while ((rc = term_row_seek(&merge->cursor, &row, error)) == 0 && row.part < large.first_part) {
        uint64_t target = term_part(large, row.first_id);
        if (target >= term_part(large, upto + 1) || (merge->count > 0 && target != merge->target))
            break;
        assert(merge->count < SOURCES_MAX);
        merge->target = target;
        merge->heads[merge->count++] = row;
        row = (struct term_row){.part = row.part + 1};
    }
    return rc == ERR_END ? 0 : rc;
}

static bool precedes(const struct term_row *a, const struct term_row *b)
{
    if (a->hash != b->hash)
        return a->hash < b->hash;
    return a->topic_id != b->topic_id ? a->topic_id < b->topic_id : a->first_id < b->first_id;
}

/* Moves the head's run to the index's scratch, and advances the head. */
static int take_head(struct merge *merge, struct term_row *head, struct error *error)
{
    uint64_t part = head->part;
    int rc = term_row_seek(&merge->cursor, head, error);
    if (rc != 0)
        return rc;
    merge->index->scratch.length = 0;
    encoder_bytes(&merge->index->scratch, merge->cursor.content);
    rc = cursor_delete(&merge->cursor, error);
    if (rc == 0)
        rc = cursor_next(&merge->cursor, error);
    if (rc == 0)
        rc = term_row_read(&merge->cursor, head, error);
    if (rc == ERR_END || head->part != part)
        *head = merge->heads[--merge->count];
    return rc == ERR_END ? 0 : rc;
}

static int move_row(struct merge *merge, struct error *error)
{
    struct transaction *transaction = merge->cursor.transaction;
    const struct encoder *run = &merge->index->scratch;
    struct term_row *head = merge->heads;
    for (uint32_t i = 1; i < merge->count; i++)
        if (precedes(&merge->heads[i], head))
            head = &merge->heads[i];
    struct key key =
        term_key((struct term_row){merge->target, head->hash, head->topic_id, head->first_id});
    uint8_t *content = NULL;
    int rc = take_head(merge, head, error);
    if (rc == 0)
        rc = record_reserve(transaction, INDEX_TERM, key_slice(&key), run->length, true, &content,
                            error);
    if (rc != 0)
        return rc;
    memcpy(content, run->data, run->length);
    record_seal(transaction, INDEX_TERM, key_slice(&key), content, run->length);
    return 0;
}

int index_merge(struct index *index, struct transaction *transaction, uint64_t upto, uint64_t rows,
                struct error *error)
{
    struct merge merge = {.index = index};
    int rc = cursor_open(transaction, INDEX_TERM, &merge.cursor, error);
    for (; rc == 0 && rows > 0; rows--) {
        if (merge.count == 0)
            rc = find_heads(&merge, upto, error);
        if (rc != 0 || merge.count == 0)
            break;
        rc = move_row(&merge, error);
    }
    cursor_close(&merge.cursor);
    return rc;
}
