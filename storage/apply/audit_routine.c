#include "storage/apply/audit_routine.h"

#include "storage/db/schema.h"

/* The longest life of a portal link's token. It has an hour to spare, because the client computes
 * "one day" by its own clock. */
enum { PORTAL_LINK_MS_MAX = 25 * 3600 * 1000 };

bool audit_row_is_routine(const struct audit_row *row)
{
    struct token token;
    if (row->action == AUDIT_MESSAGE_ERASE)
        return row->after.length == sizeof(uint64_t) && get_u64(row->after.data) == 0;
    if (row->action == AUDIT_TOKEN_CREATE)
        return token_row_decode(0, row->after, &token) == 0 && token.role == ROLE_SUBSCRIBE &&
               token.expires_ms != 0 && token.expires_ms <= row->time_ms + PORTAL_LINK_MS_MAX;
    return row->action == AUDIT_TOPIC_EXPIRE || row->action == AUDIT_CLUSTER_BACKUP;
}
