#include "http/metrics_topics.h"

#include <inttypes.h>

static void write_family(struct encoder *out, const char *name, const char *help)
{
    encoder_print(out, "# HELP postoffice_topic_%s %s\n", name, help);
    encoder_print(out, "# TYPE postoffice_topic_%s gauge\n", name);
}

/* A topic's name needs no escapes. */
static void write_series(struct encoder *out, const char *name, const struct topic *topic,
                         uint64_t value)
{
    encoder_print(out, "postoffice_topic_%s{topic=\"%.*s\"} %" PRIu64 "\n", name,
                  (int)topic->options.name.length, (const char *)topic->options.name.data, value);
}

void metrics_write_topics(struct encoder *out, const struct backend_metrics *metrics)
{
    const struct topic *topics = metrics->sized;
    write_family(out, "bytes", "Size of the topic's stored messages.");
    for (uint32_t i = 0; i < metrics->sized_count; i++)
        write_series(out, "bytes", &topics[i], topics[i].bytes);
    write_family(out, "limit_bytes", "The topic's max_backlog_bytes, if it has one.");
    for (uint32_t i = 0; i < metrics->sized_count; i++)
        if (topics[i].options.max_backlog_bytes != 0)
            write_series(out, "limit_bytes", &topics[i], topics[i].options.max_backlog_bytes);
}
