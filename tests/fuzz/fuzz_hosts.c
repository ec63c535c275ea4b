/* /etc/hosts. The first line is a name, and the rest is the file. The name must have exactly the
 * addresses that a plain reader finds in its own lines. */
#include "fuzz.h"

#include "base/slice_parse.h"
#include "src/targets/address/hosts_file.h"

#include <arpa/inet.h>
#include <ctype.h>

static struct slice take_word(struct slice *line)
{
    size_t length = 0;
    while (line->length > 0 && isspace(line->data[0]))
        *line = slice_after(*line, 1);
    while (length < line->length && !isspace(line->data[length]) && line->data[length] != '#' &&
           line->data[length] != '\0')
        length++;
    struct slice word = slice_of(line->data, length);
    if (length > 0)
        *line = slice_after(*line, length);
    return word;
}

/* Returns the next word without the leading zeros of its numbers. */
static const char *take_address(struct slice *line, struct arena *arena)
{
    struct slice word = take_word(line);
    struct encoder text = {0};
    bool ends_in_dot = word.length > 0 && word.data[word.length - 1] == '.';
    while (word.length > 0) {
        struct slice number = slice_take_until(&word, '.');
        while (number.length > 1 && number.data[0] == '0' && isdigit(number.data[1]))
            number = slice_after(number, 1);
        encoder_bytes(&text, number);
        if (word.length > 0 || ends_in_dot)
            encoder_u8(&text, '.');
    }
    struct slice address = arena_copy(arena, slice_text(encoder_text(&text)));
    encoder_close(&text);
    return (const char *)address.data;
}

static struct name_addresses scan(struct slice file, const char *host, int family,
                                  struct arena *arena)
{
    struct name_addresses found = {.count = 0};
    while (file.length > 0) {
        struct slice line = fuzz_line(&file);
        union name_address address = {.v6 = {.sin6_family = (sa_family_t)family}};
        void *bytes = family == AF_INET6 ? (void *)&address.v6.sin6_addr : &address.v4.sin_addr;
        if (inet_pton(family, take_address(&line, arena), bytes) != 1)
            continue;
        for (struct slice word = take_word(&line); word.length > 0; word = take_word(&line))
            if (slice_is_word(word, host))
                name_addresses_add(&found, &address);
    }
    return found;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int families[] = {AF_INET, AF_INET6};
    struct slice input = slice_of(data, size);
    struct arena arena = {0};
    struct hosts_file hosts = {.count = 0};
    const char *host = (const char *)arena_copy(&arena, fuzz_line(&input)).data;
    hosts_file_parse(&hosts, input);
    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        struct name_addresses found = hosts_file_find(&hosts, host, families[i]);
        struct name_addresses wanted = scan(input, host, families[i], &arena);
        FUZZ_CHECK(slice_equal(slice_of(found.at, found.count * sizeof *found.at),
                               slice_of(wanted.at, wanted.count * sizeof *wanted.at)));
    }
    hosts_file_close(&hosts);
    arena_close(&arena);
    return 0;
}
