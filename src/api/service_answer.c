/* Passes results to the HTTP server. */
#include "service_internal.h"

void service_answer(struct service *service, struct backend_result *result)
{
    if (service->done == NULL)
        return;
    result->id_spaces = &catalog_identity(service->parts.catalog)->id_spaces;
    service->done(service->done_context, result);
}

bool service_failed(struct service *service, uint64_t ticket, int code,
                    const struct command_result *result, const char *exists)
{
    struct backend_result answered = {.ticket = ticket, .code = code};
    if (code == 0)
        answered.code = result->code;
    if (answered.code == 0)
        return false;
    if (answered.code == ERR_EXISTS)
        answered.field = exists;
    service_answer(service, &answered);
    return true;
}

int service_change_check(struct service *service)
{
    int rc = proposer_check(service->parts.proposer, 0);
    return rc == ERR_NOT_LEADER ? ERR_UNAVAILABLE : rc;
}
