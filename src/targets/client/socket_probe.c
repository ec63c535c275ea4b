#include "socket_probe.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

/* When a silent connection is given up. It is the same as for other connections, so that a
 * later request survives the same outages. */
enum { GIVE_UP_SECONDS = 300 };

void socket_probe_every(int descriptor, int seconds)
{
    const int count = GIVE_UP_SECONDS / seconds;
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
}

bool socket_probe_was_answered(int descriptor)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    return getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_probes == 0;
}
