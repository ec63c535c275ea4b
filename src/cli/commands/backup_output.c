#include "backup_output.h"

#include "base/clock.h"
#include "base/json_write.h"
#include "secrets_output.h"
#include "src/cli/term/grid.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { SHOW_MS = 200, MB = 1000 * 1000 };

json_t *state_hash_json(struct state_hash hash)
{
    char text[40];
    snprintf(text, sizeof text, "%016" PRIx64 "%016" PRIx64, hash.high, hash.low);
    return json_string(text);
}

json_t *backup_json(const struct copy_loader *loader)
{
    const struct copy_head *head = copy_loader_head(loader);
    struct copy_progress progress = copy_loader_progress(loader);
    char time[TIME_TEXT_SIZE];
    json_t *result = json_pack(
        "{s:I, s:I, s:s, s:s#, s:I, s:I, s:o}", "bytes", (json_int_t)progress.bytes, "records",
        (json_int_t)progress.records, "created_at", time_text(head->created_ms, time), "version",
        head->version.data, (int)head->version.length, "level", (json_int_t)head->level,
        "applied_index", (json_int_t)head->applied, "state_hash", state_hash_json(head->hash));
    secrets_add_keys(result, copy_loader_keys(loader));
    return result;
}

void object_print(const json_t *object, bool json)
{
    if (!json) {
        details_print(object, NULL);
        return;
    }
    json_dumpf(object, stdout, JSON_INDENT(2));
    putchar('\n');
}

void progress_meter_show(void *context, struct copy_progress progress)
{
    struct progress_meter *meter = context;
    uint64_t now_ms = clock_ms();
    if (meter->began_ms == 0)
        meter->began_ms = now_ms;
    if (now_ms - meter->shown_ms < SHOW_MS || isatty(STDERR_FILENO) == 0)
        return;
    progress_meter_clear(meter);
    meter->shown_ms = now_ms;
    fprintf(stderr, "%" PRIu64, progress.bytes / MB);
    if (progress.about > progress.bytes)
        fprintf(stderr, " of about %" PRIu64, progress.about / MB);
    fprintf(stderr, " MB, %" PRIu64 " MB/s",
            progress.bytes / 1000 / (now_ms - meter->began_ms + 1));
}

void progress_meter_clear(const struct progress_meter *meter)
{
    if (meter->shown_ms != 0)
        fputs("\r\033[K", stderr);
}

void backup_warn(const struct copy_loader *loader)
{
    struct error fault = {0};
    if (copy_loader_check(loader, &fault) != 0)
        fprintf(stderr,
                "postoffice: warning: the backup is not whole: %s\n"
                "  The rest can be restored. Keep your earlier backups.\n",
                fault.text);
    else if (copy_loader_salvage(loader) != NULL)
        fputs("postoffice: warning: the backup was made of a store that had been damaged.\n"
              "  All that is in it can be read. Keep your earlier backups.\n",
              stderr);
}
