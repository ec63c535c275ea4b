/* Sealed options, as the disk or a backup gives them, and the file of keys. Without the key no input
 * can be made that opens, other than a seed, so what opens has the secrets of its seed. Options that
 * are plain are sealed here, and must come back. */
#include "fuzz.h"

#include "storage/model/options.h"
#include "storage/model/seal.h"
#include "storage/model/seal_keys.h"

static struct seal_keys keys;

static void try_topic(struct slice input, struct arena *arena)
{
    struct topic_options options;
    struct encoder out = {0};
    if (topic_options_decode(input, &options) != 0)
        return;
    bool is_plain = options.sealed_by == 0;
    if (is_plain)
        topic_options_seal(&options, &keys.all[0], arena);
    int rc = topic_options_open(&options, &keys, arena, NULL);
    FUZZ_CHECK(rc == 0 || (rc == ERR_FORBIDDEN && !is_plain));
    if (!is_plain) {
        FUZZ_CHECK(rc != 0 ||
                   (slice_is(options.name, "t") && slice_is(options.inbox.secret, "sh")));
        return;
    }
    topic_options_seal(&options, NULL, arena);
    topic_options_encode(&out, &options);
    FUZZ_CHECK(slice_equal(encoder_slice(&out), input));
    encoder_close(&out);
}

static void try_publisher(struct slice input, struct arena *arena)
{
    struct publisher_options options;
    struct encoder out = {0};
    if (publisher_options_decode(input, &options) != 0)
        return;
    bool is_plain = options.sealed_by == 0;
    if (is_plain)
        publisher_options_seal(&options, &keys.all[0], arena);
    int rc = publisher_options_open(&options, &keys, arena, NULL);
    FUZZ_CHECK(rc == 0 || (rc == ERR_FORBIDDEN && !is_plain));
    if (!is_plain) {
        FUZZ_CHECK(rc != 0 ||
                   (slice_is(options.target, "http://h/") && slice_is(options.secret, "s")));
        return;
    }
    publisher_options_seal(&options, NULL, arena);
    publisher_options_encode(&out, &options);
    FUZZ_CHECK(slice_equal(encoder_slice(&out), input));
    encoder_close(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char key[] = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
    struct seal_file file;
    struct arena arena = {0};
    if (keys.first == 0)
        FUZZ_CHECK(seal_file_parse(slice_text(key), &file, NULL) == 0 &&
                   seal_keys_take(&keys, &file, NULL) == 0);
    struct slice input = slice_of(data, size);
    unsigned chosen = fuzz_choose(&input, 3);
    uint8_t *copy = fuzz_copy(input);
    input.data = copy;
    if (chosen == 0)
        try_topic(input, &arena);
    else if (chosen == 1)
        try_publisher(input, &arena);
    else if (seal_file_parse(input, &file, NULL) == 0)
        FUZZ_CHECK(file.count > 0 && file.count <= BOUND_SEAL_FILE_KEYS);
    arena_close(&arena);
    free(copy);
    return 0;
}
