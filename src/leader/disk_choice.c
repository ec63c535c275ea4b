#include "disk_choice.h"

#include <stddef.h>

static bool has_room(const struct disk_voter *voter)
{
    return voter->answers && !voter->full && voter->room_bytes > 0 &&
           voter->room_bytes >= voter->reserve_bytes;
}

struct disk_choice disk_choose(const struct disk_voter *voters, unsigned count, uint32_t own_id)
{
    const struct disk_voter *best = NULL;
    const unsigned majority = count / 2 + 1;
    unsigned able = 0; /* Of the others. */
    bool others_are_full = false;
    bool own_is_full = false;
    for (unsigned i = 0; i < count; i++) {
        const struct disk_voter *voter = &voters[i];
        if (voter->node_id == own_id) {
            own_is_full = voter->full;
            continue;
        }
        able += voter->answers && !voter->full;
        others_are_full |= voter->full;
        if (has_room(voter) && (best == NULL || voter->room_bytes > best->room_bytes))
            best = voter;
    }
    bool leaves = own_is_full && best != NULL && able >= majority;
    return (struct disk_choice){.too_few = others_are_full && able + 1 < majority,
                                .next_id = leaves ? best->node_id : 0};
}
