/* endpoint.h - host and port, as in settings, headers and URLs (RFC 3986, section 3.2).
 *
 * There are two readings, so that a doubtful text never opens a door:
 *
 *     strict   decides whom to trust: the whole text must be well-formed, and
 *              only plain forms are loopback (127.1 may be somebody's name)
 *     lenient  decides which targets to refuse: every form that some program
 *              takes for an address is one
 *
 * Thread: any; plain data. */
#ifndef POSTOFFICE_BASE_ENDPOINT_H
#define POSTOFFICE_BASE_ENDPOINT_H

#include "base/error.h"
#include "base/ip_address.h"
#include "base/slice.h"

enum { ENDPOINT_HOST = 256, ENDPOINT_PORT = 6 };

struct endpoint {
    char host[ENDPOINT_HOST]; /* An IPv6 address without its brackets. */
    uint16_t port;
};

/* Splits at the first colon outside brackets: returns what is behind it and shortens *host, which
 * keeps its brackets. */
struct slice endpoint_split(struct slice *host);
/* Writes the port for getaddrinfo(), and returns `text`. */
const char *endpoint_port(const struct endpoint *endpoint, char text[ENDPOINT_PORT]);
/* Returns the socket address of a host that is a number, or false. */
bool endpoint_socket(const struct endpoint *endpoint, struct sockaddr_storage *ret);
/* Hosts have no case. */
bool endpoint_same_host(const struct endpoint *a, const struct endpoint *b);

/* ---- Strict ---- */

/* Parses HOST:PORT or [IPV6]:PORT. Errors: ERR_INVALID with a message. */
int endpoint_parse(const char *text, struct endpoint *ret, struct error *error);
/* Parses the header Host, which may lack a port. */
bool endpoint_of_header(struct slice text, uint16_t default_port, struct endpoint *ret);
/* Returns whether the host is "localhost" or a loopback address. */
bool endpoint_is_loopback(const struct endpoint *endpoint);
/* Returns what is wrong with host or port in a URL, or NULL. */
const char *endpoint_fault(struct slice authority);

/* ---- Lenient ---- */

/* Removes http:// or https:// from *url and returns the scheme's port; 0: it has neither. */
uint16_t endpoint_take_scheme(struct slice *url);
/* Returns the length of the part in front of the path, query or fragment. */
size_t endpoint_authority_length(struct slice rest);
/* Reads host and port of an http or https URL. Ignores credentials and whatever follows. */
bool endpoint_of_url(struct slice url, struct endpoint *ret);
/* Compares scheme, host and port of two URLs. */
bool endpoint_same_origin(struct slice a, struct slice b);
/* Returns whether the host is localhost or a name below it, which resolvers must not send to a name
 * server (RFC 6761, section 6.3). */
bool endpoint_is_localhost(const struct endpoint *endpoint);
/* Returns whether the host needs no name server: an address in any notation (127.1, 0x7f.0.0.1,
 * 2130706433), or localhost. */
bool endpoint_address(const struct endpoint *endpoint, struct ip_address *ret);
/* Returns whether one listens there on all interfaces: 0.0.0.0 or ::. */
bool endpoint_is_wildcard(const struct endpoint *endpoint);

/* If the address is [::], writes 0.0.0.0 with its port: the one to listen on where the kernel has
 * no IPv6. */
bool endpoint_any_ipv4(const struct sockaddr *address, struct sockaddr_storage *ret);

#endif
