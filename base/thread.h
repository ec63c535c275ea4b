/* thread.h - the priorities and signals of threads other than the loop.
 * Thread: the caller's. */
#ifndef POSTOFFICE_BASE_THREAD_H
#define POSTOFFICE_BASE_THREAD_H

/* Levels of niceness. A thread that shares a core with a busy thread gets about a tenth of it at
 * THREAD_NICE, and a seventieth at THREAD_NICEST. */
enum { THREAD_NICE = 10, THREAD_NICEST = 19 };

/* Names the calling thread (at most 15 letters), and lowers its priority by `niceness`. */
void thread_give_way(const char *name, int niceness);

/* The signals that stop the process or make it reload its files. */
enum { PROCESS_SIGNALS = 3 };
extern const int process_signals[PROCESS_SIGNALS];

/* Blocks `process_signals` in the calling thread, so that other threads get them. Threads that live
 * as long as the process must call it. A signal that one of them received would be lost when the
 * process executes another program. */
void thread_leave_signals(void);
/* Unblocks `process_signals` again. Signals that are pending then arrive. */
void thread_take_signals(void);

#endif
