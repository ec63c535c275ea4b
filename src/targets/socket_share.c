#include "socket_share.h"

#include "base/bounds.h"
#include "base/open_files.h"

#include <errno.h>
#include <stddef.h>
#include <unistd.h>

void socket_share_init(struct socket_share *share, uint32_t count_max)
{
    *share = (struct socket_share){.count_max = count_max};
    TAILQ_INIT(&share->idle);
}

int socket_share_admit(struct socket_share *share, int descriptor)
{
    if (descriptor < 0 || open_files_above(descriptor) >= BOUND_FILES_LEFT_BY_TARGETS)
        return descriptor;
    share->has_refused = true;
    close(descriptor);
    errno = EMFILE;
    return -1;
}

void socket_share_enter_idle(struct socket_share *share, struct idle_socket *socket,
                             void (*close)(struct idle_socket *socket))
{
    socket_share_leave_idle(share, socket);
    socket->close = close;
    TAILQ_INSERT_TAIL(&share->idle, socket, link);
}

void socket_share_leave_idle(struct socket_share *share, struct idle_socket *socket)
{
    if (socket->close != NULL)
        TAILQ_REMOVE(&share->idle, socket, link);
    socket->close = NULL;
}

void socket_share_trim(struct socket_share *share)
{
    uint32_t most = share->has_refused ? 0 : share->count_max;
    struct idle_socket *oldest;
    share->has_refused = false;
    while (share->count > most && (oldest = TAILQ_FIRST(&share->idle)) != NULL) {
        void (*close_idle)(struct idle_socket *) = oldest->close;
        socket_share_leave_idle(share, oldest);
        close_idle(oldest);
    }
}
