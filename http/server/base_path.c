#include "http/server/base_path.h"

#include "base/endpoint.h"

#include <string.h>

struct slice base_path_of(const char *url)
{
    struct slice rest = slice_text(url == NULL ? "" : url);
    (void)endpoint_take_scheme(&rest);
    size_t start = endpoint_authority_length(rest);
    size_t end = start;
    while (end < rest.length && rest.data[end] != '?' && rest.data[end] != '#')
        end++;
    while (end > start && rest.data[end - 1] == '/')
        end--;
    /* Two slashes would begin the name of a host. */
    while (start + 1 < end && rest.data[start + 1] == '/')
        start++;
    return slice_of(rest.data + start, end - start);
}

struct slice base_path_remove(const char *url, const struct route *routes, struct slice path)
{
    struct slice base = base_path_of(url);
    struct router_match match;
    if (base.length == 0 || path.length < base.length ||
        memcmp(path.data, base.data, base.length) != 0 ||
        router_find(routes, slice_text("GET"), path, &match) != ROUTER_NONE)
        return path;
    if (path.length == base.length)
        return slice_text("/");
    return path.data[base.length] == '/'
               ? slice_of(path.data + base.length, path.length - base.length)
               : path;
}
