/* search.h - the parts that the commands which list messages share. Thread: main. */
#ifndef POSTOFFICE_CLI_SEARCH_H
#define POSTOFFICE_CLI_SEARCH_H

#include "src/cli/args/subcommand.h"
#include "src/cli/term/grid.h"

/* The filters that replays and discards take too. */
extern const struct flag search_selectors[];
/* All filters of GET /api/messages. */
extern const struct flag search_filters[];
/* The columns of a list of messages. */
extern const struct grid_column message_columns[];

#endif
