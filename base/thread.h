/* thread.h - threads beside the loop.
 * Thread: the one that calls. */
#ifndef POSTOFFICE_BASE_THREAD_H
#define POSTOFFICE_BASE_THREAD_H

/* Names the calling thread (15 letters), and gives it a low priority: beside one busy thread it
 * gets a tenth of a core. */
void thread_give_way(const char *name);

/* Signals that end the process or have it read files again. */
enum { PROCESS_SIGNALS = 3 };
extern const int process_signals[PROCESS_SIGNALS];

/* Leaves these signals to the other threads. Threads that live as long as the process call it: a
 * signal that one of them has taken would be lost when another program is executed. */
void thread_leave_signals(void);
/* Takes them again, also those that have come meanwhile. */
void thread_take_signals(void);

#endif
