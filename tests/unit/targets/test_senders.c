/* The laws of sender threads, under random sends, recalls, cancels and a close, with real threads
 * and sockets:
 *
 *   - Each ticket returns, and is reported exactly once unless it was cancelled.
 *   - A request goes out only with a valid permit and a lease. One that is reported as not sent has
 *     not arrived.
 *   - A request goes to the target that its publisher had when it was dispatched.
 *   - A queued request waits for its turn, and does not begin after a failure.
 *
 * The linker redirects three functions, so that each rule can be switched off. */
#include "src/targets/senders.h"

#include "base/clock.h"
#include "src/targets/sender_ticket.h"
#include "tests/random.h"

#include <arpa/inet.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

enum {
    SEEDS = 8,
    THREADS = 3,
    PORTS = 6,
    PUBLISHERS = 8,
    STEPS = 150,
    BURST_MAX = 4,
    REQUESTS_MAX = STEPS * BURST_MAX,
    PEERS_MAX = PORTS + 2 * REQUESTS_MAX,
    EPOCH = 1,
};

/* ---- Mutants ---- */

static _Atomic enum rule { ALL_RULES, NO_PERMITS, NO_LEASE, NO_RESULT, NO_CLOSING } without;

bool __real_permit_is_valid(const struct permit *permit, uint64_t now_ms);
bool __wrap_permit_is_valid(const struct permit *permit, uint64_t now_ms)
{
    return without == NO_PERMITS || __real_permit_is_valid(permit, now_ms);
}

void __real_ticket_set_result(struct ticket *ticket, const struct target_result *result);
void __wrap_ticket_set_result(struct ticket *ticket, const struct target_result *result)
{
    if (without != NO_RESULT || result->end != TARGET_NOT_SENT)
        __real_ticket_set_result(ticket, result);
}

bool __real_permit_issuer_is_closed(const struct permit_issuer *issuer);
bool __wrap_permit_issuer_is_closed(const struct permit_issuer *issuer)
{
    return without != NO_CLOSING && __real_permit_issuer_is_closed(issuer);
}

/* ---- The receiver ---- */

/* The public id of a request is its index. */
static struct request {
    uint32_t publisher_id;
    uint16_t port;
    _Atomic uint16_t arrival_port;
    _Atomic enum { ANSWERS, HANGS, ASKS_TO_WAIT, FAILS } behaviour;
    atomic_uint arrivals;
    uint32_t reports;
    uint32_t questions; /* The number of calls of the loop's allows(). */
    bool is_forbidden;  /* Its permit or the lease had ended before a sender got it. */
    bool is_cancelled;
    bool is_unsent;
} requests[REQUESTS_MAX];

static struct {
    pthread_t thread;
    atomic_bool stops;
    uint16_t ports[PORTS];
    struct pollfd peers[PEERS_MAX]; /* The listeners come first. */
    nfds_t count;
} receiver;

/* Returns false once the peer has closed. On loopback a small request comes in one piece. */
static bool respond(int peer)
{
    static const char ok[] = "HTTP/1.1 204 X\r\n\r\n";
    static const char wait[] = "HTTP/1.1 429 X\r\nretry-after: 1\r\ncontent-length: 0\r\n\r\n";
    static const char failure[] = "HTTP/1.1 500 X\r\ncontent-length: 0\r\n\r\n";
    static const char header[] = "webhook-id: ";
    char bytes[2048];
    ssize_t got = recv(peer, bytes, sizeof bytes - 1, 0);
    if (got <= 0)
        return false;
    bytes[got] = '\0';
    const char *id = strstr(bytes, header);
    if (id == NULL)
        abort();
    struct request *request = &requests[strtoul(id + strlen(header), NULL, 10)];
    const char *response = request->behaviour == ANSWERS ? ok
                           : request->behaviour == FAILS ? failure
                                                         : wait;
    struct sockaddr_in own = {0};
    (void)getsockname(peer, (struct sockaddr *)&own, &(socklen_t){sizeof own});
    request->arrival_port = ntohs(own.sin_port);
    request->arrivals++;
    if (request->behaviour != HANGS)
        (void)send(peer, response, strlen(response), MSG_NOSIGNAL);
    return true;
}

static void serve(nfds_t at)
{
    struct pollfd *peer = &receiver.peers[at];
    if (at < PORTS) {
        receiver.peers[receiver.count++] =
            (struct pollfd){.fd = accept(peer->fd, NULL, NULL), .events = POLLIN};
    } else if (!respond(peer->fd)) {
        close(peer->fd);
        peer->fd = -1;
    }
}

static void *receive(void *unused)
{
    (void)unused;
    for (bool is_last = false; poll(receiver.peers, receiver.count, 5) > 0 || !is_last;) {
        is_last = receiver.stops;
        for (nfds_t at = 0; at < receiver.count; at++)
            if (receiver.peers[at].revents != 0)
                serve(at);
    }
    return NULL;
}

static void receiver_start(void)
{
    receiver.stops = false;
    for (receiver.count = 0; receiver.count < PORTS; receiver.count++) {
        struct sockaddr_in address = {.sin_family = AF_INET,
                                      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t length = sizeof address;
        int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        assert_int_equal(bind(listener, (struct sockaddr *)&address, length), 0);
        assert_int_equal(listen(listener, REQUESTS_MAX), 0);
        assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &length), 0);
        receiver.ports[receiver.count] = ntohs(address.sin_port);
        receiver.peers[receiver.count] = (struct pollfd){.fd = listener, .events = POLLIN};
    }
    assert_int_equal(pthread_create(&receiver.thread, NULL, receive, NULL), 0);
}

static void receiver_stop(void)
{
    receiver.stops = true;
    pthread_join(receiver.thread, NULL);
    for (nfds_t at = 0; at < receiver.count; at++)
        if (receiver.peers[at].fd >= 0)
            close(receiver.peers[at].fd);
}

/* ---- The loop ---- */

static struct run {
    uint64_t random;
    uv_loop_t loop;
    struct address_policy policy;
    struct target_proxy proxy;
    struct socket_limits limits;
    struct socket_share sockets;
    struct ca_store *ca_store;
    _Atomic uint64_t lease_until_ms;
    struct senders *senders;
    struct delivery_target *target;
    struct shared_message *message; /* Each ticket and each request has a reference. */
    struct {
        struct permit_issuer *issuer;
        uint32_t port_index;
        uint32_t in_flight_max;
    } publishers[PUBLISHERS + 1];
    uint32_t count;         /* The number of requests. */
    uint32_t flushed_count; /* The number of requests that a sender may have. */
    uint32_t late_reports;  /* The number of reports after a cancel or the close. */
    bool is_closing;
    bool is_closed;
} run;

static void on_report(void *context, const struct target_result *result)
{
    struct request *request = &requests[result->token];
    (void)context;
    assert_int_equal(result->publisher_id, request->publisher_id);
    request->reports++;
    request->is_unsent = result->end == TARGET_NOT_SENT;
    run.late_reports += request->is_cancelled || run.is_closing;
}

static bool on_question(void *context, uint32_t epoch, uint32_t publisher_id, uint64_t token)
{
    (void)context;
    (void)epoch;
    (void)publisher_id;
    requests[token].questions++;
    return false;
}

static void begin(uint64_t seed)
{
    const struct message message = {.id = 1, .payload = slice_text("1")};
    memset(requests, 0, sizeof requests);
    memset(&run, 0, sizeof run);
    receiver_start();
    run.random = seed;
    run.policy.loopback = true;
    run.lease_until_ms = UINT64_MAX;
    run.message = shared_message_new(1, &message);
    run.ca_store = ca_store_new(NULL);
    assert_int_equal(uv_loop_init(&run.loop), 0);
    socket_limits_init(&run.limits, 16, UINT32_MAX); /* So threads evict each other's sockets. */
    socket_share_init(&run.sockets, &run.limits);
    const struct http_target_parts parts = {.loop = &run.loop,
                                            .requests_max = REQUESTS_MAX,
                                            .policy = &run.policy,
                                            .proxy = &run.proxy,
                                            .sockets = &run.sockets,
                                            .ca_store = run.ca_store};
    run.senders = senders_new(&parts, THREADS, &run.lease_until_ms);
    run.target = senders_target(run.senders);
    run.target->port = (struct target_port){.allows = on_question, .report = on_report};
    for (uint32_t id = 1; id <= PUBLISHERS; id++)
        run.publishers[id].issuer = permit_issuer_new();
}

enum purpose { MESSAGE, TEST, CHECK };

static struct request *send_for(uint32_t id, enum purpose purpose)
{
    char url[64];
    char public_id[16];
    uint32_t index = run.count++;
    requests[index].port = receiver.ports[run.publishers[id].port_index];
    snprintf(url, sizeof url, "http://127.0.0.1:%u/", requests[index].port);
    snprintf(public_id, sizeof public_id, "%u", index);
    const struct publisher_options options = {.target = slice_text(url), .timeout_seconds = 600};
    const struct delivery_send send = {
        .epoch = purpose == TEST ? 0 : EPOCH,
        .publisher_id = id,
        .token = index,
        .options = &options,
        .topic = slice_text("orders"),
        .shared = run.message,
        .attempt = 1,
        .in_flight_max = run.publishers[id].in_flight_max,
        .test = purpose == TEST,
        .check = purpose == CHECK,
        .permit = permit_issue(run.publishers[id].issuer, clock_wall_ms(), UINT64_MAX)};
    requests[index].publisher_id = id;
    run.target->send(run.target, &send, public_id);
    return &requests[index];
}

static struct request *send_one(uint32_t id)
{
    return send_for(id, MESSAGE);
}

static void flush(void)
{
    senders_flush(run.senders);
    run.flushed_count = run.count;
}

static void turn(void)
{
    flush();
    usleep(300);
    uv_run(&run.loop, UV_RUN_NOWAIT);
}

static void revoke_permits(uint32_t id)
{
    permit_issuer_revoke(run.publishers[id].issuer);
    for (uint32_t i = run.flushed_count; i < run.count; i++)
        requests[i].is_forbidden |= requests[i].publisher_id == id;
}

/* As for a changed target, which may move to another thread. */
static void recall(uint32_t id)
{
    revoke_permits(id);
    run.target->recall(run.target, id);
    run.publishers[id].port_index = random_below(&run.random, PORTS);
}

static void cancel(uint32_t id)
{
    revoke_permits(id);
    permit_issuer_close(run.publishers[id].issuer);
    permit_issuer_unref(run.publishers[id].issuer);
    run.publishers[id].issuer = permit_issuer_new();
    for (uint32_t i = 0; i < run.count; i++)
        requests[i].is_cancelled |= requests[i].publisher_id == id && requests[i].reports == 0;
    run.target->cancel(run.target, id);
    run.flushed_count = run.count;
}

static void send_without_lease(uint32_t id)
{
    run.lease_until_ms = without == NO_LEASE ? UINT64_MAX : clock_ms();
    struct request *request = send_one(id);
    request->is_forbidden = true;
    for (flush(); request->reports == 0 && without != NO_RESULT;)
        turn();
    run.lease_until_ms = UINT64_MAX;
}

static void step(void)
{
    uint32_t id = 1 + random_below(&run.random, PUBLISHERS);
    uint32_t choice = random_below(&run.random, 20);
    if (choice == 0) {
        send_without_lease(id);
        return;
    }
    for (uint32_t i = random_below(&run.random, BURST_MAX + 1); i > 0; i--) {
        uint32_t kind = random_below(&run.random, 20);
        send_one(id)->behaviour = kind == 0 ? HANGS : kind == 1 ? ASKS_TO_WAIT : ANSWERS;
    }
    if (random_below(&run.random, 2) == 0)
        flush();
    if (choice < 4)
        recall(id);
    else if (choice < 6)
        cancel(id);
    if (random_below(&run.random, 4) > 0)
        turn();
}

/* Returns whether a request is out that the receiver will answer, or has yet to get. */
static bool is_busy(void)
{
    uint32_t hanging = 0;
    for (const struct request *each = requests; each < requests + run.count; each++)
        hanging += each->behaviour == HANGS && each->arrivals > 0 && !each->is_cancelled;
    return run.message->references != 1 + 2 * hanging;
}

static void on_closed(void *context)
{
    (void)context;
    run.is_closed = true;
}

static void end(void)
{
    run.is_closing = true;
    run.target->close(run.target, on_closed, NULL);
    uv_run(&run.loop, UV_RUN_DEFAULT);
    assert_true(run.is_closed);
    assert_int_equal(uv_loop_close(&run.loop), 0);
    receiver_stop();
    assert_int_equal(run.message->references, 1);
    assert_int_equal(run.limits.count, 0);
    shared_message_unref(run.message);
    ca_store_free(run.ca_store);
    for (uint32_t id = 1; id <= PUBLISHERS; id++)
        permit_issuer_unref(run.publishers[id].issuer);
}

/* Returns how often a law was broken. Every other seed closes amid requests. */
static uint32_t count_breaches(uint64_t seed)
{
    bool settles = seed % 2 == 0;
    begin(seed);
    for (uint32_t id = 1; without == ALL_RULES && id <= 3; id++)
        run.publishers[id].in_flight_max = id;
    for (int i = 0; i < STEPS; i++)
        step();
    while (settles && is_busy())
        turn();
    end();
    uint32_t breaches = run.late_reports;
    for (const struct request *each = requests; each < requests + run.count; each++) {
        bool hangs = each->behaviour == HANGS && each->arrivals > 0;
        breaches += each->reports > 1 || each->arrivals > 1;
        breaches += settles && each->reports == 0 && !each->is_cancelled && !hangs;
        breaches += each->arrivals > 0 && (each->is_forbidden || each->is_unsent);
        breaches += each->arrivals > 0 && each->arrival_port != each->port;
    }
    return breaches;
}

static void test_tickets_return_once_and_go_out_only_if_permitted(void **state)
{
    (void)state;
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++)
        assert_int_equal(count_breaches(seed), 0);
}

static void test_each_missing_rule_breaks_a_law(void **state)
{
    (void)state;
    for (enum rule rule = NO_PERMITS; rule <= NO_CLOSING; rule++) {
        uint64_t seed = 2;
        without = rule;
        while (seed < 40 && count_breaches(seed) == 0)
            seed += 2;
        without = ALL_RULES;
        assert_true(seed < 40);
    }
}

/* The loop does not run, so only the sender knows of the response. */
static void test_retry_after_holds_a_publisher_before_the_loop_knows(void **state)
{
    (void)state;
    begin(1);
    const struct permit permit = permit_issue(run.publishers[1].issuer, 0, UINT64_MAX);
    send_one(1)->behaviour = ASKS_TO_WAIT;
    flush();
    for (int i = 0; i < 60 * 1000 && permit_is_valid(&permit, 0); i++)
        usleep(1000);
    assert_false(permit_is_valid(&permit, 0));
    while (requests[0].reports == 0)
        turn();
    assert_true(permit_is_valid(&permit, 0));
    end();
}

/* The thread gets both orders at once, so it cancels before the response comes. */
static void test_a_users_test_outlives_the_cancel_of_its_publisher(void **state)
{
    (void)state;
    begin(1);
    const struct request *test = send_for(1, TEST);
    cancel(1);
    while (is_busy())
        turn();
    assert_int_equal(test->reports, 1);
    assert_int_equal(test->arrivals, 1);
    end();
}

/* That question is how the pipeline learns that its target is back. */
static void test_the_loop_is_asked_about_a_check_only_if_it_has_connected(void **state)
{
    (void)state;
    begin(1);
    for (uint32_t connects = 0; connects <= 1; connects++) {
        run.policy.loopback = connects;
        senders_refresh(run.senders);
        const struct request *check = send_for(1, CHECK);
        while (check->reports == 0)
            turn();
        assert_int_equal(check->questions, connects);
        assert_int_equal(check->arrivals, 0);
    }
    end();
}

/* Sends four requests, one at a time, and returns how many of the last three have arrived. */
static uint32_t count_arrivals_after(int behaviour)
{
    uint32_t arrivals = 0;
    begin(1);
    run.publishers[1].in_flight_max = 1;
    send_one(1)->behaviour = behaviour;
    for (int i = 0; i < 3; i++)
        (void)send_one(1);
    for (int i = 1; i <= 3; i++) {
        while (requests[i].reports == 0)
            turn();
        assert_int_equal(requests[i].is_unsent, requests[i].arrivals == 0);
        arrivals += requests[i].arrivals;
    }
    end();
    return arrivals;
}

static void test_a_queued_request_begins_only_after_a_success(void **)
{
    assert_int_equal(count_arrivals_after(FAILS), 0);
    assert_int_equal(count_arrivals_after(HANGS), 0);
    /* A pause of the machine sends them back too. */
    for (int tries = 0; count_arrivals_after(ANSWERS) < 3; tries++)
        assert_true(tries < 20);
}

static void test_a_request_that_was_queued_in_ignorance_of_a_failure_goes_back(void **)
{
    bool has_gone_back = false;
    /* After a pause of the machine, the failure is too old to count. */
    for (int tries = 0; !has_gone_back; tries++) {
        assert_true(tries < 20);
        begin(1);
        run.publishers[1].in_flight_max = 4;
        send_one(1)->behaviour = FAILS;
        flush();
        /* The request's own reference ends with it. The loop does not run meanwhile. */
        while (requests[0].arrivals == 0 || run.message->references > 2)
            usleep(300);
        const struct request *late = send_one(1);
        while (late->reports == 0)
            turn();
        has_gone_back = late->is_unsent;
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tickets_return_once_and_go_out_only_if_permitted),
        cmocka_unit_test(test_each_missing_rule_breaks_a_law),
        cmocka_unit_test(test_retry_after_holds_a_publisher_before_the_loop_knows),
        cmocka_unit_test(test_a_queued_request_begins_only_after_a_success),
        cmocka_unit_test(test_a_request_that_was_queued_in_ignorance_of_a_failure_goes_back),
        cmocka_unit_test(test_a_users_test_outlives_the_cancel_of_its_publisher),
        cmocka_unit_test(test_the_loop_is_asked_about_a_check_only_if_it_has_connected),
    };
    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
