/* member_notes.h - prints what does not fit the table of members: the progress of a state copy, and
 * problems. */
#ifndef POSTOFFICE_CLI_MEMBER_NOTES_H
#define POSTOFFICE_CLI_MEMBER_NOTES_H

#include <jansson.h>

/* Prints the notes for the data of GET /api/cluster, or nothing if all members are healthy.
 * With `only_progress` it leaves the problems to the list of troubles. */
void member_notes_print(const json_t *cluster, bool only_progress);

#endif
