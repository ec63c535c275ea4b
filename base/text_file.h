/* text_file.h - reads a text file as UTF-8, however it was saved.
 *
 * Editors and spreadsheets on Windows save UTF-16, or put a byte order mark before the text. Both
 * are undone here. Line ends are left as they are.
 * Thread: any; reading a file blocks. */
#ifndef POSTOFFICE_BASE_TEXT_FILE_H
#define POSTOFFICE_BASE_TEXT_FILE_H

#include "base/codec.h"
#include "base/error.h"

/* Appends the whole file to `text`; the path "-" is standard input. Errors: ERR_TOO_LARGE above
 * `most` bytes, ERR_INVALID for an incomplete character, and those of the system. */
int text_file_read(const char *path, size_t most, struct encoder *text, struct error *error);

/* Appends the bytes to `text` as UTF-8, without a byte order mark. Bytes that begin like neither
 * UTF-16 nor such a mark are appended unchanged. Errors: ERR_INVALID for an incomplete
 * character. */
int text_decode(struct slice bytes, struct encoder *text, struct error *error);

#endif
