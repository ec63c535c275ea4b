#include "status_hosts.h"

#include "src/cli/term/terminal.h"

enum { HOSTS_MAX = 8, CAUSE_COLUMNS = 13 };

static bool is(const json_t *host, const char *member, const char *value)
{
    return strcmp(json_text_of(host, member), value) == 0;
}

/* Appends "10 publishers, 88 wait". */
static void add_counts(struct encoder *out, const json_t *host)
{
    long long publishers = json_count_of(host, "publishers"),
              messages = json_count_of(host, "messages");
    encoder_print(out, "%lld publisher%s, %lld %s", publishers, publishers == 1 ? "" : "s",
                  messages,
                  is(host, "kind", "dead_letters") ? "dead"
                  : is(host, "kind", "ambiguous")  ? "ambiguous"
                                                   : "waiting");
}

static void add_line(struct encoder *out, const json_t *host, int width)
{
    struct encoder name = {0}, cause = {0}, line = {0};
    value_format(&name, VALUE_TEXT, json_object_get(host, "host"));
    value_format(&cause, VALUE_TEXT, json_object_get(host, "cause"));
    encoder_print(&line, "%-*s  %-*s  ", width, encoder_text(&name), CAUSE_COLUMNS,
                  encoder_text(&cause));
    add_counts(&line, host);
    if (json_is_string(json_object_get(host, "since"))) {
        encoder_print(&line, ", for ");
        value_format(&line, VALUE_AGE, json_object_get(host, "since"));
    }
    terminal_wrap(out, encoder_slice(&line), 2, 4);
    encoder_close(&name);
    encoder_close(&cause);
    encoder_close(&line);
}

void status_hosts_summarize(struct encoder *out, const json_t *hosts)
{
    json_t *host, *worst = json_object();
    const char *name;
    size_t i, width = 0;
    bool has_more = false;
    json_array_foreach(hosts, i, host)
    {
        name = json_text_of(host, "host");
        if (is(host, "severity", "info") || json_object_get(worst, name) != NULL)
            continue;
        has_more = json_object_size(worst) == HOSTS_MAX;
        if (has_more)
            break;
        json_object_set(worst, name, host);
        width = strlen(name) > width ? strlen(name) : width;
    }
    if (json_object_size(worst) > 0)
        encoder_print(out, "%s%s%zu %s attention:%s\n", terminal_colour_on(COLOUR_BAD),
                      has_more ? "More than " : "", json_object_size(worst),
                      json_object_size(worst) == 1 ? "host needs" : "hosts need",
                      terminal_colour_off(COLOUR_BAD));
    json_object_foreach(worst, name, host) add_line(out, host, (int)width);
    json_decref(worst);
}

/* A customer may choose a host, so only a plain one goes into a command. */
static json_t *command_for_all(const json_t *host)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:/_-";
    const char *name = json_text_of(host, "host");
    if (name[strspn(name, plain)] != '\0')
        return NULL;
    if (is(host, "kind", "dead_letters"))
        return json_sprintf("postoffice replay start --host %s --state dead", name);
    if (is(host, "kind", "publisher_paused"))
        return json_sprintf("postoffice publisher resume --host %s", name);
    return json_sprintf("postoffice publisher list --host %s", name);
}

json_t *status_hosts_as_trouble(const json_t *host)
{
    json_t *trouble = json_copy((json_t *)host);
    struct encoder subject = {0};
    encoder_print(&subject, "%s, ", json_text_of(host, "host"));
    if (json_count_of(host, "publishers") == 1) {
        encoder_print(&subject, "publisher %lld of %s", json_count_of(host, "publisher"),
                      json_text_of(host, "topic"));
        if (json_is_string(json_object_get(host, "since")))
            encoder_print(&subject, ", %lld waiting", json_count_of(host, "messages"));
    } else {
        add_counts(&subject, host);
        json_t *command = command_for_all(host);
        if (command != NULL)
            json_object_set_new(trouble, "command", command);
        /* The text of one publisher may have its own counts. */
        json_object_set_new(trouble, "text", json_sprintf("%s.", json_text_of(host, "cause")));
    }
    json_object_set_new(trouble, "subject", json_string(encoder_text(&subject)));
    encoder_close(&subject);
    return trouble;
}
