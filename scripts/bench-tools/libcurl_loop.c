/* libcurl_loop.c - what libcurl alone needs to post messages.
 *
 *     libcurl_loop URL REQUESTS CONNECTIONS BODY_BYTES
 *
 * Posts bodies from memory over kept connections, as many at once as there are connections, with
 * headers like those of Postoffice. Prints how many seconds that took and how many of CPU time. One
 * thread with an epoll loop of its own, and handles that are used again: the fastest way that
 * libcurl offers. */
#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 256, CONNECTIONS_MAX = 1024 };

static struct {
    CURLM *multi;
    int epoll;
    long timeout_ms; /* Of libcurl's timer; -1: none. */
    long to_start;
    long to_end;
} loop;

static void die(const char *what)
{
    fprintf(stderr, "libcurl_loop: %s\n", what);
    exit(1);
}

static int set_timer(CURLM *multi, long timeout_ms, void *argument)
{
    (void)multi;
    (void)argument;
    loop.timeout_ms = timeout_ms;
    return 0;
}

static int watch(CURL *easy, curl_socket_t fd, int what, void *argument, void *known)
{
    struct epoll_event event = {.data.fd = fd};

    (void)easy;
    (void)argument;
    if (what == CURL_POLL_REMOVE) {
        epoll_ctl(loop.epoll, EPOLL_CTL_DEL, fd, NULL);
        return 0;
    }
    if (what != CURL_POLL_OUT)
        event.events |= EPOLLIN;
    if (what != CURL_POLL_IN)
        event.events |= EPOLLOUT;
    if (epoll_ctl(loop.epoll, known == NULL ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, fd, &event) != 0)
        die("epoll_ctl");
    curl_multi_assign(loop.multi, fd, &loop);
    return 0;
}

static size_t ignore(char *bytes, size_t size, size_t count, void *argument)
{
    (void)bytes;
    (void)argument;
    return size * count;
}

static void start(CURL *easy)
{
    if (loop.to_start == 0)
        return;
    loop.to_start--;
    curl_multi_add_handle(loop.multi, easy);
}

static void collect(void)
{
    int left;
    CURLMsg *message;

    while ((message = curl_multi_info_read(loop.multi, &left)) != NULL) {
        CURL *easy = message->easy_handle;
        long status = 0;
        if (message->data.result != CURLE_OK)
            die(curl_easy_strerror(message->data.result));
        curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
        if (status != 200)
            die("the receiver does not answer 200");
        curl_multi_remove_handle(loop.multi, easy);
        loop.to_end--;
        start(easy);
    }
}

static void run(void)
{
    struct epoll_event events[EVENTS_MAX];
    int running;

    while (loop.to_end > 0) {
        const int count = epoll_wait(loop.epoll, events, EVENTS_MAX, (int)loop.timeout_ms);
        for (int i = 0; i < count; i++) {
            int flags = 0;
            if (events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR))
                flags |= CURL_CSELECT_IN;
            if (events[i].events & EPOLLOUT)
                flags |= CURL_CSELECT_OUT;
            curl_multi_socket_action(loop.multi, events[i].data.fd, flags, &running);
        }
        if (count == 0 || loop.timeout_ms == 0)
            curl_multi_socket_action(loop.multi, CURL_SOCKET_TIMEOUT, 0, &running);
        collect();
    }
}

static CURL *make_handle(const char *url, struct curl_slist *headers, const char *body, long length)
{
    CURL *easy = curl_easy_init();

    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE, length);
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, ignore);
    return easy;
}

static double seconds_of(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

int main(int argc, char **argv)
{
    static const char *const lines[] = {
        "content-type: application/json",
        "user-agent: Postoffice/0.0.0",
        "message-id: 123456",
        "webhook-id: 0123456789abcdef-123456",
        "webhook-timestamp: 1700000000",
        "postoffice-topic: one",
        "postoffice-attempt: 1",
        "Expect:",
    };
    struct curl_slist *headers = NULL;
    struct timespec began;
    struct timespec ended;
    struct rusage used;
    CURL *handles[CONNECTIONS_MAX];

    if (argc != 5) {
        fprintf(stderr, "usage: libcurl_loop URL REQUESTS CONNECTIONS BYTES\n");
        return 2;
    }
    const long connections = strtol(argv[3], NULL, 10);
    const long length = strtol(argv[4], NULL, 10);
    if (connections < 1 || connections > CONNECTIONS_MAX || length < 2)
        die("too many connections, or too short a body");
    char *body = malloc((size_t)length);
    if (body == NULL)
        die("out of memory");
    memset(body, 'x', (size_t)length);
    body[0] = body[length - 1] = '"';
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++)
        headers = curl_slist_append(headers, lines[i]);

    curl_global_init(CURL_GLOBAL_DEFAULT);
    loop.multi = curl_multi_init();
    loop.epoll = epoll_create1(EPOLL_CLOEXEC);
    loop.timeout_ms = -1;
    loop.to_start = loop.to_end = strtol(argv[2], NULL, 10);
    curl_multi_setopt(loop.multi, CURLMOPT_SOCKETFUNCTION, watch);
    curl_multi_setopt(loop.multi, CURLMOPT_TIMERFUNCTION, set_timer);
    curl_multi_setopt(loop.multi, CURLMOPT_MAXCONNECTS, connections);
    clock_gettime(CLOCK_MONOTONIC, &began);
    for (long i = 0; i < connections; i++)
        start(handles[i] = make_handle(argv[1], headers, body, length));
    run();
    clock_gettime(CLOCK_MONOTONIC, &ended);
    getrusage(RUSAGE_SELF, &used);
    printf("%.6f %.6f\n",
           (double)(ended.tv_sec - began.tv_sec) + (double)(ended.tv_nsec - began.tv_nsec) / 1e9,
           seconds_of(used.ru_utime) + seconds_of(used.ru_stime));
    for (long i = 0; i < connections; i++)
        curl_easy_cleanup(handles[i]);
    curl_multi_cleanup(loop.multi);
    curl_slist_free_all(headers);
    free(body);
    return 0;
}
