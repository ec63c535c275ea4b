/* Responses of targets: the same in one piece and in many, and of a head that h2o's parser
 * understands, the same status. */
#include "fuzz.h"

#include "http/wire/response.h"

#include <picohttpparser.h>

struct result {
    struct encoder heard; /* Header lines and body. */
    enum response_end end;
    uint16_t status;
    bool keeps;
};

static size_t hear(char *bytes, size_t size, size_t count, void *context)
{
    encoder_bytes(context, slice_of(bytes, size * count));
    return size * count;
}

/* Reads the response in pieces of at most `most` bytes. */
static struct result read_all(struct slice input, size_t most)
{
    struct result result = {.end = RESPONSE_MORE};
    struct response_reader answer = {0};
    const struct response_port port = {.context = &result.heard, .header = hear, .body = hear};
    response_begin(&answer, &port);
    while (result.end == RESPONSE_MORE && input.length > 0) {
        size_t length = input.length < most ? input.length : most;
        uint8_t *copy = fuzz_copy(slice_of(input.data, length));
        result.end = response_read(&answer, slice_of(copy, length));
        free(copy);
        input = slice_of(input.data + length, input.length - length);
    }
    if (result.end == RESPONSE_MORE)
        result.end = response_close(&answer);
    result.status = answer.status;
    /* What stands behind a response may come later than the response. */
    result.keeps = answer.keeps && input.length == 0;
    FUZZ_CHECK(result.end != RESPONSE_INVALID || answer.fault != NULL);
    response_free(&answer);
    return result;
}

static void compare_pieces(struct slice input, size_t most)
{
    struct result whole = read_all(input, input.length);
    struct result pieces = read_all(input, most);
    FUZZ_CHECK(whole.end == pieces.end);
    FUZZ_CHECK(whole.status == pieces.status);
    FUZZ_CHECK(whole.end != RESPONSE_COMPLETE || whole.keeps == pieces.keeps);
    FUZZ_CHECK(slice_equal(encoder_slice(&whole.heard), encoder_slice(&pieces.heard)));
    encoder_close(&whole.heard);
    encoder_close(&pieces.heard);
}

static void compare_status(struct slice input)
{
    struct phr_header headers[64];
    size_t count = 64;
    size_t reason_length;
    const char *reason;
    int minor;
    int status;
    int length = phr_parse_response((const char *)input.data, input.length, &minor, &status,
                                    &reason, &reason_length, headers, &count, 0);
    if (length <= 0 || status < 100)
        return;
    struct result ours = read_all(slice_of(input.data, (size_t)length), (size_t)length);
    FUZZ_CHECK(ours.status == status);
    encoder_close(&ours.heard);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    size_t most = 1 + fuzz_choose(&input, 16);
    if (input.length == 0)
        return 0;
    compare_pieces(input, most);
    compare_status(input);
    return 0;
}
