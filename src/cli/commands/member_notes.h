/* member_notes.h - prints what does not fit the table of members: the progress of a state copy, and
 * problems. */
#ifndef POSTOFFICE_CLI_MEMBER_NOTES_H
#define POSTOFFICE_CLI_MEMBER_NOTES_H

#include <jansson.h>
#include <stdbool.h>

/* Takes the data of GET /api/cluster. Prints nothing if all members are healthy. With
 * `only_progress` the problems are left to the list of troubles. */
void member_notes_print(const json_t *cluster, bool only_progress);

#endif
