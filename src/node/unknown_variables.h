/* unknown_variables.h - finds misspelt settings in the environment, which would be ignored
 * silently. Thread: main. */
#ifndef POSTOFFICE_UNKNOWN_VARIABLES_H
#define POSTOFFICE_UNKNOWN_VARIABLES_H

enum { UNKNOWN_VARIABLE_SIZE = 81 }; /* Longer names are cut. */

/* Looks at each variable whose name begins with POSTOFFICE_, unless it is in `settings` or `others`
 * (both end with NULL), or Kubernetes or Docker has set it for a service of that name. Stops at the first one
 * that resembles a setting or begins with one: returns that setting, and copies the variable's name
 * to `ret_name`. Returns NULL if there is none. Calls unrelated() for the rest, unless it is NULL. */
const char *unknown_variables_find(char *const *environment, const char *const *settings,
                                   const char *const *others, void (*unrelated)(const char *name),
                                   char ret_name[UNKNOWN_VARIABLE_SIZE]);

#endif
