#include "former_targets.h"

#include "base/codec.h"
#include "options.h"

bool former_targets_next(struct slice *list, uint64_t *ret_until_ms, struct slice *ret_target)
{
    struct slice time;
    if (text_list_next(list, &time) != 0 || time.length != sizeof *ret_until_ms ||
        text_list_next(list, ret_target) != 0)
        return false;
    *ret_until_ms = get_u64(time.data);
    return true;
}

bool former_targets_find(struct slice list, uint64_t at_ms, struct slice *ret_target)
{
    uint64_t until_ms;
    struct slice target;
    while (former_targets_next(&list, &until_ms, &target)) {
        if (at_ms < until_ms) {
            *ret_target = target;
            return true;
        }
    }
    return false;
}
