#include "base/wakeup.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct wakeup *wakeup = (struct wakeup *)poll;
    eventfd_t count;
    (void)status;
    (void)events;
    eventfd_read(wakeup->fd, &count);
    /* An exchange, so that woken() sees what each sender has written before its call. */
    if (atomic_exchange(&wakeup->pending, false))
        wakeup->woken(poll->data);
}

int wakeup_open(uv_loop_t *loop, struct wakeup *wakeup, void (*woken)(void *context), void *context)
{
    *wakeup = (struct wakeup){.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC), .woken = woken};
    if (wakeup->fd < 0)
        return uv_translate_sys_error(errno);
    int rc = uv_poll_init(loop, &wakeup->poll, wakeup->fd);
    if (rc != 0) {
        close(wakeup->fd);
        return rc;
    }
    wakeup->poll.data = context;
    return uv_poll_start(&wakeup->poll, UV_READABLE, on_readable);
}

void wakeup_close(struct wakeup *wakeup, uv_close_cb closed)
{
    atomic_store(&wakeup->pending, true);
    uv_close((uv_handle_t *)&wakeup->poll, closed);
    close(wakeup->fd);
}

void wakeup_send(struct wakeup *wakeup)
{
    if (!atomic_exchange(&wakeup->pending, true))
        eventfd_write(wakeup->fd, 1);
}
