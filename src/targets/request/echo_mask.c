#include "echo_mask.h"

#include "base/slice_parse.h"
#include "storage/model/model.h"

#include <ctype.h>
#include <openssl/evp.h>

enum {
    /* A secret of at least this length is hidden where it is a whole word. */
    SHORTEST = sizeof SECRET_MASK,
    LONG = 8, /* A secret of at least this length is hidden even within a word. */
};

void echo_mask_begin(struct echo_mask *mask, struct slice response)
{
    if (response.length > BOUND_RESPONSE_KEPT)
        response.length = BOUND_RESPONSE_KEPT;
    mask->response = response;
    memset(mask->hidden, 0, response.length);
}

static bool is_word(struct slice text, size_t at, size_t length)
{
    return (at == 0 || !isalnum(text.data[at - 1])) &&
           (at + length == text.length || !isalnum(text.data[at + length]));
}

/* A response that was cut off may end within the secret. */
static void hide(struct echo_mask *mask, struct slice secret)
{
    const struct slice text = mask->response;
    const bool cut = text.length == BOUND_RESPONSE_KEPT;
    for (size_t at = 0; secret.length >= SHORTEST && at + SHORTEST <= text.length; at++) {
        size_t length = text.length - at < secret.length ? text.length - at : secret.length;
        if (text.data[at] == secret.data[0] && (cut || length == secret.length) &&
            memcmp(text.data + at, secret.data, length) == 0 &&
            (secret.length >= LONG || is_word(text, at, length)))
            memset(mask->hidden + at, true, length);
    }
}

void echo_mask_add(struct echo_mask *mask, struct slice secret)
{
    size_t start = 0;
    hide(mask, secret);
    for (size_t at = 0; at <= secret.length; at++) {
        if (at < secret.length && strchr(" ,;:=&?#/+\"", secret.data[at]) == NULL)
            continue;
        if (at - start >= LONG && at - start < secret.length)
            hide(mask, slice_of(secret.data + start, at - start));
        start = at + 1;
    }
}

/* Hides the decoded password of Basic, or the user if there is no password, since that is
 * then the key. A target may quote either. */
static void add_basic(struct echo_mask *mask, struct slice base64)
{
    uint8_t text[BOUND_HEADER_VALUE + 4] = {0};
    if (base64.length / 4 * 3 >= sizeof text ||
        EVP_DecodeBlock(text, base64.data, (int)base64.length) < 0)
        return;
    const char *colon = strchr((const char *)text, ':');
    if (colon != NULL && colon[1] != '\0')
        echo_mask_add(mask, slice_text(colon + 1));
    else
        echo_mask_add(mask, slice_of(text, strcspn((const char *)text, ":")));
    explicit_bzero(text, sizeof text);
}

void echo_mask_add_header(struct echo_mask *mask, const char *line)
{
    struct slice name = slice_of(line, strcspn(line, ":;"));
    /* Error pages are full of these values, which are no secrets. */
    if (line[name.length] != ':' || slice_is_word(name, "content-type") ||
        slice_is_word(name, "accept") || slice_is_word(name, "user-agent"))
        return;
    struct slice value = slice_text(line + name.length + 2);
    if (slice_take_prefix(&value, "Basic "))
        add_basic(mask, value);
    else
        (void)slice_take_prefix(&value, "Bearer ");
    echo_mask_add(mask, value);
}

void echo_mask_write(const struct echo_mask *mask, struct encoder *out)
{
    for (size_t at = 0; at < mask->response.length; at++) {
        if (!mask->hidden[at])
            encoder_u8(out, mask->response.data[at]);
        else if (at == 0 || !mask->hidden[at - 1])
            encoder_bytes(out, slice_text(SECRET_MASK));
    }
}
