#include "options_lost.h"

#include "base/endpoint.h"
#include "base/slice_parse.h"
#include "target_mask.h"
#include "target_place.h"

/* Empties the secrets that are whole options, with all other parts of their owners. */
static uint64_t clear_secrets(const struct option_table *table, void *options)
{
    uint64_t lost = 0, cleared = 0;
    OPTIONS_FOREACH (option, *table) {
        if (!option_has_secret(option, options))
            continue;
        lost |= option_bit(option);
        if (option->type != OPTION_TARGET && option->type != OPTION_ORIGIN)
            cleared |= option_bit(option->part_of != 0 ? option_owner(option) : option);
    }
    OPTIONS_FOREACH (option, *table)
        if (option_is_in(cleared, option->part_of != 0 ? option_owner(option) : option))
            memset(option_member(option, options), 0, option->size);
    return lost;
}

static struct slice without_credentials(struct slice url, struct arena *arena)
{
    struct slice password = target_password(url), rest = url;
    struct encoder out = {0};
    (void)endpoint_take_scheme(&rest);
    encoder_bytes(&out, slice_of(url.data, url.length - rest.length));
    encoder_bytes(&out, slice_after(url, (size_t)(password.data - url.data) + password.length + 1));
    url = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return url;
}

void topic_options_lose_secrets(struct topic_options *options, struct arena *arena)
{
    struct inbox_options *inbox = &options->inbox;
    if (inbox->secret.length > 0)
        *inbox = (struct inbox_options){.checked_from_id = inbox->checked_from_id,
                                        .closed_kind = inbox->kind};
    if (target_password(options->origin_host).length > 0) {
        options->origin_host = without_credentials(options->origin_host, arena);
        options->recovery_enabled = false;
    }
    (void)clear_secrets(&topic_option_table, options);
    options->sealed_by = 0;
    options->sealed = slice_of(NULL, 0);
}

uint64_t publisher_options_lose_secrets(struct publisher_options *options)
{
    uint64_t lost = clear_secrets(&publisher_option_table, options);
    options->previous_secret_until_ms = 0;
    options->sealed_by = 0;
    options->sealed = slice_of(NULL, 0);
    return lost;
}

bool publisher_target_is_lost(const struct publisher_options *options)
{
    return options->target_is_secret && target_path_is_masked(options->target);
}
