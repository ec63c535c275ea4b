/* What a client sends to an HTTP thread: the same requests in one piece and in many, and the first
 * head as another parser reads it. */
#include "fuzz.h"

#include "base/logger.h"
#include "http/threads.h"

#include <linux/sockios.h>
#include <picohttpparser.h>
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

/* picohttpparser's own function: the program has one of that name, too. */
__typeof__(phr_parse_request) pico_parse_request;

static void compare_head(struct slice bytes, const struct exchange *exchange)
{
    static struct phr_header headers[HEAD_FIELDS_MAX];
    const char *method, *path;
    size_t method_length, path_length, count = HEAD_FIELDS_MAX;
    size_t skipped = head_skip(bytes);
    int minor;
    FUZZ_CHECK(pico_parse_request((const char *)bytes.data + skipped, bytes.length - skipped,
                                  &method, &method_length, &path, &path_length, &minor, headers,
                                  &count, 0) > 0);
    FUZZ_CHECK(slice_equal(exchange->method, slice_of(method, method_length)));
    FUZZ_CHECK(slice_equal(exchange->target, slice_of(path, path_length)));
    FUZZ_CHECK(exchange->old == (minor == 0));
    FUZZ_CHECK(exchange->field_count == count);
    for (size_t i = 0; i < count; i++)
        FUZZ_CHECK(
            slice_equal(exchange->fields[i].name, slice_of(headers[i].name, headers[i].name_len)));
}

static void on_arrived(void *context, struct exchange *exchange)
{
    struct encoder nothing = {0};
    (void)context;
    FUZZ_CHECK(exchange->refusal == 0 || exchange->fault != NULL);
    FUZZ_CHECK(exchange->body.length <= BODY_MAX);
    if (seen.length == 0 && exchange->refusal == 0)
        compare_head(sent, exchange);
    /* A large body may be found broken, or too large, whichever comes first. */
    encoder_u8(&seen, exchange->refusal == 0);
    encoder_string(&seen, exchange->method);
    encoder_string(&seen, exchange->target);
    encoder_u32(&seen, exchange->field_count);
    for (uint32_t i = 0; i < exchange->field_count; i++)
        encoder_string(&seen, exchange->fields[i].value);
    encoder_string(&seen, exchange->body);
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
    threads_serve(threads, pair[1], NULL, false);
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
