/* writer.c - how long an entry takes through the store's writer while commits run,
 * at a steady 40,000 messages a second.
 *
 *     gcc -O2 -I. -D_GNU_SOURCE scripts/bench-tools/writer.c \
 *         build/libstorage.a build/libmodel.a build/libbase.a \
 *         -llmdb -lxxhash -ljansson -lpthread -lm -o /tmp/bench-writer
 *     /tmp/bench-writer DIRECTORY [ENTRIES]
 *
 * DIRECTORY must exist and be empty. */
#include "storage/writer.h"
#include "base/clock.h"
#include "storage/model/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { PER_ENTRY = 100, PAYLOAD_BYTES = 1024, INTERVAL_US = 2500 };

struct item {
    struct writer_item item;
    struct encoder entry;
    uint64_t pushed_us;
};

struct bench {
    struct writer *writer;
    uint32_t *took_us;
    uint32_t count;
};

static void take_done(void *context)
{
    struct bench *bench = context;
    struct queue_items done = STAILQ_HEAD_INITIALIZER(done);
    struct queue_item *next;
    uint64_t now_us = clock_us();
    if (bench->writer == NULL)
        return;
    writer_take_done(bench->writer, &done);
    while ((next = queue_items_pop(&done)) != NULL) {
        struct item *item =
            container_of(container_of(next, struct writer_item, link), struct item, item);
        bench->took_us[bench->count++] = (uint32_t)(now_us - item->pushed_us);
        arena_close(&item->item.arena);
        encoder_close(&item->entry);
        free(item);
    }
}

static void encode_entry(struct encoder *out, uint64_t index)
{
    static const uint8_t payload[PAYLOAD_BYTES];
    const struct topic_options topic = {.name = slice_text("t"), .origin_host = slice_text("h")};
    if (index == 1)
        command_topic_create_encode(out, 1000, &topic);
    for (int i = 0; index > 1 && i < PER_ENTRY; i++) {
        const struct message message = {.topic_id = 1,
                                        .payload = slice_of(payload, sizeof payload)};
        size_t begun = command_messages_begin(out, 1000 + index, 1);
        message_encode(out, &message);
        command_end(out, begun);
    }
}

static void push(struct bench *bench, uint64_t index, uint64_t at_us)
{
    const struct timespec nap = {.tv_nsec = 100000};
    struct item *item = memory_new_zeroed(1, sizeof *item);
    encode_entry(&item->entry, index);
    item->item.index = index;
    item->item.entry = encoder_slice(&item->entry);
    while (clock_us() < at_us)
        nanosleep(&nap, NULL);
    item->pushed_us = clock_us();
    writer_push(bench->writer, &item->item, true);
}

static int by_size(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a;
    uint32_t right = *(const uint32_t *)b;
    return left < right ? -1 : left > right;
}

int main(int argc, char **argv)
{
    const struct store_options options = {.map_bytes = UINT64_C(16) << 30};
    uint32_t entries = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : 2000;
    struct bench bench = {.took_us = memory_new_zeroed(entries + 1, sizeof(uint32_t))};
    struct error error = {0};
    struct store *store;
    if (argc < 2 || store_open(argv[1], &options, &store, &error) != 0) {
        fprintf(stderr, "usage: bench-writer DIRECTORY [ENTRIES] %s\n", error.text);
        return 2;
    }
    bench.writer = writer_start(store, argv[1], take_done, &bench);
    uint64_t began_us = clock_us();
    for (uint32_t i = 1; i <= entries; i++)
        push(&bench, i, began_us + (uint64_t)i * INTERVAL_US);
    writer_stop(bench.writer);
    take_done(&bench);
    qsort(bench.took_us, bench.count, sizeof *bench.took_us, by_size);
    struct writer_statistics statistics = writer_statistics(bench.writer);
    printf("p50 %.2f ms, p99 %.2f ms, longest %.2f ms; %llu commits, %.1f ms each\n",
           bench.took_us[bench.count / 2] / 1e3, bench.took_us[bench.count * 99 / 100] / 1e3,
           bench.took_us[bench.count - 1] / 1e3, (unsigned long long)statistics.commits,
           (double)statistics.commit_us / 1e3 / (double)statistics.commits);
    writer_free(bench.writer);
    store_close(store);
    free(bench.took_us);
    return 0;
}
