#include "secret_choice.h"

#include "base/memory.h"

#include <stdlib.h>

struct choice {
    uint64_t until_ms;       /* Tells the changes of the secret apart. */
    enum inbox_secret taken; /* INBOX_SECRET_ANY: the last request was refused. */
};

bool secret_choice_wants_new(struct secret_choices *choices, const struct delivery_send *send)
{
    uint64_t until_ms = send->inbox->previous_secret_until_ms;
    struct choice *choice = table_get(&choices->publishers, send->publisher_id);
    if (until_ms == 0)
        return false;
    if (choice == NULL) {
        choice = memory_new_zeroed(1, sizeof *choice);
        table_set(&choices->publishers, send->publisher_id, choice);
    }
    if (choice->until_ms != until_ms)
        *choice = (struct choice){until_ms, INBOX_SECRET_OLD};
    return choice->taken == INBOX_SECRET_ANY ? send->attempt % 2 == 0
                                             : choice->taken == INBOX_SECRET_NEW;
}

/* An outage or a limit says nothing about the signature. */
static bool is_refusal(uint16_t status)
{
    return status != 0 && status != 429 && (status < 502 || status > 504);
}

void secret_choice_learn(struct secret_choices *choices, const struct target_result *result)
{
    struct choice *choice = table_get(&choices->publishers, result->publisher_id);
    if (choice == NULL || result->secret == INBOX_SECRET_ANY || result->end != TARGET_ATTEMPTED)
        return;
    if (result->attempt->class == ATTEMPT_OK)
        choice->taken = result->secret;
    else if (is_refusal(result->attempt->status))
        choice->taken = INBOX_SECRET_ANY;
}

void secret_choice_forget(struct secret_choices *choices, uint32_t publisher_id)
{
    struct choice *choice = table_get(&choices->publishers, publisher_id);
    if (choice != NULL)
        table_set(&choices->publishers, publisher_id, NULL);
    free(choice);
    if (publisher_id != 0)
        return;
    for (uint32_t id = 0; (choice = table_next(&choices->publishers, &id)) != NULL;)
        free(choice);
    table_close(&choices->publishers);
    *choices = (struct secret_choices){0};
}
