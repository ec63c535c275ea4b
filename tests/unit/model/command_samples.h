/* command_samples.h - one command of each type, with all fields set. */
#ifndef POSTOFFICE_TESTS_UNIT_MODEL_COMMAND_SAMPLES_H
#define POSTOFFICE_TESTS_UNIT_MODEL_COMMAND_SAMPLES_H

#include "storage/model/command.h"
#include "storage/model/idempotency.h"

/* In the order in which they were added. */
enum sample {
    SAMPLE_INIT,
    SAMPLE_TOPIC_CREATE,
    SAMPLE_PUBLISHER_CREATE,
    SAMPLE_PUBLISHER_DELETE,
    SAMPLE_PAUSE,
    SAMPLE_MESSAGES,
    SAMPLE_GRANT,
    SAMPLE_OUTCOMES,
    SAMPLE_INTENT,
    SAMPLE_WITHDRAW,
    SAMPLE_TAKEOVER,
    SAMPLE_PURGE,
    SAMPLE_MESSAGES_ONCE,
    SAMPLE_TOPIC_UPDATE,
    SAMPLE_TOPIC_DELETE,
    SAMPLE_PUBLISHER_UPDATE,
    SAMPLE_CIRCUIT,
    SAMPLE_RELEASE,
    SAMPLE_EXPIRE,
    SAMPLE_UNPARK,
    SAMPLE_RETRY,
    SAMPLE_DISCARD,
    SAMPLE_RETRY_STEP,
    SAMPLE_DISCARD_STEP,
    SAMPLE_TOPIC_PURGE,
    SAMPLE_REPLAY_START,
    SAMPLE_REPLAY_STEP,
    SAMPLE_REPLAY_CANCEL,
    SAMPLE_TOKEN_CREATE,
    SAMPLE_TOKEN_REVOKE,
    SAMPLE_TRANSFER,
    SAMPLE_LEVEL,
    SAMPLE_REPLAY_DISCARD,
    SAMPLE_SIGNED,
    SAMPLE_RECOVERY_FORGET,
    SAMPLE_MEMBER_ADD,
    SAMPLE_MEMBER_REMOVE,
    SAMPLE_PUBLISHER_CLIENTS,
    SAMPLE_CANCEL,
    SAMPLE_ERASE,
    SAMPLE_TOKEN_ROTATE,
    SAMPLE_MEMBERS,
    SAMPLE_BACKUP,
    SAMPLES
};

extern const struct message sample_message;     /* Of SAMPLE_MESSAGES. */
extern const struct idempotency sample_request; /* Of SAMPLE_MESSAGES_ONCE. */

/* Appends the command. */
void encode_sample(struct encoder *out, enum sample sample);
/* Returns the first encoded command. */
struct command first_command(const struct encoder *out);
/* Decodes the body by its type, as apply does. Returns 0, ERR_CORRUPT or ERR_VERSION. */
int decode_body(const struct command *command, struct arena *arena);

#endif
