#include "http/rules/customer_advice.h"

#include "base/slice_parse.h"
#include "storage/model/attempt.h"
#include "storage/model/fixed_texts.h"
#include "storage/model/options.h"
#include "storage/model/pause.h"

#include <string.h>

static const char *for_tls(const struct attempt *error)
{
    struct slice text = error->response;
    if (diagnosis_lacks_tls(error))
        return "Your server responds without TLS. Turn on HTTPS there, or begin the URL with "
               "http://.";
    if (slice_take_prefix(&text, TEXT_OTHER_HOST))
        return "Your server's certificate is for another host. Correct the URL, or install a "
               "certificate for this host.";
    return "Check that your server's certificate is valid, and that its chain is complete. For a "
           "self-signed certificate or a private CA, set ca_certificate.";
}

static const char *for_failure(const struct attempt *error)
{
    if (error->status == 401 || error->status == 403)
        return "Check that your server verifies requests with this endpoint's signing secret. If "
               "it "
               "needs a token or a password, enter that in the endpoint's settings.";
    if (diagnosis_was_unfit(error))
        return "Discard that event, or correct the endpoint's templates.";
    if (error->status == 405)
        return "Check the endpoint's method and URL.";
    if (error->class == ATTEMPT_HTTP_3XX)
        return "Redirects are not followed. Enter the final URL in the endpoint's settings.";
    if (error->status == 404)
        return "Check the endpoint's URL.";
    if (error->status == 429)
        return "Raise your server's rate limit, or wait: delivery slows down automatically.";
    if (attempt_means(error, MEANS_REJECTED))
        return "Make your server accept the rejected events, or discard them.";
    switch (error->class) {
    case ATTEMPT_TIMEOUT:
        return "Make your server respond sooner, or raise seconds_timeout.";
    case ATTEMPT_CONNECT:
        return "Start your server, or correct the endpoint's URL.";
    case ATTEMPT_DNS:
        return "Correct the host name, or its DNS record.";
    case ATTEMPT_TLS:
        return for_tls(error);
    default:
        return "Delivery resumes automatically once you have repaired your server.";
    }
}

static const char *for_pause(const struct publisher *publisher)
{
    enum pause_cause cause = pause_cause(publisher);
    if (cause == PAUSE_GONE)
        return "If you still want events, correct the URL or repair your server, and then resume "
               "delivery. Otherwise delete the endpoint.";
    if (cause == PAUSE_DISABLED)
        return "Repair your server, resume delivery, and then replay the discarded events.";
    if (cause == PAUSE_SECRETS_LOST)
        return "Enter the secrets that the reason names, and only then resume delivery.";
    return "Resume delivery when your server is ready for the events.";
}

/* Names the option that the operator's command changes, so that both get the same step. A customer
 * cannot raise max_in_flight above its default. */
static const char *for_load(const struct publisher_options *options,
                            const struct diagnosis *diagnosis)
{
    if (strstr(diagnosis->command, "--chunk-size") != NULL)
        return "Lower chunk_size, or make your server accept such batches in time.";
    if (strstr(diagnosis->command, "--max-in-flight") != NULL &&
        options->max_in_flight < publisher_options_in_flight(options))
        return "Make your server respond faster. If it can handle more requests at once, raise "
               "max_in_flight.";
    return NULL;
}

const char *customer_advice(const struct publisher_view *view, const struct diagnosis *diagnosis)
{
    const struct attempt *error = &view->counts.last_error;
    if (diagnosis->needs_operator)
        return "If your URL is right and this goes on, ask the provider of this service.";
    const char *of_load = for_load(&view->publisher.options, diagnosis);
    if (of_load != NULL)
        return of_load;
    switch (diagnosis->cause) {
    case CAUSE_PAUSED:
        return for_pause(&view->publisher);
    case CAUSE_ABSENT:
        return "Start the program that polls for the events. They wait until then.";
    case CAUSE_CIRCUIT_OPEN:
        return for_failure(&view->circuit.error);
    case CAUSE_FAILING:
    case CAUSE_REJECTED:
        return for_failure(error);
    case CAUSE_BLOCKED:
        return attempt_had_no_connection(error)
                   ? for_failure(error)
                   : "Make your server accept the event that blocks the others, or discard it.";
    case CAUSE_RETRYING:
    case CAUSE_RETRY_AFTER:
        return "Wait for the next attempt, or try now.";
    case CAUSE_THROTTLED:
        return "Raise your server's rate limit, or wait: delivery continues at the lower rate.";
    case CAUSE_RATE_LIMIT:
        return "Raise the endpoint's rate limit if your server can handle more requests.";
    case CAUSE_SLOW:
    case CAUSE_ORDERED:
        return "Make your server respond faster.";
    case CAUSE_UNANSWERED:
        return "Wait, or check your server. The request fails when the timeout is reached.";
    case CAUSE_UNDECIDED:
    case CAUSE_AMBIGUOUS:
        return "Check whether your server has the unconfirmed events, then send them again or "
               "discard them.";
    case CAUSE_DEAD:
        return "Fix the cause of the failures, then send the failed deliveries again or discard "
               "them.";
    case CAUSE_QUEUED:
    case CAUSE_NONE:
        break;
    }
    return "Nothing needs to be done.";
}
