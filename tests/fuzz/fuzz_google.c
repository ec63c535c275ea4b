/* What Google Cloud answers, and files of credentials: any bytes are judged without a fault, and a
 * file that is taken has what its use needs. */
#include "fuzz.h"

#include "src/targets/request/pubsub_message.h"
#include "src/targets/tokens/google_credentials.h"

static void judge_answer(struct slice input)
{
    struct encoder words = {0};
    enum pubsub_fault fault =
        pubsub_answer_read(input.length > 0 ? (uint16_t)(300 + input.data[0]) : 400, input, &words);
    FUZZ_CHECK(fault <= PUBSUB_INVALID);
    encoder_close(&words);
}

static void read_credentials(struct slice input)
{
    struct google_credentials credentials = {0};
    struct encoder form = {0};
    struct slice subject;
    struct error error;
    if (google_credentials_read(&credentials, input, &error) == 0 && credentials.key == NULL) {
        FUZZ_CHECK(credentials.token_url.length > 0);
        if (google_credentials_subject(&credentials, input, &subject, &error) == 0)
            google_credentials_form(&credentials, subject, &form);
    }
    encoder_close(&form);
    google_credentials_close(&credentials);
}

static void read_target(struct slice input)
{
    struct slice project;
    struct slice topic;
    if (pubsub_target_read(input, &project, &topic) == NULL)
        FUZZ_CHECK(topic.length >= 3);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    judge_answer(input);
    read_credentials(input);
    read_target(input);
    return 0;
}
