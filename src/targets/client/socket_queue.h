/* socket_queue.h - the bytes that a TCP socket has taken and its peer has not acknowledged.
 *
 * After an ordinary close() the kernel goes on sending them, for minutes. A request that
 * was given up would then reach the target after later ones, and compete with its own retry
 * on a slow network. Thread: any. */
#ifndef POSTOFFICE_TARGETS_SOCKET_QUEUE_H
#define POSTOFFICE_TARGETS_SOCKET_QUEUE_H

#include <stddef.h>
#include <sys/types.h>

/* Returns the number of those bytes, or 0 if the kernel does not tell. */
size_t socket_queue_bytes(int descriptor);
/* Sets whether closing resets the connection and drops these bytes, also when the process dies. */
void socket_queue_drop_on_close(int descriptor, bool drops);
/* Drops the unacknowledged bytes now, and resets the connection. The descriptor stays open. */
void socket_queue_drop(int descriptor);

/* Returns the socket's inode, which tells it from a later socket with the same descriptor;
 * 0: it is closed. */
ino_t socket_inode(int descriptor);

#endif
