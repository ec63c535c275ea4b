/* Sessions of the web admin, for those who have signed in with a token. */
#include "service_internal.h"

#include "base/clock.h"

#include <assert.h>

static const struct token *find_holder(const struct service *service, struct slice text)
{
    const struct token_book *book = service->parts.tokens;
    const uint8_t *cluster_id = catalog_identity(service->parts.catalog)->cluster_id;
    struct session session;
    if (!session_read(text, &session) || session.expires_s * 1000 <= clock_wall_ms())
        return NULL;
    const struct token *holders[TOKEN_SECRETS + 1];
    uint32_t count = token_book_secrets(book, session.name, holders);
    holders[count++] = token_book_of_file(book, session.name);
    for (uint32_t i = 0; i < count; i++)
        if (service_valid_token(holders[i]) != NULL &&
            session_belongs(&session, service->parts.session_keys, cluster_id, holders[i]))
            return holders[i];
    return NULL;
}

bool service_session_caller(void *context, struct slice session, struct backend_caller *ret_caller)
{
    const struct token *holder = find_holder(context, session);
    if (holder != NULL)
        *ret_caller = service_caller_of(holder);
    return holder != NULL;
}

bool service_session_make(void *context, struct slice token, char ret_text[BACKEND_SESSION_SIZE])
{
    static_assert((int)SESSION_TEXT_SIZE == (int)BACKEND_SESSION_SIZE, "the API has room for it");
    struct service *service = context;
    const struct token *holder = service_valid_token(token_book_find(service->parts.tokens, token));
    if (holder == NULL)
        return false;
    session_write(service->parts.session_keys, catalog_identity(service->parts.catalog)->cluster_id,
                  holder, clock_wall_ms() / 1000 + BOUND_SESSION_SECONDS, ret_text);
    return true;
}
