/* Answers of token servers: each gives a token that can stand in a header, or a reason without the
 * client's secret. */
#include "fuzz.h"

#include "src/targets/tokens/token_answer.h"
#include "src/targets/tokens/token_cache.h"

static void read_answer(struct slice input, const struct attempt *attempt)
{
    struct arena arena = {0};
    struct token_answer answer;
    token_answer_read(&answer, attempt, input, "access_token", slice_text("s3cret"), &arena);
    FUZZ_CHECK((answer.token.length > 0) != (answer.why[0] != '\0'));
    FUZZ_CHECK(strstr(answer.why, "s3cret") == NULL);
    FUZZ_CHECK(answer.seconds > 0 && answer.seconds <= TOKEN_SECONDS_MAX);
    for (size_t i = 0; i < answer.token.length; i++)
        FUZZ_CHECK(answer.token.data[i] > ' ' && answer.token.data[i] <= '~');
    arena_close(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    const struct attempt good = {.class = ATTEMPT_OK, .status = 200};
    const struct attempt bad = {.class = ATTEMPT_HTTP_4XX, .status = 401};
    read_answer(input, &good);
    read_answer(input, &bad);
    return 0;
}
