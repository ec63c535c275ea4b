/* text_file.h - a text as UTF-8, however it was saved.
 *
 * Editors and spreadsheets on Windows save UTF-16, or put a byte order mark before the text. Both
 * are undone here. Line ends are left as they are.
 * Thread: any; reading a file blocks. */
#ifndef POSTOFFICE_BASE_TEXT_FILE_H
#define POSTOFFICE_BASE_TEXT_FILE_H

#include "base/codec.h"
#include "base/error.h"

/* Reads the whole file; "-" is standard input. Adds to `text`. Errors: ERR_TOO_LARGE above `most`
 * bytes, ERR_INVALID for half a character, and those of the system. */
int text_file_read(const char *path, size_t most, struct encoder *text, struct error *error);

/* Adds the text as UTF-8 without a mark. What begins like none of the encodings above is added as
 * it is. ERR_INVALID: half a character. */
int text_decode(struct slice bytes, struct encoder *text, struct error *error);

#endif
