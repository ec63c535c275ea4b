/* `postoffice send --file` reads a whole file and publishes its messages.
 *
 * The file may hold one JSON text over many lines, a list, or several texts. It is checked before
 * anything is sent, so that a truncated file is never published in part. */
#include "base/text_file.h"
#include "json_values.h"
#include "src/cli/args/suggestion.h"
#include "src/cli/term/terminal.h"
#include "stream.h"

#include <inttypes.h>
#include <stdio.h>

enum { FILE_BYTES_MAX = 1024 * 1024 * 1024 };

struct file_values {
    struct json_values all;
    uint64_t number;      /* The number of the last returned value, from 1. */
    uint64_t line;        /* The line on which that value begins. */
    const uint8_t *start; /* Lines are counted up to here. */
};

static struct file_values values_of(const struct invocation *invocation, struct slice text)
{
    return (struct file_values){.all = json_values_of(text, flag_given(invocation, "whole-lists")),
                                .line = 1,
                                .start = text.data};
}

static void count_lines(struct file_values *values, const uint8_t *up_to)
{
    while (values->start < up_to)
        values->line += *values->start++ == '\n';
}

static bool next(struct file_values *values, struct slice *ret_text)
{
    struct json_value value;
    if (!json_values_next(&values->all, &value))
        return false;
    count_lines(values, value.span.data);
    values->number++;
    *ret_text = value.span;
    return true;
}

/* ---- Checking the file ---- */

static bool has_topic(struct slice text)
{
    struct json_scan scan = json_scan_of(text);
    struct json_value name, value;
    if (json_scan_enter(&scan, KIND_OBJECT))
        while (json_scan_member(&scan, &name, &value))
            if (json_value_is(&name, "topic"))
                return true;
    return false;
}

static void report_fault(const char *path, struct file_values *values)
{
    const struct json_scan *scan = &values->all.scan;
    const uint8_t *line = scan->at;
    count_lines(values, scan->at);
    while (line > scan->start && line[-1] != '\n')
        line--;
    size_t column = terminal_text_width(slice_of(line, (size_t)(scan->at - line))) + 1;
    fprintf(stderr, "postoffice: %s: line %" PRIu64 ", column %zu: %s. Nothing was sent.\n", path,
            values->line, column, scan->failure);
    if (values->number > 0)
        suggest(stderr, "  With one JSON text per line, `postoffice send -t TOPIC < "
                        "FILE' sends the\n"
                        "  valid lines.\n");
}

static bool is_blank(struct slice text)
{
    struct json_scan scan = json_scan_of(text);
    return json_scan_end(&scan);
}

/* Counts the messages. Prints an error and returns false if the file is invalid. */
static bool check(const struct stream *stream, const char *path, struct slice text,
                  uint64_t *ret_count)
{
    struct file_values values = values_of(stream->invocation, text);
    struct slice value;
    while (next(&values, &value))
        if (stream->prefix.length == 0 && !has_topic(value))
            usage_error(stream->invocation,
                        "--topic is missing: the value at line %" PRIu64
                        " of %s is not a whole message with a topic",
                        values.line, path);
    if (values.all.scan.failure != NULL) {
        report_fault(path, &values);
        return false;
    }
    if (is_blank(text)) {
        fprintf(stderr, "postoffice: %s is empty: nothing was sent\n", path);
        return false;
    }
    *ret_count = values.number;
    return true;
}

/* ---- Sending ---- */

/* Adds the value as one line. Its line breaks are only white space. */
static void add_value(struct stream *stream, uint64_t line, struct slice value)
{
    struct encoder text = {0};
    encoder_bytes(&text, value);
    for (size_t i = 0; i < text.length; i++)
        if (text.data[i] == '\n' || text.data[i] == '\r')
            text.data[i] = ' ';
    stream_add(stream, line, encoder_slice(&text));
    encoder_close(&text);
}

static void skip_values(struct stream *stream)
{
    struct slice value;
    while (stream->values->number < stream->checkpoint.line && next(stream->values, &value))
        stream_advance(stream, stream->values->number, value);
}

static bool send_values(struct stream *stream)
{
    struct file_values *values = stream->values;
    struct slice value;
    while (next(values, &value)) {
        stream_advance(stream, values->number, value);
        add_value(stream, values->line, value);
        stream->read = (uint64_t)(value.data - values->all.scan.start);
        if (stream_is_full(stream) && !stream_send(stream))
            return false;
    }
    return stream_send(stream);
}

int send_file(const struct invocation *invocation, struct client *client, struct slice prefix)
{
    static const struct stream_source source = {.skip = skip_values, .send = send_values};
    static struct stream stream; /* Too large for the stack. */
    const char *path = flag_text(invocation, "file");
    struct encoder text = {0};
    struct error error = {0};
    uint64_t count = 0;
    int status = STATUS_FAILED;
    stream.invocation = invocation;
    stream.client = client;
    stream.prefix = prefix;
    if (text_file_read(path, FILE_BYTES_MAX, &text, &error) != 0) {
        fprintf(stderr, "postoffice: %s: %s\n", path, error.text);
        if (error.code == ERR_TOO_LARGE)
            suggest(stderr,
                    "  `postoffice send -t TOPIC < FILE' takes any size, with one JSON text per "
                    "line.\n");
    } else if (check(&stream, path, encoder_slice(&text), &count)) {
        struct file_values values = values_of(invocation, encoder_slice(&text));
        stream.values = &values;
        stream.size = text.length;
        stream.single = count == 1;
        stream.ids = count == 1 || !terminal_is_output();
        status = stream_run(&stream, &source);
    }
    encoder_close(&text);
    return status;
}
