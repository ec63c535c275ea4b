/* unknown_variables.h - finds misspelt settings in the environment, which would be ignored
 * silently. Thread: main. */
#ifndef POSTOFFICE_UNKNOWN_VARIABLES_H
#define POSTOFFICE_UNKNOWN_VARIABLES_H

#include <stddef.h>

/* Calls found() for each variable whose name begins with POSTOFFICE_ and is neither in `known`
 * (ends with NULL) nor set by Kubernetes for a Service of that name. `similar` is the most similar
 * known name, or NULL. */
void unknown_variables_each(char *const *environment, const char *const *known,
                            void (*found)(const char *name, const char *similar));

#endif
