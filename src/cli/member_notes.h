/* member_notes.h - prints what does not fit the table of members: the progress of a state
 * copy, and problems. */
#ifndef POSTOFFICE_CLI_MEMBER_NOTES_H
#define POSTOFFICE_CLI_MEMBER_NOTES_H

#include <jansson.h>

/* Takes the members from GET /api/cluster. Prints nothing if all are healthy. */
void member_notes_print(const json_t *members);

#endif
