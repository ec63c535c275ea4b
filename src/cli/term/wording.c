#include "wording.h"

#include "base/slice_parse.h"
#include "terminal.h"

#include <string.h>

__asm__(".pushsection .rodata\n"
        "wording_json:\n"
        ".incbin \"embedded/wording.json\"\n"
        ".byte 0\n"
        ".popsection");
extern const char wording_json[] __attribute__((visibility("hidden")));

static json_t *table(const char *name)
{
    static json_t *tables;
    if (tables == NULL)
        tables = json_loads(wording_json, 0, NULL);
    return json_object_get(tables, name);
}

/* Removes a known phrase from the start of the text, and returns its replacement, or NULL. */
static const char *take_phrase(struct slice *text)
{
    json_t *phrases = table("phrases");
    const char *phrase;
    json_t *replacement;
    json_object_foreach(phrases, phrase, replacement)
    {
        if (slice_take_prefix(text, phrase))
            return json_string_value(replacement);
    }
    return NULL;
}

void wording_add(struct encoder *out, struct slice text)
{
    for (bool rewords = terminal_is_output(); text.length > 0;) {
        const char *replacement = rewords ? take_phrase(&text) : NULL;
        if (replacement != NULL) {
            encoder_bytes(out, slice_text(replacement));
        } else {
            encoder_u8(out, text.data[0]);
            text = slice_of(text.data + 1, text.length - 1);
        }
    }
}

const char *wording_of(const char *text)
{
    const char *replacement = json_string_value(json_object_get(table("phrases"), text));
    return replacement != NULL && terminal_is_output() ? replacement : text;
}

static const char *of_cause(const char *cause, const char *member)
{
    return json_string_value(json_object_get(json_object_get(table("causes"), cause), member));
}

void wording_add_cause(struct encoder *out, const char *cause)
{
    const char *label = of_cause(cause, "label");
    wording_add(out, slice_text(label != NULL ? label : cause));
}

void wording_add_cause_sentence(struct encoder *out, const char *cause, const char *host)
{
    const char *sentence = of_cause(cause, "sentence");
    const char *at = sentence != NULL ? strstr(sentence, "HOST") : NULL;
    if (at != NULL) {
        encoder_print(out, "%.*s%s%s", (int)(at - sentence), sentence, host, at + strlen("HOST"));
    } else { /* A status, such as "answers 503". */
        encoder_print(out, "%s ", host);
        wording_add(out, slice_text(cause));
        encoder_u8(out, '.');
    }
}

void wording_replace(json_t *object, const char *member)
{
    json_t *value = json_object_get(object, member);
    struct encoder text = {0};
    wording_add(&text, slice_text(json_string_value(value)));
    json_string_set(value, encoder_text(&text));
    encoder_close(&text);
}
