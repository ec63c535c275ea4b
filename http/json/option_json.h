/* option_json.h - reads options of topics and publishers from a request and writes them as JSON, by
 * the tables in storage/model/options.h.
 *
 * A blank option means its default, at creation and in a change. Thread: any. */
#ifndef POSTOFFICE_HTTP_OPTION_JSON_H
#define POSTOFFICE_HTTP_OPTION_JSON_H

#include "base/json_write.h"
#include "http/json/body_fields.h"
#include "storage/model/options.h"

/* Reads the options in the body into `options`, and returns the set of those that it gives.
 * `fields` must have been set up with the table's names. Texts borrow from the body, or are in the
 * arena of `fields`. With `skips_masks`, a secret whose value is just the mask counts as not
 * given. */
uint64_t options_read(const struct option_table *table, struct body_fields *fields,
                      bool skips_masks, void *options);

/* Writes the option as a member, unless it is internal. A secret is masked. */
void option_write(struct json_writer *json, const struct option_info *option, const void *options);

#endif
