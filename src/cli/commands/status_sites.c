#include "status_sites.h"

#include "src/cli/term/terminal.h"

#include <stdio.h>
#include <string.h>

enum { SHOWN_MAX = 5 }; /* Further sites are only counted. */

/* Sites with one kind of trouble. */
struct trouble {
    json_t *sites; /* Their names are the keys. */
    struct encoder lines;
};

struct troubles {
    struct trouble silent;
    struct trouble lost;
};

/* Adds a line for the site's first link. */
static void add(struct trouble *trouble, const json_t *link, const char *words, const char *time)
{
    const char *site = json_text_of(link, "site");
    if (json_object_get(trouble->sites, site) != NULL)
        return;
    json_object_set_new(trouble->sites, site, json_null());
    if (json_object_size(trouble->sites) > SHOWN_MAX)
        return;
    encoder_print(&trouble->lines, "  ");
    terminal_escape(&trouble->lines, slice_text(site));
    encoder_print(&trouble->lines, " to topic ");
    terminal_escape(&trouble->lines, slice_text(json_text_of(link, "topic")));
    encoder_print(&trouble->lines, ": %s ", words);
    value_format(&trouble->lines, VALUE_AGE, json_object_get(link, time));
    encoder_print(&trouble->lines, " ago\n");
}

static bool check_link(void *context, const json_t *link)
{
    struct troubles *troubles = context;
    if (strcmp(json_text_of(link, "state"), "silent") == 0)
        add(&troubles->silent, link, "last contact", "last_contact_at");
    if (json_is_string(json_object_get(link, "loss_at")))
        add(&troubles->lost, link, "found", "loss_at");
    return true;
}

static void print(struct trouble *trouble, const char *title)
{
    size_t count = json_object_size(trouble->sites);
    if (count > 0)
        printf("\n%s:\n%s", title, encoder_text(&trouble->lines));
    if (count > SHOWN_MAX)
        printf("  and %zu more\n", count - SHOWN_MAX);
    if (count > 0)
        puts("    (`postoffice link list --troubled')");
    json_decref(trouble->sites);
    encoder_close(&trouble->lines);
}

void status_print_sites(struct client *client)
{
    struct troubles troubles = {.silent.sites = json_object(), .lost.sites = json_object()};
    client_each_row(client, NULL, "/api/links?troubled=true", check_link, &troubles);
    print(&troubles.silent, "Silent sites");
    print(&troubles.lost, "Sites that could not replay all that this centre has lost");
}
