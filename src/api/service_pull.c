/* Polls of receivers that fetch their requests. */
#include "service_internal.h"

void service_pull(void *context, uint64_t ticket, const struct pull_poll *poll)
{
    struct service *service = context;
    int rc = leadership_is_running(service->parts.leadership)
                 ? pull_target_poll(service->parts.pull, poll, ticket)
                 : ERR_UNAVAILABLE;
    if (rc != 0)
        service_refuse(service, ticket, rc, NULL, NULL);
}

void service_on_polled(void *context, struct pull_answer *answer)
{
    struct backend_result result = {.ticket = answer->ticket,
                                    .polled = {.answer = answer,
                                               .publishers = answer->publishers,
                                               .retry_seconds = answer->retry_seconds,
                                               .has_more = answer->has_more}};
    service_answer(context, &result);
}

void service_pull_write(void *context, const struct backend_polled *polled,
                        struct json_writer *json)
{
    struct service *service = context;
    pull_target_write(service->parts.pull, polled->answer, json);
}
