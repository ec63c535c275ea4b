/* wakeup.h - wakes a libuv loop from another thread, like uv_async_t.
 *
 * Before libuv 1.45, a loop that uv_async_send() has woken spins until that call returns. If the
 * loop has displaced the sender from its processor, that costs some 40 microseconds each time. So
 * the threads that wake the loop for each log entry use an eventfd that the loop polls.
 * Thread: the loop; any for wakeup_send(). */
#ifndef POSTOFFICE_BASE_WAKEUP_H
#define POSTOFFICE_BASE_WAKEUP_H

#include <stdatomic.h>
#include <uv.h>

struct wakeup {
    /* The libuv handle that watches `fd`. Its `data` holds the argument for woken(). */
    uv_poll_t poll;
    int fd;
    atomic_bool pending;
    void (*woken)(void *context);
};

/* Opens the wakeup. From now on, wakeup_send() makes the loop call woken(). Returns 0, or an error
 * of libuv. */
int wakeup_open(uv_loop_t *loop, struct wakeup *wakeup, void (*woken)(void *context),
                void *context);
/* Closes the wakeup. Other threads must have made their last call of wakeup_send(); calls from the
 * loop itself do nothing from now on. */
void wakeup_close(struct wakeup *wakeup, uv_close_cb closed);

/* Makes the loop call woken(). Several calls before the loop wakes up result in one callback. */
void wakeup_send(struct wakeup *wakeup);

#endif
