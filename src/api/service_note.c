/* Tells the audit log what has happened outside the replicated log: transfers, backups, and changes
 * of the members (storage/model/member_set.h).
 *
 * The node that knows of a transfer or a backup need not lead. So it keeps a *note*, which is a
 * signed command, and offers it to whichever node leads. It offers a note again only if that has
 * certainly not been recorded, so none is recorded twice. */
#include "service_internal.h"

#include "base/clock.h"
#include "base/memory.h"
#include "storage/model/feature_level.h"

#include <stdlib.h>

enum {
    OFFER_EVERY_MS = 20,
    TRANSFER_WAIT_MS = 5000,
    BACKUP_WAIT_MS = 3600 * 1000,
};

struct audit_note {
    LIST_ENTRY(audit_note) link;
    struct service *service;
    struct encoder command;
    bool is_offered;
    uint64_t due_ms;
    uint64_t deadline_ms;
    void (*done)(void *context); /* NULL: nobody waits. */
    void *context;
};

/* ---- The leader's side ---- */

int service_take_note(struct service *service, struct slice note, proposal_done done, void *context)
{
    struct proposer *proposer = service->parts.proposer;
    struct command command;
    struct command_transfer nodes;
    if (command_next(&note, &command) != 0 || command.author.who.length == 0 ||
        (command.type != COMMAND_TRANSFER && command.type != COMMAND_BACKUP) ||
        command_transfer_decode(command.body, &nodes) != 0)
        return ERR_INVALID;
    /* A write could meet the damage, and end a node whose last backup is being taken. */
    if (service_change_check(service) != 0 || service->parts.damage[0] != '\0')
        return ERR_UNAVAILABLE;
    /* Only the leader's clock may set the log's. */
    command_transfer_encode(proposer_begin(proposer), command.type, clock_wall_ms(), &nodes);
    proposer_sign(proposer, &command.author);
    proposer_end(proposer, done, context, 0);
    return 0;
}

/* ---- Notes ---- */

static void note_free(struct audit_note *note)
{
    LIST_REMOVE(note, link);
    note->service->note_count--;
    if (note->done != NULL)
        note->done(note->context);
    encoder_close(&note->command);
    free(note);
}

static struct audit_note *note_new(struct service *service, enum command_type type, uint32_t to,
                                   const struct author *author, uint64_t wait_ms)
{
    struct audit_note *note = memory_new(sizeof *note);
    *note = (struct audit_note){.service = service, .deadline_ms = clock_ms() + wait_ms};
    command_transfer_encode(&note->command, type, 0,
                            &(struct command_transfer){.from = service->parts.node_id, .to = to});
    command_sign(&note->command, 0, author);
    LIST_INSERT_HEAD(&service->notes, note, link);
    service->note_count++;
    return note;
}

static void end_offer(struct audit_note *note, bool is_refused)
{
    note->is_offered = false;
    if (!is_refused)
        note_free(note);
}

static void on_proposed(void *context, uint64_t, int code, uint64_t, const struct command_result *)
{
    end_offer(context, code == ERR_UNAVAILABLE);
}

static void on_answered(void *context, int rc, const struct cluster_answer *answer)
{
    end_offer(context, rc == 0 && answer->body.length > 0);
}

static void offer(struct audit_note *note)
{
    struct service *service = note->service;
    struct slice command = encoder_slice(&note->command);
    note->due_ms = clock_ms() + OFFER_EVERY_MS;
    note->is_offered = service_take_note(service, command, on_proposed, note) == 0 ||
                       gateway_send_note(service->parts.gateway, command, on_answered, note) == 0;
}

void service_send_notes(struct service *service)
{
    struct audit_note *note, *next;
    LIST_FOREACH_SAFE(note, &service->notes, link, next)
    {
        if (note->is_offered)
            continue;
        if (clock_ms() >= note->deadline_ms)
            note_free(note);
        else if (clock_ms() >= note->due_ms)
            offer(note);
    }
}

void service_notes_free(struct service *service)
{
    struct audit_note *note, *next;
    LIST_FOREACH_SAFE(note, &service->notes, link, next)
    {
        note_free(note);
    }
}

void service_note_transfer(struct service *service, const struct author *author, uint32_t to,
                           void (*done)(void *context), void *context)
{
    struct audit_note *note = note_new(service, COMMAND_TRANSFER, to, author, TRANSFER_WAIT_MS);
    note->done = done;
    note->context = context;
}

void service_note_backup(struct service *service)
{
    if (service->note_count < BOUND_AUDIT_NOTES)
        note_new(service, COMMAND_BACKUP, 0, &service->author, BACKUP_WAIT_MS);
}

/* ---- Members ---- */

bool service_report_members(struct service *service, uint32_t asked_id, const struct author *author,
                            proposal_done done, void *context)
{
    struct proposer *proposer = service->parts.proposer;
    if (service_change_check(service) != 0)
        return false;
    uint64_t index = cluster_committed_configuration(service->parts.cluster);
    if (index == 0 || index == service->members_reported)
        return false;
    struct cluster_member members[BOUND_MEMBERS];
    struct command_members report = {.asked_id = asked_id};
    report.members.count = cluster_members(service->parts.cluster, members, BOUND_MEMBERS);
    for (uint32_t i = 0; i < report.members.count; i++)
        report.members.ids[i] = members[i].node_id;
    command_members_encode(proposer_begin(proposer), clock_wall_ms(), &report);
    if (author != NULL)
        proposer_sign(proposer, author);
    proposer_end(proposer, done, context, 0);
    service->members_reported = index;
    return true;
}

void service_watch_members(struct service *service)
{
    if (service->members_changing == 0)
        (void)service_report_members(service, 0, NULL, NULL, NULL);
}

void service_lead(struct service *service)
{
    service->members_reported = 0;
    service_watch_members(service);
}
