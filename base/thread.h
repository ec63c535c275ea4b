/* thread.h - threads beside the loop.
 * Thread: the one that calls. */
#ifndef POSTOFFICE_BASE_THREAD_H
#define POSTOFFICE_BASE_THREAD_H

/* Beside one busy thread of the process, these get a tenth and a seventieth of a core. */
enum { THREAD_NICE = 10, THREAD_NICEST = 19 };

/* Names the calling thread (15 letters), and adds to the niceness that it has inherited. */
void thread_give_way(const char *name, int niceness);

/* Signals that end the process or have it read files again. */
enum { PROCESS_SIGNALS = 3 };
extern const int process_signals[PROCESS_SIGNALS];

/* Leaves these signals to the other threads. Threads that live as long as the process call it: a
 * signal that one of them has taken would be lost when another program is executed. */
void thread_leave_signals(void);
/* Takes them again, also those that have come meanwhile. */
void thread_take_signals(void);

#endif
