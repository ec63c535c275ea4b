#include "endpoint.h"

#include "base/slice_parse.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

struct slice endpoint_split(struct slice *host)
{
    const uint8_t *from = host->data;
    const uint8_t *close =
        host->length > 0 && from[0] == '[' ? memchr(from, ']', host->length) : NULL;
    size_t skipped = close == NULL ? 0 : (size_t)(close - from);
    const uint8_t *colon =
        host->length > 0 ? memchr(from + skipped, ':', host->length - skipped) : NULL;
    if (colon == NULL)
        return slice_of(NULL, 0);
    size_t length = (size_t)(colon - from);
    struct slice port = slice_of(colon + 1, host->length - length - 1);
    host->length = length;
    return port;
}

const char *endpoint_port(const struct endpoint *endpoint, char text[ENDPOINT_PORT])
{
    snprintf(text, ENDPOINT_PORT, "%u", endpoint->port);
    return text;
}

bool endpoint_socket(const struct endpoint *endpoint, struct sockaddr_storage *ret)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                   .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char port[ENDPOINT_PORT];
    if (getaddrinfo(endpoint->host, endpoint_port(endpoint, port), &hints, &found) != 0)
        return false;
    memcpy(ret, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

bool endpoint_same_host(const struct endpoint *a, const struct endpoint *b)
{
    return strcasecmp(a->host, b->host) == 0;
}

/* ---- Strict ---- */

static bool take_port(struct slice text, uint16_t *ret)
{
    uint32_t port = 0;
    if (text.length == 0 || text.length > 5)
        return false;
    for (size_t i = 0; i < text.length; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        port = port * 10 + (uint32_t)(text.data[i] - '0');
    }
    if (port > UINT16_MAX)
        return false;
    *ret = (uint16_t)port;
    return true;
}

static bool take_host(struct slice text, char host[ENDPOINT_HOST])
{
    if (text.length > 0 && text.data[0] == '[') {
        if (text.data[text.length - 1] != ']')
            return false;
        text = slice_of(text.data + 1, text.length - 2);
    }
    if (text.length == 0 || text.length >= ENDPOINT_HOST)
        return false;
    memcpy(host, text.data, text.length);
    host[text.length] = '\0';
    return strcspn(host, "[]") == text.length; /* No NUL inside, either. */
}

int endpoint_parse(const char *text, struct endpoint *ret, struct error *error)
{
    struct endpoint made = {.port = 0};
    struct slice host = slice_text(text);
    struct slice port = endpoint_split(&host);
    if (!take_host(host, made.host) || !take_port(port, &made.port))
        return error_set(error, ERR_INVALID, "'%.100s' is not HOST:PORT or [IPV6]:PORT", text);
    *ret = made;
    return 0;
}

bool endpoint_of_header(struct slice text, uint16_t default_port, struct endpoint *ret)
{
    struct slice port = endpoint_split(&text);
    ret->port = default_port;
    return take_host(text, ret->host) && (port.length == 0 || take_port(port, &ret->port));
}

bool endpoint_is_loopback(const struct endpoint *endpoint)
{
    struct ip_address address;
    return strcasecmp(endpoint->host, "localhost") == 0 ||
           (ip_address_parse(endpoint->host, &address) && ip_address_is_loopback(&address));
}

static const char *name_fault(struct slice host)
{
    static const char *const none = "its host is missing or invalid";
    if (host.length == 0 || host.length > 253 || host.data[0] == '.' || host.data[0] == '-')
        return none;
    for (size_t i = 0; i < host.length; i++) {
        uint8_t byte = host.data[i];
        bool letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        bool digit = byte >= '0' && byte <= '9';
        bool dot = byte == '.' && host.data[i - 1] != '.';
        if (byte >= 0x80)
            return "its host is not in ASCII: write it as DNS has it (xn--...)";
        if (!letter && !digit && !dot && byte != '-' && byte != '_')
            return none;
    }
    return NULL;
}

const char *endpoint_fault(struct slice authority)
{
    struct endpoint endpoint = {.port = 1};
    struct ip_address address;
    struct slice port = endpoint_split(&authority);
    bool bracketed = authority.length > 0 && authority.data[0] == '[';
    const char *fault = bracketed ? NULL : name_fault(authority);
    if (bracketed &&
        (!take_host(authority, endpoint.host) || !ip_address_parse(endpoint.host, &address) ||
         strchr(endpoint.host, ':') == NULL))
        fault = name_fault(slice_of(NULL, 0));
    /* "host:" without digits means the scheme's own port. */
    if (fault == NULL && port.length > 0 &&
        (!take_port(port, &endpoint.port) || endpoint.port == 0))
        fault = "its port is not a number from 1 to 65535";
    return fault;
}

/* ---- Lenient ---- */

uint16_t endpoint_take_scheme(struct slice *url)
{
    return slice_take_prefix(url, "https://") ? 443 : slice_take_prefix(url, "http://") ? 80 : 0;
}

static bool ends_authority(uint8_t byte)
{
    return byte == '/' || byte == '?' || byte == '#' || byte == '\0';
}

size_t endpoint_authority_length(struct slice rest)
{
    size_t length = 0;
    while (length < rest.length && !ends_authority(rest.data[length]))
        length++;
    return length;
}

bool endpoint_of_url(struct slice url, struct endpoint *ret)
{
    struct endpoint made = {.port = endpoint_take_scheme(&url)};
    url.length = endpoint_authority_length(url);
    const uint8_t *at = url.length == 0 ? NULL : memrchr(url.data, '@', url.length);
    if (at != NULL)
        url = slice_of(at + 1, url.length - (size_t)(at + 1 - url.data));
    struct slice port = endpoint_split(&url);
    if (made.port == 0 || !take_host(url, made.host))
        return false;
    (void)take_port(port, &made.port);
    *ret = made;
    return true;
}

bool endpoint_is_localhost(const struct endpoint *endpoint)
{
    static const char local[] = "localhost";
    const char *host = endpoint->host;
    size_t length = strlen(host);
    if (length > 1 && host[length - 1] == '.')
        length--;
    if (length < sizeof local - 1)
        return false;
    size_t above = length - (sizeof local - 1); /* Such as "a." */
    return strncasecmp(host + above, local, sizeof local - 1) == 0 &&
           (above == 0 || (above > 1 && host[above - 1] == '.'));
}

bool endpoint_address(const struct endpoint *endpoint, struct ip_address *ret)
{
    struct endpoint copy = *endpoint;
    struct sockaddr_storage socket;
    size_t length = strlen(copy.host);
    if (endpoint_is_localhost(endpoint))
        return ip_address_parse("127.0.0.1", ret);
    if (length > 1 && copy.host[length - 1] == '.')
        copy.host[length - 1] = '\0';
    return endpoint_socket(&copy, &socket) &&
           ip_address_of_socket((struct sockaddr *)&socket, ret, NULL);
}

bool endpoint_is_wildcard(const struct endpoint *endpoint)
{
    struct ip_address address;
    return endpoint_address(endpoint, &address) && ip_address_is_wildcard(&address);
}

bool endpoint_any_ipv4(const struct sockaddr *address, struct sockaddr_storage *ret)
{
    const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)address;
    if (address->sa_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&six->sin6_addr))
        return false;
    *(struct sockaddr_in *)ret =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_port = six->sin6_port};
    return true;
}

bool endpoint_same_origin(struct slice a, struct slice b)
{
    struct endpoint one, other;
    return slice_equal(a, b) || (endpoint_of_url(a, &one) && endpoint_of_url(b, &other) &&
                                 endpoint_same_host(&one, &other) && one.port == other.port &&
                                 endpoint_take_scheme(&a) == endpoint_take_scheme(&b));
}
