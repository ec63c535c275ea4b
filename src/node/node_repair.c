/* Repairs the store of a node that has no other member (storage/repair/repair.h). That needs the store for
 * itself, so the process that finds damage notes it in DIR/damage, and the next one repairs it. */
#include "crash_log.h"
#include "long_start.h"
#include "node_internal.h"

#include "base/logger.h"
#include "src/offline/offline_store.h"
#include "src/offline/old_log.h"
#include "storage/db/pages.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Asks the log, because DIR/members leaves out learners, which may have this state, too. */
static bool is_only_member(const struct node *node)
{
    struct old_log old;
    struct error fault = {0};
    uint64_t applied_index = 0;
    if (node_has_others(node))
        return false;
    (void)offline_store_applied_index(node->dir.store, &applied_index, NULL);
    bool only = old_log_open(&node->dir, 0, applied_index, &old, &fault) == 0 &&
                old_log_count_members(&old) == 1;
    old_log_close(&old);
    return only;
}

void node_repair(struct node *node)
{
    struct address_file found;
    struct repair_report report = {0};
    struct error error = {0};
    if (node->lost || !(address_file_read(&node->dir, ADDRESS_FILE_DAMAGE, &found) ||
                        address_file_read(&node->dir, ADDRESS_FILE_UNAPPLIED, &found)))
        return;
    node->repair = REPAIR_IMPOSSIBLE;
    if (!is_only_member(node))
        return;
    LOG_WARN("store", "the store is being repaired", FIELD_TEXT("reason", found.reason));
    long_start_begin(node_http_options(node));
    if (offline_store_repair(&node->dir, &report, &error) != 0) {
        node->has_bad_pages = error.code == ERR_NO_SPACE && report.page_faults > 0;
        LOG_ERROR(
            "store",
            error.code == ERR_CORRUPT ? "the store cannot be repaired: restore a backup"
            : error.code == ERR_NO_SPACE
                ? "the repair needs free space for a copy of the store; the next start tries again"
                : "the repair has failed and changed nothing; the next start tries again",
            FIELD_TEXT("error", error.text));
        return;
    }
    index_distrust_directory(node->dir.index);
    LOG_WARN("store", "the store was repaired: check the disk",
             FIELD_U64("corrected", report.corrected), FIELD_U64("deleted", report.deleted));
    node->repair = REPAIR_DONE;
    node->lost_records = report.deleted;
    (void)address_file_take(&node->dir, ADDRESS_FILE_DAMAGE, &found);
    /* Otherwise the entry would fail again, and the process restart for ever. */
    if (repair_found_damage(&report))
        (void)address_file_take(&node->dir, ADDRESS_FILE_UNAPPLIED, &found);
}

/* A bad page crashes the process again, at the latest in the scrubber's next daily pass. A crash
 * that does not come again is not worth reading the whole store. */
static bool has_crashed_again(const char *note, const char *earlier_note)
{
    enum { AGAIN_SECONDS = 2 * 24 * 60 * 60 };
    struct stat last;
    struct stat earlier;
    if (stat(note, &last) != 0)
        return false;
    if (stat(earlier_note, &earlier) == 0 && last.st_mtime - earlier.st_mtime < AGAIN_SECONDS)
        return true;
    LOG_WARN("node", "the last process has crashed");
    (void)rename(note, earlier_note);
    return false;
}

/* Checksums do not cover LMDB's own structures, and damage there can crash the node. So each start
 * checks some pages, and a start after a second crash checks all. SIGKILL is no crash. */
int node_check_pages(struct node *node, struct error *error)
{
    /* Of each database. This covers the small ones, and the ends at which the large ones grow. */
    enum { QUICK_PAGES = 128 };
    static char note[PATH_MAX + 16];
    char earlier_note[PATH_MAX + 16];
    snprintf(note, sizeof note, "%s/crashed", node->dir.root);
    snprintf(earlier_note, sizeof earlier_note, "%s/crashed-before", node->dir.root);
    bool again = has_crashed_again(note, earlier_note);
    uint64_t pages = QUICK_PAGES;
    if (node->has_bad_pages) {
        /* The list of free pages must still be sound, or writes would destroy other records. */
        pages = 0;
    } else if (again && node->repair != REPAIR_DONE) {
        LOG_WARN("store", "the process has crashed twice; checking all pages of the store");
        long_start_begin(node_http_options(node));
        index_distrust_directory(node->dir.index);
        pages = PAGES_ALL;
    }
    int rc = pages_check(node->dir.store, NULL, pages, error);
    if (rc == 0 && again) {
        (void)unlink(earlier_note);
        (void)unlink(note);
    }
    crash_log_set_note(note);
    return rc;
}

bool node_repair_unopened(struct node *node, const struct error *reason)
{
    return reason->code == ERR_CORRUPT && node->repair == REPAIR_UNTRIED && !node->lost &&
           is_only_member(node) && node_note_damage(node, reason->text);
}

void node_repair_soon(struct node *node)
{
    struct cluster_member members[2];
    if (node->repair == REPAIR_IMPOSSIBLE || !store_damage_is_urgent(node->store) ||
        cluster_members(node->cluster, members, 2) != 1)
        return;
    if (node_note_damage(node, node->damage))
        node_restart(node);
    else
        node->repair = REPAIR_IMPOSSIBLE;
}
