/* attempt_write.h - writes delivery attempts as JSON and as text. Thread: any. */
#ifndef POSTOFFICE_HTTP_ATTEMPT_WRITE_H
#define POSTOFFICE_HTTP_ATTEMPT_WRITE_H

#include "base/json_write.h"
#include "storage/model/model.h"

/* Writes the attempt as an object. The signature is masked unless the reader's role is subscribe,
 * operate or admin, because anybody who has it can repeat the request. */
void attempt_write(struct json_writer *json, const struct attempt *attempt, struct slice target,
                   enum role reader);
/* Writes the member `headers` from a text list of names and values; null if it is empty. */
void headers_write(struct json_writer *json, struct slice headers, bool with_signature);
/* Returns the start of the response, as much as a sentence quotes. */
struct slice attempt_excerpt(const struct attempt *attempt);
/* Appends a clause with the status, or else the class, and the start of the response. */
void attempt_describe_answer(struct encoder *out, const struct attempt *attempt);
/* Appends a clause on why the attempt failed: its class, its status and the start of the response.
 * Appends nothing for an attempt that was never made. */
void attempt_describe(struct encoder *out, const struct attempt *attempt);
/* Writes the object `last_error` of publishers and deliveries. */
void attempt_write_error(struct json_writer *json, const struct attempt *attempt, uint64_t at_ms);
/* Writes the member `last_error`. */
void delivery_write_last_error(struct json_writer *json, const struct delivery *delivery);

#endif
