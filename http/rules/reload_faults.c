#include "http/rules/reload_faults.h"

/* A certificate is refused until its key follows. */
enum { PAIR_MS = 10 * 1000 };

const struct reloaded_traits reloaded_traits[RELOADED_FILES] = {
    [RELOADED_TOKENS] = {"api-tokens-file", "--api-tokens-file", 0},
    [RELOADED_SEAL_KEYS] = {"secrets-key-file", "--secrets-key-file", 0},
    [RELOADED_CLUSTER_SECRETS] = {"cluster-secret-file",
                                  "--cluster-secret-file or --cluster-secret-also-file", 0},
    [RELOADED_API_CERTIFICATE] = {"tls-cert", "--tls-cert or --tls-key", PAIR_MS},
    [RELOADED_CLUSTER_CERTIFICATE] = {"cluster-tls-cert",
                                      "--cluster-tls-cert, --cluster-tls-key or --cluster-tls-ca",
                                      PAIR_MS},
    [RELOADED_TARGET_CA] = {"target-ca", "--target-ca", 0},
    [RELOADED_TARGET_PROXY] = {"target-proxy-file", "--target-proxy-file", 0},
    [RELOADED_EVENT_TYPES] = {"event-types-file", "--event-types-file", 0},
    [RELOADED_PUBSUB_CREDENTIALS] = {"pubsub-credentials", "--pubsub-credentials", 0},
    [RELOADED_DEFINITIONS] = {"definitions", "--definitions", 0},
};

uint32_t reload_faults_refused(const struct reload_faults *faults, uint64_t now_ms)
{
    uint32_t mask = 0;
    for (unsigned i = 0; i < RELOADED_FILES; i++)
        if (faults->refused_ms[i] != 0 &&
            now_ms >= faults->refused_ms[i] + reloaded_traits[i].grace_ms)
            mask |= 1u << i;
    return mask;
}
