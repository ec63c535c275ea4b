#include "dns_client.h"

#include "base/clock.h"
#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    FIRST_TIMEOUT_MS = 2000, /* Doubled in each round. */
    ROUNDS = 3,
    SECOND_ANSWER_MS = 50,
    NEEDED_ANSWER_MS = FIRST_TIMEOUT_MS + 500,
};

enum { FAMILY_V4, FAMILY_V6, FAMILIES };
static const int families[FAMILIES] = {AF_INET, AF_INET6};

/* A query for one kind of address. c-ares cannot cancel it, so it may outlive the search that sent
 * it. */
struct dns_query {
    struct dns_client *client;
    struct dns_search *search; /* NULL: its answer is ignored. */
    unsigned family;
};

/* A host that is looked up under each name of the search list. */
struct dns_search {
    struct dns_client *client;
    struct timer deadline; /* For the second answer. */
    const char *host;
    int next_domain;
    bool tried_plain;                    /* The host without a domain. */
    bool failed;                         /* Some server failed for some name. */
    struct dns_query *queries[FAMILIES]; /* NULL: it has ended. */
    bool answered[FAMILIES];             /* And no server has failed. */
    int status;                          /* Of the last answer. */
    struct name_addresses found[FAMILIES];
    uint64_t ttl_ms;
    dns_done done;
    void *context;
};

/* ---- Addresses ---- */

/* Copies the addresses and returns their lowest TTL. */
static uint64_t take_addresses(const struct ares_addrinfo *found, struct name_addresses *addresses)
{
    uint64_t ttl_ms = NAME_FRESH_MS_MAX;
    for (const struct ares_addrinfo_node *node = found->nodes;
         node != NULL && addresses->count < NAME_ADDRESSES; node = node->ai_next) {
        union name_address *address = &addresses->at[addresses->count];
        if (node->ai_addrlen > sizeof *address ||
            (node->ai_family != AF_INET && node->ai_family != AF_INET6))
            continue;
        memcpy(address, node->ai_addr, node->ai_addrlen);
        addresses->count++;
        uint64_t node_ms = node->ai_ttl < 0 ? 0 : (uint64_t)node->ai_ttl * 1000u;
        ttl_ms = node_ms < ttl_ms ? node_ms : ttl_ms;
    }
    return ttl_ms;
}

/* Returns whether the kernel has a route. Sends nothing. */
static bool has_route(const union name_address *address)
{
    union name_address remote = *address;
    int probe = socket(remote.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (remote.any.sa_family == AF_INET6)
        remote.v6.sin6_port = htons(1); /* Any. */
    else
        remote.v4.sin_port = htons(1);
    bool connected = probe >= 0 && connect(probe, &remote.any, sizeof remote) == 0;
    if (probe >= 0)
        close(probe);
    return connected;
}

/* Returns whether an IPv6 address is tried before IPv4 ones. Unique local, 6to4 and Teredo
 * addresses are not (RFC 6724). */
static bool is_preferred(const union name_address *address)
{
    const uint8_t *bytes = address->v6.sin6_addr.s6_addr;
    bool local = (bytes[0] & 0xfe) == 0xfc;
    bool tunnel = bytes[0] == 0x20 &&
                  ((bytes[1] == 0x02) || (bytes[1] == 0x01 && bytes[2] == 0 && bytes[3] == 0));
    return !local && !tunnel && has_route(address);
}

/* Alternates between both kinds, so that each is tried early. */
static void merge(const struct name_addresses found[FAMILIES], struct name_addresses *all)
{
    uint32_t taken[FAMILIES] = {0};
    unsigned next = found[FAMILY_V6].count > 0 &&
                            (found[FAMILY_V4].count == 0 || is_preferred(&found[FAMILY_V6].at[0]))
                        ? FAMILY_V6
                        : FAMILY_V4;
    uint32_t both = found[FAMILY_V4].count + found[FAMILY_V6].count;
    while (all->count < both && all->count < NAME_ADDRESSES) {
        if (taken[next] < found[next].count)
            all->at[all->count++] = found[next].at[taken[next]++];
        next = 1 - next;
    }
}

/* ---- The end of a search ---- */

static const char *reason_of(int status)
{
    switch (status) {
    case ARES_SUCCESS:
    case ARES_ENODATA:
        return "it has no address";
    case ARES_ENOTFOUND:
        return "there is no such name";
    case ARES_ETIMEOUT:
        return "no name server answered in time";
    case ARES_ECONNREFUSED: /* Old versions of c-ares say this for the next two as well. */
    case ARES_ESERVFAIL:
    case ARES_EREFUSED:
        return "the name servers failed, refused to answer or are not there";
    default:
        return ares_strerror(status);
    }
}

static void ignore_queries(struct dns_search *search)
{
    for (unsigned i = 0; i < FAMILIES; i++) {
        if (search->queries[i] != NULL)
            search->queries[i]->search = NULL;
        search->queries[i] = NULL;
    }
    timer_heap_set(&search->client->deadlines, &search->deadline, 0);
}

/* Returns whether the addresses that were found will do without the others. */
static bool has_enough(const struct dns_search *search)
{
    return search->found[FAMILY_V4].count > 0 && has_route(&search->found[FAMILY_V4].at[0]);
}

static void finish(struct dns_search *search, enum dns_end end, int status)
{
    struct dns_answer answer = {.end = end, .ttl_ms = search->ttl_ms, .reason = reason_of(status)};
    bool is_whole = search->answered[FAMILY_V4] && search->answered[FAMILY_V6];
    ignore_queries(search);
    merge(search->found, &answer.addresses);
    answer.is_half = answer.addresses.count > 0 && !is_whole && !has_enough(search);
    search->done(search->context, &answer);
    free(search);
}

/* ---- The search list ---- */

static int count_dots(const char *host)
{
    int dots = 0;
    for (; *host != '\0'; host++)
        dots += *host == '.';
    return dots;
}

/* Writes the next name to look up, or returns false after the last one. A host with at least
 * `ndots` dots is tried without a domain first, others last. */
static bool next_name(struct dns_search *search, char name[2 * NAME_SIZE])
{
    const struct search_list *list = &search->client->search_list;
    const char *host = search->host;
    size_t length = strlen(host);
    bool absolute = length > 0 && host[length - 1] == '.';
    bool plain_first = absolute || count_dots(host) >= list->ndots;
    if (!search->tried_plain && (plain_first || search->next_domain >= list->count)) {
        search->tried_plain = true;
        snprintf(name, 2 * NAME_SIZE, "%s", host);
        return true;
    }
    if (absolute || search->next_domain >= list->count)
        return false;
    snprintf(name, 2 * NAME_SIZE, "%s.%s", host, list->domains[search->next_domain++]);
    return true;
}

static void on_answer(void *argument, int status, int timeouts, struct ares_addrinfo *found);

/* c-ares may answer within the call, and the first answer may end the search. */
static void query_next(struct dns_search *search)
{
    struct dns_client *client = search->client;
    struct dns_query *queries[FAMILIES];
    char name[2 * NAME_SIZE];
    if (!next_name(search, name)) {
        finish(search, search->failed ? DNS_FAILED : DNS_ANSWERED, search->status);
        return;
    }
    for (unsigned i = 0; i < FAMILIES; i++) {
        queries[i] = memory_new(sizeof *queries[i]);
        *queries[i] = (struct dns_query){.client = client, .search = search, .family = i};
        search->queries[i] = queries[i];
        search->answered[i] = false;
    }
    for (unsigned i = 0; i < FAMILIES; i++) {
        const struct ares_addrinfo_hints hints = {.ai_family = families[i],
                                                  .ai_socktype = SOCK_STREAM};
        if (queries[i]->search == NULL) {
            free(queries[i]);
            continue;
        }
        client->pending++;
        ares_getaddrinfo(client->dns, name, NULL, &hints, on_answer, queries[i]);
    }
}

/* After an answer: ends the search, waits for the other answer, or tries the next name. */
static void continue_search(struct dns_search *search, unsigned family)
{
    int status = search->status;
    bool other_pending = search->queries[1 - family] != NULL;
    bool has_addresses = search->found[FAMILY_V4].count > 0 || search->found[FAMILY_V6].count > 0;
    if (has_addresses && other_pending) {
        timer_heap_set(&search->client->deadlines, &search->deadline,
                       clock_ms() + (has_enough(search) ? SECOND_ANSWER_MS : NEEDED_ANSWER_MS));
        return;
    }
    if (has_addresses) {
        finish(search, DNS_ANSWERED, ARES_SUCCESS);
        return;
    }
    /* A name that does not exist has no addresses of the other kind either. */
    if (other_pending && status != ARES_ENOTFOUND)
        return;
    if (status == ARES_ETIMEOUT) /* Other names would take as long. */
        search->next_domain = search->client->search_list.count;
    ignore_queries(search);
    query_next(search);
}

static bool is_answer(int status)
{
    return status == ARES_SUCCESS || status == ARES_ENOTFOUND || status == ARES_ENODATA ||
           status == ARES_EBADNAME;
}

static void on_answer(void *argument, int status, int timeouts, struct ares_addrinfo *found)
{
    struct dns_query *query = argument;
    struct dns_search *search = query->search;
    unsigned family = query->family;
    (void)timeouts;
    query->client->pending--;
    free(query);
    if (search != NULL) {
        search->queries[family] = NULL;
        search->status = status;
        search->answered[family] = is_answer(status);
        search->failed |= !is_answer(status);
        if (status == ARES_SUCCESS) {
            uint64_t ttl_ms = take_addresses(found, &search->found[family]);
            if (ttl_ms < search->ttl_ms)
                search->ttl_ms = ttl_ms;
        }
        if (status == ARES_EDESTRUCTION)
            finish(search, DNS_CANCELLED, status);
        else
            continue_search(search, family);
    }
    if (found != NULL)
        ares_freeaddrinfo(found);
}

/* ---- Queries ---- */

/* Called within ares_getaddrinfo(), because no server is asked. */
static void on_hosts(void *argument, int status, int timeouts, struct ares_addrinfo *found)
{
    struct dns_answer *answer = argument;
    (void)timeouts;
    if (status == ARES_SUCCESS)
        answer->ttl_ms = take_addresses(found, &answer->addresses);
    if (found != NULL)
        ares_freeaddrinfo(found);
}

void dns_client_query(struct dns_client *client, const char *host, dns_done done, void *context)
{
    const struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct dns_answer answer = {.end = DNS_ANSWERED};
    ares_getaddrinfo(client->hosts, host, NULL, &hints, on_hosts, &answer);
    if (answer.addresses.count > 0) {
        done(context, &answer);
        return;
    }
    struct dns_search *search = memory_new_zeroed(1, sizeof *search);
    search->client = client;
    search->host = host;
    search->ttl_ms = NAME_FRESH_MS_MAX;
    search->done = done;
    search->context = context;
    query_next(search);
}

uint64_t dns_client_due_ms(const struct dns_client *client)
{
    return timer_heap_first_ms(&client->deadlines);
}

void dns_client_run(struct dns_client *client, uint64_t now_ms)
{
    struct timer *timer;
    while ((timer = timer_heap_take(&client->deadlines, now_ms)) != NULL)
        finish(container_of(timer, struct dns_search, deadline), DNS_ANSWERED, ARES_SUCCESS);
}

/* ---- Life ---- */

bool dns_client_open(struct dns_client *client, ares_sock_state_cb on_socket, void *context)
{
    static char files[] = "f";
    static char servers[] = "b";
    int mask = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_DOMAINS |
               ARES_OPT_SOCK_STATE_CB;
#ifdef ARES_OPT_QUERY_CACHE
    mask |= ARES_OPT_QUERY_CACHE; /* None: name_cache.h decides how long an answer holds. */
#endif
    struct ares_options hosts = {.lookups = files};
    struct ares_options dns = {.timeout = FIRST_TIMEOUT_MS,
                               .tries = ROUNDS,
                               .lookups = servers,
                               .ndomains = 0,
                               .sock_state_cb = on_socket,
                               .sock_state_cb_data = context};
    if (ares_init_options(&client->hosts, &hosts, ARES_OPT_LOOKUPS) != ARES_SUCCESS)
        return false;
    if (ares_init_options(&client->dns, &dns, mask) != ARES_SUCCESS) {
        ares_destroy(client->hosts);
        return false;
    }
    search_list_read(&client->search_list);
    client->open = true;
    return true;
}

void dns_client_close(struct dns_client *client)
{
    if (!client->open)
        return;
    client->open = false;
    ares_destroy(client->dns); /* Ends all queries with ARES_EDESTRUCTION. */
    ares_destroy(client->hosts);
    timer_heap_close(&client->deadlines);
}
