/* `postoffice forward` fetches the requests of pull:// targets, has a local service answer them
 * (forward_job.h), and brings the results back.
 *
 *     a poll --> working --> done --> the next poll, or a report if that one is waiting
 *
 * Results are sent until the node has answered, and a repeated one is merely stale. */
#include "base/bounds.h"
#include "base/clock.h"
#include "base/endpoint.h"
#include "base/json_scan.h"
#include "base/setting_text.h"
#include "forward_job.h"
#include "src/cli/client/client_internal.h"
#include "src/cli/term/terminal.h"
#include "src/targets/request/header_rule.h"
#include "storage/model/pull.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    MAX_DEFAULT = 64,
    /* Results wait so long for those of other requests, which saves polls and commits. */
    GATHER_MS = 3,
    RESULTS_BYTES_MAX = 512 * 1024,  /* Proxies commonly take a body of 1 MiB. */
    RESULT_KEPT_MS = 10 * 60 * 1000, /* Beyond its time-out, which a large answer extends. */
    RETRY_MS_FIRST = 250,
    RETRY_MS_MAX = 15 * 1000,
    INTERVAL_WAIT_SECONDS = 2, /* Time for the node to grant what has gathered. */
    FAILURES_AT_STOP = 4,
};

TAILQ_HEAD(jobs, forward_job);

/* A connection to the node. */
struct channel {
    struct client *client;
    CURL *easy; /* NULL: it is idle. */
    struct encoder body;
    struct jobs results; /* Those in the body. */
    uint64_t began_ms;
    uint32_t wait_seconds;
};

struct forwarder {
    const struct invocation *invocation;
    struct forward_service service;  /* Without a URL, ... */
    struct listen_receiver *printer; /* ... this takes the requests. */
    uint64_t max;
    uint64_t interval_ms;
    uint64_t id; /* It tells this process from others with its token. */
    CURLM *multi;
    struct channel poll;
    struct channel report;
    uint32_t working;
    struct jobs done;
    struct jobs spare;
    size_t results_bytes_max;
    uint64_t gather_ms; /* Until then nothing is sent while a request is working; 0: not set. */
    uint64_t rest_ms;   /* No poll begins before. */
    uint64_t retry_ms;  /* After a failure nothing is sent before. */
    uint32_t failures;  /* In a row. */
    long told_status;   /* That of the last failure that was printed; negative: none was. */
    bool has_connected;
    bool has_publishers;
    bool has_colours; /* To ask costs a system call. */
    struct encoder output;
    int status;
};

static volatile sig_atomic_t is_stopping;
static CURLM *interrupted;

static void on_signal(int number)
{
    (void)number;
    is_stopping = true;
    curl_multi_wakeup(interrupted); /* It only writes to a socket. */
}

/* ---- Requests ---- */

static void keep_result(struct forwarder *forwarder, struct forward_job *job, uint64_t now_ms)
{
    if (forwarder->printer == NULL && !flag_given(forwarder->invocation, "json"))
        forward_job_describe(job, now_ms, forwarder->has_colours, &forwarder->output);
    TAILQ_INSERT_TAIL(job->is_late ? &forwarder->spare : &forwarder->done, job, link);
    if (forwarder->gather_ms == 0)
        forwarder->gather_ms = now_ms + GATHER_MS;
}

static void on_called(struct http_call *call)
{
    struct forward_job *job = container_of(call, struct forward_job, call);
    struct forwarder *forwarder = container_of(job->service, struct forwarder, service);
    forwarder->working--;
    forward_job_end(job);
    keep_result(forwarder, job, clock_ms());
}

static void begin_job(struct forwarder *forwarder, struct forward_job *job, uint64_t now_ms)
{
    size_t printed = forwarder->output.length;
    if (forwarder->printer != NULL)
        job->status = listen_receiver_take(forwarder->printer, &job->head, job->body,
                                           clock_wall_ms() / 1000, &forwarder->output);
    if (flag_given(forwarder->invocation, "json"))
        forwarder->output.length = printed;
    if (forwarder->printer != NULL || !forward_job_begin(job, &forwarder->service, on_called)) {
        keep_result(forwarder, job, now_ms);
        return;
    }
    forwarder->working++;
    forwarder->gather_ms = now_ms + GATHER_MS;
}

/* Returns how many requests the next value has, or -1 if it is no list of requests. Each one begins
 * as soon as it is read, so that the service works meanwhile. */
static int begin_jobs(struct forwarder *forwarder, struct json_scan *scan, uint64_t now_ms)
{
    int count = 0;
    json_scan_enter(scan, KIND_ARRAY);
    for (; json_scan_next(scan); count++) {
        struct forward_job *job = TAILQ_FIRST(&forwarder->spare);
        if (job != NULL)
            TAILQ_REMOVE(&forwarder->spare, job, link);
        else
            job = memory_new_zeroed(1, sizeof *job);
        if (forwarder->working >= forwarder->max || !forward_job_read(job, scan, now_ms)) {
            TAILQ_INSERT_TAIL(&forwarder->spare, job, link);
            return -1;
        }
        begin_job(forwarder, job, now_ms);
    }
    json_scan_leave(scan, KIND_OBJECT);
    return scan->failure == NULL ? count : -1;
}

/* ---- Answers of the node ---- */

static void tell_state(struct forwarder *forwarder, const struct channel *channel,
                       bool has_publishers)
{
    if (!forwarder->has_connected || forwarder->told_status >= 0)
        fprintf(stderr, "fetching from %s%s\n", client_url(channel->client),
                forwarder->has_connected ? " again" : " (Ctrl-C stops)");
    if (!has_publishers && (forwarder->has_publishers || !forwarder->has_connected))
        fputs("no publisher names this token: create one with --target pull://NAME/PATH, in one of "
              "its topics\n",
              stderr);
    forwarder->has_connected = true;
    forwarder->has_publishers = has_publishers;
    forwarder->told_status = -1;
}

/* Plans the next poll after an empty one. One that was woken has waited, but not to its end. */
static void plan_poll(struct forwarder *forwarder, const struct channel *channel,
                      const struct answer *answer, uint64_t now_ms)
{
    uint64_t waited_ms = now_ms - channel->began_ms;
    bool is_idle = forwarder->working == 0 && TAILQ_EMPTY(&forwarder->done);
    bool has_ended = answer->retry_after_ms > 0 || waited_ms + 1 >= channel->wait_seconds * 1000u;
    uint64_t rest_ms = answer->retry_after_ms;
    if (!has_ended && waited_ms < PULL_FRESH_MS / 2)
        rest_ms = RETRY_MS_FIRST;
    if (has_ended && is_idle && channel->wait_seconds > 0 && rest_ms < forwarder->interval_ms)
        rest_ms = forwarder->interval_ms;
    forwarder->rest_ms = now_ms + rest_ms;
}

/* Returns false if the answer is not that to a poll. */
static bool take_answer(struct forwarder *forwarder, struct channel *channel,
                        const struct answer *answer, uint64_t now_ms)
{
    struct json_scan scan = json_scan_of(answer->body);
    struct json_value name, value = {0}, stale = {0};
    uint64_t publishers = 0;
    int count = -1;
    json_scan_enter(&scan, KIND_OBJECT);
    while (json_scan_name(&scan, &name)) {
        if (json_value_is(&name, "data") ? (count = begin_jobs(forwarder, &scan, now_ms)) < 0
                                         : !json_scan_value(&scan, &value))
            return false;
        if (json_value_is(&name, "stale"))
            stale = value;
        else if (json_value_is(&name, "publishers"))
            (void)json_value_u64(&value, &publishers);
    }
    if (count < 0 || stale.kind != KIND_ARRAY)
        return false;
    if (count > 0 && flag_given(forwarder->invocation, "json"))
        answer_print(answer);
    /* After a failure, the node may have had them already. */
    if (stale.span.length > strlen("[]") && forwarder->failures == 0)
        fputs("results came too late, or the leader has changed: their messages may come again\n",
              stderr);
    forwarder->failures = 0;
    if (channel != &forwarder->poll)
        return true;
    /* A leader that steps down has no publishers any more. */
    if (publishers > 0 || now_ms - channel->began_ms + 1 >= channel->wait_seconds * 1000u)
        tell_state(forwarder, channel, publishers > 0);
    if (count == 0)
        plan_poll(forwarder, channel, answer, now_ms);
    return true;
}

/* Once it has worked it never gives up, because nobody may be there to start it again. The first
 * failure is usually a connection that has closed, or a change of the leader. */
static void take_failure(struct forwarder *forwarder, const struct channel *channel,
                         const struct answer *answer, uint64_t now_ms)
{
    const char *code = json_text_of(answer->json, "code");
    bool is_final = !forwarder->has_connected && !answer_is_transient(answer) && code[0] != '\0' &&
                    strcmp(code, "second_fetcher") != 0;
    uint32_t before = forwarder->failures++;
    uint64_t wait_ms = before == 0 ? 0 : (uint64_t)RETRY_MS_FIRST << (before < 8 ? before - 1 : 7);
    if (wait_ms > RETRY_MS_MAX)
        wait_ms = RETRY_MS_MAX;
    forwarder->retry_ms = now_ms + wait_ms - (forwarder->id + now_ms) % (wait_ms / 4 + 1);
    if (is_final || (before > 0 && forwarder->told_status != answer->status)) {
        client_report(channel->client, forwarder->invocation, answer);
        if (!is_final)
            fputs("  Trying again until it works.\n", stderr);
        forwarder->told_status = answer->status;
    }
    if (is_final)
        forwarder->status = STATUS_FAILED;
}

/* The node or a proxy has refused a poll for its size. Repeated as it is, it would block all work. */
static void shrink_results(struct forwarder *forwarder, const struct channel *channel)
{
    struct forward_job *first = TAILQ_FIRST(&channel->results);
    if (first == NULL)
        return;
    if (TAILQ_NEXT(first, link) == NULL) {
        first->response.length /= 4;
        first->headers.length = 0;
    } else {
        /* The last result may pass the limit, so the body alone could give the same one again. */
        if (channel->body.length < forwarder->results_bytes_max)
            forwarder->results_bytes_max = channel->body.length;
        forwarder->results_bytes_max /= 4;
    }
}

static void end_poll(struct forwarder *forwarder, struct channel *channel, CURLcode code,
                     uint64_t now_ms)
{
    struct answer answer = client_end(channel->client, code);
    channel->easy = NULL;
    if (answer.status == 200 && take_answer(forwarder, channel, &answer, now_ms)) {
        TAILQ_CONCAT(&forwarder->spare, &channel->results, link);
        return;
    }
    if (answer.status / 100 == 2)
        answer_unreadable(&answer);
    if (answer.status == 413)
        shrink_results(forwarder, channel);
    (void)client_tries_next(channel->client, &answer);
    TAILQ_CONCAT(&forwarder->done, &channel->results, link);
    take_failure(forwarder, channel, &answer, now_ms);
}

/* ---- Polls ---- */

static void write_results(struct forwarder *forwarder, struct channel *channel, uint64_t now_ms)
{
    struct encoder *body = &channel->body;
    struct forward_job *job;
    uint32_t count = 0;
    while ((job = TAILQ_FIRST(&forwarder->done)) != NULL && count < BOUND_POLL_REQUESTS &&
           (count == 0 || body->length < forwarder->results_bytes_max)) {
        bool is_stale = job->began_ms + job->timeout_ms + RESULT_KEPT_MS < now_ms;
        TAILQ_REMOVE(&forwarder->done, job, link);
        TAILQ_INSERT_TAIL(is_stale ? &forwarder->spare : &channel->results, job, link);
        if (is_stale)
            continue;
        encoder_bytes(body, slice_text(count++ == 0 ? ",\"results\":[" : ","));
        forward_job_write_result(job, body);
    }
    if (count > 0)
        encoder_u8(body, ']');
}

/* The first poll does not wait, so that a person learns at once whether it works. */
static void begin_poll(struct forwarder *forwarder, struct channel *channel, uint64_t max,
                       uint64_t now_ms)
{
    struct endpoint node;
    channel->began_ms = now_ms;
    channel->wait_seconds = !forwarder->has_connected || forwarder->told_status >= 0 ? 0
                            : forwarder->interval_ms > 0 ? INTERVAL_WAIT_SECONDS
                                                         : PULL_WAIT_SECONDS;
    channel->body.length = 0;
    encoder_print(&channel->body, "{\"max\":%" PRIu64 ",\"fetcher\":\"%" PRIx64 "\"", max,
                  forwarder->id);
    if (channel->wait_seconds != PULL_WAIT_SECONDS)
        encoder_print(&channel->body, ",\"wait_seconds\":%u", channel->wait_seconds);
    write_results(forwarder, channel, now_ms);
    encoder_u8(&channel->body, '}');
    channel->easy = client_begin(channel->client,
                                 &(struct client_request){.method = "POST",
                                                          .path = "/api/pull",
                                                          .body = encoder_slice(&channel->body),
                                                          .any_body = true,
                                                          .is_raw = true});
    bool is_near = endpoint_of_url(slice_text(client_url(channel->client)), &node) &&
                   endpoint_is_loopback(&node);
    curl_easy_setopt(channel->easy, CURLOPT_ACCEPT_ENCODING, is_near ? NULL : "gzip");
    /* A connection of HTTP/2 would be used again after a NAT has forgotten it. */
    curl_easy_setopt(channel->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_multi_add_handle(forwarder->multi, channel->easy);
    forwarder->gather_ms = 0;
}

/* Sends what is due. Returns when to look again without an event; 0: never. */
static uint64_t send_due(struct forwarder *forwarder, uint64_t now_ms)
{
    if (now_ms < forwarder->retry_ms)
        return forwarder->retry_ms;
    if (forwarder->working > 0 && now_ms < forwarder->gather_ms)
        return forwarder->gather_ms;
    bool may_poll =
        forwarder->poll.easy == NULL && forwarder->working < forwarder->max && !is_stopping;
    if (may_poll && now_ms >= forwarder->rest_ms)
        begin_poll(forwarder, &forwarder->poll, forwarder->max - forwarder->working, now_ms);
    if (!TAILQ_EMPTY(&forwarder->done) && forwarder->report.easy == NULL)
        begin_poll(forwarder, &forwarder->report, 0, now_ms);
    return may_poll && now_ms < forwarder->rest_ms ? forwarder->rest_ms : 0;
}

/* Returns whether a stop would lose nothing. A poll that has waited gets no requests any more. */
static bool may_stop(const struct forwarder *forwarder, uint64_t now_ms)
{
    const struct channel *poll = &forwarder->poll;
    long status = 0;
    if (poll->easy != NULL)
        curl_easy_getinfo(poll->easy, CURLINFO_RESPONSE_CODE, &status);
    bool is_polling =
        poll->easy != NULL && (status != 0 || now_ms < poll->began_ms + PULL_FRESH_MS * 3 / 2);
    bool has_results = !TAILQ_EMPTY(&forwarder->done) || forwarder->report.easy != NULL;
    return forwarder->working == 0 &&
           (forwarder->failures >= FAILURES_AT_STOP || (!is_polling && !has_results));
}

/* Returns whether a poll has ended. */
static bool perform(struct forwarder *forwarder)
{
    const struct CURLMsg *message;
    bool has_ended = false;
    int count;
    curl_multi_perform(forwarder->multi, &count);
    while ((message = curl_multi_info_read(forwarder->multi, &count)) != NULL) {
        CURL *easy = message->easy_handle;
        CURLcode code = message->data.result;
        has_ended = true;
        curl_multi_remove_handle(forwarder->multi, easy);
        end_poll(forwarder, easy == forwarder->poll.easy ? &forwarder->poll : &forwarder->report,
                 code, clock_ms());
    }
    return has_ended;
}

/* A request that is only printed must not count as delivered unless somebody can see it. */
static void print_output(struct forwarder *forwarder)
{
    fputs(encoder_text(&forwarder->output), stdout);
    forwarder->output.length = 0;
    if (output_flush())
        return;
    is_stopping = true;
    if (forwarder->printer != NULL)
        forwarder->status = STATUS_FAILED;
}

static void run_loop(struct forwarder *forwarder)
{
    enum { TURN_MS_MAX = 60 * 1000, STOPPING_TURN_MS = 100 };
    while (forwarder->status == STATUS_DONE && !(is_stopping && may_stop(forwarder, clock_ms()))) {
        uint64_t now_ms = clock_ms();
        uint64_t next_ms = send_due(forwarder, now_ms);
        uint64_t wait_ms = is_stopping ? STOPPING_TURN_MS : TURN_MS_MAX;
        if (next_ms != 0 && next_ms - now_ms < wait_ms)
            wait_ms = next_ms - now_ms;
        forward_service_wait(&forwarder->service, forwarder->multi, (int)wait_ms);
        bool has_polled = perform(forwarder);
        forward_service_run(&forwarder->service);
        if (has_polled || forwarder->output.length > 0)
            print_output(forwarder);
    }
}

/* ---- The command ---- */

static const char *find_target_ca(const struct invocation *invocation)
{
    const char *file = flag_text(invocation, "target-ca");
    if (file == NULL)
        file = getenv("SSL_CERT_FILE");
    if (file == NULL || file[0] == '\0')
        return NULL;
    int number = access(file, R_OK) != 0 ? errno : 0;
    if (number != 0)
        usage_error(invocation, "--target-ca, or SSL_CERT_FILE, is %s: %s",
                    setting_text_shown_path(file), strerror(number));
    return file;
}

static void read_service(struct forwarder *forwarder, struct encoder *authorization)
{
    const struct invocation *invocation = forwarder->invocation;
    const char *url = argument_at(invocation, 0);
    const char *token = flag_or_variable(invocation, "bearer-token");
    const char *secret = flag_text(invocation, "secret");
    struct endpoint endpoint;
    if (url != NULL &&
        (!endpoint_of_url(slice_text(url), &endpoint) || strpbrk(url, "?# ") != NULL))
        usage_error(invocation,
                    "URL is '%s', expected one such as http://localhost:3000, without a query",
                    setting_text_shown(url));
    if (url != NULL && secret != NULL)
        usage_error(invocation,
                    "--secret cannot be combined with a URL: its service checks signatures");
    if (token != NULL && header_check_bearer(slice_text(token)) != NULL)
        usage_error(invocation, "--bearer-token, or POSTOFFICE_BEARER_TOKEN, %s",
                    header_check_bearer(slice_text(token)));
    if (token != NULL)
        encoder_print(authorization, "authorization: Bearer %s", token);
    forwarder->service = (struct forward_service){
        .url = url, .authorization = token != NULL ? encoder_text(authorization) : NULL};
    if (url != NULL) {
        forwarder->service.ca_file = find_target_ca(invocation);
        return;
    }
    forwarder->printer = memory_new_zeroed(1, sizeof *forwarder->printer);
    if (secret != NULL && !signature_key_read(slice_text(secret), &forwarder->printer->keys[0]))
        usage_error(invocation, "--secret is not whsec_ and the base64 of 24 to 64 bytes");
    forwarder->printer->signer = secret != NULL ? signer_new() : NULL;
}

static void channel_open(struct channel *channel, const struct invocation *invocation)
{
    channel->client = client_new(invocation);
    TAILQ_INIT(&channel->results);
}

static void channel_close(struct forwarder *forwarder, struct channel *channel)
{
    if (channel->easy != NULL) {
        curl_multi_remove_handle(forwarder->multi, channel->easy);
        (void)client_end(channel->client, CURLE_ABORTED_BY_CALLBACK);
    }
    TAILQ_CONCAT(&forwarder->spare, &channel->results, link);
    encoder_close(&channel->body);
}

static void forwarder_close(struct forwarder *forwarder)
{
    struct forward_job *job, *next;
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    channel_close(forwarder, &forwarder->poll);
    channel_close(forwarder, &forwarder->report);
    TAILQ_CONCAT(&forwarder->spare, &forwarder->done, link);
    TAILQ_FOREACH_SAFE(job, &forwarder->spare, link, next)
    forward_job_free(job);
    forward_service_close(&forwarder->service);
    curl_multi_cleanup(forwarder->multi);
    client_free(forwarder->poll.client);
    client_free(forwarder->report.client);
    if (forwarder->printer != NULL)
        signer_free(forwarder->printer->signer);
    free(forwarder->printer);
    encoder_close(&forwarder->output);
}

static int run(struct invocation *invocation)
{
    /* A second signal ends the process at once. */
    const struct sigaction action = {.sa_handler = on_signal,
                                     .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    struct forwarder forwarder = {.invocation = invocation,
                                  .max = flag_number(invocation, "max", MAX_DEFAULT),
                                  .results_bytes_max = RESULTS_BYTES_MAX,
                                  .has_colours = terminal_has_colours(),
                                  .told_status = -1};
    struct encoder authorization = {0};
    uint64_t seconds = flag_number(invocation, "interval", 0);
    if (forwarder.max < 1 || forwarder.max > BOUND_POLL_REQUESTS)
        usage_error(invocation, "--max is %" PRIu64 ", expected 1 to %d", forwarder.max,
                    BOUND_POLL_REQUESTS);
    if (seconds > 24 * 3600)
        usage_error(invocation, "--interval is longer than a day");
    forwarder.interval_ms = seconds * 1000;
    read_service(&forwarder, &authorization);
    if (getentropy(&forwarder.id, sizeof forwarder.id) != 0)
        abort(); /* Only a kernel without it fails for so few bytes. */
    TAILQ_INIT(&forwarder.done);
    TAILQ_INIT(&forwarder.spare);
    channel_open(&forwarder.poll, invocation);
    channel_open(&forwarder.report, invocation);
    interrupted = forwarder.multi = curl_multi_init();
    forward_service_open(&forwarder.service, (uint32_t)forwarder.max, forward_job_allows);
    signal(SIGPIPE, SIG_IGN);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    run_loop(&forwarder);
    forwarder_close(&forwarder);
    encoder_close(&authorization);
    return forwarder.status;
}

static const struct flag flags[] = {
    {.name = "max",
     .kind = FLAG_NUMBER,
     .value = "N",
     .help = "requests at the same time, of all publishers together (default: 64)"},
    {.name = "interval",
     .kind = FLAG_NUMBER,
     .value = "SECONDS",
     .help = "pause so long when there is nothing to fetch, such as 15m on a metered line "
             "(default: wait at the node)"},
    {.name = "bearer-token",
     .kind = FLAG_TEXT,
     .value = "TOKEN",
     .help = "the token for the service at URL (default: POSTOFFICE_BEARER_TOKEN, which other "
             "users cannot see)"},
    {.name = "target-ca",
     .kind = FLAG_FILE,
     .value = "FILE",
     .help = "CA certificates (PEM) for an https URL, in addition to the system's (default: "
             "SSL_CERT_FILE)"},
    {.name = "secret",
     .kind = FLAG_TEXT,
     .value = "SECRET",
     .help = "without a URL: verify signatures with the publisher's secret, and answer 401 to a "
             "wrong one"},
    {.name = NULL},
};

const struct subcommand command_forward = {
    .name = "forward",
    .summary = "fetch deliveries and pass them to a local service",
    .detail = "It fetches the requests of all publishers whose target is pull://NAME/PATH, where "
              "NAME is the name of its token. It posts each one to URL with PATH appended, and "
              "brings the answer back. Without a URL it prints them, and answers 200. It needs no "
              "open port, and reconnects by itself. On SIGINT or SIGTERM it finishes the requests "
              "that it has.",
    .arguments = "[URL]",
    .flags = flags,
    .example =
        "postoffice forward http://localhost:3000\n"
        "postoffice forward http://127.0.0.1:4000 --url https://centre.example --interval 15m",
    .uses_api = true,
    .run = run,
};
