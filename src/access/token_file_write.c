/* Writing: the whole file is made anew beside the old one and renamed over it. Who writes holds a
 * lock on the directory, so that no two lose a line to one another. */
#include "token_file.h"

#include "base/atomic_file.h"
#include "base/bounds.h"
#include "base/codec.h"
#include "base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* An edit of the file: the old bytes, and the new ones. */
struct edit {
    char *path;    /* Of the file itself, wherever links to it stand. */
    int directory; /* Locked. */
    mode_t mode;   /* Of the old file; else for its owner alone. */
    uid_t owner;   /* Of the old file, or of the directory: a node that does not */
    gid_t group;   /* run as root must be able to read the file. -1: as made. */
    struct encoder old_text;
    struct encoder new_text;
};

static int read_old(struct edit *edit, struct error *error)
{
    struct stat status;
    FILE *file = fopen(edit->path, "re");
    if (file == NULL)
        return errno == ENOENT ? 0 : error_system(error, errno, "tokens file %s", edit->path);
    if (fstat(fileno(file), &status) == 0) {
        edit->mode = status.st_mode & 07777;
        edit->owner = status.st_uid;
        edit->group = status.st_gid;
    }
    for (int byte; edit->old_text.length <= BOUND_TOKEN_FILE_BYTES && (byte = getc(file)) != EOF;)
        encoder_u8(&edit->old_text, (uint8_t)byte);
    int rc = 0;
    if (ferror(file))
        rc = error_system(error, errno, "read %s", edit->path);
    fclose(file);
    return rc;
}

/* Only root can give files away. */
static void take_owner_of_directory(struct edit *edit)
{
    struct stat status;
    if (geteuid() == 0 && fstat(edit->directory, &status) == 0) {
        edit->owner = status.st_uid;
        edit->group = status.st_gid;
    }
}

/* What is there must be sound before anything is added to it. */
static int edit_begin(struct edit *edit, const char *path, struct error *error)
{
    char *real = realpath(path, NULL); /* NULL: there is none yet. */
    *edit = (struct edit){.path = real != NULL ? real : memory_text(path),
                          .mode = S_IRUSR | S_IWUSR,
                          .owner = (uid_t)-1,
                          .group = (gid_t)-1};
    char *copy = memory_text(edit->path);
    edit->directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(copy);
    if (edit->directory < 0 || flock(edit->directory, LOCK_EX) != 0)
        return error_system(error, errno, "the directory of %s", path);
    take_owner_of_directory(edit);
    struct token_list list;
    int rc = read_old(edit, error);
    if (rc != 0)
        return rc;
    rc = token_file_parse(encoder_slice(&edit->old_text), &list, error);
    if (rc != 0)
        return error_wrap(error, rc, "tokens file %s", path);
    token_list_close(&list);
    return 0;
}

static int edit_commit(struct edit *edit, struct error *error)
{
    struct atomic_file file;
    int rc = atomic_file_open(edit->path, &file, error);
    if (rc == 0)
        rc = atomic_file_write(&file, encoder_slice(&edit->new_text), error);
    if (rc == 0 &&
        (fchown(file.fd, edit->owner, edit->group) != 0 || fchmod(file.fd, edit->mode) != 0))
        rc = error_system(error, errno, "keep the owner and mode of %s", edit->path);
    if (rc == 0)
        rc = atomic_file_commit(&file, error);
    atomic_file_close(&file);
    return rc;
}

static void edit_close(struct edit *edit)
{
    encoder_close(&edit->old_text);
    encoder_close(&edit->new_text);
    free(edit->path);
    if (edit->directory >= 0)
        close(edit->directory); /* And the lock goes. */
}

/* ---- Lines ---- */

static void write_topics(struct encoder *out, struct slice topics)
{
    struct slice topic;
    bool first = true;
    if (topics.length == 0)
        encoder_u8(out, '*');
    while (text_list_next(&topics, &topic) == 0) {
        if (!first)
            encoder_u8(out, ',');
        encoder_bytes(out, topic);
        first = false;
    }
}

static void write_token(struct encoder *out, const struct token *token)
{
    encoder_bytes(out, token->name);
    encoder_print(out, " %s ", role_text(token->role));
    write_topics(out, token->topics);
    encoder_print(out, " sha256:");
    for (size_t i = 0; i < TOKEN_DIGEST_SIZE; i++)
        encoder_print(out, "%02x", token->digest[i]);
    if (token->expires_ms != 0) {
        char text[32];
        struct tm parts;
        time_t seconds = (time_t)(token->expires_ms / 1000);
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &parts));
        encoder_print(out, " expires:%s", text);
    }
    if (token->may_cancel)
        encoder_print(out, " may-cancel");
    encoder_u8(out, '\n');
}

/* Whether the line is of the token with this name. */
static bool line_is_of(struct slice line, struct slice name)
{
    size_t start = 0;
    while (start < line.length && (line.data[start] == ' ' || line.data[start] == '\t'))
        start++;
    return line.length > start + name.length &&
           memcmp(line.data + start, name.data, name.length) == 0 &&
           (line.data[start + name.length] == ' ' || line.data[start + name.length] == '\t');
}

/* Copies all lines but the name's; true: there was one. A last line without an end gets one, and a
 * mark before the first goes. */
static bool copy_without(struct edit *edit, struct slice name)
{
    struct slice text = utf8_without_mark(encoder_slice(&edit->old_text));
    bool found = false;
    while (text.length > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.length);
        size_t length = end == NULL ? text.length : (size_t)(end - text.data);
        struct slice line = slice_of(text.data, length);
        if (line_is_of(line, name)) {
            found = true;
        } else {
            encoder_bytes(&edit->new_text, line);
            encoder_u8(&edit->new_text, '\n');
        }
        size_t taken = end == NULL ? length : length + 1;
        text = slice_of(text.data + taken, text.length - taken);
    }
    return found;
}

int token_file_add(const char *path, const struct token *token, struct error *error)
{
    struct edit edit;
    struct token_list list;
    int rc = edit_begin(&edit, path, error);
    if (rc == 0 && copy_without(&edit, token->name))
        rc = error_set(error, ERR_EXISTS, "%s has a token of the name %.*s", path,
                       (int)token->name.length, token->name.data);
    if (rc == 0) {
        write_token(&edit.new_text, token);
        rc = token_file_parse(encoder_slice(&edit.new_text), &list, error);
    }
    if (rc == 0) {
        token_list_close(&list);
        rc = edit_commit(&edit, error);
    }
    edit_close(&edit);
    return rc;
}

int token_file_remove(const char *path, struct slice name, struct error *error)
{
    struct edit edit;
    int rc = edit_begin(&edit, path, error);
    if (rc == 0 && !copy_without(&edit, name))
        rc = error_set(error, ERR_NOT_FOUND, "%s has no token of the name %.*s", path,
                       (int)name.length, name.data);
    if (rc == 0)
        rc = edit_commit(&edit, error);
    edit_close(&edit);
    return rc;
}
