#include "suggestion.h"

#include "base/setting_text.h"
#include "src/cli/term/terminal.h"
#include "subcommand.h"

#include <stdarg.h>
#include <stdlib.h>

static const struct invocation *current;

void suggestion_init(const struct invocation *invocation)
{
    current = invocation;
}

/* Returns the end of the words that name a command of the API, or NULL. */
static const char *skip_command(const char *words)
{
    const struct subcommand *command = current->root;
    while (command != NULL && command->children != NULL && *words == ' ') {
        char name[32];
        size_t length = strcspn(++words, " '\n");
        snprintf(name, sizeof name, "%.*s", (int)length, words);
        command = subcommand_child(command, name);
        words += length;
    }
    return command != NULL && command->uses_api ? words : NULL;
}

static void print_flag(FILE *to, const char *name, const char *value)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/";
    bool is_plain = value[strspn(value, plain)] == '\0';
    struct encoder shown = {};
    terminal_escape(&shown, slice_text(value));
    fprintf(to, " --%s %s", name, is_plain ? "" : "'");
    for (const char *at = encoder_text(&shown); *at != '\0'; at++)
        fprintf(to, *at == '\'' ? "'\\%c'" : "%c", *at);
    fputs(is_plain ? "" : "'", to);
    encoder_close(&shown);
}

static void print_flags(FILE *to)
{
    if (flag_given(current, "url"))
        print_flag(to, "url", setting_text_shown(flag_text(current, "url")));
    if (flag_given(current, "ca-file"))
        print_flag(to, "ca-file", setting_text_shown_path(flag_text(current, "ca-file")));
}

void suggest(FILE *to, const char *format, ...)
{
    static const char opening[] = "`postoffice";
    char *text;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) < 0)
        abort();
    va_end(arguments);
    bool completes =
        current != NULL && current->command->uses_api && (to != stdout || terminal_is_output());
    const char *rest = text;
    for (const char *at = text; completes && (at = strstr(at, opening)) != NULL;) {
        at += strlen(opening);
        const char *end = skip_command(at);
        if (end == NULL)
            continue;
        fwrite(rest, 1, (size_t)(end - rest), to);
        print_flags(to);
        rest = end;
    }
    fputs(rest, to);
    free(text);
}
