#include "oauth_request.h"

#include "base/hex.h"

#include "form.h"

#include <openssl/evp.h>

/* Both parts are encoded as in a form before they are joined (section 2.3.1), unless they are to
 * stay `plain`. */
static void add_basic(struct encoder *line, const struct publisher_options *options, bool plain)
{
    struct encoder pair = {0};
    void (*add)(struct encoder *, struct slice) = plain ? encoder_bytes : percent_encode;
    add(&pair, options->oauth_client_id);
    encoder_u8(&pair, ':');
    add(&pair, options->oauth_client_secret);
    encoder_bytes(line, slice_text("authorization: Basic "));
    /* EVP_EncodeBlock() writes the NUL. */
    uint8_t *to = encoder_extend(line, (pair.length + 2) / 3 * 4 + 1);
    EVP_EncodeBlock(to, pair.data, (int)pair.length);
    explicit_bzero(pair.data, pair.length);
    encoder_close(&pair);
}

void oauth_request_make(struct oauth_request *request, const struct publisher_options *options)
{
    struct encoder *form = &request->form;
    request->authorization.length = 0;
    form->length = 0;
    form_add(form, "grant_type", slice_text("client_credentials"));
    if (options->oauth_scope.length > 0)
        form_add(form, "scope", options->oauth_scope);
    if (options->oauth_audience.length > 0)
        form_add(form, "audience", options->oauth_audience);
    if (options->oauth_auth_method == CLIENT_SECRET_BASIC) {
        add_basic(&request->authorization, options, request->plain);
    } else {
        form_add(form, "client_id", options->oauth_client_id);
        form_add(form, "client_secret", options->oauth_client_secret);
    }
}

static void wipe(struct encoder *text)
{
    if (text->data != NULL)
        explicit_bzero(text->data, text->capacity);
    encoder_close(text);
}

bool oauth_request_has_two_forms(const struct publisher_options *options)
{
    struct encoder pair = {0};
    percent_encode(&pair, options->oauth_client_id);
    percent_encode(&pair, options->oauth_client_secret);
    bool differs =
        pair.length != options->oauth_client_id.length + options->oauth_client_secret.length;
    wipe(&pair);
    return differs && options->oauth_auth_method == CLIENT_SECRET_BASIC;
}

/* Looks for the beginning only, since the text may have been cut. */
static bool has_start(const char *text, struct slice secret)
{
    enum { START = 12 };
    return secret.length > 0 && memmem(text, strlen(text), secret.data,
                                       secret.length < START ? secret.length : START) != NULL;
}

bool oauth_request_is_repeated(const struct oauth_request *request,
                               const struct publisher_options *options, const char *text)
{
    const char *line = (const char *)request->authorization.data;
    struct encoder encoded = {0};
    percent_encode(&encoded, options->oauth_client_secret);
    bool repeated =
        has_start(text, encoder_slice(&encoded)) ||
        (request->authorization.length > 0 && has_start(text, slice_text(strrchr(line, ' ') + 1)));
    wipe(&encoded);
    return repeated;
}

void oauth_request_close(struct oauth_request *request)
{
    wipe(&request->authorization);
    wipe(&request->form);
}
