#include "setting_text.h"

#include "base/memory.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct arena texts;

static struct slice trim(struct slice text)
{
    while (text.length > 0 && isspace(text.data[0]))
        text = slice_of(text.data + 1, text.length - 1);
    while (text.length > 0 && isspace(text.data[text.length - 1]))
        text.length--;
    return text;
}

static struct slice without_quotes(struct slice text)
{
    bool quoted = text.length >= 2 &&
                  (text.data[0] == '"' || text.data[0] == '\'') &&
                  text.data[text.length - 1] == text.data[0];
    return quoted ? slice_of(text.data + 1, text.length - 2) : text;
}

/* Returns whether a path begins with `~/` or is `~`. Homes of other users
 * (`~name`) are not supported. */
static bool is_in_home(struct slice text)
{
    return text.length > 0 && text.data[0] == '~' &&
           (text.length == 1 || text.data[1] == '/');
}

const char *setting_text_clean(const char *text, bool path)
{
    struct slice whole = slice_text(text);
    struct slice meant = trim(without_quotes(trim(whole)));
    const char *home = getenv("HOME");
    bool expand = path && home != NULL && is_in_home(meant);
    if ((meant.length == whole.length && !expand) ||
        (path && access(text, F_OK) == 0))
        return text;
    if (!expand)
        return (const char *)arena_copy(&texts, meant).data;
    size_t length = strlen(home);
    char *joined = arena_take(&texts, length + meant.length);
    memcpy(joined, home, length);
    memcpy(joined + length, meant.data + 1, meant.length - 1);
    joined[length + meant.length - 1] = '\0';
    return joined;
}

const char *setting_text_variable(const char *name, bool path)
{
    const char *text = getenv(name);
    if (text != NULL)
        text = setting_text_clean(text, path);
    return text == NULL || text[0] == '\0' ? NULL : text;
}
