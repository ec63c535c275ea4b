#include "wording.h"

#include "base/slice_parse.h"
#include "terminal.h"

__asm__(".pushsection .rodata\n"
        "wording_json:\n"
        ".incbin \"embedded/wording.json\"\n"
        ".byte 0\n"
        ".popsection");
extern const char wording_json[] __attribute__((visibility("hidden")));

/* Removes a known phrase from the start of the text, and returns its replacement, or NULL. */
static const char *take_phrase(struct slice *text)
{
    static json_t *phrases;
    const char *phrase;
    json_t *replacement;
    if (phrases == NULL)
        phrases = json_loads(wording_json, 0, NULL);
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

void wording_replace(json_t *object, const char *member)
{
    json_t *value = json_object_get(object, member);
    struct encoder text = {0};
    wording_add(&text, slice_text(json_string_value(value)));
    json_string_set(value, encoder_text(&text));
    encoder_close(&text);
}
