#include "storage/model/target_mask.h"

#include "base/codec.h"
#include "base/endpoint.h"
#include "base/slice_parse.h"
#include "storage/model/model.h"
#include "storage/model/target_place.h"

#include <openssl/sha.h>
#include <strings.h>

/* Returns what follows the authority. */
static struct slice path_of(struct slice url)
{
    (void)endpoint_take_scheme(&url);
    size_t length = endpoint_authority_length(url);
    return slice_of(url.data + length, url.length - length);
}

bool target_path_is_masked(struct slice url)
{
    struct slice path = url.length == 0 ? url : path_of(url);
    return slice_take_prefix(&path, "/" SECRET_MASK "-");
}

bool target_stands_for_secret(struct slice url, bool is_secret)
{
    struct slice path = url.length == 0 ? url : path_of(url);
    return is_secret ? slice_take_prefix(&path, "/" SECRET_MASK) : target_path_is_masked(url);
}

struct slice target_mask_path(struct slice url, struct arena *arena)
{
    enum { FINGERPRINT_BYTES = 6 };
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    struct encoder out = {0};
    if (url.length == 0 || target_path_is_masked(url))
        return url;
    struct slice place = target_place(url, arena);
    SHA256(place.data, place.length, digest);
    encoder_bytes(&out, slice_of(url.data, url.length - path_of(url).length));
    encoder_print(&out, "/" SECRET_MASK "-");
    for (size_t i = 0; i < FINGERPRINT_BYTES; i++)
        encoder_print(&out, "%02x", digest[i]);
    struct slice masked = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return masked;
}

static bool is_in_domain(const char *host, const char *domain)
{
    size_t length = strlen(host);
    size_t tail = strlen(domain);
    if (length > 0 && host[length - 1] == '.')
        length--;
    return length >= tail && strncasecmp(host + length - tail, domain, tail) == 0 &&
           (length == tail || host[length - tail - 1] == '.');
}

bool target_is_credential(struct slice url)
{
    static const struct {
        const char *domain;
        const char *path; /* What the path contains. */
    } webhooks[] = {
        {"hooks.slack.com", "/"},
        {"hooks.slack-gov.com", "/"},
        {"discord.com", "/webhooks/"},
        {"discordapp.com", "/webhooks/"},
        {"webhook.office.com", "/"},
        {"logic.azure.com", "/"},
        {"api.powerplatform.com", "/powerautomate/"},
    };
    struct endpoint endpoint;
    if (url.length == 0 || !endpoint_of_url(url, &endpoint))
        return false;
    struct slice path = path_of(url);
    for (size_t i = 0; i < sizeof webhooks / sizeof *webhooks; i++)
        if (is_in_domain(endpoint.host, webhooks[i].domain) &&
            memmem(path.data, path.length, webhooks[i].path, strlen(webhooks[i].path)) != NULL)
            return true;
    return false;
}
