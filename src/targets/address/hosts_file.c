#include "hosts_file.h"

#include "base/memory.h"
#include "system_file.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* A name and its address, from one line. */
struct hosts_entry {
    const char *name;
    const char *address;
};

static int compare(const void *a, const void *b)
{
    const char *first = ((const struct hosts_entry *)a)->name;
    const char *second = ((const struct hosts_entry *)b)->name;
    int order = strcasecmp(first, second);
    return order != 0 ? order : (first > second) - (first < second);
}

/* Removes leading zeros, as in 192.168.001.010. inet_pton() would refuse that address, and
 * the name would get another one from DNS. */
static void remove_leading_zeros(char *address)
{
    char *to = address;
    for (const char *from = address; *from != '\0'; from++) {
        bool begins_number = to == address || to[-1] == '.';
        if (!begins_number || *from != '0' || !isdigit((unsigned char)from[1]))
            *to++ = *from;
    }
    *to = '\0';
}

static void add_line(struct hosts_file *hosts, char *line, size_t *capacity)
{
    static const char blanks[] = " \t\r\v\f";
    char *rest;
    const char *name;
    line[strcspn(line, "#")] = '\0';
    char *address = strtok_r(line, blanks, &rest);
    if (address == NULL)
        return;
    remove_leading_zeros(address);
    while ((name = strtok_r(NULL, blanks, &rest)) != NULL) {
        hosts->entries =
            memory_grow(hosts->entries, capacity, hosts->count, sizeof *hosts->entries);
        hosts->entries[hosts->count++] = (struct hosts_entry){.name = name, .address = address};
    }
}

void hosts_file_parse(struct hosts_file *hosts, struct slice text)
{
    size_t capacity = 0;
    hosts_file_close(hosts);
    encoder_bytes(&hosts->text, text);
    encoder_u8(&hosts->text, '\n');
    char *line = (char *)hosts->text.data;
    for (const char *end = line + hosts->text.length; line < end;) {
        char *line_end = memchr(line, '\n', (size_t)(end - line));
        *line_end = '\0';
        add_line(hosts, line, &capacity);
        line = line_end + 1;
    }
    if (hosts->count > 0)
        qsort(hosts->entries, hosts->count, sizeof *hosts->entries, compare);
}

static bool is_same_version(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

bool hosts_file_refresh(struct hosts_file *hosts, const char *path)
{
    struct stat now = {.st_ino = 0};
    struct encoder text = {0};
    (void)stat(path, &now); /* A missing file has inode 0. */
    if (is_same_version(&now, &hosts->version))
        return true;
    bool is_read = system_file_read(path, SIZE_MAX, &text);
    if (is_read) {
        hosts_file_parse(hosts, encoder_slice(&text));
        hosts->version = now;
    }
    encoder_close(&text);
    return is_read;
}

/* Returns the first entry whose name is not before the host's. */
static size_t lower_bound(const struct hosts_file *hosts, const char *host)
{
    size_t low = 0;
    for (size_t high = hosts->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (strcasecmp(hosts->entries[middle].name, host) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct name_addresses hosts_file_find(const struct hosts_file *hosts, const char *host, int family)
{
    struct name_addresses found = {.count = 0};
    for (size_t i = lower_bound(hosts, host);
         i < hosts->count && strcasecmp(hosts->entries[i].name, host) == 0; i++) {
        union name_address address = {.v6 = {.sin6_family = (sa_family_t)family}};
        void *bytes = family == AF_INET6 ? (void *)&address.v6.sin6_addr : &address.v4.sin_addr;
        if (inet_pton(family, hosts->entries[i].address, bytes) == 1)
            name_addresses_add(&found, &address);
    }
    return found;
}

void hosts_file_close(struct hosts_file *hosts)
{
    encoder_close(&hosts->text);
    free(hosts->entries);
    *hosts = (struct hosts_file){.count = 0};
}
