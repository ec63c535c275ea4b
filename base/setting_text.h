/* setting_text.h - cleans values from environment files, unit files and manifests.
 *
 * Docker's --env-file keeps quotes, only shells expand `~`, and values made by `echo` end with a
 * line feed. A path that exists exactly as written is left alone: it may hold data.
 * Thread: main. */
#ifndef POSTOFFICE_BASE_SETTING_TEXT_H
#define POSTOFFICE_BASE_SETTING_TEXT_H

/* Returns the value without surrounding white space and quotes, and a path with `~` expanded to
 * $HOME. The result is `text` itself, or lives as long as the process. */
const char *setting_text_clean(const char *text, bool path);
/* Returns the cleaned value of a variable, or NULL if it is missing or empty. Every command reads
 * its variables with this, so that all understand them alike. */
const char *setting_text_variable(const char *name, bool path);

#define SETTING_TEXT_HIDDEN "(not shown: it may be a secret, but a file's name is expected)"

/* Returns whether a value that should name a file may instead be that file's secret content.
 * Returns false if the file or its folder exists, or if the value looks like a path. Any thread may
 * call it. */
bool setting_text_may_be_secret(const char *path);
/* Returns the path as an error message may show it: SETTING_TEXT_HIDDEN if it may be a secret. */
const char *setting_text_shown_path(const char *path);
/* Returns a value that is no path as an error message may show it. A URL's credentials become
 * "***", and so does a whole private key. */
const char *setting_text_shown(const char *text);

#endif
