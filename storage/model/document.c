#include "document.h"

#include "base/slice_parse.h"
#include "envelope.h"
#include "request_template.h"

#include <stdio.h>

static bool has_placeholder(struct slice text)
{
    return text.length > 0 && memmem(text.data, text.length, "{{", 2) != NULL;
}

static bool differs_by_message(const struct json_token *tokens, uint32_t depth)
{
    return depth == 0 || !slice_is(tokens[0].name, "topic");
}

bool document_has_url(const struct publisher_options *options)
{
    const struct publisher_options path = {.path_template = options->path_template};
    return request_template_has(&path, differs_by_message) ||
           path_template_passes_query(options->path_template);
}

enum ordering document_default_ordering(const struct publisher_options *options)
{
    return options->method != HTTP_POST && document_has_url(options) ? ORDERING_URL : ORDERING_NONE;
}

/* A POST often goes to a whole collection. It names a document only if a deletion has its path. */
bool document_is_ordered(const struct publisher_options *options)
{
    if (options->ordering != ORDERING_KEY)
        return options->ordering == ORDERING_URL;
    return document_has_url(options) && (options->method != HTTP_POST ||
                                         slice_equal(options->path_template, options->delete_path));
}

/* A query without a placeholder, such as ?refresh=true, does not name the document. */
static struct slice without_fixed_query(struct slice form)
{
    struct slice query = form;
    struct slice path = slice_take_until(&query, '?');
    bool is_in_placeholder = has_placeholder(path) && query.length > 0 &&
                             memmem(query.data, query.length, "}}", 2) != NULL;
    return has_placeholder(query) || is_in_placeholder ? form : path;
}

uint64_t document_hash(const struct publisher_options *options, const struct filter *deletions,
                       const struct message *message)
{
    if (message->lost)
        return 0;
    bool deletes =
        deletions != NULL && filter_match(deletions, message->attributes, message->payload);
    /* The target and the topic are the same for all messages, and any unique text does as an id. */
    const struct publisher_options naming = {
        .target = slice_text("http://h"),
        .path_template =
            without_fixed_query(deletes ? options->delete_path : options->path_template)};
    struct filled_request filled = {};
    struct encoder envelope = {};
    char id[24];
    snprintf(id, sizeof id, "%llu", (unsigned long long)message->id);
    envelope_write(&envelope, message, slice_text("topic"), id);
    request_template_fill(&naming, message, encoder_slice(&envelope), NULL, &filled);
    uint64_t hash = filled.fault[0] == '\0' ? key_hash(encoder_slice(&filled.url)) : 0;
    encoder_close(&envelope);
    encoder_close(&filled.url);
    return hash;
}
