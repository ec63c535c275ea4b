#include "crash_line.h"

#include "loaded_files.h"

#define MESSAGE "the process is crashing"

static void add_byte(struct crash_line *line, char byte)
{
    if (line->length < sizeof line->bytes)
        line->bytes[line->length++] = byte;
}

static void add(struct crash_line *line, const char *text)
{
    for (; *text != '\0'; text++)
        add_byte(line, *text);
}

/* Replaces each byte that would need quotes or an escape. */
static void add_word(struct crash_line *line, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text > ' ' && *text <= '~' && *text != '"' && *text != '\\')
            add_byte(line, *text);
        else
            add_byte(line, '_');
    }
}

static void add_number(struct crash_line *line, const char *prefix, uint64_t number, unsigned base,
                       size_t width)
{
    char digits[20];
    size_t count = 0;
    for (; number > 0 || count < width; number /= base)
        digits[count++] = "0123456789abcdef"[number % base];
    add(line, prefix);
    while (count > 0)
        add_byte(line, digits[--count]);
}

static unsigned days_of_month(unsigned months_since_1970)
{
    static const unsigned days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    unsigned year = 1970 + months_since_1970 / 12;
    unsigned month = months_since_1970 % 12;
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return days[month] + (month == 1 && leap);
}

static void add_time(struct crash_line *line, struct timespec time)
{
    uint64_t seconds = (uint64_t)time.tv_sec;
    uint64_t days = seconds / 86400;
    unsigned months = 0;
    while (days >= days_of_month(months))
        days -= days_of_month(months++);
    add_number(line, "", 1970 + months / 12, 10, 4);
    add_number(line, "-", months % 12 + 1, 10, 2);
    add_number(line, "-", days + 1, 10, 2);
    add_number(line, "T", seconds / 3600 % 24, 10, 2);
    add_number(line, ":", seconds / 60 % 60, 10, 2);
    add_number(line, ":", seconds % 60, 10, 2);
    add_number(line, ".", (uint64_t)time.tv_nsec / 1000000, 10, 3);
    add(line, "Z");
}

/* Leaves out an address that is in no file: on a corrupt stack it may be part of a secret. */
static void add_frames(struct crash_line *line, const struct stack_trace *trace)
{
    for (size_t i = 0; i < trace->count; i++) {
        uintptr_t offset = 0;
        const char *file = loaded_files_find(trace->frames[i], &offset);
        add(line, i > 0 ? " " : "");
        add_word(line, file != NULL ? file : "?");
        if (file != NULL)
            add_number(line, "+0x", offset, 16, 1);
    }
}

static void add_field(struct crash_line *line, bool json, const char *name, const char *value)
{
    add(line, json ? ",\"" : " ");
    add(line, name);
    add(line, json ? "\":\"" : "=");
    add_word(line, value);
    add(line, json ? "\"" : "");
}

void crash_line_format(struct crash_line *line, const struct crash *crash,
                       enum logger_format format)
{
    bool json = format == LOGGER_JSON;
    line->length = 0;
    add(line, json ? "{\"time\":\"" : "");
    add_time(line, crash->time);
    add(line, json ? "\",\"level\":\"error\",\"component\":\"node\",\"message\":\"" MESSAGE "\""
                   : " error node: " MESSAGE);
    add_field(line, json, "signal", crash->signal);
    add_field(line, json, "thread", crash->thread);
    add_field(line, json, "version", POSTOFFICE_VERSION);
    add_field(line, json, "build", loaded_files_build_id());
    add(line, json ? ",\"backtrace\":\"" : " backtrace=\"");
    add_frames(line, &crash->trace);
    add(line, json ? "\"}\n" : "\"\n");
}
