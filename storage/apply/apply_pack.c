/* Applies PACK, which replaces runs by compressed blocks. Apply does not trust the command's
 * content: the messages' heads come from the store, and each frame must unpack to exactly the
 * stored payloads. So a PACK that was prepared before an erasure cannot bring the erased text
 * back. */
#include "storage/apply/apply.h"

#include "storage/tables/body.h"

struct replacement {
    struct draft draft;
    struct encoder runs; /* The first id of each run that is replaced. */
};

static int read_runs(struct transaction *transaction, const struct command_pack *pack,
                     struct replacement *replacement, struct error *error)
{
    struct body_reader reader = {0};
    uint64_t bytes = 0;
    int rc = body_reader_open(transaction, &reader, error);
    if (rc == 0)
        rc = body_run_from(&reader, pack->from, error);
    while (rc == 0 && reader.first_id < pack->to) {
        bytes += reader.run.records_bytes;
        encoder_u64(&replacement->runs, reader.first_id);
        rc = bytes > PACK_BYTES_MAX ? ERR_STALE
                                    : body_run_draft(&reader, NULL, 0, &replacement->draft, error);
        if (rc == 0)
            rc = body_run_next(&reader, error);
    }
    body_reader_close(&reader);
    /* Damage only refuses the command: damaged bytes must not get a new checksum, and an error
     * would stop this member. The store has noted the damage. */
    return rc == ERR_END ? 0 : rc == ERR_CORRUPT ? ERR_STALE : rc;
}

static bool frames_match(struct block_cache *cache, const struct command_pack *pack,
                         const struct draft *draft)
{
    struct draft_part part = {.draft = draft};
    for (uint32_t i = 0; i < pack->count; i++, part.begin = part.end) {
        part.end += pack->blocks[i].messages;
        if (!block_fits(part) ||
            block_unpack(cache, pack->blocks[i].frame, block_payloads(part).length) != 0 ||
            !slice_equal(block_payloads(part), encoder_slice(&cache->payloads)))
            return false;
    }
    return part.end == draft->count;
}

static int replace(struct store *store, const struct command_pack *pack, struct error *error)
{
    struct transaction *transaction = &store->transaction;
    struct replacement replacement = {0};
    struct draft_part part = {.draft = &replacement.draft};
    int rc = read_runs(transaction, pack, &replacement, error);
    if (rc == 0 && !frames_match(&transaction->unpacked, pack, &replacement.draft))
        rc = ERR_STALE;
    for (size_t at = 0; rc == 0 && at < replacement.runs.length; at += sizeof(uint64_t))
        rc = body_run_delete(transaction, get_u64(replacement.runs.data + at), error);
    for (uint32_t i = 0; rc == 0 && i < pack->count; i++, part.begin = part.end) {
        part.end += pack->blocks[i].messages;
        rc = body_block_put(transaction, machine_scratch(store), part, RUN_PACKED,
                            pack->blocks[i].frame, error);
    }
    draft_close(&replacement.draft);
    encoder_close(&replacement.runs);
    return rc;
}

/* Takes a run that cannot be packed off the list `thin`, so that the leader does not try it for
 * ever. */
static int pass(struct store *store, const struct command_pack *pack, struct error *error)
{
    struct key key = key_of_u64(pack->from);
    return record_delete(&store->transaction, DATABASE_THIN, key_slice(&key), error);
}

int apply_pack(struct store *store, const struct command *command, struct command_result *result,
               struct error *error)
{
    struct command_pack pack;
    int rc = command_pack_decode(command->body, &store->arena, &pack);
    if (rc != 0)
        return command_error(error, rc, "pack");
    if (store->level < FEATURE_LEVEL_BLOCKS || pack.to > store->global.next_message_id) {
        result->code = ERR_INVALID;
        return 0;
    }
    rc = pack.count == 0 ? pass(store, &pack, error) : replace(store, &pack, error);
    if (rc == ERR_STALE) {
        result->code = rc;
        return 0;
    }
    return rc == 0 ? packing_advance(&store->transaction, pack.to, error) : rc;
}
