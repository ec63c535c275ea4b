/* jetstream_publish.c - publishes to a stream of NATS as wrk does to Postoffice.
 *
 *     jetstream_publish PORT CONNECTIONS SECONDS PAYLOAD_BYTES [job]
 *
 * Each connection sends a message to the subject `bench` once the one before it is acknowledged.
 * With `job` each has an id, and one more connection acknowledges what comes to `delivered`.
 * Prints the same figures as figures.lua. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { CONNECTIONS_MAX = 1024, TIMES_MAX = 16 * 1000 * 1000 };

#define HEADERS "NATS/1.0\r\nNats-Msg-Id: #2345678-2345678-2345678-2345678\r\n\r\n"

struct client {
    int fd;
    int64_t sent_us;
    char *request; /* With its own subject for the answers. */
    size_t request_length;
    char *id;          /* In the request; NULL: none. */
    char input[32768]; /* What has been read, ended by a zero. */
    size_t length;
};

static struct client clients[CONNECTIONS_MAX];
static struct client consumer;
static char acks[sizeof consumer.input]; /* For one read of the consumer. */
static size_t acks_length;
static bool whole_job;
static uint32_t *times_us;
static size_t count;
static size_t failed;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

static void send_all(int fd, const char *bytes, size_t length)
{
    while (length > 0) {
        ssize_t sent = send(fd, bytes, length, MSG_NOSIGNAL);
        if (sent <= 0)
            die("send");
        bytes += sent;
        length -= (size_t)sent;
    }
}

static void publish(struct client *client)
{
    for (char *digit = client->id; digit != NULL && *digit != '\r'; digit++)
        *digit = "0123456789abcdef"[random() % 16];
    client->sent_us = now_us();
    send_all(client->fd, client->request, client->request_length);
}

static void subscribe(struct client *client, int epoll, uint16_t port, const char *subject)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char hello[128];
    int length = snprintf(hello, sizeof hello,
                          "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB %s 1\r\n", subject);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    client->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (client->fd < 0 || connect(client->fd, (struct sockaddr *)&to, sizeof to) != 0)
        die("connect");
    send_all(client->fd, hello, (size_t)length);
    setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event) != 0)
        die("epoll_ctl");
}

static void begin(struct client *client, const char *subject, size_t payload_bytes)
{
    client->request = malloc(payload_bytes + 128);
    if (client->request == NULL)
        die("malloc");
    int length =
        whole_job ? snprintf(client->request, 128, "HPUB bench %s %zu %zu\r\n" HEADERS, subject,
                             strlen(HEADERS), strlen(HEADERS) + payload_bytes)
                  : snprintf(client->request, 128, "PUB bench %s %zu\r\n", subject, payload_bytes);
    client->id = strchr(client->request, '#');
    memset(client->request + length, 'x', payload_bytes);
    client->request_length = (size_t)length + payload_bytes + 2;
    memcpy(client->request + client->request_length - 2, "\r\n", 2);
    publish(client);
}

static void take_ack(struct client *client, const char *answer)
{
    if (strstr(answer, "\"seq\"") == NULL)
        failed++;
    else if (count < TIMES_MAX)
        times_us[count++] = (uint32_t)(now_us() - client->sent_us);
    publish(client);
}

/* Returns the length of the first message of the server; 0: it is not whole. */
static size_t take_message(struct client *client)
{
    char *end = strstr(client->input, "\r\n");
    if (end == NULL)
        return 0;
    size_t length = (size_t)(end - client->input) + 2;
    if (strncmp(client->input, "PING", 4) == 0)
        send_all(client->fd, "PONG\r\n", 6);
    if (strncmp(client->input, "MSG ", 4) != 0 && strncmp(client->input, "HMSG ", 5) != 0)
        return length;
    *end = '\0';
    size_t body = strtoul(strrchr(client->input, ' '), NULL, 10);
    *end = '\r';
    if (client->length < length + body + 2)
        return 0;
    const char *reply = client == &consumer ? strstr(client->input, "$JS.ACK.") : NULL;
    if (reply != NULL)
        acks_length += (size_t)snprintf(acks + acks_length, sizeof acks - acks_length,
                                        "PUB %.*s 0\r\n\r\n", (int)strcspn(reply, " "), reply);
    else if (client != &consumer)
        take_ack(client, client->input + length);
    return length + body + 2;
}

static void read_some(struct client *client)
{
    size_t room = sizeof client->input - client->length - 1;
    ssize_t got = recv(client->fd, client->input + client->length, room, 0);
    if (got <= 0)
        die("recv");
    client->length += (size_t)got;
    client->input[client->length] = '\0';
    size_t taken;
    while ((taken = take_message(client)) > 0) {
        client->length -= taken;
        memmove(client->input, client->input + taken, client->length + 1);
    }
    send_all(consumer.fd, acks, acks_length);
    acks_length = 0;
}

static int compare(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a;
    uint32_t right = *(const uint32_t *)b;
    return left < right ? -1 : left > right;
}

/* Adds the requests that a client would have sent at its usual pace while one took long, with the
 * times that they would have waited, as wrk does. Returns the new count. */
static size_t add_omitted(size_t requests, uint32_t usual_us)
{
    size_t all = requests;
    for (size_t i = 0; i < requests; i++)
        for (uint32_t left = times_us[i]; left > 2 * usual_us; left -= usual_us)
            if (all < TIMES_MAX)
                times_us[all++] = left - usual_us;
    return all;
}

int main(int argc, char **argv)
{
    if (argc < 5 || strtol(argv[2], NULL, 10) > CONNECTIONS_MAX)
        return 2;
    int connections = (int)strtol(argv[2], NULL, 10);
    int epoll = epoll_create1(0);
    times_us = malloc(TIMES_MAX * sizeof *times_us);
    if (epoll < 0 || times_us == NULL)
        die("start");
    int64_t began_us = now_us();
    int64_t until_us = began_us + strtol(argv[3], NULL, 10) * INT64_C(1000000);
    uint16_t port = (uint16_t)strtol(argv[1], NULL, 10);
    whole_job = argc > 5;
    if (whole_job)
        subscribe(&consumer, epoll, port, "delivered");
    for (int i = 0; i < connections; i++) {
        char subject[24];
        snprintf(subject, sizeof subject, "acks.%d", i);
        subscribe(&clients[i], epoll, port, subject);
        begin(&clients[i], subject, (size_t)strtol(argv[4], NULL, 10));
    }
    while (now_us() < until_us) {
        struct epoll_event events[256];
        int ready = epoll_wait(epoll, events, 256, 100);
        for (int i = 0; i < ready; i++)
            read_some(events[i].data.ptr);
    }
    double seconds = (double)(now_us() - began_us) / 1e6;
    if (count == 0)
        return 1;
    double usual_us = seconds * 1e6 * connections / (double)count;
    size_t all = add_omitted(count, (uint32_t)usual_us + 1);
    qsort(times_us, all, sizeof *times_us, compare);
    printf("FIGURES {\"requests\": %zu, \"seconds\": %.6f, \"p50_us\": %u, "
           "\"p99_us\": %u, \"failed\": %zu}\n",
           count, seconds, times_us[all / 2], times_us[all * 99 / 100], failed);
    return 0;
}
