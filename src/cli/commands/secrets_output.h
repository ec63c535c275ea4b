/* secrets_output.h - what the commands that need no node say about encrypted secrets. */
#ifndef POSTOFFICE_CLI_SECRETS_OUTPUT_H
#define POSTOFFICE_CLI_SECRETS_OUTPUT_H

#include "src/cli/args/subcommand.h"
#include "storage/apply/restore.h"

#include <jansson.h>

extern const struct flag without_secrets_flag[];

/* These do nothing if there are no keys, or no losses. */
void secrets_add_keys(json_t *object, const struct seal_ids *keys);
void secrets_print_keys(const struct seal_ids *keys);
void secrets_print_losses(const struct restored *restored);

#endif
