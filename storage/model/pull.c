#include "storage/model/pull.h"

#include "base/endpoint.h"
#include "base/slice_parse.h"
#include "storage/model/target_place.h"

struct slice pull_name(struct slice target)
{
    struct slice rest = slice_after(target, sizeof PULL_SCHEME - 1);
    return slice_of(rest.data, endpoint_authority_length(rest));
}

struct slice pull_path(struct slice target)
{
    struct slice rest = slice_after(target, sizeof PULL_SCHEME - 1 + pull_name(target).length);
    return slice_take_until(&rest, '#');
}

/* Servers differ in what ends a segment, and in whether they decode it first. */
static bool has_parent_segment(struct slice path)
{
    int dots = 0; /* Of this segment; negative: it has other bytes. */
    while (path.length > 0) {
        bool escaped;
        uint8_t byte = target_next_byte(&path, &escaped);
        bool ends = byte == '/' || byte == '\\' || byte == ';';
        if (ends && dots == 2)
            return true;
        dots = ends ? 0 : byte == '.' && dots >= 0 ? dots + 1 : -1;
    }
    return dots == 2;
}

bool pull_path_is_safe(struct slice path)
{
    for (size_t i = 0; i < path.length; i++)
        if (path.data[i] <= ' ' || path.data[i] >= 0x7f || path.data[i] == '#')
            return false;
    return path.length > 0 && path.data[0] == '/' &&
           !has_parent_segment(slice_take_until(&path, '?'));
}
