/* The rules of the option `batch`, which can be switched off one by one. */
#include "mutants.h"

#include "src/delivery/common/batch_id.h"
#include "src/delivery/pipeline/pipeline_internal.h"

void __real_batch_share_attempt(struct pipeline *pipeline, struct slot *slot);
void __wrap_batch_share_attempt(struct pipeline *pipeline, struct slot *slot);
void __wrap_batch_share_attempt(struct pipeline *pipeline, struct slot *slot)
{
    if (mutant_now != MUTANT_BATCH_UNMARKED)
        __real_batch_share_attempt(pipeline, slot);
    if (mutant_now == MUTANT_BATCH_UNHALVED && slot->outcome.attempt.status == 500)
        slot->request_count = 1;
}

uint32_t __real_batch_request(struct pipeline *pipeline, struct slot *first, uint32_t most);
uint32_t __wrap_batch_request(struct pipeline *pipeline, struct slot *first, uint32_t most);
uint32_t __wrap_batch_request(struct pipeline *pipeline, struct slot *first, uint32_t most)
{
    bool overfills = mutant_now == MUTANT_BATCH_OVERFULL;
    pipeline->options.chunk_size += overfills;
    uint32_t count = __real_batch_request(pipeline, first, most);
    pipeline->options.chunk_size -= overfills;
    return count;
}

void __real_batch_id(const char *first_public_id, const struct batch_item *followers,
                     uint32_t count, char ret_id[BATCH_ID_SIZE]);
void __wrap_batch_id(const char *first_public_id, const struct batch_item *followers,
                     uint32_t count, char ret_id[BATCH_ID_SIZE]);
void __wrap_batch_id(const char *first_public_id, const struct batch_item *followers,
                     uint32_t count, char ret_id[BATCH_ID_SIZE])
{
    __real_batch_id(first_public_id, followers, mutant_now == MUTANT_BATCH_FIRST_ID ? 0 : count,
                    ret_id);
}
