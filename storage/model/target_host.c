#include "storage/model/target_host.h"

#include "base/endpoint.h"
#include "base/slice_parse.h"

#include <ctype.h>

struct slice target_host(struct slice target, struct arena *arena)
{
    struct slice rest = target;
    if (slice_take_prefix(&rest, "pull://") || slice_take_prefix(&rest, "projects/"))
        return arena_copy(arena, slice_of(target.data, target.length - rest.length +
                                                           endpoint_authority_length(rest)));
    uint16_t scheme = endpoint_take_scheme(&rest);
    rest.length = endpoint_authority_length(rest);
    struct slice host = rest;
    struct slice port = endpoint_split(&host);
    if (port.length > 0 && !slice_is(port, scheme == 443 ? "443" : "80"))
        host = rest;
    uint8_t *text = arena_take(arena, host.length + 1);
    for (size_t i = 0; i < host.length; i++)
        text[i] = (uint8_t)tolower(host.data[i]);
    text[host.length] = '\0';
    return slice_of(text, host.length);
}
