#include "http/rules/publisher_trouble.h"

#include "storage/model/attempt.h"
#include "storage/model/pause.h"
#include "storage/model/target_host.h"

#include <stdio.h>

/* ---- What is the matter ---- */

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
    case CAUSE_BLOCKED:
    case CAUSE_FAILING:
    case CAUSE_REJECTED:
    case CAUSE_RETRYING:
    case CAUSE_DEAD:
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
    return symptom.cause != NULL
               ? troubles_print(list, "%s%s%s", symptom.before, host, symptom.after)
               : troubles_print(list, "%s returns %u", host, symptom.status);
}

uint64_t publisher_trouble_messages(const struct publisher_view *view,
                                    const struct diagnosis *diagnosis)
{
    if (diagnosis_holds(diagnosis))
        return view->counts.backlog;
    return diagnosis->cause == CAUSE_AMBIGUOUS ? view->counts.ambiguous : view->counts.dead;
}

/* ---- The remedy ---- */

static const char fix_rejection[] =
    "Fix the target so that it accepts the rejected messages, or discard them.";

static const char *remedy_of_failure(const struct publisher_view *view, const struct attempt *error,
                                     const struct diagnosis *diagnosis)
{
    bool is_rejected = attempt_means(error, MEANS_REJECTED);
    if (view->publisher.options.type == PUBLISHER_LINK && error->status != 0 &&
        (error->class == ATTEMPT_PROTOCOL || is_rejected))
        return "Check the network between this site and the centre.";
    if (error->status == 401 || error->status == 403)
        return "Check the publisher's credentials.";
    if (error->status == 405)
        return "Check the publisher's method and URL.";
    if (error->status == 404 || error->class == ATTEMPT_HTTP_3XX)
        return "Check the publisher's URL.";
    if (error->status == 429)
        return "Raise the target's limit, or wait.";
    if (error->status == 507)
        return "Free some space at the target.";
    if (is_rejected)
        return fix_rejection;
    if (error->lacks_descriptors)
        return "Raise the leader's limit of open files.";
    switch (error->class) {
    case ATTEMPT_TIMEOUT:
        return "Repair the target, or raise seconds_timeout.";
    case ATTEMPT_DNS:
        return "Correct the host name, or its DNS record.";
    case ATTEMPT_TLS:
        return "Check the certificates of the target and of the publisher.";
    case ATTEMPT_CONNECT:
    case ATTEMPT_POLICY: /* The advice is one step, and knows of receivers that pull and tokens. */
        return diagnosis->advice;
    default:
        return "Delivery resumes automatically once you have repaired the target.";
    }
}

static const char *remedy_of_pause(const struct publisher_view *view,
                                   const struct diagnosis *diagnosis)
{
    if (pause_cause(&view->publisher) == PAUSE_DISABLED ||
        pause_cause(&view->publisher) == PAUSE_SECRETS_LOST)
        return diagnosis->advice;
    return pause_cause(&view->publisher) == PAUSE_GONE
               ? "Delete the publisher, or resume it if the target wants messages after all."
               : "Resume delivery when the target is ready for the messages.";
}

static const char *remedy_of_delay(const struct publisher_view *view, enum cause cause)
{
    if (diagnosis_is_replay(view, cause))
        return "Nothing needs to be done.";
    if (cause == CAUSE_QUEUED)
        return "If the backlog grows, look at the leader and its load.";
    if (view->publisher.options.type == PUBLISHER_LINK)
        return "If the backlog grows, the network or the centre is too slow.";
    if (cause == CAUSE_SLOW)
        return "Raise the option max_in_flight if the target can handle more requests at once.";
    return view->publisher.options.ordering == ORDERING_STRICT
               ? "Make the target respond faster, or keep the order only by key if the messages "
                 "have keys."
               : "Make the target respond faster, or spread the messages over more keys.";
}

const char *publisher_trouble_remedy(const struct publisher_view *view,
                                     const struct diagnosis *diagnosis)
{
    const struct attempt *last = &view->counts.last_error;
    if (diagnosis->is_about_batches)
        return diagnosis->advice;
    switch (diagnosis->cause) {
    case CAUSE_PAUSED:
        return remedy_of_pause(view, diagnosis);
    case CAUSE_ABSENT:
        return "Start the receiver that polls for these messages.";
    case CAUSE_CIRCUIT_OPEN:
        return remedy_of_failure(view, &view->circuit.error, diagnosis);
    case CAUSE_FAILING:
        return remedy_of_failure(view, last, diagnosis);
    case CAUSE_RETRY_AFTER:
        return "Wait until delivery resumes automatically, or retry now.";
    case CAUSE_THROTTLED:
        return "Raise the target's limit, or wait: delivery continues at the lower rate.";
    case CAUSE_RATE_LIMIT:
        return "Raise the rate limit if the target can handle more requests.";
    case CAUSE_BLOCKED:
        return last->class >= ATTEMPT_CONNECT && last->class <= ATTEMPT_POLICY
                   ? remedy_of_failure(view, last, diagnosis)
                   : "Make the target accept the message that blocks the others, or discard it.";
    case CAUSE_REJECTED:
        return fix_rejection;
    case CAUSE_RETRYING:
        return "Wait for the next attempt, or try now.";
    case CAUSE_SLOW:
    case CAUSE_ORDERED:
    case CAUSE_QUEUED:
        if (diagnosis->awaits_handshake)
            return diagnosis->advice;
        return diagnosis->is_overloaded ? "Give the target more capacity, or wait."
                                        : remedy_of_delay(view, diagnosis->cause);
    case CAUSE_UNANSWERED:
        return "Wait for the response, or check the target.";
    case CAUSE_UNDECIDED:
    case CAUSE_AMBIGUOUS:
        return "Check whether the receiver has the messages, then send them again or discard them.";
    case CAUSE_DEAD:
        return "Fix the cause of the failures, then send the dead letters again or discard them.";
    case CAUSE_NONE:
        break;
    }
    return "";
}
