/* Turns flags into the body and the query of a request. */
#include "base/setting_text.h"
#include "path.h"
#include "publisher_id.h"
#include "src/cli/args/invocation.h"
#include "src/definitions/credential.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Writes the flag's name as the API spells it, with underscores. */
static void member_name(const struct flag *flag, char *name, size_t size)
{
    const char *from = flag->member != NULL ? flag->member : flag->name;
    size_t length = strnlen(from, size - 1);
    for (size_t i = 0; i < length; i++)
        name[i] = (char)(from[i] == '-' ? '_' : from[i]);
    name[length] = '\0';
}

/* Returns the object or list that a repeated flag fills, and creates it if needed. */
static json_t *get_or_create(json_t *body, const char *name, json_t *make(void))
{
    json_t *found = json_object_get(body, name);
    if (found == NULL || json_is_null(found)) {
        found = make();
        json_object_set_new(body, name, found);
    }
    return found;
}

static int add_pair(json_t *body, const char *name, const char *text)
{
    const char *equals = strchr(text, '=');
    char *key = strndup(text, (size_t)(equals - text));
    json_t *pairs = get_or_create(body, name, json_object);
    int rc = key == NULL ? -1 : json_object_set_new(pairs, key, json_string(equals + 1));
    free(key);
    return rc;
}

/* Adds a string. It becomes a list if there are several. */
static int add_text(json_t *body, const struct flag *flag, const char *name, const char *text)
{
    json_t *first = json_object_get(body, name);
    if (first == NULL || !flag->repeated)
        return json_object_set_new(body, name, json_string(text));
    if (!json_is_array(first))
        json_object_set_new(body, name, json_pack("[O]", first));
    return json_array_append_new(json_object_get(body, name), json_string(text));
}

static int add_member(json_t *body, const struct invocation_value *value)
{
    const struct flag *flag = value->flag;
    char name[64];
    member_name(flag, name, sizeof name);
    if (flag->kind == FLAG_SWITCH)
        return json_object_set_new(body, name, json_true());
    if (value->text[0] == '\0')
        return json_object_set_new(body, name, json_null());
    switch (flag->kind) {
    case FLAG_BOOLEAN:
        return json_object_set_new(body, name, json_boolean(value->text[0] == 't'));
    case FLAG_ID_OR_TIME:
        return json_object_set_new(body, name,
                                   is_number(value->text)
                                       ? json_integer(strtoll(value->text, NULL, 10))
                                       : json_string(value->text));
    case FLAG_NUMBER:
        return json_object_set_new(body, name, json_integer((json_int_t)value->number));
    case FLAG_JSON:
        return json_object_set_new(body, name,
                                   json_tree_read(slice_text(value->text), false, NULL));
    case FLAG_PAIR:
        return add_pair(body, name, value->text);
    case FLAG_LIST:
        return json_array_append_new(get_or_create(body, name, json_array),
                                     json_string(value->text));
    default:
        return add_text(body, flag, name, value->text);
    }
}

static int add_credential(json_t *body, const struct invocation_value *value, const char **ret_why)
{
    char name[64];
    member_name(value->flag, name, sizeof name);
    return json_object_set_new(body, name, credential_read(value->text, ret_why));
}

/* In attr.NAME=VALUE the pair's name is part of the parameter's name. */
static void add_term(struct encoder *path, const struct invocation_value *value)
{
    const char *equals = strchr(value->text, '=');
    struct encoder name = {0};
    encoder_print(&name, "%s%.*s", value->flag->member, (int)(equals - value->text), value->text);
    path_query(path, encoder_text(&name), equals + 1);
    encoder_close(&name);
}

json_t *flag_body(const struct invocation *invocation)
{
    json_t *body = json_object();
    struct encoder terms = {0};
    encoder_u8(&terms, '/');
    for (unsigned i = 0; i < invocation->value_count; i++) {
        const struct invocation_value *value = &invocation->values[i];
        if (value->flag->place != PLACE_BODY && value->flag->place != PLACE_SELECTOR)
            continue;
        if (value->flag->place == PLACE_SELECTOR && value->flag->kind == FLAG_PAIR) {
            add_term(&terms, value);
            json_object_set_new(body, "terms", json_string(encoder_text(&terms) + strlen("/?")));
        } else if (value->flag->kind == FLAG_CREDENTIAL && value->text[0] != '\0') {
            const char *why;
            if (add_credential(body, value, &why) != 0)
                usage_error(invocation, "--%s: nothing can be read from %s: %s", value->flag->name,
                            setting_text_shown_path(value->text), why);
        } else if (value->flag->kind == FLAG_PUBLISHER) {
            json_object_set_new(
                body, value->flag->name,
                json_integer(strtoll(publisher_id_of(invocation, value->text), NULL, 10)));
        } else if (add_member(body, value) != 0) {
            usage_error(invocation, "--%s is not UTF-8", value->flag->name);
        }
    }
    encoder_close(&terms);
    return body;
}

json_t *flag_names(const struct invocation *invocation)
{
    json_t *names = json_object();
    for (unsigned i = 0; i < invocation->value_count; i++) {
        char name[64];
        member_name(invocation->values[i].flag, name, sizeof name);
        if (invocation->values[i].flag->place == PLACE_BODY)
            json_object_set_new(names, name, json_null());
    }
    return names;
}

void flag_query(const struct invocation *invocation, struct encoder *path)
{
    for (unsigned i = 0; i < invocation->value_count; i++) {
        const struct invocation_value *value = &invocation->values[i];
        const struct flag *flag = value->flag;
        if (flag->place != PLACE_QUERY && flag->place != PLACE_SELECTOR)
            continue;
        char name[64];
        member_name(flag, name, sizeof name);
        if (flag->kind == FLAG_PUBLISHER) {
            path_query(path, name, publisher_id_of(invocation, value->text));
            continue;
        }
        if (flag->kind == FLAG_NUMBER) {
            char number[24];
            snprintf(number, sizeof number, "%" PRIu64, value->number);
            path_query(path, name, number);
            continue;
        }
        if (flag->kind != FLAG_PAIR) {
            path_query(path, name, value->text != NULL ? value->text : "true");
            continue;
        }
        add_term(path, value);
    }
}

bool flag_of_member(const struct invocation *invocation, struct slice member, struct encoder *out)
{
    const struct subcommand *command = invocation->command;
    const struct flag *flags[FLAGS_MAX];
    unsigned count = subcommand_flags(command, flags);
    for (unsigned i = 0; i < count; i++) {
        char name[64];
        member_name(flags[i], name, sizeof name);
        if (!slice_is(member, name))
            continue;
        encoder_print(out, "--%s", flags[i]->name);
        return true;
    }
    /* The API calls the first argument "id" unless the command says otherwise. */
    const char *argument = command->argument_member != NULL ? command->argument_member : "id";
    if (command->arguments == NULL || !slice_is(member, argument))
        return false;
    const char *word = command->arguments + (command->arguments[0] == '[');
    encoder_bytes(out, slice_of(word, strcspn(word, " ]")));
    return true;
}
