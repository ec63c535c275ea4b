#include "src/join/snapshot_fetch.h"

#include "base/memory.h"
#include "base/thread.h"
#include "raft/cluster/cluster_dir.h"
#include "src/datadir/install.h"
#include "storage/copy/copy.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

enum {
    READ_BYTES = 1024 * 1024,
    REDIRECTS_MAX = 3,
    SPACE_PERCENT = 120, /* Size of the loaded store, relative to its records. */
};

/* ---- Loading ---- */

int snapshot_check_space(const char *root, uint64_t about, struct error *error)
{
    struct statvfs disk;
    if (statvfs(root, &disk) != 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize > about / 100 * SPACE_PERCENT)
        return 0;
    return error_set(error, ERR_NO_SPACE,
                     "the disk has too little space for a second state of about %llu MiB beside "
                     "what is in %.100s; check whether set-aside can be deleted there",
                     (unsigned long long)(about >> 20), root);
}

static int read_stream(struct snapshot_fetch *fetch, struct copy_loader *loader,
                       struct error *error)
{
    uint8_t *bytes = memory_new(READ_BYTES);
    int rc = 0;
    while (rc == 0 && !copy_loader_ended(loader)) {
        size_t length = 0;
        if (!fetch->stopping)
            rc = wire_read_some(&fetch->wire, bytes, READ_BYTES, &length, error);
        if (rc == 0 && length == 0)
            rc = error_set(error, ERR_UNAVAILABLE, "the other node has aborted the snapshot");
        if (rc == 0)
            rc = copy_loader_take(loader, slice_of(bytes, length), error);
        const struct copy_head *head = copy_loader_head(loader);
        if (rc == 0 && head != NULL && fetch->meter.about == 0) {
            fetch->meter.about = head->bytes > 0 ? head->bytes : 1;
            rc = snapshot_check_space(fetch->dir->root, head->bytes, error);
        }
        fetch->meter.bytes += length;
    }
    free(bytes);
    return rc;
}

static int load(struct snapshot_fetch *fetch, struct error *error)
{
    struct install_paths paths;
    struct copy_loader *loader = NULL;
    /* Not earlier: asking has time limits, which it would miss on a busy machine. */
    thread_give_way("snapshot fetch", THREAD_NICE);
    fetch->meter.began_ms = clock_ms();
    int rc = install_begin(fetch->dir, &paths, error);
    if (rc == 0)
        rc = copy_loader_new(paths.store, fetch->map_bytes, &loader, error);
    if (rc == 0)
        rc = read_stream(fetch, loader, error);
    if (rc == 0)
        rc = copy_loader_finish(loader, error);
    if (rc == 0) {
        const struct copy_head *head = copy_loader_head(loader);
        rc = snapshot_meta_decode(head->origin, head->applied, &fetch->log_id, &fetch->base);
        if (rc != 0)
            error_set(error, rc, "the snapshot does not say where the log continues");
    }
    copy_loader_free(loader);
    return rc;
}

/* ---- Asking ---- */

/* Asks at one address and follows its redirects. */
static int ask(struct snapshot_fetch *fetch, const char *address, struct join_answer *answer,
               struct error *error)
{
    int rc = 0;
    answer->verdict = JOIN_REDIRECT;
    for (int i = 0;
         i < REDIRECTS_MAX && rc == 0 && !fetch->stopping && answer->verdict == JOIN_REDIRECT;
         i++) {
        char next[MEMBER_ADDRESS_SIZE];
        snprintf(next, sizeof next, "%s", i == 0 ? address : answer->text);
        rc = join_ask(&fetch->client, next, &fetch->request, &fetch->wire, answer, error);
        /* It may have been elected since it began to ask. */
        if (rc == 0 && answer->verdict == JOIN_REDIRECT &&
            (strcmp(answer->text, fetch->listed) == 0 ||
             strcmp(answer->text, fetch->request.address) == 0))
            *answer = (struct join_answer){.verdict = JOIN_RETRY,
                                           .text = "the others take this node for their leader"};
    }
    return rc;
}

/* Keeps the most useful JOIN_RETRY. A node without a log knows nothing of the cluster. */
static void keep_best(char best[JOIN_TEXT_SIZE], const char *text, const char *address)
{
    if (strncmp(best, JOIN_TEXT_MAJORITY_LOST, strlen(JOIN_TEXT_MAJORITY_LOST)) == 0)
        return;
    if (strcmp(text, JOIN_TEXT_NO_LOG) != 0)
        snprintf(best, JOIN_TEXT_SIZE, "%s", text);
    else if (best[0] == '\0')
        snprintf(best, JOIN_TEXT_SIZE,
                 "no member with a leader answers, and the node at %.150s has no data", address);
}

/* Returns whether a member has decided. If not, `best` or else `error` says why. */
static bool ask_all(struct snapshot_fetch *fetch, char best[JOIN_TEXT_SIZE], struct error *error)
{
    struct join_answer *answer = &fetch->answer;
    for (unsigned i = 0; i < fetch->members.count && !fetch->stopping; i++) {
        const char *address = fetch->members.addresses[i];
        if (ask(fetch, address, answer, error) != 0)
            continue;
        if (answer->verdict == JOIN_SNAPSHOT) {
            best[0] = '\0';
            return load(fetch, error) == 0;
        }
        if (answer->verdict == JOIN_RETRY)
            keep_best(best, answer->text, address);
        else if (answer->verdict == JOIN_REDIRECT)
            error_set(error, ERR_UNAVAILABLE, "the members disagree about the leader");
        else
            return true;
    }
    return false;
}

static void *run(void *argument)
{
    struct snapshot_fetch *fetch = argument;
    struct error error = {.code = ERR_UNAVAILABLE, .text = "no other member is known"};
    char best[JOIN_TEXT_SIZE] = "";
    if (fetch->join.url != NULL)
        (void)join_url_ask(&fetch->join, fetch->token, &fetch->members, &error);
    if (!ask_all(fetch, best, &error)) {
        fetch->answer.verdict = JOIN_RETRY;
        snprintf(fetch->answer.text, JOIN_TEXT_SIZE, "%.*s", JOIN_TEXT_SIZE - 1,
                 best[0] != '\0' ? best : error.text);
    }
    uv_async_send(fetch->ended);
    return NULL;
}

/* ---- The loop's side ---- */

bool snapshot_fetch_start(struct snapshot_fetch *fetch)
{
    if (pthread_create(&fetch->thread, NULL, run, fetch) == 0)
        return true;
    secure_unload(fetch->client.credentials);
    return false;
}

/* A thread that begins to load after the check sees the flag before it reads. */
void snapshot_fetch_interrupt(struct snapshot_fetch *fetch)
{
    fetch->stopping = true;
    if (fetch->meter.began_ms != 0)
        wire_interrupt(&fetch->wire);
}

void snapshot_fetch_join(struct snapshot_fetch *fetch)
{
    pthread_join(fetch->thread, NULL);
    wire_close(&fetch->wire);
    secure_unload(fetch->client.credentials);
}
