/* What anybody may send to an inbox: the headers of a signature, a line each, and a body. */
#include "fuzz.h"

#include "base/json_scan.h"
#include "http/rules/inbox_scheme.h"
#include "storage/model/original.h"

/* Nobody can sign without the secret. */
static void try_signature(enum inbox_kind kind, struct slice input)
{
    static const char *const signatures[] = {
        [INBOX_GITHUB] = "x-hub-signature-256",    [INBOX_STRIPE] = "stripe-signature",
        [INBOX_SHOPIFY] = "x-shopify-hmac-sha256", [INBOX_SLACK] = "x-slack-signature",
        [INBOX_STANDARD] = "webhook-signature",    [INBOX_HMAC] = "x-signature"};
    const char *const names[] = {signatures[kind],    "x-slack-request-timestamp",
                                 "webhook-timestamp", "webhook-id",
                                 "svix-signature",    "svix-timestamp"};
    enum { FIELDS = sizeof names / sizeof *names };
    const struct inbox_options inbox = {.kind = kind,
                                        .secret = slice_text("whsec_c2VjcmV0"),
                                        .auth_header = slice_text("x-signature"),
                                        .hmac_hash = (enum hmac_hash)(input.length % 3),
                                        .hmac_encoding = (enum hmac_encoding)(input.length % 2)};
    struct head_field fields[FIELDS];
    for (size_t i = 0; i < FIELDS; i++)
        fields[i] = (struct head_field){slice_text(names[i]), slice_take_until(&input, '\n')};
    struct inbox_verifier *verifier = inbox_verifier_new();
    FUZZ_CHECK(inbox_verify(verifier, &inbox, &(struct inbox_request){fields, FIELDS, input},
                            1000) != NULL);
    inbox_verifier_free(verifier);
}

/* Any body becomes JSON, and comes back. */
static void try_body(struct slice body)
{
    struct encoder made = {0}, back = {0};
    struct message message = {0};
    struct json_value value;
    original_keep(&message, body, &made);
    struct json_scan scan = json_scan_of(message.payload);
    FUZZ_CHECK(json_scan_value(&scan, &value) && json_scan_end(&scan));
    FUZZ_CHECK(slice_equal(original_body(&message, &back), body));
    encoder_close(&made);
    encoder_close(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    unsigned which = fuzz_choose(&input, INBOX_STANDARD + 1);
    uint8_t *copy = fuzz_copy(input);
    if (which == INBOX_NONE)
        try_body(slice_of(copy, input.length));
    else
        try_signature(which, slice_of(copy, input.length));
    try_signature(INBOX_HMAC, slice_of(copy, input.length));
    free(copy);
    return 0;
}
