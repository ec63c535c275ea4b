#include "definitions.h"

#include "base/codec.h"
#include "base/memory.h"
#include "base/text_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILE_BYTES_MAX = 64 * 1024 * 1024 };

static int parse(struct slice text, json_t **ret, struct error *error)
{
    if (text.length == 0)
        return error_set(error, ERR_INVALID, "it is empty");
    *ret = json_tree_read(text, true, error);
    return *ret == NULL ? ERR_INVALID : 0;
}

typedef int read_entry(const json_t *entry, const char *where,
                       struct definition *ret, struct error *error);

static int read_list(const json_t *root, const char *name, read_entry *read,
                     struct definition **ret_list, size_t *ret_count,
                     struct error *error)
{
    const json_t *list = json_object_get(root, name);
    size_t count = json_array_size(list);
    if (list != NULL && !json_is_array(list))
        return error_set(error, ERR_INVALID, "%s: a list is expected", name);
    *ret_list = memory_new_zeroed(count + 1, sizeof **ret_list);
    json_t *known = json_object();
    int rc = 0;
    for (size_t i = 0; i < count && rc == 0; i++) {
        struct definition *definition = &(*ret_list)[i];
        char where[64];
        snprintf(where, sizeof where, "%s[%zu]", name, i);
        *ret_count = i + 1;
        rc = read(json_array_get(list, i), where, definition, error);
        const json_t *earlier =
            rc == 0 ? json_object_get(known, definition->key) : NULL;
        if (earlier != NULL)
            rc = error_set(error, ERR_INVALID, "%s is the same as %s[%lld]",
                           where, name, (long long)json_integer_value(earlier));
        if (rc == 0)
            json_object_set_new(known, definition->key,
                                json_integer((json_int_t)i));
    }
    json_decref(known);
    return rc;
}

static int read_root(const json_t *root, struct definitions *ret,
                     struct error *error)
{
    const char *name;
    json_t *value;
    if (!json_is_object(root))
        return error_set(error, ERR_INVALID,
                         "an object with topics and publishers is expected");
    json_object_foreach((json_t *)root, name, value)
    {
        if (strcmp(name, "topics") != 0 && strcmp(name, "publishers") != 0)
            return error_set(
                error, ERR_INVALID,
                "there is no field '%s': topics and publishers are "
                "expected",
                name);
    }
    int rc = read_list(root, "topics", definition_topic, &ret->topics,
                       &ret->topic_count, error);
    if (rc == 0)
        rc = read_list(root, "publishers", definition_publisher,
                       &ret->publishers, &ret->publisher_count, error);
    return rc;
}

int definitions_read(const char *path, struct definitions *ret,
                     struct error *error)
{
    struct encoder text = {0};
    json_t *root = NULL;
    *ret = (struct definitions){0};
    int rc = text_file_read(path, FILE_BYTES_MAX, &text, error);
    if (rc == 0)
        rc = parse(encoder_slice(&text), &root, error);
    if (rc == 0)
        rc = read_root(root, ret, error);
    json_decref(root);
    encoder_close(&text);
    if (rc != 0) {
        definitions_close(ret);
        return error_wrap(error, rc, "definitions %s", path);
    }
    return 0;
}

int definitions_check(const struct definitions *definitions,
                      struct error *error)
{
    for (size_t i = 0; i < definitions->publisher_count; i++)
        if (definitions->publishers[i].refusal != NULL)
            return error_set(error, ERR_INVALID, "%s",
                             definitions->publishers[i].refusal);
    return 0;
}

static void close_list(struct definition *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        definition_close(&list[i]);
    free(list);
}

void definitions_close(struct definitions *definitions)
{
    close_list(definitions->topics, definitions->topic_count);
    close_list(definitions->publishers, definitions->publisher_count);
    *definitions = (struct definitions){0};
}
