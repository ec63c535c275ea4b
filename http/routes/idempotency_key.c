#include "http/routes/idempotency_key.h"

#include "http/server/identity.h"
#include "storage/model/idempotency.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

/* Returns whether the key is a string of a structured field (RFC 9651, section 3.3.3), which may
 * hold spaces. The quotes are part of the key. */
static bool is_quoted(struct slice key)
{
    size_t last = key.length - 1;
    if (key.length < 3 || key.data[0] != '"' || key.data[last] != '"')
        return false;
    for (size_t i = 1; i < last; i++) {
        if (key.data[i] == '"')
            return false;
        if (key.data[i] == '\\' && ++i == last)
            return false;
    }
    return true;
}

/* A list of two keys is invalid, because it contains a space. */
static bool is_valid(struct slice key)
{
    if (key.length < 1 || key.length > BOUND_IDEMPOTENCY_KEY)
        return false;
    uint8_t least = is_quoted(key) ? ' ' : '!';
    for (size_t i = 0; i < key.length; i++)
        if (key.data[i] < least || key.data[i] > '~')
            return false;
    return true;
}

/* Returns false if there is no key, or if there is a problem. */
static bool find_key(struct request *request, struct problem *problem, struct slice *ret_key)
{
    if (!request_find_header(request, "idempotency-key", ret_key))
        return false;
    if (!is_valid(*ret_key))
        problem_header(problem, "Idempotency-Key",
                       "is not 1 to 255 visible ASCII characters, given once; a key with spaces is "
                       "written in quotes");
    return problem->status == 0;
}

static const struct idempotency *remember(struct request *request, enum idempotent_route route,
                                          struct slice key, struct slice body)
{
    struct idempotency *idempotency = arena_take(&request->arena, sizeof *idempotency);
    *idempotency =
        (struct idempotency){.scope = identity_scope(request), .route = (uint8_t)route, .key = key};
    idempotency_hash(body, idempotency->request_hash);
    request->keyed = true;
    return idempotency;
}

const struct idempotency *idempotency_key_read(struct request *request, enum idempotent_route route,
                                               struct problem *problem)
{
    struct slice key;
    if (!find_key(request, problem, &key))
        return NULL;
    return remember(request, route, key, request->body);
}

const struct idempotency *idempotency_key_of_replay(struct request *request, uint32_t publisher_id,
                                                    struct problem *problem)
{
    struct slice key;
    struct encoder asked = {0};
    if (!find_key(request, problem, &key))
        return NULL;
    encoder_u32(&asked, publisher_id);
    encoder_bytes(&asked, request->body);
    const struct idempotency *idempotency =
        remember(request, IDEMPOTENT_REPLAY, key, encoder_slice(&asked));
    encoder_close(&asked);
    return idempotency;
}

struct slice idempotency_key_of_lines(struct request *request, struct problem *problem)
{
    struct slice key;
    return find_key(request, problem, &key) ? key : slice_of(NULL, 0);
}

const struct idempotency *idempotency_key_line(struct request *request, struct slice key,
                                               uint32_t number, struct slice line)
{
    static_assert(IDEMPOTENCY_KEY_MAX - BOUND_IDEMPOTENCY_KEY >= sizeof ":4294967295" - 1,
                  "a key has room for the number of its line");
    if (key.length == 0)
        return NULL;
    char text[IDEMPOTENCY_KEY_MAX + 1];
    int length = snprintf(text, sizeof text, "%.*s:%" PRIu32, (int)key.length, key.data, number);
    return remember(request, IDEMPOTENT_BATCH,
                    arena_copy(&request->arena, slice_of(text, (size_t)length)), line);
}

const struct idempotency *idempotency_key_own(struct request *request, const struct body_line *own,
                                              struct slice line, struct problem *problem)
{
    struct slice trace = own->trace_span;
    uint8_t parts[2 * REQUEST_HASH_SIZE];
    if (!is_valid(own->idempotency_key)) {
        problem_field(problem, "idempotency_key", "is not 1 to 255 visible ASCII characters");
        return NULL;
    }
    if (trace.length > 0) {
        size_t before = (size_t)(trace.data - line.data);
        idempotency_hash(slice_of(line.data, before), parts);
        idempotency_hash(slice_of(trace.data + trace.length, line.length - before - trace.length),
                         parts + REQUEST_HASH_SIZE);
        line = slice_of(parts, sizeof parts);
    }
    return remember(request, IDEMPOTENT_BATCH, own->idempotency_key, line);
}

const struct idempotency *idempotency_key_in_body(struct request *request,
                                                  const struct body_line *own,
                                                  struct problem *problem)
{
    struct slice header, line = request->body;
    if (find_key(request, problem, &header) && !slice_equal(header, own->idempotency_key))
        problem_field(problem, "idempotency_key",
                      "differs from the header Idempotency-Key: send only one of them");
    if (problem->status != 0)
        return NULL;
    line.length -= line.data[line.length - 1] == '\n'; /* A batch hashes its lines without that. */
    return idempotency_key_own(request, own, line, problem);
}
