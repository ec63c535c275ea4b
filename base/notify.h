/* notify.h - tells the service manager that this process is ready or is stopping, as sd_notify(3)
 * does. Thread: any; it never blocks. */
#ifndef POSTOFFICE_BASE_NOTIFY_H
#define POSTOFFICE_BASE_NOTIFY_H

#define NOTIFY_READY "READY=1"
#define NOTIFY_STOPPING "STOPPING=1"

/* Sends `state` to the socket that NOTIFY_SOCKET names, if it is set. The variable is left set,
 * because the process may restart itself. A failure to send is logged. */
void notify(const char *state);

#endif
