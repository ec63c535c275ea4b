/* Gives commands access to their flags and arguments. */
#include "invocation.h"

#include "base/process_exit.h"
#include "base/setting_text.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    NUMBER_DIGITS_MAX = 18, /* Such a number fits a 64-bit JSON integer. */
    NODE_ID_MAX = 65535,
};

bool is_number(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length <= NUMBER_DIGITS_MAX && strspn(text, "0123456789") == length;
}

static const struct flag *find_flag(const struct invocation *invocation, const char *name)
{
    const struct flag *flags[FLAGS_MAX];
    unsigned count = subcommand_flags(invocation->command, flags);
    const struct flag *found = NULL;
    for (unsigned i = 0; i < count; i++)
        if (strcmp(flags[i]->name, name) == 0)
            found = flags[i];
    assert(found != NULL);
    return found;
}

static const struct invocation_value *last_value(const struct invocation *invocation,
                                                 const char *name)
{
    (void)find_flag(invocation, name);
    for (unsigned i = invocation->value_count; i-- > 0;)
        if (strcmp(invocation->values[i].flag->name, name) == 0)
            return &invocation->values[i];
    return NULL;
}

bool flag_given(const struct invocation *invocation, const char *name)
{
    return last_value(invocation, name) != NULL;
}

const char *flag_text(const struct invocation *invocation, const char *name)
{
    const struct invocation_value *value = last_value(invocation, name);
    return value == NULL ? NULL : value->text;
}

const char *flag_or_variable(const struct invocation *invocation, const char *name)
{
    char variable[64];
    enum flag_kind kind = find_flag(invocation, name)->kind;
    bool path = kind == FLAG_FILE || kind == FLAG_FOLDER;
    const char *text = flag_text(invocation, name);
    snprintf(variable, sizeof variable, "POSTOFFICE_%s", name);
    for (char *at = variable; *at != '\0'; at++)
        *at = (char)(*at == '-' ? '_' : toupper((unsigned char)*at));
    if (text == NULL)
        return setting_text_variable(variable, path);
    text = setting_text_clean(text, path);
    return text[0] == '\0' ? NULL : text;
}

uint64_t flag_number(const struct invocation *invocation, const char *name, uint64_t otherwise)
{
    const struct invocation_value *value = last_value(invocation, name);
    return value == NULL ? otherwise : value->number;
}

const char *argument_at(const struct invocation *invocation, unsigned index)
{
    return index < invocation->argument_count ? invocation->arguments[index] : NULL;
}

void usage_error(const struct invocation *invocation, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "%s: ", invocation->path);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    if (invocation->command->example != NULL)
        fprintf(stderr, "  For example: %.*s\n", (int)strcspn(invocation->command->example, "\n"),
                invocation->command->example);
    fprintf(stderr, "Try `%s --help' for more information.\n", invocation->path);
    process_exit(STATUS_USAGE);
}

uint32_t flag_node_id(const struct invocation *invocation)
{
    const char *text = flag_or_variable(invocation, "node-id");
    unsigned long number = text == NULL ? 1 : strtoul(text, NULL, 10);
    if ((text != NULL && !is_number(text)) || number == 0 || number > NODE_ID_MAX)
        usage_error(invocation, "the node id is '%s', expected 1 to %d", text, NODE_ID_MAX);
    return (uint32_t)number;
}
