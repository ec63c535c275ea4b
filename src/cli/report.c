/* Prints the API's errors, with flags in place of field names. */
#include "advice.h"
#include "client.h"
#include "terminal.h"

#include <stdio.h>

/* Prints an escaped line to standard error. */
static void say(const char *before, const char *text, const char *after)
{
    struct encoder line = {0};
    visible_add(&line, slice_text(text));
    fprintf(stderr, "%s%.*s%s\n", before, (int)line.length, encoder_text(&line),
            after);
    encoder_close(&line);
}

static void report_silence(const struct client *client,
                           const struct answer *answer)
{
    fprintf(stderr, "postoffice: no answer from %s: ", client_url(client));
    say("", answer->words, "");
    advise_on_silence(client, answer->failure);
}

/* ---- Translating fields into flags ---- */

static bool is_of_name(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

/* Appends the API's text with parameters and members replaced by their flags: "?force=true"
 * becomes --force, and "basic_auth" becomes --basic-auth. A word without an underscore stays,
 * because it may be plain English. */
static void add_translated(struct encoder *out, const char *text,
                           const struct invocation *invocation)
{
    while (*text != '\0') {
        bool query = *text == '?' && is_of_name(text[1]);
        size_t length = query;
        while (is_of_name(text[length]))
            length++;
        struct slice name = slice_of(text + query, length - query);
        bool plain = !query && memchr(name.data, '_', name.length) == NULL;
        if (length > 0 && !plain && flag_of_member(invocation, name, out)) {
            text += length;
            if (query && *text == '=')
                text += 1 + strcspn(text + 1, " .,:;&");
            continue;
        }
        length += length == 0;
        encoder_bytes(out, slice_of(text, length));
        text += length;
    }
}

/* Returns the body member, parameter or header that an error is about. */
static const char *place_of(const json_t *error)
{
    static const char *const places[] = {"pointer", "parameter", "header"};
    const char *place = NULL;
    for (size_t i = 0; place == NULL && i < 3; i++)
        place = json_string_value(json_object_get(error, places[i]));
    return place != NULL && place[0] == '/' ? place + 1 : place;
}

/* Appends "--seconds-timeout is invalid: ...", or "errors/0: ..." if the member has no flag. */
static void add_error(struct encoder *out, const json_t *error,
                      const struct invocation *invocation)
{
    const char *place = place_of(error);
    const char *detail = json_string_value(json_object_get(error, "detail"));
    if (place != NULL) {
        size_t length = strcspn(place, "/");
        if (flag_of_member(invocation, slice_of(place, length), out))
            encoder_print(out, place[length] == '\0' ? " " : ": %s ",
                          place + length);
        else
            encoder_print(out, "%s: ", place);
    }
    add_translated(out, detail != NULL ? detail : "is refused", invocation);
}

/* Returns whether the problem's detail only repeats its first error. */
static bool is_about(const char *words, const json_t *error)
{
    const char *place = place_of(error);
    size_t length = place == NULL ? 0 : strcspn(place, "/");
    return length > 0 && strncmp(words, place, length) == 0 &&
           (words[length] == ':' || words[length] == '/' ||
            words[length] == '.');
}

/* Prints the problem on the current line, and each further error on its own line. */
static void report_problem(const json_t *problem,
                           const struct invocation *invocation)
{
    const json_t *errors = json_object_get(problem, "errors");
    const char *words = json_string_value(json_object_get(problem, "detail"));
    struct encoder told = {0};
    size_t i;
    json_t *error;
    if (words == NULL)
        words = json_string_value(json_object_get(problem, "title"));
    if (words == NULL)
        words = "the response has no error message";
    if (json_array_size(errors) == 0 ||
        !is_about(words, json_array_get(errors, 0))) {
        add_translated(&told, words, invocation);
        say("", encoder_text(&told), "");
    }
    json_array_foreach(errors, i, error)
    {
        struct encoder line = {0};
        add_error(&line, error, invocation);
        /* The detail may already contain this error. */
        if (told.length == 0 ||
            strstr(encoder_text(&told), encoder_text(&line)) == NULL)
            say(told.length == 0 ? "" : "  ", encoder_text(&line), "");
        encoder_bytes(&told, encoder_slice(&line));
        encoder_u8(&told, '\n');
        encoder_close(&line);
    }
    encoder_close(&told);
}

void client_report(const struct client *client,
                   const struct invocation *invocation,
                   const struct answer *answer)
{
    if (answer->failure != CLIENT_ANSWERED) {
        report_silence(client, answer);
        return;
    }
    fprintf(stderr, "postoffice: %s answered %ld: ", client_url(client),
            answer->status);
    report_problem(answer->json, invocation);
    advise_on_answer(invocation, answer);
}

void client_warn(const struct invocation *invocation,
                 const struct answer *answer)
{
    size_t i;
    json_t *warning;
    json_array_foreach(json_object_get(answer->json, "warnings"), i, warning)
    {
        struct encoder line = {0};
        add_error(&line, warning, invocation);
        say("postoffice: warning: ", encoder_text(&line), "");
        encoder_close(&line);
    }
}
