#include "base/json_find.h"

#include "base/json_scan.h"

static bool find_member(struct slice json, const char *name, struct json_value *ret_value)
{
    struct json_scan scan = json_scan_foreign(json);
    struct json_value key;
    if (!json_scan_enter(&scan, KIND_OBJECT))
        return false;
    while (json_scan_member(&scan, &key, ret_value)) {
        if (json_value_is(&key, name))
            return true;
    }
    return false;
}

struct slice json_find(struct slice json, const char *name)
{
    struct json_value value;
    return find_member(json, name, &value) ? value.span : slice_of(NULL, 0);
}

struct slice json_find_text(struct slice json, const char *name, struct arena *arena)
{
    struct json_value value;
    struct slice text = {0};
    if (!find_member(json, name, &value) || value.kind != KIND_STRING ||
        json_value_text(&value, arena, &text) != 0)
        return slice_of(NULL, 0);
    return arena_copy(arena, text);
}
