#include "feature_level.h"

#include "base/bounds.h"

uint32_t feature_level_next(uint32_t level, const uint8_t *known, uint32_t count)
{
    uint32_t common = count == 0 ? 0 : UINT8_MAX;
    for (uint32_t i = 0; i < count; i++)
        if (known[i] < common)
            common = known[i];
    return common > level ? common : 0;
}

uint32_t feature_level_links_max(uint32_t level)
{
    return level >= FEATURE_LEVEL_MANY_SITES ? BOUND_LINKS : BOUND_LINKS_OLD;
}

uint32_t feature_level_tokens_max(uint32_t level)
{
    return level >= FEATURE_LEVEL_MANY_SITES ? BOUND_TOKENS : BOUND_TOKENS_OLD;
}
