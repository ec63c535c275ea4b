/* Runs a command that sends one request and prints the answer. */
#include "client.h"
#include "src/cli/term/terminal.h"

#include <stdio.h>
#include <stdlib.h>

void answer_print(const struct answer *answer)
{
    struct slice body = answer->body;
    struct encoder escaped = {0};
    if (terminal_is_output()) {
        terminal_escape_json(&escaped, body);
        body = encoder_slice(&escaped);
    }
    fwrite(body.data, 1, body.length, stdout);
    if (body.length > 0 && body.data[body.length - 1] != '\n')
        putchar('\n');
    encoder_close(&escaped);
}

struct answer client_post(struct client *client, const char *path, const json_t *body)
{
    char *text = json_tree_text(body);
    struct answer answer = client_call(
        client, &(struct client_request){.method = "POST", .path = path, .body = slice_text(text)});
    free(text);
    return answer;
}

int client_ask(const struct invocation *invocation, const char *method, struct encoder *path,
               json_t *body, answer_show *show)
{
    char *text = body == NULL ? NULL : json_tree_text(body);
    struct client *client = client_new(invocation);
    struct answer answer = client_call(client, &(struct client_request){.method = method,
                                                                        .path = encoder_text(path),
                                                                        .body = slice_text(text)});
    bool good = answer.status >= 200 && answer.status <= 299;
    if (!good)
        client_report(client, invocation, &answer);
    else if (flag_given(invocation, "json"))
        answer_print(&answer);
    else
        show(invocation, json_object_get(answer.json, "data"));
    if (good) {
        (void)output_flush();
        client_warn(invocation, &answer);
    }
    client_free(client);
    free(text);
    json_decref(body);
    encoder_close(path);
    return good ? STATUS_DONE : STATUS_FAILED;
}
