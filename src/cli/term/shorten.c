#include "shorten.h"

#include "base/memory.h"
#include "base/slice_parse.h"
#include "terminal.h"

#include <stdlib.h>
#include <xxhash.h>

static const char mark[] = "…";

/* Drops at least this many columns. A wide character is dropped whole. */
static struct slice without_columns(struct slice text, size_t columns)
{
    struct slice dropped = terminal_truncate(text, columns);
    if (terminal_text_width(dropped) < columns)
        dropped = terminal_truncate(text, columns + 1);
    return slice_of(text.data + dropped.length, text.length - dropped.length);
}

void shorten_add(struct encoder *out, struct slice text, const struct shortening *how, size_t width)
{
    size_t columns = terminal_text_width(text);
    if (columns <= width) {
        encoder_bytes(out, text);
        return;
    }
    if (how->skip > 0) {
        encoder_bytes(out, slice_text(mark));
        text = without_columns(text, how->skip);
        columns = terminal_text_width(text);
        if (columns < width) {
            encoder_bytes(out, text);
            return;
        }
    }
    encoder_bytes(out, terminal_truncate(text, how->head));
    encoder_bytes(out, slice_text(mark));
    encoder_bytes(out, without_columns(text, columns - how->tail));
}

/* ---- Counting the names that become equal ---- */

struct name {
    uint64_t whole;
    uint64_t cut;
};

static int compare(const void *one, const void *other)
{
    const struct name *a = one, *b = other;
    if (a->cut != b->cut)
        return a->cut < b->cut ? -1 : 1;
    return a->whole == b->whole ? 0 : a->whole < b->whole ? -1 : 1;
}

static uint64_t hash(struct slice text)
{
    return XXH3_64bits(text.data, text.length);
}

struct choice {
    const struct encoder *texts;
    size_t count;
    size_t stride; /* The distance between two texts in the array. */
    size_t width;
    struct name *names; /* One for each text. */
    size_t collisions;  /* The collisions of the best shortening so far. */
    struct shortening best;
};

static void try_shortening(struct choice *choice, struct shortening how)
{
    size_t collisions = 0;
    struct encoder cut = {0};
    for (size_t i = 0; i < choice->count; i++) {
        struct slice text = encoder_slice(&choice->texts[i * choice->stride]);
        cut.length = 0;
        shorten_add(&cut, text, &how, choice->width);
        choice->names[i] = (struct name){.whole = hash(text), .cut = hash(encoder_slice(&cut))};
    }
    encoder_close(&cut);
    qsort(choice->names, choice->count, sizeof *choice->names, compare);
    for (size_t i = 1; i < choice->count; i++)
        collisions += choice->names[i].cut == choice->names[i - 1].cut &&
                      choice->names[i].whole != choice->names[i - 1].whole;
    if (collisions < choice->collisions) {
        choice->collisions = collisions;
        choice->best = how;
    }
}

/* Returns the width of the prefix that all texts which must be cut have in common. */
static size_t common_columns(const struct choice *choice)
{
    struct slice common = {0};
    for (size_t i = 0; i < choice->count; i++) {
        struct slice text = encoder_slice(&choice->texts[i * choice->stride]);
        if (terminal_text_width(text) <= choice->width)
            continue;
        if (common.data == NULL)
            common = text;
        size_t length = 0;
        while (length < common.length && length < text.length &&
               common.data[length] == text.data[length])
            length++;
        common.length = length;
    }
    return terminal_text_width(common);
}

struct shortening shorten_choose(const struct encoder *texts, size_t count, size_t stride,
                                 size_t width)
{
    size_t room = width > 0 ? width - 1 : 0; /* The mark takes one column. */
    size_t half = room / 2;
    struct choice choice = {.texts = texts,
                            .count = count,
                            .stride = stride,
                            .width = width,
                            .names = memory_new_zeroed(count + 1, sizeof(struct name)),
                            .collisions = SIZE_MAX};
    for (size_t step = 0; step <= room - half && choice.collisions > 0; step++) {
        try_shortening(&choice,
                       (struct shortening){.head = half + step, .tail = room - half - step});
        if (step <= half)
            try_shortening(&choice,
                           (struct shortening){.head = half - step, .tail = room - half + step});
    }
    /* The names may differ only in the middle. */
    if (choice.collisions > 0 && width > 4) {
        size_t common = common_columns(&choice);
        try_shortening(&choice,
                       (struct shortening){.skip = common > 1 ? common - 1 : 1, .head = width - 2});
    }
    free(choice.names);
    return choice.best;
}

struct shortening shorten_choose_target(const struct encoder *texts, size_t count, size_t stride,
                                        size_t width)
{
    struct shortening how = shorten_choose(texts, count, stride, width);
    size_t room = width > 0 ? width - 1 : 0;
    size_t head = how.skip == 0 ? how.head : 0;
    for (size_t i = 0; i < count; i++) {
        struct slice text = encoder_slice(&texts[i * stride]);
        size_t host = terminal_text_width(slice_take_until(&text, '/'));
        if (host > head)
            head = host < room ? host : room;
    }
    return (struct shortening){.head = head, .tail = room - head};
}
