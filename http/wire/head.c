#include "http/wire/head.h"

#include "http/wire/header_list.h"

/* Returns whether the byte may be in a token (RFC 9110, section 5.6.2). */
static bool is_token(uint8_t byte)
{
    static const uint8_t marks[256] = {
        ['!'] = 1, ['#'] = 1, ['$'] = 1, ['%'] = 1, ['&'] = 1, ['\''] = 1, ['*'] = 1, ['+'] = 1,
        ['-'] = 1, ['.'] = 1, ['^'] = 1, ['_'] = 1, ['`'] = 1, ['|'] = 1,  ['~'] = 1,
    };
    uint8_t letter = byte | 0x20;
    return (letter >= 'a' && letter <= 'z') || (byte >= '0' && byte <= '9') || marks[byte] != 0;
}

static size_t token_length(struct slice text)
{
    size_t length = 0;
    while (length < text.length && is_token(text.data[length]))
        length++;
    return length;
}

/* ---- Where it ends ---- */

/* Returns the length of the empty line at the start, or 0 if there is none. */
static size_t empty_line(struct slice bytes)
{
    if (bytes.length > 0 && bytes.data[0] == '\n')
        return 1;
    return bytes.length > 1 && memcmp(bytes.data, "\r\n", 2) == 0 ? 2 : 0;
}

size_t head_skip(struct slice bytes)
{
    size_t length = 0;
    for (size_t empty = 1; empty > 0; length += empty)
        empty = empty_line(slice_after(bytes, length));
    return length;
}

size_t head_length(struct slice bytes, size_t *seen)
{
    while (*seen < bytes.length) {
        const uint8_t *end = memchr(bytes.data + *seen, '\n', bytes.length - *seen);
        size_t next = end == NULL ? bytes.length : (size_t)(end - bytes.data) + 1;
        size_t empty = empty_line(slice_after(bytes, next));
        if (empty > 0)
            return next + empty;
        /* Whether this was the last line is known two bytes later. */
        bool known = end == NULL || next + 1 < bytes.length;
        *seen = known ? next : next - 1;
        if (!known)
            break;
    }
    return 0;
}

const char *head_refuses(struct slice bytes)
{
    if (bytes.length == 0 || is_token(bytes.data[0]) || bytes.data[0] == '\r')
        return NULL;
    return bytes.data[0] == 0x16 ? "This port speaks HTTP, not HTTPS."
                                 : "This is not an HTTP request.";
}

/* ---- Fields ---- */

static bool is_text(struct slice value)
{
    bool wrong = false;
    for (size_t i = 0; i < value.length; i++) {
        uint8_t byte = value.data[i];
        wrong |= (byte < ' ' && byte != '\t') || byte == 127;
    }
    return !wrong;
}

static struct slice without_blanks(struct slice value)
{
    while (value.length > 0 && (value.data[0] == ' ' || value.data[0] == '\t'))
        value = slice_after(value, 1);
    while (value.length > 0 &&
           (value.data[value.length - 1] == ' ' || value.data[value.length - 1] == '\t'))
        value.length--;
    return value;
}

/* Returns why the line is refused, or NULL. */
static const char *read_field(struct slice line, struct head *head)
{
    size_t length = token_length(line);
    if (line.data[0] == ' ' || line.data[0] == '\t')
        return "A header line is folded.";
    if (length == 0 || length == line.length || line.data[length] != ':')
        return "A header line has no name, or no colon right after it.";
    struct slice value = without_blanks(slice_after(line, length + 1));
    if (!is_text(value))
        return "A header has a control character.";
    if (head->field_count == HEAD_FIELDS_MAX)
        return HEAD_TOO_MANY_FIELDS;
    head->fields[head->field_count++] =
        (struct head_field){.name = slice_of(line.data, length), .value = value};
    return NULL;
}

int head_find(const struct head_field *fields, uint32_t count, const char *name)
{
    struct slice wanted = slice_text(name);
    for (uint32_t i = 0; i < count; i++)
        if (slice_equal_ignoring_case(fields[i].name, wanted))
            return (int)i;
    return -1;
}

/* ---- What they mean for the connection ---- */

struct framing {
    unsigned lengths;
    unsigned encodings;
    unsigned hosts;
};

/* Returns 400 if the end of the body cannot be found, and 501 if the body has a further coding (RFC
 * 9112, section 6.1). */
static int status_of_codings(struct slice list)
{
    struct slice last = list;
    if (slice_is_word(list, "chunked"))
        return 0;
    while (list.length > 0)
        last = header_list_next(&list);
    return slice_is_word(last, "chunked") ? 501 : 400;
}

/* Returns the status to refuse it with, or 0. */
static int check_field(const struct head_field *field, struct head *head, struct framing *framing,
                       const char **ret_fault)
{
    struct slice value = field->value;
    switch (field->name.length) {
    case sizeof "host" - 1:
        framing->hosts += slice_is_word(field->name, "host");
        return 0;
    case sizeof "expect" - 1:
        if (head->old || field->value.length == 0 || !slice_is_word(field->name, "expect"))
            return 0;
        head->continues = true;
        *ret_fault = "The only known value of Expect is 100-continue.";
        return slice_is_word(field->value, "100-continue") ? 0 : 417;
    case sizeof "connection" - 1:
        if (slice_is_word(field->name, "connection"))
            header_connection(field->value, &head->persists);
        return 0;
    case sizeof "content-length" - 1:
        if (!slice_is_word(field->name, "content-length"))
            return 0;
        framing->lengths++;
        *ret_fault = "Content-Length is not a number of bytes.";
        return header_number(&value, &head->body_bytes) && value.length == 0 ? 0 : 400;
    case sizeof "transfer-encoding" - 1:
        if (!slice_is_word(field->name, "transfer-encoding"))
            return 0;
        framing->encodings++;
        head->chunked = true;
        *ret_fault = "The only known Transfer-Encoding is chunked.";
        return status_of_codings(field->value);
    default:
        return 0;
    }
}

static const char *find_fault(const struct head *head, const struct framing *framing)
{
    if (framing->encodings > 0 && framing->lengths > 0)
        return "Transfer-Encoding and Content-Length are both given.";
    if (framing->encodings > 0 && head->old)
        return "HTTP/1.0 has no Transfer-Encoding.";
    if (framing->encodings > 1)
        return "Transfer-Encoding is given more than once.";
    if (framing->lengths > 1)
        return "Content-Length is given more than once.";
    if (framing->hosts > 1)
        return "Host is given more than once.";
    return NULL;
}

/* ---- The whole ---- */

static const char *read_first_line(struct slice line, struct head *head)
{
    static const char version[] = " HTTP/1.";
    size_t version_length = sizeof version; /* The digit takes the place of the NUL. */
    size_t length = token_length(line);
    head->method = slice_of(line.data, length);
    if (length == 0 || length == line.length || line.data[length] != ' ')
        return "The request line is not METHOD TARGET HTTP/1.1.";
    struct slice rest = slice_after(line, length + 1);
    size_t target = 0;
    while (target < rest.length && rest.data[target] > ' ' && rest.data[target] != 127)
        target++;
    head->target = slice_of(rest.data, target);
    rest = slice_after(rest, target);
    if (target == 0 || rest.length != version_length ||
        memcmp(rest.data, version, version_length - 1) != 0 ||
        rest.data[version_length - 1] < '0' || rest.data[version_length - 1] > '9')
        return "The request line is not METHOD TARGET HTTP/1.1.";
    head->old = rest.data[version_length - 1] == '0';
    head->persists = !head->old;
    return NULL;
}

static struct slice next_line(struct slice *bytes)
{
    const uint8_t *end = memchr(bytes->data, '\n', bytes->length);
    size_t length = (size_t)(end - bytes->data);
    struct slice line = slice_of(bytes->data, length);
    *bytes = slice_after(*bytes, length + 1);
    if (length > 0 && end[-1] == '\r')
        line.length--;
    return line;
}

int head_read(struct slice bytes, struct head *head, const char **ret_fault)
{
    struct framing framing = {0};
    int status = 0;
    memset(head, 0, offsetof(struct head, fields));
    *ret_fault = read_first_line(next_line(&bytes), head);
    for (struct slice line = next_line(&bytes); *ret_fault == NULL && line.length > 0;
         line = next_line(&bytes))
        *ret_fault = read_field(line, head);
    if (*ret_fault != NULL)
        return 400;
    for (uint32_t i = 0; i < head->field_count && status == 0; i++)
        status = check_field(&head->fields[i], head, &framing, ret_fault);
    const char *fault = find_fault(head, &framing);
    if (fault != NULL)
        *ret_fault = fault;
    return fault != NULL ? 400 : status;
}
