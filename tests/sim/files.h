/* files.h - the file operations below the log and the vote file. They are replaced at link time, so
 * that the disk can be full, and so that any call can fail. A write that fails leaves its beginning
 * on the disk, or any of its sectors. */
#ifndef POSTOFFICE_TESTS_SIM_FILES_H
#define POSTOFFICE_TESTS_SIM_FILES_H

#include "dice.h"

enum { SEGMENT_BYTES = 32 * 1024 };

enum space { SPACE_PLENTY, SPACE_SHORT, SPACE_NONE };

/* Lets calls succeed from now on, as far as there is space. */
void files_use(enum space space);
/* Makes one of the next calls fail. Usually that is a power cut, and all later calls fail too;
 * otherwise it is a single disk error. */
void files_fail_soon(struct dice *dice);
/* Makes all calls fail without effect, because the process has ended. */
void files_stop(void);

#endif
