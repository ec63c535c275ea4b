/* named_files.h - watches the files that definitions name, such as tokens and certificates.
 *
 * There may be thousands, so one job of libuv's pool looks at all of them every second. A
 * change is reported once they were unchanged for a second: a certificate and its key are
 * rarely written at the same moment. Thread: the loop. */
#ifndef POSTOFFICE_DEFINITIONS_NAMED_FILES_H
#define POSTOFFICE_DEFINITIONS_NAMED_FILES_H

#include <jansson.h>
#include <stdbool.h>
#include <uv.h>

struct named_files {
    uv_timer_t timer;
    uv_work_t work;
    json_t *files; /* As struct definitions has them; NULL: none are watched. */
    json_t *looked; /* Those that the job has; NULL: there is no job. */
    uint64_t
        difference; /* Of the job: sums up how they have changed; 0: not at all. */
    uint64_t difference_before;
    void (*changed)(void *context);
    void *context;
};

void named_files_open(struct named_files *named, uv_loop_t *loop,
                      void (*changed)(void *context), void *context);
/* Watches these files instead, until changed() is called once. Takes a reference; NULL:
 * none. */
void named_files_watch(struct named_files *named, json_t *files);
/* Its memory must stay valid until the loop ends. */
void named_files_close(struct named_files *named);

#endif
