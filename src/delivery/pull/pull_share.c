#include "pull_share.h"

#include <stddef.h>
#include <sys/param.h>

static struct pull_rival *find(struct pull_share *share, uint64_t worker)
{
    for (uint32_t i = 0; i < share->rival_count; i++)
        if (share->rivals[i].worker == worker)
            return &share->rivals[i];
    return NULL;
}

void pull_share_add(struct pull_share *share, struct pull_rival rival)
{
    if (rival.wanted > 0 && rival.worker != share->worker && find(share, rival.worker) == NULL &&
        share->rival_count < sizeof share->rivals / sizeof rival)
        share->rivals[share->rival_count++] = rival;
}

void pull_share_count_held(struct pull_share *share, uint64_t worker)
{
    struct pull_rival *rival = find(share, worker);
    if (rival != NULL)
        rival->held++;
    share->held += worker == share->worker;
}

/* Returns how many requests the rivals get before a worker that holds `held` gets another. */
static uint32_t count_before(const struct pull_share *share, uint32_t held)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < share->rival_count; i++) {
        const struct pull_rival *rival = &share->rivals[i];
        if (rival->held <= held)
            count += MIN(rival->wanted, held - rival->held + rival->wins_ties);
    }
    return count;
}

uint32_t pull_share_size(const struct pull_share *share, uint32_t wanted, uint32_t waiting)
{
    uint32_t size = 0;
    while (size < wanted && size + count_before(share, share->held + size) < waiting)
        size++;
    return size;
}
