/* Repairs the store of a node that has no other member (storage/repair/repair.h). That needs the store for
 * itself, so the process that finds damage notes it in DIR/damage, and the next one repairs it. */
#include "crash_log.h"
#include "node_internal.h"

#include "base/logger.h"
#include "src/offline/offline_store.h"
#include "src/offline/old_log.h"
#include "storage/db/pages.h"

#include <stdio.h>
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

int node_check_pages(struct node *node, struct error *error)
{
    /* Of each database. This covers the small ones, and the ends at which the large ones grow. */
    enum { QUICK_PAGES = 128 };
    static char note[PATH_MAX + 16];
    snprintf(note, sizeof note, "%s/crashed", node->dir.root);
    bool crashed = access(note, F_OK) == 0;
    if (crashed) {
        LOG_WARN("store", "the last process has crashed; checking all pages of the store");
        index_distrust_directory(node->dir.index);
    }
    /* The list of free pages must be sound in any case, or writes would destroy other records. */
    uint64_t pages = node->has_bad_pages ? 0 : crashed ? PAGES_ALL : QUICK_PAGES;
    int rc = pages_check(node->dir.store, NULL, pages, error);
    if (rc == 0 && crashed)
        (void)unlink(note);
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
