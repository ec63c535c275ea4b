/* socket_probe.h - TCP keep-alives that show whether an idle connection still reaches its peer.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_SOCKET_PROBE_H
#define POSTOFFICE_TARGETS_SOCKET_PROBE_H

/* Makes the socket send a keep-alive after each `seconds` of silence. SO_KEEPALIVE must be on. */
void socket_probe_every(int descriptor, int seconds);
/* Returns false if the last keep-alive has no answer yet, or if the kernel does not tell. */
bool socket_probe_was_answered(int descriptor);

#endif
