/* A pass has the format of a session. Its name has a tilde, which no token's name can have, and its
 * cluster id is that of no cluster. */
#include "src/access/member_pass.h"

enum { GOOD_FOR_S = 600 };

static const char name[] = "member~";
static const uint8_t no_cluster[SESSION_CLUSTER_ID];

static struct token nobody(void)
{
    return (struct token){.name = slice_text(name)};
}

void member_pass_write(const struct session_keys *keys, uint64_t now_s,
                       char text[SESSION_TEXT_SIZE])
{
    const struct token token = nobody();
    session_write(keys, no_cluster, &token, now_s + GOOD_FOR_S, text);
}

bool member_pass_is_good(const struct session_keys *keys, uint64_t now_s, struct slice text)
{
    const struct token token = nobody();
    struct session session;
    return session_read(text, &session) && session.expires_s > now_s &&
           session.expires_s <= now_s + 2 * GOOD_FOR_S && slice_equal(session.name, token.name) &&
           session_belongs(&session, keys, no_cluster, &token);
}
