#include "src/rebuild/visit.h"

#include "base/clock.h"
#include "base/logger.h"
#include "base/memory.h"
#include "base/thread.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

enum {
    READ_BYTES = 1024 * 1024,
    REDIRECTS_MAX = 3,
    /* What the loaded store takes more than its records. */
    SPACE_PERCENT = 120,
};

/* ---- Loading ---- */

/* Says that there is too little space before the disk is full. */
static int check_space(const struct visit_thread *visit, uint64_t about,
                       struct error *error)
{
    const char *root = visit->options.dir->root;
    struct statvfs disk;
    if (statvfs(root, &disk) != 0)
        return 0;
    uint64_t there = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (there / 100 * 100 > about / 100 * SPACE_PERCENT)
        return 0;
    return error_set(
        error, ERR_NO_SPACE,
        "the disk has not enough space for a second state of about %llu MiB "
        "beside what is in %.100s; see there whether set-aside can be deleted",
        (unsigned long long)(about >> 20), root);
}

static int note_head(struct visit_thread *visit, struct copy_loader *loader,
                     struct error *error)
{
    const struct copy_head *head = copy_loader_head(loader);
    if (head == NULL || atomic_load(&visit->about) != 0)
        return 0;
    atomic_store(&visit->about, head->bytes > 0 ? head->bytes : 1);
    return check_space(visit, head->bytes, error);
}

static int take_stream(struct visit_thread *visit, struct wire *wire,
                       struct copy_loader *loader, struct error *error)
{
    uint8_t *bytes = memory_new(READ_BYTES);
    int rc = 0;
    while (rc == 0 && !copy_loader_ended(loader)) {
        size_t length = 0;
        rc = wire_read_some(wire, bytes, READ_BYTES, &length, error);
        if (rc == 0 && length == 0)
            rc = error_set(error, ERR_UNAVAILABLE,
                           "the other node broke the copy off");
        if (rc == 0)
            rc = copy_loader_take(loader, slice_of(bytes, length), error);
        if (rc == 0)
            rc = note_head(visit, loader, error);
        atomic_fetch_add(&visit->bytes, length);
    }
    free(bytes);
    return rc;
}

static int load(struct visit_thread *visit, struct wire *wire,
                struct error *error)
{
    struct install_paths paths;
    struct copy_loader *loader = NULL;
    visit->began_ms = clock_ms();
    int rc = install_begin(visit->options.dir, &paths, error);
    if (rc == 0)
        rc = copy_loader_new(paths.store, visit->options.map_bytes, &loader,
                             error);
    if (rc == 0)
        rc = take_stream(visit, wire, loader, error);
    if (rc == 0)
        rc = copy_loader_finish(loader, error);
    if (rc == 0) {
        const struct copy_head *head = copy_loader_head(loader);
        encoder_bytes(&visit->origin, head->origin);
        visit->applied = head->applied;
    }
    copy_loader_free(loader);
    return rc;
}

/* ---- Asking ---- */

static void show_wire(struct visit_thread *visit, const struct wire *wire)
{
    pthread_mutex_lock(&visit->mutex);
    visit->wire = wire;
    pthread_mutex_unlock(&visit->mutex);
}

/* Whether the answer ends the visit. */
static bool decides(const struct door_answer *answer)
{
    return answer->verdict == DOOR_MEMBER || answer->verdict == DOOR_REMOVED ||
           answer->verdict == DOOR_REFUSED;
}

/* Asks at one address, and where that leads to. Returns whether that decides; the
 * results say what. */
static bool ask_at(struct visit_thread *visit, const char *address)
{
    struct door_visitor visitor = visit->options.visitor;
    char next[DOOR_TEXT];
    snprintf(next, sizeof next, "%s", address);
    for (int i = 0; i < REDIRECTS_MAX && !atomic_load(&visit->stopping); i++) {
        struct wire wire = {0};
        visitor.address = next;
        visit->rc = door_visit(&visitor, &visit->options.request, &wire,
                               &visit->answer, &visit->error);
        if (visit->rc != 0)
            return false;
        if (visit->answer.verdict == DOOR_STATE) {
            show_wire(visit, &wire);
            visit->rc = load(visit, &wire, &visit->error);
            show_wire(visit, NULL);
            wire_close(&wire);
            return true;
        }
        if (visit->answer.verdict != DOOR_ELSEWHERE)
            return decides(&visit->answer);
        snprintf(next, sizeof next, "%s", visit->answer.text);
    }
    return false;
}

/* Keeps the answer that tells most. A node without a log speaks of itself, not of the cluster. */
static void keep_best(struct door_answer *best,
                      const struct door_answer *answer, const char *address)
{
    if (answer->verdict != DOOR_LATER ||
        strncmp(best->text, DOOR_MAJORITY_LOST, strlen(DOOR_MAJORITY_LOST)) ==
            0)
        return;
    if (strcmp(answer->text, DOOR_NOT_BEGUN) != 0) {
        *best = *answer;
    } else if (best->verdict == 0) {
        best->verdict = DOOR_LATER;
        snprintf(best->text, sizeof best->text,
                 "no member with a leader answers, and the node at %.150s has "
                 "no data",
                 address);
    }
}

static void *run(void *argument)
{
    struct visit_thread *visit = argument;
    struct visit_options *options = &visit->options;
    bool decided = false;
    thread_give_way("state taker");
    error_set(&visit->error, ERR_UNAVAILABLE, "no other member is known");
    visit->rc = ERR_UNAVAILABLE;
    if (options->join.url != NULL)
        (void)join_url_ask(&options->join, options->pass, &options->known,
                           &visit->error);
    struct door_answer best = {0};
    for (unsigned i = 0;
         i < options->known.count && !decided && !atomic_load(&visit->stopping);
         i++) {
        decided = ask_at(visit, options->known.addresses[i]);
        if (!decided && visit->rc == 0)
            keep_best(&best, &visit->answer, options->known.addresses[i]);
    }
    if (!decided && best.verdict != 0) {
        visit->rc = 0;
        visit->answer = best;
    }
    options->ended(options->context);
    return NULL;
}

/* ---- The thread ---- */

int visit_start(struct visit_thread *visit, const struct visit_options *options)
{
    *visit = (struct visit_thread){.options = *options,
                                   .mutex = PTHREAD_MUTEX_INITIALIZER};
    if (pthread_create(&visit->thread, NULL, run, visit) == 0)
        return 0;
    visit_clear(visit);
    return ERR_NO_MEMORY;
}

void visit_interrupt(struct visit_thread *visit)
{
    atomic_store(&visit->stopping, true);
    pthread_mutex_lock(&visit->mutex);
    if (visit->wire != NULL)
        wire_interrupt(visit->wire);
    pthread_mutex_unlock(&visit->mutex);
}

void visit_join(struct visit_thread *visit)
{
    pthread_join(visit->thread, NULL);
}

void visit_clear(struct visit_thread *visit)
{
    encoder_close(&visit->origin);
    secure_unload(visit->options.visitor.credentials);
    visit->options.visitor.credentials = NULL;
    visit->applied = 0;
}
