#include "raft/log/log_recovery.h"

#include "base/bounds.h"
#include "base/logger.h"
#include "base/memory.h"
#include "raft/log/log_files.h"
#include "raft/log/segment_file.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* --- The walk ----------------------------------------------------------- */

struct walk {
    struct log_recovery *recovery;
    const struct log_options *options;
    struct log_numbers segments;
    struct log_numbers spares;
    uint64_t number; /* Of the current segment. */
    char name[SEGMENT_NAME_SIZE];
    struct segment_content content;
    struct segment_cursor cursor;
    /* CHANGEs still in the log, oldest first. */
    struct entry *changes;
    size_t changes_count;
    size_t changes_capacity;
    uint64_t torn_segment; /* Where a torn write was found; 0: none. */
    uint64_t torn_offset;
    bool skipping;     /* The segment's base is obsolete: skip to the next segment. */
    bool strict;       /* All damage is an error. */
    size_t damaged;    /* Damaged records that were repaired or skipped. */
    struct error lost; /* Why all that was read so far is unusable; code 0: it is usable. */
};

static const char torn_earlier[] = "a segment before this one ends in a damaged record";

static int corrupt(const struct walk *walk, struct error *error, const char *reason)
{
    return error_set(error, ERR_CORRUPT,
                     "%s at offset %" PRIu64 ", after entry %" PRIu64 ": %s; rebuild this node",
                     walk->name, walk->cursor.offset, positions_last(&walk->recovery->positions),
                     reason);
}

static void drop_changes(struct walk *walk, uint64_t index)
{
    while (walk->changes_count > 0 && walk->changes[walk->changes_count - 1].index >= index)
        entry_unref(&walk->changes[--walk->changes_count]);
}

static int keep_change(struct walk *walk, const struct record *record, struct slice payload)
{
    walk->changes = memory_grow(walk->changes, &walk->changes_capacity, walk->changes_count,
                                sizeof *walk->changes);
    struct buffer *copy = entry_copy(payload);
    if (copy == NULL)
        return ERR_NO_MEMORY;
    walk->changes[walk->changes_count++] = (struct entry){
        .index = record->index,
        .term = record->term,
        .checksum = record->payload_checksum,
        .type = ENTRY_CHANGE,
        .payload = buffer_slice(copy),
        .buffer = copy,
    };
    return 0;
}

/* Restarts the walk: the log begins with this segment or a later one. */
static void begin_at(struct walk *walk, uint64_t number)
{
    positions_close(&walk->recovery->positions);
    drop_changes(walk, 0);
    walk->recovery->obsolete_segment = number - 1;
    walk->torn_segment = 0;
    walk->lost = (struct error){0};
}

/* Returns why a segment with this base does not continue the log, or NULL. This detects entries
 * that were lost from the end of the previous segment. */
static const char *find_mismatch(const struct walk *walk, const struct record *record)
{
    const struct positions *positions = &walk->recovery->positions;
    if (positions->segments_count == 0)
        return NULL;
    if (positions_term(positions, record->index) != record->term)
        return "the segment continues another log than the one before it holds: entries are "
               "missing";
    if (record->index < positions->base_index)
        return "the segment begins before the log";
    if (walk->torn_segment != 0)
        return torn_earlier;
    return NULL;
}

/* The log is not needed up to the store's applied index, so it may begin at any earlier segment,
 * also after damage. */
static bool begins_here(const struct walk *walk, const struct record *record, const char *mismatch)
{
    return !walk->strict && record->index <= walk->options->applied_index &&
           (mismatch != NULL || walk->lost.code != 0);
}

/* Drops the oldest segments while the log has too many entries, since each takes memory. */
static void shorten(struct walk *walk)
{
    struct positions *positions = &walk->recovery->positions;
    uint64_t applied = walk->options->applied_index;
    size_t most = walk->options->entries_max;
    if (most == 0 || positions->count <= most)
        return;
    uint64_t unneeded = positions_last(positions) - most;
    const struct position_segment *first =
        positions_plan(positions, unneeded < applied ? unneeded : applied, true);
    if (first == NULL)
        return;
    walk->recovery->obsolete_segment = first->number - 1;
    positions_drop(positions, first->number);
    size_t gone = 0;
    while (gone < walk->changes_count && walk->changes[gone].index <= positions->base_index)
        entry_unref(&walk->changes[gone++]);
    walk->changes_count -= gone;
    if (gone > 0)
        memmove(walk->changes, walk->changes + gone, walk->changes_count * sizeof *walk->changes);
}

static int walk_base(struct walk *walk, const struct record *record, struct slice payload,
                     struct error *error)
{
    struct log_base base;
    if (record->type != RECORD_BASE)
        return corrupt(walk, error, "the segment does not begin with its base");
    const char *mismatch = find_mismatch(walk, record);
    if (begins_here(walk, record, mismatch))
        begin_at(walk, walk->number);
    else if (mismatch != NULL)
        return corrupt(walk, error, mismatch);
    else if (walk->lost.code != 0 && walk->recovery->positions.segments_count == 0)
        return error_set(error, walk->lost.code, "%s", walk->lost.text);
    int rc = base_decode(record, payload, &base);
    if (rc == ERR_CORRUPT)
        return corrupt(walk, error, "the segment's base is malformed");
    if (rc != 0)
        return error_set(error, rc, "no memory to read %s", walk->name);
    walk->lost = (struct error){0};
    positions_add_segment(&walk->recovery->positions, walk->number, base);
    drop_changes(walk, base.index + 1);
    shorten(walk);
    return 0;
}

static int walk_entry(struct walk *walk, const struct record *record, struct slice payload,
                      uint64_t offset, struct error *error)
{
    struct positions *positions = &walk->recovery->positions;
    uint64_t last = positions_last(positions);
    if (record->index > last + 1)
        return corrupt(walk, error, "an entry is out of order");
    /* This record truncates the first segment's base, so the log must begin in a later segment: a
     * crash came while old segments were being retired. */
    if (record->index <= positions->base_index) {
        begin_at(walk, walk->number + 1);
        walk->skipping = true;
        return 0;
    }
    if (record->term < positions_term(positions, record->index - 1))
        return corrupt(walk, error, "terms run backwards");
    struct position position = {
        .segment = walk->number,
        .term = record->term,
        .offset = (uint32_t)offset,
        .length = record->length,
        .type = (enum entry_type)record->type,
    };
    positions_put(positions, record->index, &position);
    drop_changes(walk, record->index);
    if (record->type == RECORD_CHANGE && keep_change(walk, record, payload))
        return error_set(error, ERR_NO_MEMORY, "no memory to read %s", walk->name);
    return 0;
}

static int walk_record(struct walk *walk, const struct record *record, struct slice payload,
                       uint64_t offset, struct error *error)
{
    if (walk->skipping)
        return 0;
    if (offset == SEGMENT_BLOCK)
        return walk_base(walk, record, payload, error);
    switch (record->type) {
    case RECORD_COMMAND:
    case RECORD_BARRIER:
    case RECORD_CHANGE:
        return walk_entry(walk, record, payload, offset, error);
    case RECORD_MARK:
        return 0;
    case RECORD_BASE:
        return corrupt(walk, error, "a base in the middle of a segment");
    }
    return error_set(error, ERR_VERSION,
                     "%s at offset %" PRIu64 ": a record of a kind that this program does not know",
                     walk->name, offset);
}

/* Repairs a single wrong byte, also in the file, which will be read again. */
static bool repair(struct walk *walk)
{
    const struct segment_cursor *cursor = &walk->cursor;
    uint64_t length = cursor->bytes - cursor->offset;
    if (length > RECORD_HEADER + SEGMENT_REPAIR_BYTES)
        length = RECORD_HEADER + SEGMENT_REPAIR_BYTES;
    return segment_repair(cursor, walk->content.bytes) &&
           segment_file_repair(walk->options->directory, walk->number,
                               slice_of(walk->content.bytes + cursor->offset, length),
                               cursor->offset, NULL) == 0;
}

/* Handles a record that was once durable and is damaged. Returns whether the walk can continue: the
 * record is repaired, or only its payload is lost and the store has that. */
static bool tolerate_damage(struct walk *walk, struct slice bytes, struct error *error)
{
    struct record record;
    struct segment_cursor behind = walk->cursor;
    uint64_t offset = behind.offset;
    if (walk->strict)
        return false;
    if (repair(walk)) {
        walk->damaged++;
        return true;
    }
    if (!segment_skip(&behind, bytes, &record) || record.type != RECORD_COMMAND ||
        record.index > walk->options->applied_index ||
        walk_record(walk, &record, slice_of(NULL, 0), offset, error) != 0)
        return false;
    walk->cursor = behind;
    walk->damaged++;
    return true;
}

static int walk_segment(struct walk *walk, struct error *error)
{
    const struct segment_content *content = &walk->content;
    struct slice bytes = slice_of(content->bytes, content->header.bytes);
    walk->cursor = segment_begin(&content->header);
    walk->cursor.written = content->written;
    walk->skipping = false;
    for (;;) {
        struct record record;
        struct slice payload;
        uint64_t offset = walk->cursor.offset;
        enum segment_verdict verdict = segment_next(&walk->cursor, bytes, &record, &payload);
        if (verdict == SEGMENT_DAMAGED && tolerate_damage(walk, bytes, error))
            continue;
        if (verdict == SEGMENT_DAMAGED)
            return corrupt(walk, error,
                           "this record is damaged, since later ones were written: flipped bits or "
                           "lost writes");
        /* A segment is synced before anything goes to the next one. */
        if (verdict == SEGMENT_TORN && walk->torn_segment != 0)
            return corrupt(walk, error, torn_earlier);
        if (verdict == SEGMENT_TORN) {
            walk->torn_segment = walk->number;
            walk->torn_offset = offset;
        }
        if (verdict != SEGMENT_RECORD)
            return 0;
        int rc = walk_record(walk, &record, payload, offset, error);
        if (rc != 0)
            return rc;
    }
}

/* --- The result --------------------------------------------------------- */

/* Lists all entries for the core. */
static void collect(struct walk *walk)
{
    struct log_recovery *recovery = walk->recovery;
    struct positions *positions = &recovery->positions;
    struct log_found *found = &recovery->found;
    assert(positions->segments != NULL);
    found->base = positions->segments[0].base;
    if (found->base.configuration != NULL)
        buffer_ref(found->base.configuration);
    found->count = positions->count;
    found->entries = memory_new_zeroed(found->count, sizeof *found->entries);
    found->torn = walk->torn_segment != 0;
    size_t change = 0;
    for (size_t i = 0; i < found->count; i++) {
        uint64_t index = positions->base_index + 1 + i;
        const struct position *position = positions_find(positions, index);
        if (position->type == ENTRY_CHANGE) {
            assert(walk->changes[change].index == index);
            found->entries[i] = walk->changes[change++];
        } else {
            found->entries[i] =
                (struct entry){.index = index, .term = position->term, .type = position->type};
        }
    }
    assert(change == walk->changes_count);
    walk->changes_count = 0;
}

/* Writing continues in the newest segment with records. Two empty ones may follow: the one that the
 * writer had just taken, and the one prepared next. */
static int note_segment(struct walk *walk, struct error *error)
{
    struct log_recovery *recovery = walk->recovery;
    bool empty = walk->cursor.offset == SEGMENT_BLOCK;
    if (!empty && recovery->next.number == 0) {
        recovery->segment = walk->number;
        recovery->cursor = walk->cursor;
    } else if (empty && recovery->next.number == 0) {
        recovery->next = walk->content.header;
    } else if (empty && walk->number == recovery->next.number + 1) {
        recovery->extra_segment = walk->number;
    } else {
        return error_set(error, ERR_CORRUPT,
                         "segment %" PRIu64 " of the log has lost its records; rebuild this node",
                         recovery->next.number);
    }
    return 0;
}

static int walk_next(struct walk *walk, uint64_t before, struct error *error)
{
    if (before != 0 && walk->number != before + 1)
        return error_set(error, ERR_CORRUPT,
                         "segment %" PRIu64 " of the log is missing; rebuild this node",
                         before + 1);
    int rc = segment_file_read(walk->options->directory, walk->number, walk->options->log_id,
                               &walk->content, error);
    if (rc != 0)
        return rc;
    walk->recovery->log_id = walk->content.header.log_id;
    rc = walk_segment(walk, error);
    free(walk->content.bytes);
    return rc == 0 ? note_segment(walk, error) : rc;
}

static int walk_all(struct walk *walk, struct error *error)
{
    const struct log_numbers *segments = &walk->segments;
    struct log_recovery *recovery = walk->recovery;
    for (size_t i = 0; i < segments->count; i++) {
        struct error lost = {0};
        walk->number = segments->items[i];
        segment_name(walk->number, walk->name);
        int rc = walk_next(walk, i == 0 ? 0 : segments->items[i - 1], &lost);
        /* The log may still begin after the damage. */
        if (rc == ERR_CORRUPT && !walk->strict && walk->lost.code == 0)
            walk->lost = lost;
        if (rc != 0 && walk->lost.code == 0)
            return error_set(error, rc, "%s", lost.text);
    }
    if (walk->lost.code != 0)
        return error_set(error, walk->lost.code, "%s", walk->lost.text);
    if (recovery->positions.segments_count == 0)
        return error_set(
            error, ERR_CORRUPT,
            "the log has no readable segment although this node has served before; rebuild it");
    return 0;
}

/* Keeps at most one empty segment, and only of the configured size. Also drops one that holds
 * fragments of a torn write: if the next crash tore a write in the previous segment, they would
 * seem to prove that it was durable. That one becomes a spare, since there may be no space for
 * another. The newest goes first, so that no number is ever missing. */
static int drop_empty(struct walk *walk, struct error *error)
{
    int directory = walk->options->directory;
    struct log_recovery *recovery = walk->recovery;
    uint64_t next = recovery->next.number;
    bool fits = recovery->next.bytes == walk->options->segment_bytes;
    int rc = 0;
    if (recovery->extra_segment != 0)
        rc = segment_file_retire(directory, recovery->extra_segment, false, error);
    if (rc == 0 && next != 0 && (!fits || next == walk->torn_segment)) {
        rc = segment_file_retire(directory, next, fits, error);
        recovery->next = (struct segment_header){0};
        if (fits)
            log_numbers_add(&walk->spares, next);
    }
    return rc;
}

/* Finishes retiring obsolete segments, in order, so that another crash leaves the same log. */
static int retire_obsolete(const struct walk *walk, struct error *error)
{
    const struct log_numbers *segments = &walk->segments;
    int rc = 0;
    for (size_t i = 0;
         i < segments->count && rc == 0 && segments->items[i] <= walk->recovery->obsolete_segment;
         i++)
        rc = segment_file_retire(walk->options->directory, segments->items[i], false, error);
    return rc;
}

/* Logs the damage that recovery could tolerate. */
static void log_damage(const struct walk *walk)
{
    const struct log_recovery *recovery = walk->recovery;
    if (walk->torn_segment != 0)
        LOG_WARN("raft", "cut an unfinished write off the end of the log",
                 FIELD_U64("segment", walk->torn_segment), FIELD_U64("offset", walk->torn_offset),
                 FIELD_U64("last_index", positions_last(&recovery->positions)));
    if (walk->damaged != 0)
        LOG_WARN("raft",
                 "records of the log were damaged: they were repaired, or are not needed because "
                 "the store has them; check this disk",
                 FIELD_U64("records", walk->damaged),
                 FIELD_U64("applied", walk->options->applied_index));
}

static int walk_directory(struct walk *walk, struct error *error)
{
    int rc = log_list(walk->options->directory, &walk->segments, &walk->spares, error);
    return rc == 0 ? walk_all(walk, error) : rc;
}

static void walk_close(struct walk *walk)
{
    drop_changes(walk, 0);
    free(walk->changes);
    free(walk->segments.items);
    free(walk->spares.items);
}

int log_recover(const struct log_options *options, struct log_recovery *ret, struct error *error)
{
    struct log_recovery recovery = {0};
    struct walk walk = {.recovery = &recovery, .options = options};
    int rc = walk_directory(&walk, error);
    if (rc == 0)
        rc = retire_obsolete(&walk, error);
    if (rc == 0)
        rc = drop_empty(&walk, error);
    if (rc == 0) {
        log_damage(&walk);
        collect(&walk);
        segment_file_remove_unfinished(options->directory);
        recovery.spares = walk.spares.items;
        recovery.spares_count = walk.spares.count;
        walk.spares.items = NULL;
        *ret = recovery;
    } else {
        log_recovery_close(&recovery);
    }
    walk_close(&walk);
    return rc;
}

/* Reads the log without retiring anything. Unless `strict`, a partial log is a success. */
static int read_only(int directory, uint64_t log_id, uint64_t applied_index, bool strict,
                     struct log_recovery *ret, struct error *error)
{
    const struct log_options options = {.directory = directory,
                                        .log_id = log_id,
                                        .applied_index = applied_index,
                                        .entries_max = BOUND_KEPT_ENTRIES};
    struct log_recovery recovery = {0};
    struct walk walk = {.recovery = &recovery, .options = &options, .strict = strict};
    int rc = walk_directory(&walk, error);
    if (!strict && recovery.positions.segments_count > 0)
        rc = 0;
    if (rc == 0) {
        collect(&walk);
        *ret = recovery;
    } else {
        log_recovery_close(&recovery);
    }
    walk_close(&walk);
    return rc;
}

int log_salvage(int directory, uint64_t log_id, uint64_t applied_index, struct log_recovery *ret,
                struct error *ret_fault)
{
    return read_only(directory, log_id, applied_index, false, ret, ret_fault);
}

int log_inspect(int directory, uint64_t log_id, uint64_t applied_index, struct log_found *ret,
                struct error *error)
{
    struct log_recovery recovery;
    int rc = read_only(directory, log_id, applied_index, true, &recovery, error);
    if (rc != 0)
        return rc;
    *ret = recovery.found;
    recovery.found = (struct log_found){0};
    log_recovery_close(&recovery);
    return 0;
}

void log_found_close(struct log_found *found)
{
    for (size_t i = 0; i < found->count; i++)
        entry_unref(&found->entries[i]);
    free(found->entries);
    buffer_unref(found->base.configuration);
    *found = (struct log_found){0};
}

void log_recovery_close(struct log_recovery *recovery)
{
    positions_close(&recovery->positions);
    log_found_close(&recovery->found);
    free(recovery->spares);
    *recovery = (struct log_recovery){0};
}
