#include "conflicts.h"

#include "base/table.h"
#include "http/json/publisher_judge.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define NO_STEP UINT_MAX

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

/* ---- Holders ---- */

static char *key_of(const json_t *row, enum holding what)
{
    return what == HOLDS_NAME ? definition_key_name(row) : definition_key_publisher(row);
}

/* Returns the key that the change gives to its publisher, or NULL for no name. */
static char *wanted_key(const struct change *change, enum holding what)
{
    const struct definition *entry = change->entry;
    if (what == HOLDS_NAME && entry->topic_name_key != NULL &&
        definition_is_named_in_topic(entry->shown))
        return strdup(entry->topic_name_key);
    return key_of(entry->state, what);
}

static bool keeps(const struct change *change, enum holding what)
{
    if (change->publisher == NULL)
        return false;
    char *wanted = wanted_key(change, what), *own = key_of(change->publisher, what);
    bool same = wanted != NULL && own != NULL && strcmp(wanted, own) == 0;
    free(wanted);
    free(own);
    return same;
}

static void find_holders(struct change *changes, size_t count, const json_t *publishers,
                         enum holding what)
{
    json_t *row, *index = json_object();
    size_t i;
    json_array_foreach(publishers, i, row)
    {
        char *key = key_of(row, what);
        json_object_set(index, key, row);
        free(key);
    }
    for (i = 0; i < count; i++) {
        char *key = wanted_key(&changes[i], what);
        changes[i].holders[what] = keeps(&changes[i], what) ? NULL : json_object_get(index, key);
        free(key);
    }
    json_decref(index);
}

/* ---- Refusals ---- */

static void refuse(struct change *change, enum holding what, const char *remedy)
{
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): a change without a step awaits one. */
    const json_t *holder = change->holders[what];
    struct encoder text = {0};
    if (change->refusal != NULL)
        return;
    if (what == HOLDS_NAME)
        encoder_print(&text, "the name %s belongs to publisher %u of the topic %s",
                      text_of(holder, "name"), definition_id(holder), text_of(holder, "topic"));
    else
        encoder_print(&text, "the target has already been taken by publisher %u",
                      definition_id(holder));
    if (what == HOLDS_TARGET && text_of(holder, "name")[0] != '\0')
        encoder_print(&text, " (%s)", text_of(holder, "name"));
    encoder_print(&text, "%s", remedy);
    change->refusal = strdup(encoder_text(&text));
    encoder_close(&text);
}

void conflicts_refuse_behind(struct change *change, enum holding what)
{
    refuse(change, what,
           ", whose own change is refused too. For a swap, first give one of them a temporary "
           "value");
}

const char *conflicts_advise_on_target(const struct definition *entry)
{
    return publisher_advise_on_taken_target(slice_text(text_of(entry->state, "path_template")));
}

static void refuse_target(struct change *change)
{
    const char *advice = conflicts_advise_on_target(change->entry);
    struct encoder remedy = {0};
    encoder_print(&remedy, ". %s",
                  advice != NULL ? advice
                                 : "Two publishers of one topic cannot share a target, so change "
                                   "the target of one of them, or delete one");
    refuse(change, HOLDS_TARGET, encoder_text(&remedy));
    encoder_close(&remedy);
}

static void check_holder(struct change *change, enum holding what, const struct table *by_id,
                         const json_t *pruned)
{
    const json_t *holder = change->holders[what];
    const struct change *own = table_get(by_id, definition_id(holder));
    if (holder == NULL || (own != NULL && !keeps(own, what)))
        return;
    char *key = definition_key_publisher(holder);
    if (what == HOLDS_TARGET)
        refuse_target(change);
    else if (json_object_get(pruned, key) != holder)
        refuse(change, what,
               ": rename or delete that publisher. You can also add --prune, which deletes that "
               "publisher and all other topics and publishers that are not in the file");
    else
        change->takes_pruned_name = true;
    free(key);
}

/* ---- Steps ---- */

/* Returns what the change still waits for in this step, or HOLDINGS. */
static enum holding awaited(const struct change *change, const struct table *by_id, unsigned step)
{
    enum holding what = 0;
    for (; what < HOLDINGS; what++) {
        const struct change *own = table_get(by_id, definition_id(change->holders[what]));
        if (own != NULL && own->step >= step)
            break;
    }
    return what;
}

/* Returns whether any change has got this step. */
static bool fill_step(struct change *changes, size_t count, const struct table *by_id,
                      unsigned step)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        if (changes[i].step == NO_STEP && changes[i].refusal == NULL &&
            awaited(&changes[i], by_id, step) == HOLDINGS) {
            changes[i].step = step;
            any = true;
        }
    }
    return any;
}

unsigned conflicts_resolve(struct change *changes, size_t count, const json_t *publishers,
                           const json_t *pruned, unsigned first_step)
{
    struct table by_id = {0};
    unsigned step = first_step;
    for (size_t i = 0; i < count; i++) {
        changes[i].step = NO_STEP;
        if (changes[i].publisher != NULL)
            table_set(&by_id, definition_id(changes[i].publisher), &changes[i]);
    }
    for (enum holding what = 0; what < HOLDINGS; what++) {
        find_holders(changes, count, publishers, what);
        for (size_t i = 0; i < count; i++)
            check_holder(&changes[i], what, &by_id, pruned);
    }
    while (fill_step(changes, count, &by_id, step))
        step++;
    for (size_t i = 0; i < count; i++)
        if (changes[i].step == NO_STEP && changes[i].refusal == NULL)
            conflicts_refuse_behind(&changes[i], awaited(&changes[i], &by_id, step));
    for (size_t i = 0; i < count; i++)
        if (changes[i].step == NO_STEP)
            changes[i].step = first_step;
    table_close(&by_id);
    return step;
}
