/* member_set.h - the members of the cluster, as the audit log last recorded them.
 *
 * Raft changes the members without a command. So each leader reports them with COMMAND_MEMBERS, when
 * it begins and after each change, and apply writes an audit row for each difference. A change thus
 * gets exactly one row, even if its leader dies before it has reported it.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_MEMBER_SET_H
#define POSTOFFICE_STORAGE_MODEL_MEMBER_SET_H

#include "base/bounds.h"
#include "base/serialize.h"

struct member_set {
    uint32_t count; /* 0: none were recorded yet. */
    uint32_t ids[BOUND_MEMBERS];
};

static inline bool member_set_has(const struct member_set *set, uint32_t node_id)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (set->ids[i] == node_id)
            return true;
    return false;
}

static inline void member_set_serialize(struct serializer *s, struct member_set *set)
{
    serialize_count(s, &set->count, BOUND_MEMBERS);
    serialize_check(s, set->count > 0);
    for (uint32_t i = 0; i < set->count; i++)
        serialize_u32(s, &set->ids[i]);
}

#endif
