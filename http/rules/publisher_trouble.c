#include "http/rules/publisher_trouble.h"

#include "storage/model/attempt.h"
#include "storage/model/target_host.h"

#include <stdio.h>

struct symptom {
    const char *cause;          /* NULL: the target returns `status`. */
    const char *before, *after; /* The title has the host between them. */
    unsigned status;
};

static struct symptom symptom_of_failure(const struct attempt *error)
{
    static const struct symptom symptoms[ATTEMPT_CLASS_LAST + 1] = {
        [ATTEMPT_TIMEOUT] = {"no answer in time", "Requests to ", " time out", 0},
        [ATTEMPT_CONNECT] = {"no connection", "", " cannot be reached", 0},
        [ATTEMPT_DNS] = {"no address", "DNS cannot resolve ", "", 0},
        [ATTEMPT_TLS] = {"TLS fails", "", " cannot be reached over TLS", 0},
        [ATTEMPT_POLICY] = {"address not allowed", "The address of ", " is not allowed", 0},
        [ATTEMPT_EXPIRED] = {"messages expired", "Deliveries to ", " have expired", 0},
    };
    if (diagnosis_was_unfit(error))
        return (struct symptom){"request cannot be made", "Requests to ", " cannot be built", 0};
    if (error->status != 0)
        return (struct symptom){.status = error->status};
    return symptoms[error->class].cause != NULL
               ? symptoms[error->class]
               : (struct symptom){"no valid answer", "", " returns invalid responses", 0};
}

static struct symptom symptom_of(const struct publisher_view *view, enum cause cause)
{
    static const struct symptom behind = {"behind", "Delivery to ", " is delayed", 0};
    switch (cause) {
    case CAUSE_PAUSED:
        return (struct symptom){"paused", "Delivery to ", " is paused", 0};
    case CAUSE_ABSENT:
        return (struct symptom){"does not poll", "", " does not poll", 0};
    case CAUSE_CIRCUIT_OPEN:
        return symptom_of_failure(&view->circuit.error);
    case CAUSE_RETRY_AFTER:
    case CAUSE_THROTTLED:
        return (struct symptom){"takes no more", "", " asks for fewer requests", 0};
    case CAUSE_RATE_LIMIT:
        return (struct symptom){"at the rate limit", "Delivery to ", " is slowed by a rate limit",
                                0};
    case CAUSE_UNDECIDED:
    case CAUSE_AMBIGUOUS:
        return (struct symptom){"outcome unknown", "Some requests may not have arrived at ", "", 0};
    case CAUSE_DEAD:
        return view->counts.dead_error.class != ATTEMPT_OK
                   ? symptom_of_failure(&view->counts.dead_error)
                   : (struct symptom){"has failed", "Deliveries to ", " have failed", 0};
    case CAUSE_BLOCKED:
    case CAUSE_FAILING:
    case CAUSE_REJECTED:
    case CAUSE_RETRYING:
        return view->counts.last_error_ms != 0 ? symptom_of_failure(&view->counts.last_error)
                                               : behind;
    default:
        return diagnosis_is_replay(view, cause)
                   ? (struct symptom){"gets a replay", "", " is receiving a replay", 0}
                   : behind;
    }
}

const char *publisher_trouble_cause(const struct publisher_view *view, enum cause cause,
                                    char text[PUBLISHER_TROUBLE_CAUSE_SIZE])
{
    struct symptom symptom = symptom_of(view, cause);
    if (symptom.cause != NULL)
        return symptom.cause;
    snprintf(text, PUBLISHER_TROUBLE_CAUSE_SIZE, "answers %u", symptom.status);
    return text;
}

const char *publisher_trouble_title(struct trouble_list *list, const struct publisher_view *view,
                                    enum cause cause)
{
    struct symptom symptom = symptom_of(view, cause);
    const char *host = (const char *)target_host(view->publisher.options.target, list->arena).data;
    /* Only the newest dead letter is read, and the others may have other causes. */
    const char *scope = cause == CAUSE_DEAD ? " (the newest failure)" : "";
    return symptom.cause != NULL
               ? troubles_print(list, "%s%s%s%s", symptom.before, host, symptom.after, scope)
               : troubles_print(list, "%s returns %u%s", host, symptom.status, scope);
}

uint64_t publisher_trouble_messages(const struct publisher_view *view,
                                    const struct diagnosis *diagnosis)
{
    if (diagnosis_holds(diagnosis))
        return view->counts.backlog;
    return diagnosis->cause == CAUSE_AMBIGUOUS ? view->counts.ambiguous : view->counts.dead;
}
