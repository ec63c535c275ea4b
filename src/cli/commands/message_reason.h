/* message_reason.h - writes the explanation of a delivery for a terminal. Thread: main. */
#ifndef POSTOFFICE_CLI_MESSAGE_REASON_H
#define POSTOFFICE_CLI_MESSAGE_REASON_H

#include "src/cli/term/value_format.h"

/* Appends whole sentences, not escaped. `publisher` is a label, such as "25 (crm)". */
void message_reason_add(struct encoder *out, const char *publisher, const json_t *explanation);

#endif
