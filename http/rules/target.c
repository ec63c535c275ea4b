#include "http/rules/target.h"

#include "base/bounds.h"
#include "base/codec.h"
#include "base/endpoint.h"
#include "base/hex.h"
#include "base/slice_parse.h"
#include "storage/model/model.h"
#include "storage/model/pull.h"
#include "storage/model/target_place.h"

#include <assert.h>

static_assert(BOUND_TARGET == 2048, "it is told in words below");

static const char *const no_scheme = "it begins with neither http:// nor https://";
static const char *const has_control = "it holds a line break or another control character";
static const char *const too_long = "it is longer than 2048 bytes";

/* ---- Trimming ---- */

/* White space, and the invisible characters that chats and documents put around a link: no-break
 * and zero-width spaces, and a byte order mark. */
static const char *const blanks[] = {" ",        "\t",           "\r",          "\n",
                                     "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf"};
enum { BLANKS = sizeof blanks / sizeof *blanks };

static bool take_suffix(struct slice *text, const char *suffix)
{
    size_t length = strlen(suffix);
    if (text->length < length || memcmp(text->data + text->length - length, suffix, length) != 0)
        return false;
    text->length -= length;
    return true;
}

static struct slice trim(struct slice text)
{
    for (unsigned i = 0; i < BLANKS; i++)
        if (slice_take_prefix(&text, blanks[i]) || take_suffix(&text, blanks[i]))
            i = UINT32_MAX; /* Starts again with the first one. */
    return text;
}

/* ---- Escapes ---- */

static bool must_be_escaped(uint8_t byte)
{
    return byte <= ' ' || byte >= 0x7f || strchr("\"<>\\^`{|}", byte) != NULL;
}

/* Percent-encodes the text. Returns false if it holds a control character. */
static bool escape(struct encoder *out, struct slice text)
{
    for (size_t i = 0; i < text.length; i++) {
        uint8_t byte = text.data[i];
        if (byte < ' ' || byte == 0x7f)
            return false;
        if (must_be_escaped(byte))
            percent_escape(out, byte);
        else
            encoder_u8(out, byte);
    }
    return true;
}

/* ---- Parsing ---- */

/* Removes and decodes the credentials. They end at the last @, as in browsers and the original
 * Postoffice. */
static struct slice take_credentials(struct slice *authority, struct arena *arena)
{
    struct encoder out = {0};
    bool escaped, colon = false;
    size_t length = authority->length;
    while (length > 0 && authority->data[length - 1] != '@')
        length--;
    struct slice rest = slice_of(authority->data, length > 0 ? length - 1 : 0);
    *authority = slice_of(authority->data + length, authority->length - length);
    if (rest.length == 0)
        return rest;
    while (rest.length > 0) {
        uint8_t byte = target_next_byte(&rest, &escaped);
        colon |= byte == ':' && !escaped;
        encoder_u8(&out, byte);
    }
    if (!colon)
        encoder_u8(&out, ':'); /* The user name has no password. */
    struct slice kept = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return kept;
}

static bool holds(struct slice text, char byte)
{
    return text.length > 0 && memchr(text.data, byte, text.length) != NULL;
}

/* Returns whether the text is like "host:80/path", which the original Postoffice took for http.
 * Another scheme or a single word does not count. */
static bool lacks_scheme_only(struct slice text)
{
    struct slice authority = slice_of(text.data, endpoint_authority_length(text));
    struct slice host = authority;
    struct slice port = endpoint_split(&host);
    bool has_port = port.length > 0 && port.data[0] >= '0' && port.data[0] <= '9';
    return host.length > 0 && !holds(authority, '@') &&
           (has_port || host.length == authority.length) &&
           (has_port || holds(host, '.') || holds(host, '[') || authority.length < text.length);
}

const char *target_read(struct slice text, struct arena *arena, struct target *ret)
{
    struct target target = {.credentials = slice_of(NULL, 0)};
    struct slice rest = trim(text);
    struct slice all = rest;
    struct encoder out = {0};
    if (endpoint_take_scheme(&rest) == 0 && !lacks_scheme_only(rest))
        return no_scheme;
    target.lacked_scheme = all.length == rest.length;
    encoder_bytes(&out, target.lacked_scheme ? slice_text("http://")
                                             : slice_of(all.data, all.length - rest.length));
    struct slice authority = slice_of(rest.data, endpoint_authority_length(rest));
    rest = slice_of(rest.data + authority.length, rest.length - authority.length);
    /* Some parsers take a backslash for the start of the path. */
    bool odd = holds(authority, '\\');
    target.credentials = take_credentials(&authority, arena);
    const char *fault = endpoint_fault(odd ? slice_of(NULL, 0) : authority);
    encoder_bytes(&out, authority);
    if (fault == NULL && !escape(&out, rest))
        fault = has_control;
    if (fault == NULL && out.length > BOUND_TARGET)
        fault = too_long;
    if (fault == NULL) {
        target.url = arena_copy(arena, encoder_slice(&out));
        *ret = target;
    }
    encoder_close(&out);
    return fault;
}

const char *target_read_or_pull(struct slice text, struct arena *arena, struct target *ret)
{
    struct slice rest = trim(text);
    struct encoder out = {0};
    if (!slice_take_prefix(&rest, PULL_SCHEME))
        return target_read(text, arena, ret);
    struct slice name = slice_of(rest.data, endpoint_authority_length(rest));
    if (!token_name_is_valid(name))
        return "the name of a token is expected after " PULL_SCHEME;
    rest = slice_after(rest, name.length);
    encoder_print(&out, PULL_SCHEME "%.*s%s", (int)name.length, (const char *)name.data,
                  rest.length > 0 && rest.data[0] == '/' ? "" : "/");
    const char *fault = !escape(&out, rest)         ? has_control
                        : out.length > BOUND_TARGET ? too_long
                        : !pull_path_is_safe(pull_path(encoder_slice(&out)))
                            ? "its path has a segment \"..\""
                            : NULL;
    if (fault == NULL)
        *ret = (struct target){.url = arena_copy(arena, encoder_slice(&out))};
    encoder_close(&out);
    return fault;
}

/* A user name without a password may be a token, so it is masked. */
bool target_password_is_masked(struct slice url)
{
    struct arena arena = {0};
    struct slice rest = url;
    (void)endpoint_take_scheme(&rest);
    bool masked = holds(slice_of(rest.data, endpoint_authority_length(rest)), '@') &&
                  slice_equal(url, target_masked(url, &arena));
    arena_close(&arena);
    return masked;
}
