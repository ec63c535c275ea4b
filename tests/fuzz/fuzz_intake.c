/* What a client sends to an HTTP thread: the same requests in one piece and in many, and the first
 * request as the other parser reads it, that of `postoffice listen`. */
#include "fuzz.h"

#include "base/logger.h"
#include "http/h2o/threads.h"
#include "http/wire/chunked.h"

#include <linux/sockios.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BODY_MAX = 64 };

static uv_loop_t loop;
static struct http_threads *threads;
static struct slice sent;   /* By the client of the moment. */
static struct encoder seen; /* Its requests. */

static void compare_body(const struct head *head, struct slice bytes, struct slice body)
{
    struct chunked chunked = {0};
    size_t length = bytes.length;
    char *copy = (char *)fuzz_copy(bytes);
    /* It is stricter in one point: a line has at most 1,024 bytes. */
    bool read = !head->chunked || chunked_decode(&chunked, copy, &length) >= 0;
    FUZZ_CHECK(read || bytes.length > 1024);
    FUZZ_CHECK(head->body_bytes <= length);
    FUZZ_CHECK(!read ||
               slice_equal(body, slice_of(copy, head->chunked ? length : head->body_bytes)));
    free(copy);
}

static void compare(struct slice bytes, const struct exchange *exchange)
{
    static struct head head;
    const char *fault;
    size_t searched = 0;
    bytes = slice_after(bytes, head_skip(bytes));
    size_t length = head_length(bytes, &searched);
    FUZZ_CHECK(length > 0);
    int status = head_read(slice_of(bytes.data, length), &head, &fault);
    /* h2o reads only the last Expect. */
    FUZZ_CHECK(status == 0 || status == 417);
    FUZZ_CHECK(slice_equal(exchange->method, head.method));
    FUZZ_CHECK(slice_equal(exchange->target, head.target));
    FUZZ_CHECK(exchange->old == head.old);
    for (uint32_t i = 0; i < exchange->field_count; i++) {
        bool found = false;
        for (uint32_t k = 0; k < head.field_count; k++)
            found |= slice_equal_ignoring_case(exchange->fields[i].name, head.fields[k].name) &&
                     slice_equal(exchange->fields[i].value, head.fields[k].value);
        FUZZ_CHECK(found);
    }
    if (status == 0)
        compare_body(&head, slice_after(bytes, length), exchange->body);
}

static void on_arrived(void *context, struct exchange *exchange)
{
    struct encoder nothing = {0};
    (void)context;
    FUZZ_CHECK(exchange->refusal == 0 || exchange->fault != NULL);
    FUZZ_CHECK(exchange->body.length <= BODY_MAX);
    /* What is wrong may be found before its end has come, or after it. */
    if (exchange->refusal == 0) {
        if (seen.length == 0)
            compare(sent, exchange);
        encoder_string(&seen, exchange->method);
        encoder_string(&seen, exchange->target);
        encoder_u32(&seen, exchange->field_count);
        for (uint32_t i = 0; i < exchange->field_count; i++)
            encoder_string(&seen, exchange->fields[i].value);
        encoder_string(&seen, exchange->body);
    }
    exchange->status = 204;
    exchange_send(exchange, EXCHANGE_ANSWER, &nothing);
}

static void ignore(void *context)
{
    (void)context;
}

static void open_threads(void)
{
    const struct threads_options options = {.count = 1,
                                            .connections_max = 64,
                                            .body_bytes_max = BODY_MAX,
                                            .answers_bytes_max = SIZE_MAX,
                                            .timeouts = TIMEOUTS_DEFAULT};
    const struct threads_events events = {
        .arrived = on_arrived, .leaving = ignore, .closed = ignore};
    logger_setup(LOGGER_ERROR, LOGGER_TEXT);
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&loop);
    threads = threads_open(&loop, &options, &events);
}

/* Answers what has arrived. Returns false once the connection has ended. */
static bool turn(int fd)
{
    char answers[4096];
    sched_yield();
    uv_run(&loop, UV_RUN_NOWAIT);
    recv(fd, answers, sizeof answers, 0);
    return threads_connection_count(threads) > 0;
}

/* Sends it in pieces of at most `most` bytes, each when the last one was read. */
static struct encoder read_all(struct slice input, size_t most)
{
    int pair[2];
    int unread = 0;
    FUZZ_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    sent = input;
    seen = (struct encoder){0};
    threads_serve(threads, pair[1], (struct ip_address){0}, NULL, false, SOCKET_OWNER_FAMILIAR);
    while (input.length > 0 && turn(pair[0])) {
        if (ioctl(pair[0], SIOCOUTQ, &unread) != 0 || unread > 0)
            continue;
        ssize_t length = write(pair[0], input.data, input.length < most ? input.length : most);
        if (length > 0)
            input = slice_of(input.data + length, input.length - (size_t)length);
    }
    shutdown(pair[0], SHUT_WR);
    while (turn(pair[0]))
        continue;
    close(pair[0]);
    return seen;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    size_t most = 1 + fuzz_choose(&input, 16);
    if (input.length == 0)
        return 0;
    if (threads == NULL)
        open_threads();
    struct encoder whole = read_all(input, input.length);
    struct encoder pieces = read_all(input, most);
    FUZZ_CHECK(slice_equal(encoder_slice(&whole), encoder_slice(&pieces)));
    encoder_close(&whole);
    encoder_close(&pieces);
    return 0;
}
