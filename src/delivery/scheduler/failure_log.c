#include "failure_log.h"

static bool take_line(struct failure_log *log, uint64_t now_ms)
{
    if (now_ms - log->window_ms >= FAILURE_LOG_WINDOW_MS) {
        log->window_ms = now_ms;
        log->lines = 0;
    }
    if (log->lines == FAILURE_LOG_LINES_MAX)
        return false;
    log->lines++;
    return true;
}

enum failure_event failure_log_note(struct failure_log *log, const struct attempt *attempt,
                                    uint64_t now_ms)
{
    bool succeeded = attempt->class == ATTEMPT_OK;
    uint16_t status = succeeded ? 0 : attempt->status;
    if ((log->class == attempt->class && log->status == status) || !take_line(log, now_ms))
        return FAILURE_NOT_LOGGED;
    log->class = attempt->class;
    log->status = status;
    return succeeded ? FAILURE_ENDED : FAILURE_BEGAN;
}
