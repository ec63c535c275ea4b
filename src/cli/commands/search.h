/* search.h - the parts that the commands which list messages share. Thread: main. */
#ifndef POSTOFFICE_CLI_SEARCH_H
#define POSTOFFICE_CLI_SEARCH_H

#include "src/cli/args/subcommand.h"
#include "src/cli/term/grid.h"

/* The choices of --class. */
#define FAILURE_CLASSES                                                                            \
    "timeout|connect|dns|tls|policy|http_1xx|http_3xx|http_4xx|http_5xx|"                          \
    "protocol|expired"

/* --attribute and --field, which replays and discards take too. */
extern const struct flag search_terms[];
/* All filters of GET /api/messages. */
extern const struct flag search_filters[];
/* The columns of a list of messages. */
extern const struct grid_column message_columns[];

#endif
