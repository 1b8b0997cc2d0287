/* journal_replay.c - see journal_replay.h. */
#include "log/journal/journal_replay.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/map.h"
#include "log/format/names.h"

/* Segment files that are synced together. */
#define OPEN_SEGMENTS_MAX 4096U

struct open_segment {
    struct map_node node;
    struct io_file *file; /* NULL: it does not exist. */
    uint64_t size_bytes;
    uint8_t key[JOURNAL_KEY_BYTES_MAX];
};

struct replayer {
    struct io *io;
    struct mem *mem;
    struct journal_replay *replay;
    struct journal_reader reader;
    struct map segments;   /* struct open_segment, by journal_entry.key. */
    struct io_sync *syncs; /* Their files. */
    uint32_t sync_count;
    uint32_t segments_max;
    struct disk_path skipped; /* The segment of a skipped entry; the one that blocks, if any. */
    bool blocked;             /* A segment is missing, but its partition directory is not. */
};

/* ---- examining ------------------------------------------------------------------------------- */

static int count_entries(struct replayer *replayer)
{
    struct journal_entry entry;
    int result = journal_read_header(&replayer->reader);
    while (result == 0 && (result = journal_read_entry(&replayer->reader, &entry)) == 0) {
        replayer->replay->entries++;
        replayer->replay->size_bytes += entry.size_bytes;
    }
    return result == JOURNAL_END ? journal_verify_end(&replayer->reader) : result;
}

/* Leaves the journal open, if it exists. */
static int examine(struct replayer *replayer, int open_flags)
{
    struct journal_replay *replay = replayer->replay;
    struct journal_reader *reader = &replayer->reader;
    replay->path = journal_path(replay->directory, replay->index);
    int guard = journal_guard_check(replayer->io, replay->directory, replay->index);
    if (guard < 0) return guard;
    bool unguarded = guard == JOURNAL_GUARD_GONE && !replay->force;
    bool stale =
        replay->clean || guard == JOURNAL_GUARD_CHANGED || (unguarded && replay->accept_loss);
    int result = io_disk_open(replayer->io, replay->path.text, open_flags, &reader->file);
    if (result == -ENOENT) {
        replay->state = stale || guard == JOURNAL_GUARD_GONE ? JOURNAL_EMPTY : JOURNAL_MISSING;
        return 0;
    }
    if (result < 0) return result;
    if (!journal_buffer_init(&reader->buffer, replayer->mem, JOURNAL_COMMIT_SECTORS_MAX))
        return -ENOMEM;
    result = count_entries(replayer);
    if (result < 0) return result;
    replay->damage_bytes = reader->damage_bytes;
    if (result == 0 && replay->entries == 0)
        replay->state = JOURNAL_EMPTY;
    else if (stale)
        replay->state = JOURNAL_STALE;
    else if (unguarded)
        replay->state = JOURNAL_UNGUARDED;
    else if (result == 0)
        replay->state = JOURNAL_PENDING;
    else
        replay->state = result == JOURNAL_E_VERSION ? JOURNAL_NEWER : JOURNAL_DAMAGED;
    return 0;
}

static struct replayer replayer_of(struct io *io, struct journal_replay *replay)
{
    return (struct replayer){.io = io, .mem = io_mem(io), .replay = replay, .reader.io = io};
}

static void replayer_close(struct replayer *replayer)
{
    journal_buffer_free(&replayer->reader.buffer, replayer->mem);
    io_disk_close(replayer->io, replayer->reader.file);
}

int journal_examine(struct io *io, struct journal_replay *replay)
{
    struct replayer replayer = replayer_of(io, replay);
    int error = examine(&replayer, IO_OPEN_READ);
    replayer_close(&replayer);
    return error;
}

bool journal_is_refused(const struct journal_replay *replay)
{
    if (replay->state == JOURNAL_DAMAGED || replay->state == JOURNAL_MISSING)
        return !replay->accept_loss;
    return replay->state == JOURNAL_NEWER || replay->state == JOURNAL_UNGUARDED ||
           replay->state == JOURNAL_BLOCKED;
}

/* ---- writing the segments -------------------------------------------------------------------- */

static struct disk_path entry_path(const struct replayer *replayer,
                                   const struct journal_entry *entry)
{
    char name[TOPIC_NAME_MAX + 16 + sizeof(struct segment_name)];
    (void)snprintf(name, sizeof(name), "%.*s-%d/%s", (int)entry->topic.size,
                   (const char *)entry->topic.data, entry->partition,
                   names_segment_file(entry->base, ".log").text);
    return disk_join(replayer->replay->directory, name);
}

static void close_segments(struct replayer *replayer)
{
    struct map_node *next = map_next(&replayer->segments, NULL);
    while (next != NULL) {
        struct open_segment *segment = container_of(next, struct open_segment, node);
        next = map_next(&replayer->segments, next);
        io_disk_close(replayer->io, segment->file);
        mem_put(replayer->mem, segment, sizeof(*segment));
    }
    map_free(&replayer->segments);
    map_init(&replayer->segments, replayer->mem, io_random(replayer->io, IO_RANDOM_HASH));
    replayer->sync_count = 0;
}

static int sync_segments(struct replayer *replayer)
{
    int error = io_disk_sync_all(replayer->io, replayer->syncs, replayer->sync_count);
    close_segments(replayer);
    return error;
}

struct name_search {
    char name[TOPIC_NAME_MAX + 16];
    bool found;
};

static bool search_name(void *context, const char *name)
{
    struct name_search *search = context;
    search->found = strcmp(name, search->name) == 0;
    return !search->found;
}

/* Deletion waits for the journal, so a segment is missing only by an operator's doing. One who has
 * removed the whole replica means to lose it. But a broken link or an empty mount point may get its
 * files back, and only a listing shows a broken link. */
static int note_missing(struct replayer *replayer, const struct journal_entry *entry)
{
    if (replayer->blocked) return 0;
    struct name_search search = {.found = false};
    (void)snprintf(search.name, sizeof(search.name), "%.*s-%d", (int)entry->topic.size,
                   (const char *)entry->topic.data, entry->partition);
    int error = io_disk_list(replayer->io, replayer->replay->directory, search_name, &search);
    replayer->blocked = search.found;
    replayer->skipped = entry_path(replayer, entry);
    return error;
}

static int open_segment(struct replayer *replayer,
                        const struct journal_entry *entry,
                        struct open_segment **out)
{
    int error = replayer->segments.count < replayer->segments_max ? 0 : sync_segments(replayer);
    if (error < 0) return error;
    struct open_segment *segment = mem_get(replayer->mem, sizeof(*segment));
    if (segment == NULL) return -ENOMEM;
    memcpy(segment->key, entry->key.data, entry->key.size);
    segment->node.key = view_of(segment->key, entry->key.size);
    if (!map_insert(&replayer->segments, &segment->node)) {
        mem_put(replayer->mem, segment, sizeof(*segment));
        return -ENOMEM;
    }
    *out = segment;
    struct disk_path path = entry_path(replayer, entry);
    error = io_disk_open(replayer->io, path.text, IO_OPEN_WRITE, &segment->file);
    if (error < 0) return error == -ENOENT ? note_missing(replayer, entry) : error;
    replayer->syncs[replayer->sync_count++] = (struct io_sync){.file = segment->file};
    int64_t size = io_disk_size(replayer->io, segment->file);
    segment->size_bytes = (uint64_t)MAX(size, 0);
    return size < 0 ? (int)size : 0;
}

/* The bytes are written even if the file shows them: after a failed sync they may be only in the
 * page cache. */
static int apply_entry(struct replayer *replayer, const struct journal_entry *entry)
{
    struct map_node *node = map_find(&replayer->segments, entry->key);
    struct open_segment *segment =
        node == NULL ? NULL : container_of(node, struct open_segment, node);
    int error = segment != NULL ? 0 : open_segment(replayer, entry, &segment);
    if (error < 0) return error;
    /* An entry beyond the end may follow a direct write that was lost, and not be acknowledged. */
    if (segment->file == NULL || entry->at_bytes > segment->size_bytes) {
        if (replayer->skipped.text[0] == '\0') replayer->skipped = entry_path(replayer, entry);
        replayer->replay->skipped++;
        replayer->replay->size_bytes -= entry->size_bytes;
        return 0;
    }
    segment->size_bytes = MAX(segment->size_bytes, (uint64_t)entry->at_bytes + entry->size_bytes);
    int64_t put = io_disk_write(replayer->io, segment->file, entry->bytes, entry->size_bytes,
                                entry->at_bytes);
    return put < 0 ? (int)put : 0;
}

static int apply_entries(struct replayer *replayer)
{
    struct journal_entry entry;
    int result = journal_read_header(&replayer->reader);
    for (uint64_t i = 0; i < replayer->replay->entries && result == 0; i++) {
        result = journal_read_entry(&replayer->reader, &entry);
        if (result != 0) break;
        result = apply_entry(replayer, &entry);
        if (result < 0) replayer->replay->path = entry_path(replayer, &entry);
    }
    if (result > 0) return -EIO; /* The second reading differs from the first. */
    return result < 0 ? result : sync_segments(replayer);
}

static bool remove_ballast(void *context, const char *name)
{
    const struct replayer *replayer = context;
    if (strncmp(name, LOG_BALLAST_NAME, strlen(LOG_BALLAST_NAME)) == 0)
        (void)!io_disk_unlink(replayer->io, disk_join(replayer->replay->directory, name).text);
    return true;
}

static int apply(struct replayer *replayer)
{
    const char *directory = replayer->replay->directory;
    uint32_t files_max = io_disk_files_max(replayer->io);
    replayer->segments_max = MIN(files_max, OPEN_SEGMENTS_MAX);
    size_t syncs_bytes = replayer->segments_max * sizeof(replayer->syncs[0]);
    replayer->syncs = mem_get(replayer->mem, syncs_bytes);
    if (replayer->syncs == NULL) return -ENOMEM;
    map_init(&replayer->segments, replayer->mem, io_random(replayer->io, IO_RANDOM_HASH));
    /* The ballast has reserved the space for these bytes. It may be free only after a sync. */
    int error = io_disk_list(replayer->io, directory, remove_ballast, replayer);
    if (error == 0) error = io_disk_sync_dir(replayer->io, directory);
    if (error == 0) error = apply_entries(replayer);
    close_segments(replayer);
    map_free(&replayer->segments);
    mem_put(replayer->mem, replayer->syncs, syncs_bytes);
    return error;
}

/* Without its guard, a journal with entries would be reported as stale. */
static int make_empty(struct journal_reader *reader)
{
    reader->header.start = reader->position;
    int error = journal_write_header(reader->io, reader->file, &reader->header);
    return error < 0 ? error : io_disk_sync(reader->io, reader->file);
}

int journal_replay_run(struct io *io, struct journal_replay *replay)
{
    struct replayer replayer = replayer_of(io, replay);
    int error = examine(&replayer, IO_OPEN_WRITE);
    bool proceed = error == 0 && !journal_is_refused(replay);
    if (proceed && replay->state != JOURNAL_STALE && replay->entries > 0) error = apply(&replayer);
    if (replayer.blocked && !replay->accept_loss) {
        replay->state = JOURNAL_BLOCKED;
        proceed = false;
    }
    bool keep =
        replay->state == JOURNAL_STALE || replay->state == JOURNAL_DAMAGED || replayer.blocked;
    if (error == 0 && replay->state == JOURNAL_PENDING && !keep)
        error = make_empty(&replayer.reader);
    replayer_close(&replayer);
    if (proceed && error == 0) error = journal_remove(io, replay->directory, replay->index, keep);
    if (error == 0) replay->path = replayer.skipped;
    return error;
}

/* ---- messages -------------------------------------------------------------------------------- */

#define ACCEPT_LOSS                                                                                \
    "acknowledged records may be lost; to go on without them, run `dohle log replay "              \
    "--accept-loss %s`"
#define STALE_REASON                                                                               \
    "Apache Kafka or an earlier release has used the directory without replaying it"

struct journal_message journal_describe_state(const struct journal_replay *replay)
{
    struct journal_message out;
    size_t used = (size_t)snprintf(out.text, sizeof(out.text), "journal \"%s\" ",
                                   journal_path(replay->directory, replay->index).text);
    char *text = out.text + used;
    size_t size = sizeof(out.text) - used;
    switch (replay->state) {
    case JOURNAL_EMPTY: (void)snprintf(text, size, "is empty"); break;
    case JOURNAL_PENDING:
        (void)snprintf(text, size,
                       "holds %llu bytes of records that the segments may lack; before anything "
                       "else uses the directory, start Dohle or run `dohle log replay %s`",
                       (unsigned long long)replay->size_bytes, replay->directory);
        break;
    case JOURNAL_STALE:
        (void)snprintf(text, size, "is stale and will be set aside: " STALE_REASON);
        break;
    case JOURNAL_UNGUARDED:
        (void)snprintf(
            text, size,
            "may be stale, because its guard directory is gone; if Apache Kafka or an "
            "earlier release has run since the crash, run `dohle log replay --accept-loss "
            "%s`; if not, run it with --force instead",
            replay->directory);
        break;
    case JOURNAL_BLOCKED:
        (void)snprintf(text, size, "needs the missing segment \"%s\"; restore it, or " ACCEPT_LOSS,
                       replay->path.text, replay->directory);
        break;
    case JOURNAL_DAMAGED:
        (void)snprintf(text, size, "is corrupt at byte %llu: " ACCEPT_LOSS,
                       (unsigned long long)replay->damage_bytes, replay->directory);
        break;
    case JOURNAL_MISSING:
        (void)snprintf(text, size, "is missing: " ACCEPT_LOSS, replay->directory);
        break;
    case JOURNAL_NEWER:
        (void)snprintf(text, size,
                       "has an unknown format version; replay it with the release that wrote it");
        break;
    }
    return out;
}

struct journal_message journal_describe_result(const struct journal_replay *replay)
{
    assert(!journal_is_refused(replay));
    struct journal_message out;
    size_t used = (size_t)snprintf(out.text, sizeof(out.text), "journal \"%s\" ",
                                   journal_path(replay->directory, replay->index).text);
    char *text = out.text + used;
    size_t size = sizeof(out.text) - used;
    unsigned long long bytes = replay->size_bytes;
    if (replay->state == JOURNAL_STALE)
        (void)snprintf(text, size,
                       "is stale and was renamed to *.stray: " STALE_REASON
                       "; if the power had failed, this node may have lost acknowledged records");
    else if (replay->state == JOURNAL_DAMAGED)
        (void)snprintf(text, size,
                       "was replayed up to the corruption (%llu bytes of records) and renamed to "
                       "*.stray; later records may be lost",
                       bytes);
    else if (replay->state == JOURNAL_MISSING)
        (void)snprintf(text, size, "is missing and was given up; its records may be lost");
    else
        (void)snprintf(text, size, "was replayed (%llu bytes of records)", bytes);
    used = strlen(out.text);
    if (replay->skipped > 0)
        (void)snprintf(
            out.text + used, sizeof(out.text) - used,
            "; %llu writes were skipped because their segment is missing or too short, such as \"%s\"",
            (unsigned long long)replay->skipped, replay->path.text);
    return out;
}
