/* Two members shake hands, begin TLS and send a message, over a line on which somebody changes,
 * adds and drops bytes; and somebody who has relayed the handshake says anything in TLS's place.
 * No end opens without TLS, nobody reads or changes the message, and the stranger never gets in. */
#include "fuzz.h"

#include "base/slice_parse.h"
#include "raft/net/encryption.h"

#include <xxhash.h>

enum { EDITS_MAX = 6, EDIT_BYTES = 4, HELLO_SUM = HANDSHAKE_HELLO - 8, TURNS = 8 };
enum edit { EDIT_FLIP, EDIT_ADD, EDIT_DROP, EDIT_KINDS };

static const char message[] = "a payload and a credential";

struct end {
    struct handshake handshake;
    struct secure *secure;
    bool is_open;
    bool has_failed;
    struct encoder heard;
};

/* An edit is {flight u8, offset u8, kind and the offset's high bits u8, byte u8}. */
struct line {
    struct slice edits;
    unsigned flight;
    bool has_changed;
};

static void open_end(struct end *end, enum handshake_role role)
{
    struct handshake_options options = {
        .role = role,
        .secret = slice_text("sixteen bytes and more"),
        .raft_id = role == HANDSHAKE_DIALER ? 0x10001 : 0x10002,
        .wanted_id = role == HANDSHAKE_DIALER ? 2 : 0,
        .purpose = CHANNEL_CONTROL,
    };
    memset(options.nonce, (int)role, sizeof options.nonce);
    *end = (struct end){0};
    FUZZ_CHECK(handshake_init(&end->handshake, &options, &(struct error){0}) == 0);
}

static void close_end(struct end *end)
{
    secure_free(end->secure);
    encoder_close(&end->heard);
}

static int hear_plain(struct end *end, struct slice bytes, struct error *error)
{
    size_t used = 0;
    int rc = handshake_receive(&end->handshake, bytes, &used, error);
    if (rc != 0 || !handshake_done(&end->handshake))
        return rc;
    end->secure = encryption_begin(&end->handshake);
    FUZZ_CHECK(end->secure != NULL);
    return used == bytes.length ? 0 : ERR_INVALID;
}

static int hear_encrypted(struct end *end, struct slice bytes, struct error *error)
{
    uint8_t room[16];
    size_t length = 1;
    int rc = 0;
    secure_feed(end->secure, bytes);
    if (!end->is_open) {
        rc = secure_establish(end->secure, &end->is_open, error);
        if (end->is_open && end->handshake.options.role == HANDSHAKE_DIALER)
            rc = secure_write(end->secure, slice_text(message), error);
    }
    while (rc == 0 && end->is_open && length > 0) {
        rc = secure_read(end->secure, room, sizeof room, &length, error);
        encoder_bytes(&end->heard, slice_of(room, length));
    }
    return rc;
}

static void hear(struct end *end, struct slice bytes)
{
    struct error error = {0};
    if (end->has_failed || bytes.length == 0)
        return;
    uint8_t *copy = fuzz_copy(bytes);
    bytes.data = copy;
    end->has_failed = (end->secure == NULL ? hear_plain : hear_encrypted)(end, bytes, &error) != 0;
    free(copy);
}

static void edit(struct line *line, struct slice said, struct encoder *out)
{
    for (size_t at = 0; at <= said.length; at++) {
        bool is_kept = at < said.length;
        uint8_t byte = is_kept ? said.data[at] : 0;
        for (size_t i = 0; i + EDIT_BYTES <= line->edits.length; i += EDIT_BYTES) {
            const uint8_t *one = line->edits.data + i;
            if (one[0] % TURNS != line->flight || (one[1] | (size_t)(one[2] >> 5) << 8) != at)
                continue;
            enum edit kind = (enum edit)((one[2] & 31) % EDIT_KINDS);
            if (kind == EDIT_ADD)
                encoder_u8(out, one[3]);
            is_kept &= kind != EDIT_DROP;
            byte ^= kind == EDIT_FLIP ? one[3] : 0;
        }
        if (is_kept)
            encoder_u8(out, byte);
    }
}

static void carry(struct line *line, struct end *from, struct end *to)
{
    struct encoder changed = {0};
    struct slice said = handshake_output(&from->handshake);
    if (said.length == 0 && from->secure != NULL)
        said = secure_output(from->secure);
    FUZZ_CHECK(said.length == 0 || memmem(said.data, said.length, message, 12) == NULL);
    edit(line, said, &changed);
    if (line->flight < 2 && changed.length == HANDSHAKE_HELLO)
        put_u64(changed.data + HELLO_SUM, XXH3_64bits(changed.data, HELLO_SUM));
    line->has_changed |= !slice_equal(said, encoder_slice(&changed));
    line->flight++;
    hear(to, encoder_slice(&changed));
    encoder_close(&changed);
}

static void run(struct line *line, struct end *dialer, struct end *listener, unsigned flights)
{
    open_end(dialer, HANDSHAKE_DIALER);
    open_end(listener, HANDSHAKE_LISTENER);
    while (line->flight < flights) {
        carry(line, dialer, listener);
        carry(line, listener, dialer);
    }
}

static void try_line(struct slice input)
{
    struct end dialer, listener;
    struct line line = {.edits = input};
    if (input.length > EDITS_MAX * EDIT_BYTES)
        line.edits.length = EDITS_MAX * EDIT_BYTES;
    run(&line, &dialer, &listener, TURNS);
    bool has_arrived = slice_is(encoder_slice(&listener.heard), message);
    FUZZ_CHECK(has_arrived || (line.has_changed && listener.heard.length == 0));
    FUZZ_CHECK(dialer.heard.length == 0);
    if (dialer.is_open || listener.is_open)
        FUZZ_CHECK(memcmp(dialer.handshake.transcript, listener.handshake.transcript,
                          sizeof dialer.handshake.transcript) == 0);
    close_end(&dialer);
    close_end(&listener);
}

static void try_stranger(struct slice input, enum handshake_role victim)
{
    struct end dialer, listener;
    run(&(struct line){0}, &dialer, &listener, 4); /* The hellos and the proofs. */
    struct end *end = victim == HANDSHAKE_DIALER ? &dialer : &listener;
    FUZZ_CHECK(end->secure != NULL);
    size_t half = input.length / 2;
    hear(end, slice_of(input.data, half));
    hear(end, slice_after(input, half));
    FUZZ_CHECK(!end->is_open);
    close_end(&dialer);
    close_end(&listener);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    unsigned which = fuzz_choose(&input, 3);
    if (which == 0 || input.length == 0)
        try_line(input);
    else
        try_stranger(input, which == 1 ? HANDSHAKE_LISTENER : HANDSHAKE_DIALER);
    return 0;
}
