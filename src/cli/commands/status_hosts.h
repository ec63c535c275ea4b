/* status_hosts.h - prints the `hosts` of GET /api/troubles on a terminal. Thread: main. */
#ifndef POSTOFFICE_CLI_STATUS_HOSTS_H
#define POSTOFFICE_CLI_STATUS_HOSTS_H

#include "src/cli/args/invocation.h"
#include "src/cli/term/value_format.h"

/* Appends a line for each host that needs attention, with its worst trouble. */
void status_hosts_summarize(struct encoder *out, const json_t *hosts);
/* Returns a host's trouble in the form of a single one, with names and in the manual's words. Its
 * `text` includes the subject and the age. The caller releases it. */
json_t *status_hosts_as_trouble(const struct invocation *invocation, const json_t *host);

#endif
