#include "storage/query/link_intake.h"

#include "storage/model/feature_level.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

/* ---- Whose mark ---- */

static bool has_name(struct link_range range, struct slice site)
{
    for (size_t i = 0; i < range.count; i++)
        if (slice_equal(range.marks[i]->site, site))
            return true;
    return false;
}

/* The first name gets the id space as it is, so that the marks of older versions go on. */
struct link_key link_intake_key(const struct link_book *book, uint32_t level, uint32_t topic_id,
                                const struct link_head *head, struct slice site)
{
    const struct link_key plain = {topic_id, head->id_space, head->publisher_id};
    const struct link_mark *mark = link_book_find(book, &plain);
    if (level < FEATURE_LEVEL_ORIGINS || (mark != NULL && slice_equal(mark->site, site)))
        return plain;
    struct link_key named = plain;
    named.id_space = XXH3_64bits_withSeed(site.data, site.length, head->id_space);
    if (mark != NULL || link_book_of_space(book, topic_id, named.id_space).count > 0)
        return named;
    struct link_range first = link_book_of_space(book, topic_id, plain.id_space);
    return first.count == 0 || has_name(first, site) ? plain : named;
}

static bool is_related(const struct link_mark *other, const struct link_head *head)
{
    return other->installation == head->id_space && other->site_topic_id == head->topic_id;
}

/* Returns the marks among which the relatives are. Most sites have none, and need no search. */
static struct link_range relatives_of(const struct link_book *book, const struct link_key *key,
                                      const struct link_head *head)
{
    bool is_alone = key->id_space == head->id_space &&
                    link_book_of_space(book, key->topic_id, key->id_space).count == 0;
    return is_alone ? (struct link_range){0} : link_book_of_topic(book, key->topic_id);
}

static void add_relatives(struct link_mark *mark, struct link_range relatives,
                          const struct link_head *head)
{
    for (size_t i = 0; i < relatives.count; i++)
        if (is_related(relatives.marks[i], head))
            link_past_add(&mark->before, link_mark_past(relatives.marks[i]));
}

static bool repeats_line_of(const struct link_arrival *arrival, const struct link_mark *mark)
{
    return arrival->count > 0 && arrival->lines[0].doubt &&
           link_mark_has(mark, arrival->lines[0].fingerprint);
}

/* Returns the mark that this link had under another name, or NULL. A copy of the site may be taken
 * for the link: that hides the other one until its next request. */
static const struct link_mark *former_name(struct link_range relatives,
                                           const struct link_arrival *arrival)
{
    const struct link_head *head = &arrival->head;
    const struct link_mark *only = NULL;
    size_t count = 0;
    for (size_t i = 0; i < relatives.count; i++) {
        const struct link_mark *other = relatives.marks[i];
        if (!is_related(other, head) || other->key.publisher_id != head->publisher_id ||
            other->replaced)
            continue;
        if ((head->acknowledged != 0 && head->acknowledged == other->reached) ||
            repeats_line_of(arrival, other))
            return other;
        only = other;
        count++;
    }
    if (count != 1)
        return NULL;
    bool follows = head->continues
                       ? only->reached > 0 && (head->again || head->next > only->reached)
                       : only->reached == 0 && head->has_met;
    return follows ? only : NULL;
}

/* A publisher that is made again stands where its siblings stand, and replays what they would. */
static void follow_siblings(struct link_mark *mark, struct link_range siblings)
{
    uint64_t contact_ms = 0;
    for (size_t i = 0; i < siblings.count; i++) {
        const struct link_mark *other = siblings.marks[i];
        if (other->site_topic_id != mark->site_topic_id)
            continue;
        if (other->reached > mark->reached) {
            mark->reached = other->reached;
            mark->published_ms = other->published_ms;
        }
        if (other->contact_ms < contact_ms)
            continue;
        contact_ms = other->contact_ms;
        mark->centre_space = other->centre_space;
        mark->lost_from = other->lost_from;
        mark->lost_upto = other->lost_upto;
    }
}

static uint64_t restored_ms(const struct link_centre *centre)
{
    return centre->spaces->count > 1 ? centre->restored_ms : 0;
}

/* Returns whether a request that seems to go on from this mark may be that of a copy, whose own mark
 * the backup lacks. A site is taken to report within a week. */
static bool may_hide_loss(const struct link_mark *former, const struct link_arrival *arrival,
                          const struct link_centre *centre)
{
    enum { WEEK_MS = 7 * 24 * 3600 * 1000 };
    return centre->spaces->count > 1 && !repeats_line_of(arrival, former) &&
           (centre->now_ms < centre->restored_ms + WEEK_MS ||
            former->centre_space != id_space_of(centre->spaces, UINT64_MAX));
}

/* Sets *ret_former to the mark whose place it takes, or NULL. */
static struct link_mark first_mark(const struct link_book *book, const struct link_key *key,
                                   const struct link_arrival *arrival,
                                   const struct link_centre *centre,
                                   const struct link_mark **ret_former)
{
    const struct link_head *head = &arrival->head;
    const struct link_range relatives = relatives_of(book, key, head);
    struct link_mark mark = {.installation = head->id_space,
                             .site_topic_id = head->topic_id,
                             .created_ms = centre->now_ms,
                             .is_whole = true};
    *ret_former = former_name(relatives, arrival);
    if (*ret_former != NULL)
        mark = **ret_former;
    else
        follow_siblings(&mark, link_book_of_space(book, key->topic_id, key->id_space));
    if (*ret_former != NULL && may_hide_loss(*ret_former, arrival, centre))
        mark.centre_space = mark.reached = mark.lost_from = mark.lost_upto = 0;
    mark.key = *key;
    mark.young = true;
    add_relatives(&mark, relatives, head);
    if (!head->continues) /* The lost centre may have had them by a forerunner. */
        mark.before.restored_ms = restored_ms(centre);
    return mark;
}

/* Returns what the siblings have brought. A restored centre does not know all of that. */
static struct link_past past_of_siblings(const struct link_book *book, const struct link_mark *mark,
                                         const struct link_centre *centre)
{
    const struct link_range range =
        link_book_of_space(book, mark->key.topic_id, mark->key.id_space);
    struct link_past past = {0};
    for (size_t i = 0; i < range.count; i++) {
        const struct link_mark *other = range.marks[i];
        if (other->site_topic_id != mark->site_topic_id ||
            other->key.publisher_id == mark->key.publisher_id)
            continue;
        struct link_past brought = link_mark_past(other);
        brought.restored_ms = other->contact_ms > mark->created_ms ? restored_ms(centre) : 0;
        link_past_add(&past, brought);
    }
    return past;
}

/* An older mark does not know the times of what it has got. */
static void set_format(struct link_mark *mark, uint32_t level)
{
    if (level >= FEATURE_LEVEL_ORIGINS && mark->published_ms == UINT64_MAX) {
        mark->before = link_mark_past(mark);
        mark->published_ms = 0;
    }
    mark->is_whole = level >= FEATURE_LEVEL_ORIGINS;
}

/* ---- Commands ---- */

static void encode_line(struct encoder *out, const struct link_mark *mark,
                        const struct link_line *line, bool is_marked, uint64_t log_ms,
                        struct encoder scratch[2])
{
    struct message message = line->message;
    struct provenance provenance = line->provenance;
    scratch[0].length = scratch[1].length = 0;
    encoder_bytes(&scratch[0], mark->site);
    if (provenance.origin.length > 0)
        encoder_u8(&scratch[0], '/');
    encoder_bytes(&scratch[0], provenance.origin);
    provenance.origin = encoder_slice(&scratch[0]);
    provenance.maybe_duplicate = is_marked;
    provenance_encode(&scratch[1], &provenance);
    message.provenance = encoder_slice(&scratch[1]);
    message.topic_id = mark->key.topic_id;
    /* It was due at the site. If it waited for this clock, too, it would lose its place. */
    if (message.schedule_ms > log_ms)
        message.schedule_ms = log_ms;
    message_encode(out, &message);
}

static void encode_command(struct encoder *out, const struct link_mark *mark,
                           const struct link_arrival *arrival, const enum link_verdict *verdicts,
                           const struct link_centre *centre)
{
    struct encoder scratch[2] = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < arrival->count; i++)
        count += verdicts[i] != LINK_SKIP;
    link_mark_encode(&scratch[0], mark);
    size_t begun =
        command_messages_begin_linked(out, centre->now_ms, encoder_slice(&scratch[0]), count);
    for (uint32_t i = 0; i < arrival->count; i++)
        if (verdicts[i] != LINK_SKIP)
            encode_line(out, mark, &arrival->lines[i], verdicts[i] == LINK_STORE_MARKED,
                        centre->log_ms, scratch);
    command_end(out, begun);
    encoder_close(&scratch[0]);
    encoder_close(&scratch[1]);
}

static void encode_replaced(struct encoder *out, struct link_mark former,
                            const struct link_centre *centre)
{
    set_format(&former, centre->level);
    former.replaced = true;
    former.revision++;
    encode_command(out, &former, &(struct link_arrival){0}, NULL, centre);
}

/* It is stored before its messages: their topic may have no room for them. */
static void encode_successor(struct encoder *out, struct link_mark mark, struct slice site,
                             const struct link_centre *centre)
{
    mark.site = site;
    mark.contact_ms = centre->now_ms;
    encode_command(out, &mark, &(struct link_arrival){0}, NULL, centre);
}

static bool has_room(const struct link_book *book, struct slice site, uint32_t level)
{
    size_t own = 0;
    if (book->count >= feature_level_links_max(level))
        return false;
    if (book->count >= BOUND_LINKS - BOUND_LINKS_RESERVED)
        for (size_t i = 0; i < book->count; i++)
            own += slice_equal(book->marks[i]->site, site);
    return own < BOUND_LINKS_RESERVED;
}

int link_intake(const struct link_book *book, const struct link_key *key,
                const struct link_arrival *arrival, const struct link_centre *centre,
                struct encoder *out)
{
    const struct link_mark *known = link_book_find(book, key);
    const struct link_mark *former = NULL;
    const struct link_mark *spare = NULL;
    if (known == NULL && !has_room(book, arrival->site, centre->level) &&
        (spare = link_book_spare(book, centre->now_ms)) == NULL)
        return ERR_NO_SPACE;
    struct link_mark mark =
        known != NULL ? *known : first_mark(book, key, arrival, centre, &former);
    if (mark.replaced)
        add_relatives(&mark, link_book_of_topic(book, key->topic_id), &arrival->head);
    mark.replaced = false;
    set_format(&mark, centre->level);
    const struct link_mark unjudged = mark;
    enum link_verdict verdicts[BOUND_OPEN_POSITIONS];
    struct encoder prints = {0};
    assert(arrival->count <= BOUND_OPEN_POSITIONS);
    bool is_taken = link_judge(&mark, arrival, centre, past_of_siblings(book, &mark, centre),
                               &prints, verdicts);
    if (is_taken && former != NULL)
        encode_replaced(out, *former, centre);
    if (is_taken && spare != NULL)
        command_link_forget_encode(out, centre->now_ms, &spare->key);
    if (is_taken && former != NULL)
        encode_successor(out, unjudged, arrival->site, centre);
    if (is_taken)
        encode_command(out, &mark, arrival, verdicts, centre);
    encoder_close(&prints);
    return is_taken ? 0 : ERR_STALE;
}

/* ---- Turns ---- */

struct link_turn {
    struct link_key key;
    uint64_t installation;
    uint32_t site_topic_id;
    uint64_t number;
};

bool link_turns_begin(struct link_turns *turns, const struct link_book *book,
                      const struct link_key *key, const struct link_head *head, uint64_t number)
{
    bool is_new = link_book_find(book, key) == NULL;
    for (size_t i = 0; i < turns->count; i++) {
        const struct link_turn *other = &turns->all[i];
        if (other->installation != head->id_space || other->site_topic_id != head->topic_id ||
            other->key.topic_id != key->topic_id)
            continue;
        if (is_new ||
            (other->key.id_space == key->id_space && other->key.publisher_id != key->publisher_id))
            return false;
    }
    turns->all = memory_grow(turns->all, &turns->capacity, turns->count, sizeof *turns->all);
    turns->all[turns->count++] = (struct link_turn){*key, head->id_space, head->topic_id, number};
    return true;
}

void link_turns_end(struct link_turns *turns, uint64_t number)
{
    for (size_t i = 0; i < turns->count; i++) {
        if (turns->all[i].number == number) {
            turns->all[i] = turns->all[--turns->count];
            return;
        }
    }
}

void link_turns_close(struct link_turns *turns)
{
    free(turns->all);
    *turns = (struct link_turns){0};
}
