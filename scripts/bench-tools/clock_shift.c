/* A library for LD_PRELOAD that moves the wall clock forward by CLOCK_SHIFT_SECONDS. Unlike
 * libfaketime, it adds nothing measurable to a call. */
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>

static int (*real_gettime)(clockid_t clock, struct timespec *time);
static long shift_seconds;

__attribute__((constructor)) static void begin(void)
{
    const char *text = getenv("CLOCK_SHIFT_SECONDS");
    shift_seconds = text == NULL ? 0 : strtol(text, NULL, 10);
    real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    if (real_gettime == NULL) /* The constructor of another library may come first. */
        begin();
    int rc = real_gettime(clock, time);
    if (rc == 0 && clock == CLOCK_REALTIME)
        time->tv_sec += shift_seconds;
    return rc;
}
