/* attempt.h - encoding of delivery attempts, and the bounded history of a
 * message's attempts.
 *
 * Commands and rows use the same layout:
 *
 *     number u32 | class u8 | flags u8 | status u16 | started_ms u64 |
 *     duration_ms u32 | response length u32 | response |
 *     if a flag says so (FEATURE_LEVEL_HEADERS): headers length u32 | headers
 *
 * A history keeps the first and the last nine attempts. It keeps
 * BOUND_RESPONSE_KEPT bytes of the last failure's response,
 * BOUND_RESPONSE_KEPT_OLD bytes of earlier ones, and none of a success.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_ATTEMPT_H
#define POSTOFFICE_STORAGE_MODEL_ATTEMPT_H

#include "base/codec.h"
#include "model.h"

void attempt_encode(struct encoder *out, const struct attempt *attempt);
/* Borrows from the input. Errors: ERR_CORRUPT; ERR_VERSION for a class or flag
 * of a newer program. */
int attempt_decode(struct decoder *in, struct attempt *ret_attempt);

/* Replaces the attempt's texts by copies in the arena. */
struct arena;
void attempt_copy_texts(struct attempt *attempt, struct arena *arena);

/* Encode and decode a circuit breaker (command_control.c). */
void circuit_encode(struct encoder *out, const struct circuit *circuit);
int circuit_decode(struct decoder *in, struct circuit *ret_circuit);

/* Returns whether the number is a value of enum attempt_class. */
bool attempt_class_known(uint8_t class);

/* Returns whether the target may have got the message although it has not said
 * so. */
bool attempt_may_have_arrived(const struct attempt *attempt);

struct history {
    struct attempt attempts[ATTEMPTS_KEPT]; /* Oldest first. */
    uint32_t count;
};

/* Adds the newest attempt and applies the limits above. Borrows its
 * texts. */
void history_add(struct history *history, const struct attempt *attempt);
/* Returns whether the target may have got the message in one of these attempts after
 * the one with this number. 0 stands for all: also for those that are no longer kept,
 * since the attempts after them are marked. */
bool history_leaves_doubt(const struct history *history, uint32_t after);
void history_encode(struct encoder *out, const struct history *history);
int history_decode(struct decoder *in, struct history *ret_history);

#endif
