/* workload.h - random publisher options and messages. It also says, without the product's code,
 * which filter wants which message. */
#ifndef POSTOFFICE_TESTS_SIM_WORKLOAD_H
#define POSTOFFICE_TESTS_SIM_WORKLOAD_H

#include "dice.h"
#include "storage/model/command.h"

enum { KINDS = 3, MESSAGE_KEYS = 3, FILTERS = 6, CHUNK_MAX = 6 };

/* A message, as its client made it. */
struct message_spec {
    uint8_t kind;         /* Below KINDS: in an attribute and in the payload. */
    uint8_t key;          /* 0: none. */
    uint64_t schedule_ms; /* 0: at once. */
};
struct message_spec message_spec_draw(struct dice *dice, uint64_t wall_ms);
/* The payload also carries the message's token. */
void message_spec_encode(struct encoder *out, const struct message_spec *message_spec,
                         uint32_t topic_id, uint64_t token);
uint64_t token_of_payload(struct slice payload);

/* The options of a publisher, as plain data. */
struct publisher_spec {
    uint8_t filter;        /* Which one of FILTERS; 0: none. */
    uint8_t max_in_flight; /* 0: the default. */
    uint8_t max_attempts;  /* 0: the default. */
    uint8_t rate;
    uint8_t expire_seconds;
    uint8_t chunk_size; /* 0: an HTTP publisher, which sends no batches. */
    uint8_t home;       /* Its target changes with this number. */
    uint8_t batch_size; /* The chunk_size of an HTTP publisher with `batch`; 0: the default. */
    enum batch_format batch;
    bool had_batch;
    bool is_link;
    enum ordering ordering;
    enum poison on_poison;
    enum guarantee guarantee;
};
/* A change keeps the guarantee, a chosen window and the size of batches. */
struct publisher_spec spec_draw(struct dice *dice, bool batches);
struct publisher_spec spec_draw_link(struct dice *dice);
struct publisher_spec spec_change(struct dice *dice, const struct publisher_spec *old);
/* `target` must outlive what is returned. */
struct publisher_options spec_options(const struct publisher_spec *publisher_spec,
                                      uint32_t publisher, char target[24]);
/* Return a filter's JSON, and the kinds that it passes, one bit each. */
struct slice filter_text(uint8_t filter);
unsigned filter_kinds(struct slice filter);

#endif
