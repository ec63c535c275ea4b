#include "setting_text.h"

#include "base/memory.h"
#include "base/slice_parse.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct arena texts;

static struct slice without_quotes(struct slice text)
{
    bool quoted = text.length >= 2 && (text.data[0] == '"' || text.data[0] == '\'') &&
                  text.data[text.length - 1] == text.data[0];
    return quoted ? slice_of(text.data + 1, text.length - 2) : text;
}

/* Returns whether a path begins with `~/` or is `~`. Homes of other users (`~name`) are not
 * supported. */
static bool is_in_home(struct slice text)
{
    return text.length > 0 && text.data[0] == '~' && (text.length == 1 || text.data[1] == '/');
}

const char *setting_text_clean(const char *text, bool path)
{
    struct slice whole = slice_text(text);
    struct slice meant = slice_trim(without_quotes(slice_trim(whole)));
    const char *home = getenv("HOME");
    bool expand = path && home != NULL && is_in_home(meant);
    if ((meant.length == whole.length && !expand) || (path && access(text, F_OK) == 0))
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

/* ---- Values in messages ---- */

/* Passwords are longer than this, and the words of a path are not. */
enum { WORD_MAX = 15 };

static bool has_folder(const char *path)
{
    char folder[PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (slash == NULL || slash == path || slash - path >= PATH_MAX)
        return false;
    snprintf(folder, sizeof folder, "%.*s", (int)(slash - path), path);
    return access(folder, F_OK) == 0;
}

static bool looks_like_path(const char *text)
{
    size_t word = 0;
    for (const char *at = text; *at != '\0'; at++) {
        word = isalnum((unsigned char)*at) ? word + 1 : 0;
        if (word > WORD_MAX || strchr("\n{=@+", *at) != NULL)
            return false;
    }
    return strlen(text) <= WORD_MAX || strpbrk(text, "/.") != NULL;
}

bool setting_text_may_be_secret(const char *path)
{
    return !looks_like_path(path) && access(path, F_OK) != 0 && !has_folder(path);
}

const char *setting_text_shown_path(const char *path)
{
    return setting_text_may_be_secret(path) ? SETTING_TEXT_HIDDEN : path;
}

const char *setting_text_shown(const char *text)
{
    const char *scheme = strstr(text, "://");
    const char *at = strrchr(text, '@'); /* A password may hold others. */
    if (strstr(text, "PRIVATE KEY") != NULL)
        return "***";
    if (at == NULL)
        return text;
    int kept = scheme != NULL && scheme < at ? (int)(scheme + 3 - text) : 0;
    size_t size = strlen(text) + sizeof "***";
    char *shown = arena_take(&texts, size);
    snprintf(shown, size, "%.*s***%s", kept, text, at);
    return shown;
}
