/* Decrypts the secrets of applied commands. It is not in applied.c, because it needs OpenSSL. */
#include "storage/apply/applied.h"
#include "storage/model/seal.h"
#include "storage/model/seal_keys.h"

int applied_open(struct applied *applied, const struct seal_keys *keys, struct arena *arena,
                 struct error *error)
{
    if (applied->result->code != 0)
        return 0;
    switch (applied->type) {
    case COMMAND_SEAL_KEY:
        return seal_keys_require(keys, applied->result->id, error);
    case COMMAND_TOPIC_CREATE:
        return topic_options_open(&applied->topic_create, keys, arena, error);
    case COMMAND_TOPIC_UPDATE:
        return topic_options_open(&applied->topic_update.options, keys, arena, error);
    case COMMAND_PUBLISHER_CREATE:
        return publisher_options_open(&applied->publisher_create.options, keys, arena, error);
    case COMMAND_PUBLISHER_UPDATE:
        return publisher_options_open(&applied->publisher_update.options, keys, arena, error);
    default:
        return 0;
    }
}
