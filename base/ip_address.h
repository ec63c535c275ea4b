/* ip_address.h - IPv4 and IPv6 addresses in one form: sixteen bytes, IPv4 as ::ffff:a.b.c.d, so
 * that both kinds are compared alike.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_BASE_IP_ADDRESS_H
#define POSTOFFICE_BASE_IP_ADDRESS_H

#include <stdint.h>
#include <sys/socket.h>

enum { IP_ADDRESS_TEXT = 46 };

struct ip_address {
    uint8_t bytes[16];
};

struct ip_address ip_address_of_v4(const uint8_t v4[4]);
/* Parses an IPv4 address of four decimal numbers, or an IPv6 address without brackets. */
bool ip_address_parse(const char *text, struct ip_address *ret);
/* Returns false for other families. *ret_port may be NULL. */
bool ip_address_of_socket(const struct sockaddr *socket, struct ip_address *ret,
                          uint16_t *ret_port);

bool ip_address_equal(const struct ip_address *a, const struct ip_address *b);
bool ip_address_is_v4(const struct ip_address *address);
/* 127.0.0.0/8 and ::1. */
bool ip_address_is_loopback(const struct ip_address *address);
/* 0.0.0.0 and ::, on which a server listens to reach all interfaces. */
bool ip_address_is_wildcard(const struct ip_address *address);

/* Writes an IPv4 address as such. */
void ip_address_format(const struct ip_address *address, char text[IP_ADDRESS_TEXT]);

#endif
