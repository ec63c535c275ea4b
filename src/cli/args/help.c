/* Prints `COMMAND --help' from the command's description. */
#include "src/cli/term/terminal.h"
#include "subcommand.h"

#include <ctype.h>
#include <string.h>

enum {
    HELP_COLUMNS = 29, /* The column where a flag's description begins. */
    GAP = 2,
    WIDTH_MIN = 60, /* A narrower terminal wraps the lines itself. */
    WIDTH_DEFAULT = 80,
    WIDTH_MAX = 100, /* Longer lines are hard to read. */
};

static size_t width(void)
{
    size_t columns = terminal_is_output() ? terminal_columns() : WIDTH_DEFAULT;
    if (columns < WIDTH_MIN)
        return WIDTH_MIN;
    return columns > WIDTH_MAX ? WIDTH_MAX : columns;
}

/* Prints wrapped text. The first line continues the current one; the others are indented. */
static void print_paragraph(FILE *to, const char *text, size_t indent)
{
    struct slice rest = slice_text(text);
    while (rest.length > 0) {
        struct slice line = terminal_take_line(&rest, width() - indent);
        fprintf(to, "%.*s\n", (int)line.length, (const char *)line.data);
        if (rest.length > 0)
            fprintf(to, "%*s", (int)indent, "");
    }
}

static void print_flag(FILE *to, const struct flag *flag)
{
    struct encoder form = {0};
    struct encoder help = {0};
    if (flag->letter != 0)
        encoder_print(&form, "  -%c, --%s", flag->letter, flag->name);
    else
        encoder_print(&form, "      --%s", flag->name);
    if (flag->value != NULL)
        encoder_print(&form, "=%s", flag->value);
    encoder_print(&help, "%s%s", flag->help, flag->required ? " (required)" : "");
    fputs(encoder_text(&form), to);
    if (form.length + GAP > HELP_COLUMNS)
        fprintf(to, "\n%*s", HELP_COLUMNS, "");
    else
        fprintf(to, "%*s", (int)(HELP_COLUMNS - form.length), "");
    print_paragraph(to, encoder_text(&help), HELP_COLUMNS);
    encoder_close(&help);
    encoder_close(&form);
}

static void print_flags(FILE *to, const struct subcommand *command)
{
    static const struct flag help = {.name = "help", .letter = 'h', .help = "show this help"};
    const struct flag *flags[FLAGS_MAX];
    unsigned count = subcommand_flags(command, flags);
    for (unsigned i = 0; i < count; i++) {
        if (i > 0 && flags[i]->group != flags[i - 1]->group)
            fputc('\n', to);
        print_flag(to, flags[i]);
    }
    print_flag(to, &help);
}

static void print_examples(FILE *to, const char *lines)
{
    fputs("\nExamples:\n", to);
    while (*lines != '\0') {
        size_t length = strcspn(lines, "\n");
        fprintf(to, "  %.*s\n", (int)length, lines);
        lines += length + (lines[length] == '\n');
    }
}

void help_usage(const struct subcommand *command, const char *path, FILE *to)
{
    const struct flag *flags[FLAGS_MAX];
    unsigned count = subcommand_flags(command, flags);
    fprintf(to, "Usage: %s", path);
    if (command->arguments != NULL)
        fprintf(to, " %s", command->arguments);
    for (unsigned i = 0; i < count; i++)
        if (flags[i]->required && flags[i]->value == NULL)
            fprintf(to, " --%s", flags[i]->name);
        else if (flags[i]->required)
            fprintf(to, " --%s=%s", flags[i]->name, flags[i]->value);
    fprintf(to, " [OPTION...]\n");
}

void help_print(const struct subcommand *command, const char *path, FILE *to)
{
    help_usage(command, path, to);
    fprintf(to, "%c%s.\n\n", toupper((unsigned char)command->summary[0]), command->summary + 1);
    print_flags(to, command);
    if (command->detail != NULL) {
        fputc('\n', to);
        print_paragraph(to, command->detail, 0);
    }
    if (command->example != NULL)
        print_examples(to, command->example);
}
