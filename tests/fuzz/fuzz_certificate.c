/* Client certificates and keys: whatever people paste is refused with words, or kept in a form that
 * reads back as the same bytes. */
#include "fuzz.h"

#include "base/client_certificate.h"

enum { NOW_MS = 1 };

static void read_certificate(struct slice input, struct arena *arena)
{
    struct slice kept = {0};
    struct slice again = {0};
    struct client_certificate shown;
    if (client_certificate_read(input, NOW_MS, arena, &kept) != NULL)
        return;
    FUZZ_CHECK(client_certificate_describe(kept, &shown));
    FUZZ_CHECK(shown.fingerprint.length == 64 && shown.expires_ms > NOW_MS);
    FUZZ_CHECK(client_certificate_read(kept, NOW_MS, arena, &again) == NULL);
    FUZZ_CHECK(slice_equal(kept, again));
}

static void read_key(struct slice input, struct arena *arena)
{
    struct slice kept = {0};
    struct slice again = {0};
    if (client_key_read(input, arena, &kept) != NULL)
        return;
    FUZZ_CHECK(client_key_read(kept, arena, &again) == NULL);
    FUZZ_CHECK(slice_equal(kept, again));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    struct client_certificate shown;
    struct arena arena = {0};
    read_certificate(input, &arena);
    read_key(input, &arena);
    (void)client_certificate_describe(input, &shown);
    (void)client_key_fits(input, input);
    arena_close(&arena);
    return 0;
}
