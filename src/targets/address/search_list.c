#include "search_list.h"

#include "base/slice_parse.h"
#include "system_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NDOTS_MAX = 15, FILE_BYTES_MAX = 1024 * 1024 };

/* Returns an empty word at the end of the line, and at a comment. */
static struct slice take_word(struct slice *line)
{
    size_t length = 0;
    *line = slice_trim(*line);
    if (line->length > 0 && (line->data[0] == '#' || line->data[0] == ';'))
        line->length = 0;
    while (length < line->length && !isspace(line->data[length]))
        length++;
    struct slice word = slice_of(line->data, length);
    if (length > 0)
        *line = slice_after(*line, length);
    return word;
}

/* Sets the domains from a line, unless it has no words. The root domain, ".", stands for
 * the plain name, which is always tried. */
static void set_domains(struct search_list *list, struct slice line, int most)
{
    struct slice word = take_word(&line);
    bool has_root = false;
    if (word.length > 0)
        list->count = list->root_at = 0;
    for (; word.length > 0 && list->count < most; word = take_word(&line)) {
        (void)slice_take_prefix(&word, ".");
        has_root |= word.length == 0;
        if (word.length == 0 || word.length >= NAME_SIZE)
            continue;
        memcpy(list->domains[list->count], word.data, word.length);
        list->domains[list->count++][word.length] = '\0';
        list->root_at += !has_root;
    }
}

static void set_options(struct search_list *list, struct slice line)
{
    for (struct slice word = take_word(&line); word.length > 0; word = take_word(&line)) {
        if (!slice_take_prefix(&word, "ndots:"))
            continue;
        list->ndots = 0;
        for (size_t i = 0; i < word.length && isdigit(word.data[i]); i++) {
            int more = list->ndots * 10 + word.data[i] - '0';
            list->ndots = more < NDOTS_MAX ? more : NDOTS_MAX;
        }
    }
}

void search_list_parse(struct search_list *list, const struct search_sources *sources)
{
    struct slice rest = sources->host_name;
    list->count = list->root_at = 0;
    list->ndots = 1;
    if (rest.length > 0)
        (void)slice_take_until(&rest, '.');
    set_domains(list, rest, 1);
    for (rest = sources->file; rest.length > 0;) {
        struct slice line = slice_take_until(&rest, '\n');
        struct slice keyword = take_word(&line);
        if (slice_is(keyword, "search"))
            set_domains(list, line, SEARCH_DOMAINS);
        else if (slice_is(keyword, "domain"))
            set_domains(list, line, 1);
        else if (slice_is(keyword, "options"))
            set_options(list, line);
    }
    set_domains(list, sources->local_domain, SEARCH_DOMAINS);
    set_options(list, sources->options);
}

static struct slice variable(const char *name)
{
    const char *value = getenv(name);
    return slice_text(value == NULL ? "" : value);
}

bool search_list_read(struct search_list *list)
{
    struct encoder file = {0};
    char host_name[NAME_SIZE] = "";
    bool is_read = system_file_read("/etc/resolv.conf", FILE_BYTES_MAX, &file);
    (void)gethostname(host_name, sizeof host_name - 1);
    search_list_parse(list, &(struct search_sources){.file = slice_text(encoder_text(&file)),
                                                     .local_domain = variable("LOCALDOMAIN"),
                                                     .options = variable("RES_OPTIONS"),
                                                     .host_name = slice_text(host_name)});
    encoder_close(&file);
    return is_read;
}
