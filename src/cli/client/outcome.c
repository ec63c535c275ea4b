#include "outcome.h"

#include "src/cli/args/suggestion.h"
#include "src/cli/term/grid.h"
#include "src/cli/term/terminal.h"
#include "storage/model/model.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void add_escaped(struct encoder *line, const char *format, va_list arguments)
{
    char *text;
    if (vasprintf(&text, format, arguments) < 0)
        abort();
    terminal_escape(line, slice_text(text));
    free(text);
}

void outcome_print(const json_t *data, const char *format, ...)
{
    struct encoder line = {0};
    va_list arguments;
    if (!terminal_is_output()) {
        details_print(data, NULL);
        return;
    }
    va_start(arguments, format);
    add_escaped(&line, format, arguments);
    va_end(arguments);
    puts(encoder_text(&line));
    encoder_close(&line);
}

void outcome_hint(const char *format, ...)
{
    struct encoder line = {0};
    va_list arguments;
    if (!terminal_is_output())
        return;
    va_start(arguments, format);
    add_escaped(&line, format, arguments);
    va_end(arguments);
    suggest(stdout, "  %s\n", encoder_text(&line));
    encoder_close(&line);
}

void outcome_members(const json_t *names, const json_t *data, struct encoder *out)
{
    const char *name;
    json_t *value;
    const char *between = "";
    json_object_foreach((json_t *)names, name, value)
    {
        encoder_print(out, "%s%s = ", between, name);
        const json_t *member = json_object_get(data, name);
        /* The node repeats a new secret in its answer. Who has just given it needs no copy. */
        if (strcmp(name, "secret") == 0 && json_is_string(member))
            encoder_print(out, SECRET_MASK);
        else if (strstr(json_text_of(data, name), "-----BEGIN ") != NULL)
            encoder_print(out, "(PEM)");
        else
            value_format(out, VALUE_TEXT, member);
        between = ", ";
    }
}

void outcome_changes(const struct invocation *invocation, const json_t *data, struct encoder *out)
{
    json_t *asked = flag_names(invocation);
    outcome_members(asked, data, out);
    json_decref(asked);
}

bool outcome_is_interactive(void)
{
    return isatty(STDIN_FILENO) != 0 && terminal_is_output();
}

bool outcome_confirm(const char *format, ...)
{
    char answer[16] = "";
    struct encoder line = {0};
    va_list arguments;
    if (!outcome_is_interactive())
        return true;
    va_start(arguments, format);
    add_escaped(&line, format, arguments);
    va_end(arguments);
    (void)output_flush();
    fprintf(stderr, "%s [y/N] ", encoder_text(&line));
    encoder_close(&line);
    return fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}
