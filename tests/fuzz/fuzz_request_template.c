/* A path_template, a header's template and a payload, each on a line. If the templates are accepted,
 * no payload changes the URL's beginning or its delimiters, or adds a header. */
#include "fuzz.h"

#include "base/bounds.h"
#include "base/json_scan.h"
#include "base/slice_parse.h"
#include "storage/model/pull.h"
#include "storage/model/request_template.h"

#define ORIGIN "https://host.example"
#define TARGET ORIGIN "/docs"

/* Counts a byte outside of placeholders. */
static size_t count_of(struct slice text, char byte)
{
    size_t count = 0;
    bool is_inside = false;
    for (size_t i = 0; i < text.length; i++) {
        if (i + 1 < text.length && memcmp(text.data + i, is_inside ? "}}" : "{{", 2) == 0)
            is_inside = !is_inside;
        count += !is_inside && text.data[i] == (uint8_t)byte;
    }
    return count;
}

static void check_url(struct slice url, struct slice form)
{
    FUZZ_CHECK(url.length >= strlen(TARGET) && url.length <= BOUND_TARGET);
    FUZZ_CHECK(memcmp(url.data, TARGET, strlen(TARGET)) == 0);
    FUZZ_CHECK(pull_path_is_safe(slice_after(url, strlen(ORIGIN))));
    struct slice added = slice_after(url, strlen(TARGET));
    FUZZ_CHECK(added.length == 0 || added.data[0] == '/' || added.data[0] == '?');
    FUZZ_CHECK(count_of(added, '?') <= count_of(form, '?'));
    for (const char *delimiter = "/\\&=;@"; *delimiter != '\0'; delimiter++)
        FUZZ_CHECK(count_of(added, *delimiter) == count_of(form, *delimiter));
}

static void check_headers(struct slice list)
{
    struct slice name, value;
    if (list.length == 0)
        return;
    FUZZ_CHECK(text_list_next(&list, &name) == 0 && text_list_next(&list, &value) == 0);
    FUZZ_CHECK(slice_is(name, "x-a") && value.length <= BOUND_HEADER_VALUE && list.length == 0);
    for (size_t i = 0; i < value.length; i++)
        FUZZ_CHECK(value.data[i] >= ' ' && value.data[i] != 0x7f);
}

static void fill(struct slice path, struct slice header, struct slice payload)
{
    struct encoder headers = {0}, envelope = {0};
    struct filled_request filled = {0};
    struct json_value value;
    text_list_add(&headers, slice_text("x-a"));
    text_list_add(&headers, header);
    encoder_print(&envelope, "{\"id\":1,\"key\":null,\"payload\":");
    encoder_bytes(&envelope, payload);
    encoder_u8(&envelope, '}');
    const struct publisher_options options = {.target = slice_text(TARGET),
                                              .path_template = path,
                                              .header_templates = encoder_slice(&headers)};
    struct json_scan scan = json_scan_of(encoder_slice(&envelope));
    if (json_scan_value(&scan, &value) && json_scan_end(&scan)) {
        request_template_fill(&options, &(struct message){0}, encoder_slice(&envelope), NULL,
                              &filled);
        if (filled.fault[0] == '\0')
            check_url(encoder_slice(&filled.url), path);
        check_headers(encoder_slice(&filled.headers));
    }
    encoder_close(&filled.url);
    encoder_close(&filled.headers);
    encoder_close(&envelope);
    encoder_close(&headers);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    struct slice path = fuzz_line(&input);
    struct slice header = fuzz_line(&input);
    uint8_t *path_copy = fuzz_copy(path), *header_copy = fuzz_copy(header);
    path.data = path_copy;
    header.data = header_copy;
    if (path.length > 0 && header.length <= BOUND_HEADER_VALUE &&
        path_template_check(path) == NULL && header_template_check(header) == NULL)
        fill(path, header, input);
    free(path_copy);
    free(header_copy);
    return 0;
}
