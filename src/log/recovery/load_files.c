/* load_files.c - lists a partition directory, and cleans up after an interrupted operation.
 *
 * | Suffix   | What it is                         | What happens                              |
 * | -------- | ---------------------------------- | ----------------------------------------- |
 * | .deleted | A deleted segment                  | Removed                                   |
 * | .cleaned | Uncommitted output of a compaction | Removed                                   |
 * | .swap    | Committed output of a compaction   | Replaces the segments in its offset range |
 * | .tmp     | An unfinished small file           | Removed                                   |
 *
 * A .swap file at or above the base of a .cleaned file is from an unfinished split, and is removed
 * too. Other names are left alone, as are directories and special files named like a segment. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "log/format/loss_marker.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "log/format/verified_offset.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/load.h"

const char *load_path(struct load *load, const char *name)
{
    load->path = name == NULL ? log_dir_path(load->log) : log_path(load->log, name);
    return load->path.text;
}

/* A parsed file name: "%020d.KIND", with an optional suffix. */
struct load_name {
    int64_t base;
    int kind;
    enum {
        NAME_OTHER,
        NAME_PLAIN,
        NAME_DELETED,
        NAME_CLEANED,
        NAME_SWAP,
        NAME_TMP,
        NAME_DOWNLOAD
    } state;
};

static bool name_ends(const char *name, const char *suffix)
{
    size_t size = strlen(name);
    size_t suffix_size = strlen(suffix);
    return size >= suffix_size && memcmp(name + size - suffix_size, suffix, suffix_size) == 0;
}

static int name_kind(const char *rest, size_t size)
{
    static const struct {
        const char *text;
        int kind;
    } kinds[] = {
        {".log",       LOAD_LOG     },
        {".index",     LOAD_OFFSETS },
        {".timeindex", LOAD_TIMES   },
        {".txnindex",  LOAD_TXNS    },
        {".snapshot",  LOAD_SNAPSHOT},
    };
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (strlen(kinds[i].text) == size && memcmp(rest, kinds[i].text, size) == 0)
            return kinds[i].kind;
    return 0;
}

/* `dohle tier restore` names a segment that it has downloaded "%020d.SEGMENT_ID-COUNT.tmp". */
static bool name_is_download(const char *rest)
{
    return strlen(rest) > 1 + UUID_BASE64_BYTES && rest[1 + UUID_BASE64_BYTES] == '-' &&
           strchr(rest + 1, '.') == strrchr(rest, '.');
}

static struct load_name name_parse(const char *name)
{
    struct load_name out = {.state = NAME_OTHER};
    static const char *const temporary[] = {PARTITION_METADATA_NAME ".tmp",
                                            CHECKPOINT_EPOCHS ".tmp", "quorum-state.tmp",
                                            PARTITION_STATE_NAME ".tmp"};
    for (size_t i = 0; i < ARRAY_SIZE(temporary); i++)
        if (strcmp(name, temporary[i]) == 0) out.state = NAME_TMP;
    int64_t base;
    const char *rest = names_parse_segment_file(name, &base);
    if (rest == NULL || strlen(name) >= sizeof(struct segment_name)) return out;
    if (name_ends(rest, ".tmp")) out.state = name_is_download(rest) ? NAME_DOWNLOAD : NAME_TMP;
    size_t size = strlen(rest);
    int state = NAME_PLAIN;
    if (name_ends(rest, ".deleted")) {
        state = NAME_DELETED;
        size -= strlen(".deleted");
    } else if (name_ends(rest, ".cleaned")) {
        state = NAME_CLEANED;
        size -= strlen(".cleaned");
    } else if (name_ends(rest, ".swap")) {
        state = NAME_SWAP;
        size -= strlen(".swap");
    }
    out.kind = name_kind(rest, size);
    if (out.kind == 0) return out;
    out.base = base;
    out.state = state;
    return out;
}

/* A segment that cannot be examined still counts: skipping it would hide its records. */
static struct load_name name_examine(struct load *load, const char *name)
{
    struct load_name parsed = name_parse(name);
    struct io_stat stat;
    if (parsed.kind == LOAD_LOG && io_disk_stat(load->io, load_path(load, name), &stat) == 0 &&
        (stat.is_directory || stat.is_special))
        parsed.state = NAME_OTHER;
    return parsed;
}

/* ---- listing --------------------------------------------------------------------------------- */

static struct load_base *base_get(struct load *load, int64_t base)
{
    /* Names arrive sorted, so search from the end. */
    for (uint32_t i = load->base_count; i > 0; i--)
        if (load->bases[i - 1].base == base) return &load->bases[i - 1];
    if (load->base_count == load->base_capacity) {
        uint32_t capacity = MAX(load->base_capacity * 2, 8u);
        struct load_base *bases = mem_get(load->mem, capacity * sizeof(bases[0]));
        if (bases == NULL) return NULL;
        if (load->base_count > 0) memcpy(bases, load->bases, load->base_count * sizeof(bases[0]));
        mem_put(load->mem, load->bases, load->base_capacity * sizeof(bases[0]));
        load->bases = bases;
        load->base_capacity = capacity;
    }
    uint32_t at = load->base_count++;
    for (; at > 0 && load->bases[at - 1].base > base; at--)
        load->bases[at] = load->bases[at - 1];
    load->bases[at] = (struct load_base){.base = base};
    return &load->bases[at];
}

struct load_listing {
    struct load *load;
    int error;
};

static bool list_name(void *context, const char *name)
{
    struct load_listing *listing = context;
    struct load_name parsed = name_examine(listing->load, name);
    listing->load->has_loss_marker |= strcmp(name, LOSS_MARKER_NAME) == 0;
    listing->load->has_missing_file |= strcmp(name, MISSING_SEGMENTS_NAME) == 0;
    listing->load->has_verified_file |= strcmp(name, VERIFIED_OFFSET_NAME) == 0;
    listing->load->has_state_file |= strcmp(name, PARTITION_STATE_NAME) == 0;
    if (parsed.state != NAME_PLAIN) return true;
    struct load_base *base = base_get(listing->load, parsed.base);
    if (base == NULL) {
        listing->error = -ENOMEM;
        return false;
    }
    base->kinds |= parsed.kind;
    return true;
}

int load_list(struct load *load)
{
    struct load_listing listing = {.load = load};
    load->base_count = 0;
    struct disk_path dir = disk_path_of(load_path(load, NULL));
    int error = io_disk_list(load->io, dir.text, list_name, &listing);
    return error < 0 ? error : listing.error;
}

/* ---- leftovers ------------------------------------------------------------------------------- */

struct settle {
    struct load *load;
    int error;
    int64_t cleaned_min; /* Smallest base of a .cleaned file. */
    int64_t swap_min;    /* Smallest base of a .log.swap file. */
    int64_t swap_end;    /* The end offset of the last such file. */
    int64_t base_max;    /* Of the segments. */
};

static bool settle_survey(void *context, const char *name)
{
    struct settle *settle = context;
    struct load_name parsed = name_parse(name);
    if (parsed.state != NAME_PLAIN) parsed = name_examine(settle->load, name);
    if (parsed.kind == LOAD_LOG) settle->base_max = MAX(settle->base_max, parsed.base);
    if (parsed.state == NAME_DELETED)
        settle->load->deleted_max = MAX(settle->load->deleted_max, parsed.base);
    if (parsed.state == NAME_CLEANED) settle->cleaned_min = MIN(settle->cleaned_min, parsed.base);
    if (parsed.state == NAME_SWAP && parsed.kind == LOAD_LOG)
        settle->swap_min = MIN(settle->swap_min, parsed.base);
    return true;
}

/* An interrupted restore can be resumed as long as the log has never had a record. */
static bool has_had_records(const struct settle *settle)
{
    struct io_stat stat;
    const char *first = load_path(settle->load, names_segment_file(0, ".log").text);
    return settle->base_max > 0 ||
           (io_disk_stat(settle->load->io, first, &stat) == 0 && stat.size_bytes > 0);
}

/* Remove the leftovers. */
static bool settle_unlink(void *context, const char *name)
{
    struct settle *settle = context;
    struct load_name parsed = name_parse(name);
    bool split = parsed.state == NAME_SWAP && parsed.base >= settle->cleaned_min;
    bool gone = parsed.state == NAME_DELETED || parsed.state == NAME_CLEANED ||
                parsed.state == NAME_TMP || split ||
                (parsed.state == NAME_DOWNLOAD && has_had_records(settle));
    if (!gone) return true;
    settle->error = disk_unlink_if_there(settle->load->io, load_path(settle->load, name));
    return settle->error == 0;
}

/* Find the offset range of the .swap files. */
static bool settle_measure(void *context, const char *name)
{
    struct settle *settle = context;
    struct load *load = settle->load;
    struct load_name parsed = name_examine(load, name);
    if (parsed.state != NAME_SWAP || parsed.kind != LOAD_LOG) return true;
    struct io_file *file;
    settle->error = io_disk_open(load->io, load_path(load, name), IO_OPEN_READ, &file);
    if (settle->error < 0) return false;
    int64_t size = io_disk_size(load->io, file);
    settle->swap_end = MAX(settle->swap_end, parsed.base);
    if (size > 0) {
        scan_seek(&load->scan, file, 0, (uint64_t)size);
        while (scan_next(&load->scan) == SCAN_BATCH)
            settle->swap_end = MAX(settle->swap_end, batch_last_offset(&load->scan.header) + 1);
        settle->error = (int)MIN(load->scan.error, 0);
    }
    load->scan.file = NULL;
    io_disk_close(load->io, file);
    return settle->error == 0;
}

/* Remove the files that they replace. */
static bool settle_replace(void *context, const char *name)
{
    struct settle *settle = context;
    struct load_name parsed = name_parse(name);
    if (parsed.state != NAME_PLAIN || parsed.kind == LOAD_SNAPSHOT) return true;
    if (parsed.base < settle->swap_min || parsed.base >= settle->swap_end) return true;
    settle->error = disk_unlink_if_there(settle->load->io, load_path(settle->load, name));
    return settle->error == 0;
}

/* Remove the .swap suffix. */
static bool settle_rename(void *context, const char *name)
{
    struct settle *settle = context;
    struct load *load = settle->load;
    if (name_examine(load, name).state != NAME_SWAP) return true;
    struct disk_path from = log_path(load->log, name);
    struct disk_path to = from;
    to.text[strlen(to.text) - strlen(".swap")] = '\0';
    settle->error = io_disk_rename(load->io, from.text, to.text);
    return settle->error == 0;
}

int load_settle_swaps(struct load *load)
{
    struct settle settle = {
        .load = load, .cleaned_min = INT64_MAX, .swap_min = INT64_MAX, .swap_end = -1};
    struct disk_path dir = disk_path_of(load_path(load, NULL));
    bool (*const passes[])(void *, const char *) = {settle_survey, settle_unlink, settle_measure,
                                                    settle_replace, settle_rename};
    for (size_t i = 0; i < ARRAY_SIZE(passes); i++) {
        if (i == 2 && settle.swap_min == INT64_MAX) return 0;
        /* The replaced segments must be gone for good before the .swap files lose their suffix. */
        int error = passes[i] == settle_rename ? io_disk_sync_dir(load->io, dir.text) : 0;
        if (error == 0) error = io_disk_list(load->io, dir.text, passes[i], &settle);
        if (error == 0) error = settle.error;
        if (error < 0) return error;
    }
    return io_disk_sync_dir(load->io, dir.text);
}

int load_delete_segment(struct load *load, int64_t base)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex",
                                           ".snapshot"};
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        struct segment_name name = names_segment_file(base, suffixes[i]);
        int error = disk_unlink_if_there(load->io, load_path(load, name.text));
        if (error < 0) return error;
    }
    return 0;
}

/* ---- partition.metadata ---------------------------------------------------------------------- */

/* The file is missing or torn: write it if the topic ID is known. */
static int metadata_rewrite(struct load *load)
{
    struct log *log = load->log;
    load->topic_id = load->asked;
    if (uuid_is_zero(load->asked) || log->kind == LOG_KIND_METADATA) return 0;
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(load->asked, text);
    return disk_replace(load->io, log_dir_path(log).text, PARTITION_METADATA_NAME,
                        view_of(text, size));
}

int load_metadata(struct load *load, bool *stray)
{
    struct log *log = load->log;
    struct disk_bytes bytes;
    *stray = false;
    int error = disk_read_whole(load->io, load->mem, load_path(load, PARTITION_METADATA_NAME), 4096,
                                &bytes);
    if (error == -ENOENT || error == -EFBIG || error == -EISDIR || error == -ENXIO ||
        disk_is_unreadable(error))
        return metadata_rewrite(load);
    if (error < 0) return error;
    bool valid = partition_metadata_parse(view_of(bytes.data, bytes.size_bytes), &load->topic_id);
    if (!valid) load->topic_id = partition_metadata_guess(view_of(bytes.data, bytes.size_bytes));
    disk_free(load->mem, &bytes);
    if (uuid_is_zero(load->topic_id)) return metadata_rewrite(load);
    if (uuid_is_zero(load->asked) || (valid && uuid_equal(load->asked, load->topic_id))) return 0;
    if (partition_metadata_ids_similar(load->asked, load->topic_id)) return metadata_rewrite(load);
    *stray = true; /* It belongs to another topic of the same name. */
    struct log_dir_rename rename;
    log_dir_rename_init(&rename, log, true);
    error = log_dir_rename_run(load->io, &rename);
    struct io_stat stat;
    /* If only the sync is missing, the checkpoint that precedes the new directory makes up for it.
     */
    return io_is_shortage(error) && io_disk_stat(load->io, rename.to.text, &stat) == 0 ? 0 : error;
}
