/* notify.h - tells the service manager that started this process how far it is, as sd_notify(3)
 * does. Thread: any; it waits for nobody. */
#ifndef POSTOFFICE_BASE_NOTIFY_H
#define POSTOFFICE_BASE_NOTIFY_H

#define NOTIFY_READY "READY=1"
#define NOTIFY_STOPPING "STOPPING=1"

/* Sends `state` to the socket that NOTIFY_SOCKET names; does nothing without one. The variable
 * stays, for a process that begins anew. A message that cannot be sent is logged. */
void notify(const char *state);

#endif
