#include "http/rules/event_type_doubts.h"

#include "base/slice_parse.h"

#include <ctype.h>

static bool is_one_of(uint8_t byte, const char *bytes)
{
    return byte != 0 && strchr(bytes, byte) != NULL;
}

/* Returns the length of the text before the first of these bytes. */
static size_t span_until(struct slice text, const char *bytes)
{
    size_t length = 0;
    while (length < text.length && !is_one_of(text.data[length], bytes))
        length++;
    return length;
}

/* Removes and returns the first cell of a row, without its quotes. */
static struct slice take_cell(struct slice *row)
{
    size_t length = span_until(*row, ",;\t");
    struct slice cell = slice_trim(slice_of(row->data, length));
    *row = slice_after(*row, length + (length < row->length));
    if (slice_take_prefix(&cell, "\""))
        cell.length = span_until(cell, "\"");
    return cell;
}

/* Returns whether the text is one word with one of these marks inside, as order.paid. */
static bool is_compound(struct slice text, const char *marks)
{
    return text.length > 2 && span_until(text, " ") == text.length &&
           span_until(text, marks) < text.length - 1;
}

static bool looks_like_type(struct slice text)
{
    return is_compound(text, "._:/") && isalpha(text.data[0]);
}

/* ---- Header rows ---- */

/* Returns whether the cell is a usual title for the column of types. */
static bool is_title(struct slice cell)
{
    static const char *const titles[] = {"type",      "types",      "name",        "event",
                                         "events",    "event type", "event types", "event_type",
                                         "eventtype", "event name", "event_name"};
    for (size_t i = 0; i < sizeof titles / sizeof *titles; i++)
        if (slice_is_word(cell, titles[i]))
            return true;
    return false;
}

bool event_type_is_header(struct slice line)
{
    return is_title(take_cell(&line)) && slice_is_word(take_cell(&line), "description");
}

/* ---- One line ---- */

static bool has_cell(struct slice row, bool (*matches)(struct slice cell))
{
    while (row.length > 0)
        if (matches(take_cell(&row)))
            return true;
    return false;
}

static bool is_filled(struct slice cell)
{
    return cell.length > 0;
}

static bool is_description(struct slice cell)
{
    return slice_is_word(cell, "description");
}

/* In a sentence, a space follows a comma. */
static bool is_row(struct slice line, const char *separators)
{
    size_t end = span_until(line, separators);
    return end < line.length && (end + 1 == line.length || line.data[end + 1] != ' ');
}

static bool has_open_quote(struct slice line)
{
    bool is_open = false;
    for (size_t i = 0; i < line.length; i++)
        is_open ^= line.data[i] == '"';
    return is_open;
}

static const char *other_format(struct slice name)
{
    uint8_t first = name.data[0];
    if (is_one_of(first, "{["))
        return "the file looks like JSON";
    if (first == '<')
        return "the file looks like XML or HTML";
    if (first == '`' || slice_is(name, "---") || (name.length == 1 && is_one_of(first, "-*|")))
        return "the file looks like YAML or Markdown";
    return NULL;
}

const char *event_type_doubt_alone(struct slice line, struct listed_type type)
{
    struct slice rest = line, description = type.description;
    struct slice first = take_cell(&rest);
    if (event_type_is_header(line)) {
        (void)take_cell(&rest);
        return has_cell(rest, is_filled) ? "further columns become part of the descriptions" : NULL;
    }
    if (other_format(type.name) != NULL)
        return other_format(type.name);
    if (has_open_quote(line) && is_row(line, ",;\t"))
        return "a quoted cell seems to go on in the next line";
    if (is_title(first) || is_description(description) || slice_is(type.name, "sep="))
        return "the line looks like the header of a table";
    if (is_compound(take_cell(&description), "."))
        return "the description looks like a type";
    if (looks_like_type(type.name))
        return NULL;
    if (has_cell(line, is_description) || has_cell(rest, is_title))
        return "the line looks like the header of a table";
    if (has_cell(rest, looks_like_type))
        return "the type seems to be in another column";
    if (!is_row(line, ",;\t"))
        return NULL;
    if (!slice_equal(first, type.name))
        return "the first column does not have one word";
    return is_row(type.description, ",;\t") ? "the line has more than two columns" : NULL;
}

/* ---- All lines ---- */

const char *event_type_doubt_among(struct slice line, const struct event_types *types,
                                   uint32_t index)
{
    struct slice name = types->all[index].name;
    if (looks_like_type(name))
        return NULL;
    if (isdigit(name.data[0]) && is_row(line, ",;\t"))
        return "the type seems to be in another column";
    bool is_capital = !islower(name.data[0]);
    /* A plain list may well have `ping` beside `order.paid`. */
    bool may_be_title = is_capital || (index == 0 && is_row(line, ",;"));
    for (uint32_t i = 0; may_be_title && i < types->count; i++) {
        struct slice other = types->all[i].name;
        if (looks_like_type(other) || (is_capital && islower(other.data[0])))
            return "the line looks like a title, unlike the other types";
    }
    return NULL;
}
