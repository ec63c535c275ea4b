/* named_files.h - watches the files that definitions refer to, such as tokens and certificates.
 *
 * There may be thousands, so one job in libuv's pool checks all of them every second. A change is
 * reported once the files have been stable for a second, because a certificate and its key are
 * rarely written at the same moment. Thread: the loop. */
#ifndef POSTOFFICE_DEFINITIONS_NAMED_FILES_H
#define POSTOFFICE_DEFINITIONS_NAMED_FILES_H

#include <jansson.h>
#include <stdbool.h>
#include <uv.h>

struct named_files {
    uv_timer_t timer;
    uv_work_t work;
    /* The `files` of struct definitions; NULL: none are watched. */
    json_t *files;
    /* The files that the running job checks; NULL: there is no job. */
    json_t *checking;
    /* The job's result: a hash of the changes, or 0 if there are none. */
    uint64_t difference;
    uint64_t difference_before;
    void (*changed)(void *context);
    void *context;
};

void named_files_open(struct named_files *named, uv_loop_t *loop, void (*changed)(void *context),
                      void *context);
/* Watches these files instead of the previous ones, until `changed` has been called once. Takes a
 * reference. NULL stops watching. */
void named_files_watch(struct named_files *named, json_t *files);
/* The struct must stay valid until the loop ends. */
void named_files_close(struct named_files *named);

#endif
