/* load_files.c - lists a partition directory, and finds what an interrupted operation has left.
 *
 * | Suffix   | What it is                         | What happens                              |
 * | -------- | ---------------------------------- | ----------------------------------------- |
 * | .deleted | A deleted segment                  | Removed                                   |
 * | .cleaned | Uncommitted output of a compaction | Removed                                   |
 * | .swap    | Committed output of a compaction   | Replaces the segments in its offset range |
 * | .tmp     | An unfinished small file           | Removed                                   |
 *
 * A .swap file at or above the base of a .cleaned file is from an unfinished split, and is removed
 * too. An index .swap file without a .log.swap file is renamed if its segment lacks that index, and
 * is removed otherwise. Other names are left alone, as are directories and special files named like
 * a segment. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "log/format/verified_offset.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/load.h"

/* In the order of the bits of enum load_file_kind. */
static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};

const char *load_path(struct load *load, const char *name)
{
    struct disk_path folder =
        load->folder != NULL ? disk_path_of(load->folder) : log_dir_path(load->log);
    load->path = name == NULL ? folder : disk_join(folder.text, name);
    return load->path.text;
}

/* The index of the first entry of `bases` that is not below `base`. */
static uint32_t base_rank(const struct load *load, int64_t base)
{
    uint32_t low = 0;
    for (uint32_t high = load->base_count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (load->bases[middle].base < base)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct load_base *load_base_at(const struct load *load, int64_t base)
{
    uint32_t at = base_rank(load, base);
    return at < load->base_count && load->bases[at].base == base ? &load->bases[at] : NULL;
}

const char *load_file_path(struct load *load, int64_t base, enum load_file_kind kind)
{
    const struct load_base *at = load_base_at(load, base);
    char suffix[sizeof(".timeindex.swap")];
    (void)snprintf(suffix, sizeof(suffix), "%s%s", suffixes[__builtin_ctz(kind)],
                   at != NULL && (at->swapped & (int)kind) != 0 ? ".swap" : "");
    return load_path(load, names_segment_file(base, suffix).text);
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
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++)
        if (strlen(suffixes[i]) == size && memcmp(rest, suffixes[i], size) == 0) return 1 << i;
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
                                            CHECKPOINT_EPOCHS ".tmp", PARTITION_STATE_NAME ".tmp"};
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
    struct load_base *known = load_base_at(load, base);
    if (known != NULL) return known;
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
    struct load *load = listing->load;
    if (strcmp(name, LOSS_MARKER_NAME) == 0) load->extra_files |= LOAD_LOSS_MARKER;
    if (strcmp(name, MISSING_SEGMENTS_NAME) == 0) load->extra_files |= LOAD_MISSING_SEGMENTS;
    if (strcmp(name, VERIFIED_OFFSET_NAME) == 0) load->extra_files |= LOAD_VERIFIED_OFFSET;
    if (strcmp(name, PARTITION_STATE_NAME) == 0) load->extra_files |= LOAD_PARTITION_STATE;
    if (name_parse(name).state > NAME_PLAIN) load->fixes |= LOAD_FIX_LEFTOVERS;
    struct load_name parsed = name_examine(load, name);
    if (parsed.state == NAME_DELETED)
        load->seen.deleted_max = MAX(load->seen.deleted_max, parsed.base);
    if (parsed.state == NAME_CLEANED) load->cleaned_min = MIN(load->cleaned_min, parsed.base);
    if (parsed.state != NAME_PLAIN && parsed.state != NAME_SWAP) return true;
    struct load_base *at = base_get(load, parsed.base);
    if (at == NULL)
        listing->error = -ENOMEM;
    else if (parsed.state == NAME_SWAP)
        at->swapped |= parsed.kind;
    else
        at->kinds |= parsed.kind;
    return at != NULL;
}

/* Extend `span` by the offsets of a .swap segment. */
static int measure_swap(struct load *load, int64_t base, struct offset_span *span)
{
    struct io_file *file = NULL;
    int error = load_open_file(load, base, IO_OPEN_READ, &file);
    if (error < 0) return error;
    int64_t size = io_disk_size(load->io, file);
    *span = (struct offset_span){MIN(span->start, base), MAX(span->end, base)};
    scan_seek(&load->scan, file, 0, (uint64_t)MAX(size, 0));
    while (scan_next(&load->scan) == SCAN_BATCH)
        span->end = MAX(span->end, batch_last_offset(&load->scan.header) + 1);
    load_close_file(load, file);
    return (int)(size < 0 ? size : load->scan.error);
}

static int resolve_swaps(struct load *load)
{
    struct offset_span span = {INT64_MAX, -1};
    for (uint32_t i = 0; i < load->base_count; i++) {
        struct load_base *at = &load->bases[i];
        if (at->swapped != 0) load->fixes |= LOAD_FIX_SWAPS;
        if (at->base >= load->cleaned_min) at->swapped = 0;
        int error = (at->swapped & LOAD_LOG) != 0 ? measure_swap(load, at->base, &span) : 0;
        if (error < 0) return error;
    }
    for (uint32_t i = 0; i < load->base_count; i++) {
        struct load_base *at = &load->bases[i];
        if (span.start <= at->base && at->base < span.end)
            at->replaced = at->kinds & ~LOAD_SNAPSHOT;
        at->kinds &= ~at->replaced;
        if ((at->swapped & LOAD_LOG) == 0)
            at->swapped &= (at->kinds & LOAD_LOG) != 0 ? ~at->kinds : 0;
        at->kinds |= at->swapped;
    }
    return 0;
}

int load_list(struct load *load)
{
    struct load_listing listing = {.load = load};
    struct disk_path folder = disk_path_of(load_path(load, NULL));
    load->cleaned_min = INT64_MAX;
    int error = io_disk_list(load->io, folder.text, list_name, &listing);
    if (error == 0) error = listing.error;
    if (error == 0) error = resolve_swaps(load);
    for (uint32_t i = load->base_count; i-- > 0;) {
        struct load_base *at = &load->bases[i];
        if (at->base == load->empty_base && at->base > 0) load_discard(at, LOAD_ALL_KINDS);
        if ((at->kinds & LOAD_LOG) != 0) load->seen.first_base = at->base;
    }
    return error;
}

/* An interrupted restore can be resumed as long as the log has never had a record. */
static bool has_had_records(struct load *load)
{
    struct io_stat stat;
    for (uint32_t i = 0; i < load->base_count; i++)
        if (load->bases[i].base > 0 && (load->bases[i].kinds & LOAD_LOG) != 0) return true;
    return io_disk_stat(load->io, load_file_path(load, 0, LOAD_LOG), &stat) == 0 &&
           stat.size_bytes > 0;
}

bool load_is_invalid_swap(struct load *load, const char *name)
{
    struct load_name parsed = name_parse(name);
    if (parsed.state != NAME_SWAP) return false;
    if (parsed.kind == LOAD_LOG) return parsed.base >= load->cleaned_min;
    const struct load_base *at = load_base_at(load, parsed.base);
    return at == NULL || (at->swapped & parsed.kind) == 0;
}

bool load_is_leftover(struct load *load, const char *name)
{
    struct load_name parsed = name_parse(name);
    if (parsed.state == NAME_SWAP) return false;
    if (parsed.state == NAME_DOWNLOAD) return has_had_records(load);
    return parsed.state > NAME_PLAIN;
}

/* ---- partition.metadata ---------------------------------------------------------------------- */

/* Consult the state file, which sets `found`, or else the checksum attribute. */
static int identify_illegible(struct load *load, struct uuid *found)
{
    int error = partition_state_read_topic_id(load->io, load->mem, load_path(load, NULL), found);
    if (error < 0 || !uuid_is_zero(*found)) return error;
    if (!uuid_is_zero(load->asked)) {
        int excluded = partition_metadata_excludes(
            load->io, load_path(load, PARTITION_METADATA_NAME), load->asked);
        if (excluded > 0) load->directory = LOAD_DIR_FOREIGN;
        if (excluded != 0) return MIN(excluded, 0);
    }
    if (load->policy.kind != LOG_KIND_FUTURE) load->identity = LOG_IDENTITY_ASSUMED;
    return 0;
}

int load_identify(struct load *load)
{
    struct disk_bytes bytes;
    struct uuid found = {{0}};
    bool valid = false;
    load->directory = LOAD_DIR_OWN;
    int error = disk_read_whole(load->io, load->mem, load_path(load, PARTITION_METADATA_NAME), 4096,
                                &bytes);
    if (error == 0) {
        valid = partition_metadata_parse(view_of(bytes.data, bytes.size_bytes), &found);
        if (!valid) found = partition_metadata_guess(view_of(bytes.data, bytes.size_bytes));
        disk_free(load->mem, &bytes);
    } else if (error != -ENOENT && error != -EFBIG && error != -EISDIR && error != -ENXIO &&
               !disk_is_unreadable(error)) {
        return error;
    }
    /* As in Kafka, removing the file gives the directory to the present topic of its name. */
    bool is_illegible =
        uuid_is_zero(found) && error != -ENOENT && load->policy.kind != LOG_KIND_METADATA;
    if (is_illegible) {
        error = identify_illegible(load, &found);
        if (error < 0 || load->directory == LOAD_DIR_FOREIGN) return error;
    }
    if (uuid_is_zero(load->asked) || (valid && uuid_equal(load->asked, found))) {
        load->topic_id = found;
        if (is_illegible && !uuid_is_zero(found)) load->fixes |= LOAD_FIX_TOPIC_ID;
    } else if (uuid_is_zero(found) || partition_metadata_ids_similar(load->asked, found)) {
        load->topic_id = load->asked;
        if (load->policy.kind != LOG_KIND_METADATA) load->fixes |= LOAD_FIX_TOPIC_ID;
    } else {
        load->directory = LOAD_DIR_FOREIGN;
    }
    return 0;
}

/* A log that has never had a record fits any topic. A checksum is compared as soon as the expected
 * ID is known, by load_identify() or logs_replica(). */
int load_review_identity(struct load *load)
{
    if (load->identity == LOG_IDENTITY_KNOWN) return 0;
    int confirmed = 1;
    if (load->seen.end > 0 || load->plan.action != LOG_ACTION_KEEP)
        confirmed =
            partition_metadata_has_checksum(load->io, load_path(load, PARTITION_METADATA_NAME));
    if (confirmed < 0) return confirmed;
    if (confirmed > 0) {
        load->identity = LOG_IDENTITY_KNOWN;
    } else {
        load->topic_id = (struct uuid){{0}};
        load->fixes &= ~LOAD_FIX_TOPIC_ID;
    }
    return 0;
}
