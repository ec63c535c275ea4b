/* Chooses the query's most selective term, and adds its streams. The number of a term's messages is
 * estimated from how far back its newest ones reach, compared with its oldest one. Those that
 * are not indexed yet are counted among the recent terms.
 *
 * A field helps only in topics that index it. In other topics all messages are candidates, and the
 * estimate counts them. */
#include "search_internal.h"

#include "storage/query/term_walk.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

/* An estimate reads at most so many ids. */
enum { ESTIMATE_IDS = 1024 };

static const struct slice none = {0};

/* ---- Topics ---- */

/* The scope's topics that index a term, and the others. Both are ascending. */
struct split_scope {
    struct search_scope indexed;
    struct search_scope others;
};

static int id_order(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a;
    uint32_t right = *(const uint32_t *)b;
    return left < right ? -1 : left > right;
}

static int split_scope(struct search *search, const struct search_scope *scope,
                       const struct search_choice *choice, struct split_scope *ret,
                       struct error *error)
{
    uint32_t *topics = arena_take(&search->arena, (scope->count + 1) * sizeof *topics);
    uint32_t indexed = 0;
    uint32_t others = 0;
    for (uint32_t i = 0; i < scope->count; i++) {
        bool has = true;
        int rc = choice->pointer.length == 0 ? 0
                                             : index_has_field(search->index, scope->topics[i],
                                                               choice->pointer, &has, error);
        if (rc != 0)
            return rc;
        topics[has ? indexed++ : scope->count - ++others] = scope->topics[i];
    }
    qsort(topics, indexed, sizeof *topics, id_order);
    qsort(topics + indexed, others, sizeof *topics, id_order);
    *ret = (struct split_scope){{.topics = topics, .count = indexed},
                                {.topics = topics + indexed, .count = others}};
    return 0;
}

/* Adds a stream for the small parts, and one for the large ones. `range` has floor and ceiling. */
static int add_levels(struct search *search, struct streams *streams, struct stream range,
                      struct search_scope scope, uint32_t hash, uint64_t from, struct error *error)
{
    struct index_view *index = search->index;
    int rc = 0;
    range.kind = STREAM_PARTS;
    for (size_t i = 0;
         rc == 0 && scope.count > 0 && i < sizeof index->levels / sizeof *index->levels; i++) {
        range.walk = arena_take(&search->arena, sizeof *range.walk);
        *range.walk = (struct term_walk){.level = index->levels[i],
                                         .hash = hash,
                                         .topics = scope.topics,
                                         .topic_count = scope.count};
        rc = streams_add(streams, &index->transaction, &search->arena, &range, INDEX_TERM, from,
                         error);
    }
    return rc;
}

/* ---- Estimating ---- */

static int estimate_term(struct search *search, struct search_scope scope,
                         struct search_choice *choice, struct error *error)
{
    struct streams streams = {0};
    struct streams oldest = {.rising = true};
    uint64_t upto = search->index->upto;
    const struct stream all = {.ceiling = upto};
    uint32_t count = 0;
    int rc = add_levels(search, &streams, all, scope, choice->hash, UINT64_MAX, error);
    for (; rc == 0 && streams_top(&streams) != NULL && count < ESTIMATE_IDS; count++)
        rc = streams_step(&streams, error);
    const struct stream *next = streams_top(&streams);
    if (rc == 0 && next != NULL)
        rc = add_levels(search, &oldest, all, scope, choice->hash, 0, error);
    const struct stream *first = streams_top(&oldest);
    choice->estimate = count;
    if (rc == 0 && next != NULL && first != NULL)
        choice->estimate *= (double)(upto - first->number + 1) / (double)(upto - next->number);
    streams_close(&oldest);
    streams_close(&streams);
    return rc;
}

static int estimate(struct search *search, const struct search_scope *scope,
                    struct search_choice *choice, struct error *error)
{
    struct split_scope split = {0};
    int rc = split_scope(search, scope, choice, &split, error);
    if (rc == 0)
        rc = estimate_term(search, split.indexed, choice, error);
    for (uint32_t i = 0; rc == 0 && i < split.others.count; i++) {
        struct arena scratch = {0};
        struct topic topic;
        rc = view_topic(search->view, split.others.topics[i], &scratch, &topic, error);
        if (rc == 0)
            choice->estimate += (double)(topic.messages - topic.gone + topic.scheduled);
        arena_close(&scratch);
    }
    return rc;
}

int search_find_recent(struct search *search, const struct search_scope *scope,
                       struct search_choice *choice, struct error *error)
{
    struct global_row global;
    int rc = record_get_global(&search->view->transaction, &global, error);
    if (rc != 0)
        return rc;
    const struct recent_query query = {.hash = choice->hash,
                                       .topics = scope->topics,
                                       .topic_count = scope->count,
                                       .after_id =
                                           MAX(search->first_id, search->index->upto + 1) - 1,
                                       .last_id = global.next_message_id - 1};
    choice->recent = recent_terms_find(search->view->recent_terms, &query, &search->arena);
    choice->estimate += (double)choice->recent.count;
    return 0;
}

static int consider(struct search *search, const struct search_scope *scope,
                    struct search_choice candidate, struct search_choice *best, struct error *error)
{
    const struct message_query *query = search->query;
    bool alone = isinf(best->estimate) && query->term_count + (query->key.length > 0) == 1;
    int rc = alone ? 0 : estimate(search, scope, &candidate, error);
    if (rc == 0 && candidate.pointer.length == 0)
        rc = search_find_recent(search, scope, &candidate, error);
    candidate.found = true;
    if (rc == 0 && candidate.estimate < best->estimate)
        *best = candidate;
    return rc;
}

int search_choose_term(struct search *search, const struct search_scope *scope,
                       struct search_choice *choice, struct error *error)
{
    const struct message_query *query = search->query;
    int rc = 0;
    if (query->key.length > 0)
        rc = consider(search, scope,
                      (struct search_choice){.hash = term_hash(SEARCH_KEY, none, query->key)},
                      choice, error);
    for (uint32_t i = 0; rc == 0 && i < query->term_count; i++) {
        const struct search_term *term = &query->terms[i];
        struct search_choice candidate = {.hash = term_hash(term->kind, term->name, term->value)};
        if (term->kind == SEARCH_FIELD)
            candidate.pointer = term->name;
        rc = consider(search, scope, candidate, choice, error);
    }
    return rc;
}

/* ---- Adding streams ---- */

static int add_term(struct search *search, struct search_scope scope, uint32_t hash,
                    struct error *error)
{
    const struct stream range = {.floor = search->first_id,
                                 .ceiling = MIN(search->last_id, search->index->upto)};
    return add_levels(search, &search->streams, range, scope, hash, search_from(search->query),
                      error);
}

int search_add_later(struct search *search, const uint32_t *topics, uint32_t count,
                     struct error *error)
{
    return add_term(search, (struct search_scope){.topics = topics, .count = count},
                    term_hash(SEARCH_LATER, none, none), error);
}

int search_add_choice(struct search *search, const struct search_scope *scope,
                      const struct search_choice *choice, struct error *error)
{
    struct split_scope split = {0};
    int rc = split_scope(search, scope, choice, &split, error);
    if (rc == 0)
        rc = add_term(search, split.indexed, choice->hash, error);
    for (uint32_t i = 0; rc == 0 && i < split.others.count; i++)
        rc = search_add(search, STREAM_LOG, DATABASE_LOG, key_of_u32(split.others.topics[i]), 0,
                        search->index->upto, error);
    return rc == 0 ? search_add_later(search, split.others.topics, split.others.count, error) : rc;
}
