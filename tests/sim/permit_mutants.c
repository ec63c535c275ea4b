/* The revocations of permits (src/delivery/common/permit.h), which can be switched off one by one. The
 * simulation's receivers hear of no recall, as if a sender thread got it arbitrarily late. */
#include "mutants.h"

#include "src/delivery/pipeline/pipeline_internal.h"

/* Returns the mutant that leaves out this revocation. */
static enum mutant mutant_for(const struct pipeline *pipeline)
{
    if (pipeline->restrictions->draining)
        return MUTANT_DRAIN_UNREVOKED;
    if (pipeline->has_erased)
        return MUTANT_ERASURE_UNREVOKED;
    return pipeline->run == PIPELINE_PAUSED ? MUTANT_PAUSE_UNREVOKED : MUTANT_CHANGE_UNREVOKED;
}

void __real_pipeline_revoke(struct pipeline *pipeline);
void __wrap_pipeline_revoke(struct pipeline *pipeline);
void __wrap_pipeline_revoke(struct pipeline *pipeline)
{
    if (mutant_now != mutant_for(pipeline))
        __real_pipeline_revoke(pipeline);
}

void __real_permit_issuer_close(struct permit_issuer *issuer);
void __wrap_permit_issuer_close(struct permit_issuer *issuer);
void __wrap_permit_issuer_close(struct permit_issuer *issuer)
{
    if (mutant_now != MUTANT_END_UNREVOKED)
        __real_permit_issuer_close(issuer);
}

void __real_permit_issuer_hold(struct permit_issuer *issuer, uint64_t until_ms);
void __wrap_permit_issuer_hold(struct permit_issuer *issuer, uint64_t until_ms);
void __wrap_permit_issuer_hold(struct permit_issuer *issuer, uint64_t until_ms)
{
    if (mutant_now != MUTANT_HOLD_UNSHARED)
        __real_permit_issuer_hold(issuer, until_ms);
}
