#include "no_proxy.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static struct slice without_last_dot(struct slice host)
{
    if (host.length > 1 && host.data[host.length - 1] == '.')
        host.length--;
    return host;
}

/* Reads an address or a range; an IPv6 address may have brackets. */
static bool parse_range(const char *text, struct address_range *ret_range)
{
    char inner[INET6_ADDRSTRLEN];
    size_t length = strlen(text);
    if (text[0] != '[')
        return address_range_parse(text, ret_range, NULL) == 0;
    if (text[length - 1] != ']' || length - 2 >= sizeof inner)
        return false;
    snprintf(inner, sizeof inner, "%.*s", (int)length - 2, text + 1);
    return address_range_parse(inner, ret_range, NULL) == 0;
}

bool no_proxy_parse(const char *text, struct no_proxy_entry *ret_entry)
{
    struct no_proxy_entry entry = {.kind = NO_PROXY_HOST};
    if (strcmp(text, "*") == 0) {
        *ret_entry = (struct no_proxy_entry){.kind = NO_PROXY_ALL};
        return true;
    }
    if (parse_range(text, &entry.range)) {
        entry.kind = NO_PROXY_RANGE;
        *ret_entry = entry;
        return true;
    }
    if (text[0] == '*' && text[1] == '.')
        text++;
    if (text[0] == '.') {
        entry.kind = NO_PROXY_BELOW;
        text++;
    }
    entry.host = without_last_dot(slice_text(text));
    *ret_entry = entry;
    return strchr(text, ':') == NULL && endpoint_fault(entry.host) == NULL;
}

static bool ends_with(struct slice host, struct slice end)
{
    return host.length >= end.length &&
           strncasecmp((const char *)host.data + host.length - end.length, (const char *)end.data,
                       end.length) == 0;
}

static bool matches(const struct no_proxy_entry *entry, struct slice host,
                    const struct ip_address *address)
{
    switch (entry->kind) {
    case NO_PROXY_ALL:
        return true;
    case NO_PROXY_RANGE:
        return address != NULL && address_range_has(&entry->range, address);
    case NO_PROXY_HOST:
    case NO_PROXY_BELOW:
        break;
    }
    if (!ends_with(host, entry->host))
        return false;
    size_t above = host.length - entry->host.length; /* The length of a prefix such as "a.". */
    return above == 0 ? entry->kind == NO_PROXY_HOST : above > 1 && host.data[above - 1] == '.';
}

bool no_proxy_has(const struct no_proxy *list, const struct endpoint *target)
{
    struct ip_address address;
    bool literal = endpoint_address(target, &address);
    struct slice host = without_last_dot(slice_text(target->host));
    for (uint32_t i = 0; i < list->count; i++)
        if (matches(&list->entries[i], host, literal ? &address : NULL))
            return true;
    return false;
}
