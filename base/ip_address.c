#include "ip_address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>

static const struct ip_address no_v4 = {{[10] = 0xff, [11] = 0xff}};

struct ip_address ip_address_of_v4(const uint8_t v4[4])
{
    struct ip_address address = no_v4;
    memcpy(address.bytes + 12, v4, 4);
    return address;
}

bool ip_address_parse(const char *text, struct ip_address *ret)
{
    uint8_t v4[4];
    if (inet_pton(AF_INET, text, v4) == 1) {
        *ret = ip_address_of_v4(v4);
        return true;
    }
    struct ip_address v6;
    if (inet_pton(AF_INET6, text, v6.bytes) != 1)
        return false;
    *ret = v6;
    return true;
}

bool ip_address_of_socket(const struct sockaddr *socket, struct ip_address *ret, uint16_t *ret_port)
{
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    uint16_t port;
    if (socket->sa_family == AF_INET) {
        memcpy(&v4, socket, sizeof v4);
        *ret = ip_address_of_v4((const uint8_t *)&v4.sin_addr);
        port = v4.sin_port;
    } else if (socket->sa_family == AF_INET6) {
        memcpy(&v6, socket, sizeof v6);
        memcpy(ret->bytes, &v6.sin6_addr, sizeof ret->bytes);
        port = v6.sin6_port;
    } else {
        return false;
    }
    if (ret_port != NULL)
        *ret_port = ntohs(port);
    return true;
}

bool ip_address_equal(const struct ip_address *a, const struct ip_address *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

bool ip_address_is_v4(const struct ip_address *address)
{
    return memcmp(address, &no_v4, 12) == 0;
}

bool ip_address_is_loopback(const struct ip_address *address)
{
    static const struct ip_address loopback = {{[15] = 1}};
    return ip_address_is_v4(address) ? address->bytes[12] == 127
                                     : ip_address_equal(address, &loopback);
}

bool ip_address_is_wildcard(const struct ip_address *address)
{
    static const struct ip_address none;
    return ip_address_equal(address, &none) || ip_address_equal(address, &no_v4);
}

void ip_address_format(const struct ip_address *address, char text[IP_ADDRESS_TEXT])
{
    if (ip_address_is_v4(address))
        inet_ntop(AF_INET, address->bytes + 12, text, IP_ADDRESS_TEXT);
    else
        inet_ntop(AF_INET6, address->bytes, text, IP_ADDRESS_TEXT);
}
