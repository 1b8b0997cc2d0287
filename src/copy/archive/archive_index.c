/* archive_index.c - finds manifests by their names, without listing them all. See archive.h.
 *
 * A store lists names only in ascending order. So the names in "latest/" count downwards, and the
 * first one tells where to look for the latest manifest. */
#include <stdio.h>
#include <stdlib.h>

#include "copy/archive/archive.h"
#include "text/view_text.h"

#define SEQUENCE_DIGITS   12
#define SEQUENCE_MAX      999999999999
#define ID_DIGITS         16
#define TIME_DIGITS_MAX   15
#define DIGITS            "0123456789"
#define SHORTCUT_INTERVAL 256 /* Manifests. */
#define RECENT_MANIFESTS  64  /* Listed before a shortcut, because a restore often needs them. */
#define PAGE_MANIFESTS    (IO_OBJECT_LIST_MAX * 9 / 10)

/* ---- names ----------------------------------------------------------------------------------- */

int64_t archive_sequence(struct view name)
{
    const char *slash = strchr((const char *)name.data, '/');
    if (slash == NULL || strspn(slash + 1, DIGITS) != SEQUENCE_DIGITS ||
        slash[SEQUENCE_DIGITS + 1] != '-' ||
        strspn(slash + SEQUENCE_DIGITS + 2, DIGITS "abcdef") != ID_DIGITS)
        return -1;
    int64_t number = strtoll(slash + 1, NULL, 10);
    struct view directory = view_of(name.data, (uint32_t)(slash - (const char *)name.data));
    return view_is(directory, "latest") ? SEQUENCE_MAX - number : number;
}

struct view archive_confirmation_name(struct view manifest, char out[ARCHIVE_NAME_BYTES])
{
    (void)snprintf(out, ARCHIVE_NAME_BYTES, "confirmed/%.*s", SEQUENCE_DIGITS + 1 + ID_DIGITS,
                   (const char *)manifest.data + strlen("manifests/"));
    return view_of_string(out);
}

bool archive_is_same_write(struct view first, struct view second)
{
    const uint32_t size = SEQUENCE_DIGITS + 1 + ID_DIGITS;
    (void)view_until(&first, '/');
    (void)view_until(&second, '/');
    return first.size >= size && second.size >= size && memcmp(first.data, second.data, size) == 0;
}

/* What follows "DIRECTORY/SEQUENCE-ID" in a valid name. */
static const char *suffix_of(struct view name)
{
    return strchr((const char *)name.data, '-') + 1 + ID_DIGITS;
}

/* The sequence number is -1 if that is no manifest. */
static struct archive_entry entry_of(const struct archive_object *object)
{
    const struct archive_entry invalid = {.sequence = -1};
    int64_t sequence = archive_sequence(object->name);
    const char *suffix = sequence < 0 ? "" : suffix_of(object->name);
    if (suffix[0] != '-') return invalid;
    size_t digits = strspn(suffix + 1, DIGITS);
    bool is_point = strcmp(suffix + 1 + digits, ".point") == 0;
    if (digits > TIME_DIGITS_MAX || (!is_point && strcmp(suffix + 1 + digits, ".checkpoint") != 0))
        return invalid;
    return (struct archive_entry){object->name, sequence, strtoll(suffix + 1, NULL, 10), is_point,
                                  .size_bytes = (uint32_t)object->size_bytes};
}

static int64_t highest_mark(const struct archive_listing *marks, int64_t known)
{
    backup_foreach (mark, marks->objects)
        if (archive_sequence(mark->name) > known && suffix_of(mark->name)[0] == '\0')
            known = archive_sequence(mark->name);
    return known;
}

/* -1 if it has none. */
static int64_t highest_manifest(const struct archive_listing *listing)
{
    int64_t sequence = -1;
    for (uint32_t i = listing->objects.count; i > 0 && sequence < 0; i--)
        sequence = entry_of(&listing->objects.items[i - 1]).sequence;
    return sequence;
}

static bool is_highest_contested(const struct archive_listing *listing)
{
    int64_t highest = highest_manifest(listing);
    uint32_t count = 0;
    backup_foreach (object, listing->objects)
        count += highest >= 0 && entry_of(object).sequence == highest;
    return count > 1;
}

/* ---- adding entries -------------------------------------------------------------------------- */

/* The index of the first entry that is not below `sequence`. */
static uint32_t place_of(const struct archive *archive, int64_t sequence)
{
    uint32_t low = 0;
    for (uint32_t high = archive->entries.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (archive->entries.items[middle]->sequence < sequence)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The listing decides which manifests below this number are valid. That takes a number with only
 * one manifest, and the last number of a page may have more on the next. */
static int64_t decided_end(const struct archive_listing *listing)
{
    int64_t later = highest_manifest(listing);
    bool is_single = false;
    if (listing->is_complete) return INT64_MAX;
    for (uint32_t i = listing->objects.count; i > 0; i--) {
        int64_t sequence = entry_of(&listing->objects.items[i - 1]).sequence;
        if (sequence < 0) continue;
        if (sequence != later && is_single) break;
        is_single = sequence != later;
        later = sequence;
    }
    return is_single ? later + 1 : listing->from;
}

/* Of several manifests with one number, the valid one is the parent of the `next` one, which may be
 * NULL, or else the confirmed one, or else the last. `*out` is NULL if damage hides the answer. */
static bool choose_valid(struct archive *archive,
                         archive_entries rivals,
                         const struct archive_entry *next,
                         struct arena *scratch,
                         const struct archive_entry **out)
{
    struct archive_listing marks = {scratch, "confirmed/", .from = rivals.items[0]->sequence};
    struct backup_manifest child = {0};
    char name[ARCHIVE_NAME_BYTES];
    enum archive_result read =
        next != NULL ? archive_read_manifest(archive, next, scratch, &child) : ARCHIVE_OK;
    if (read == ARCHIVE_FAILED) return false;
    backup_foreach (rival, rivals) {
        *out = *rival;
        if (read == ARCHIVE_OK && view_equal(child.parent, (*rival)->name)) return true;
    }
    if (read == ARCHIVE_DAMAGED) *out = NULL;
    while (marks.objects.count == 0 && !marks.is_complete)
        if (!archive_store_list_page(&archive->store, &marks, 1)) return false;
    backup_foreach (rival, rivals) {
        struct view wanted = archive_confirmation_name((*rival)->name, name);
        backup_foreach (mark, marks.objects)
            if (view_equal(mark->name, wanted)) *out = *rival;
    }
    return true;
}

static bool drop_superseded(struct archive *archive, archive_entries *found, struct arena *scratch)
{
    const struct archive_entry **items = found->items;
    for (uint32_t first = found->count; first > 0;) {
        uint32_t end = first--;
        while (first > 0 && items[first - 1]->sequence == items[first]->sequence)
            first--;
        if (end - first == 1) continue;
        const struct archive_entry *valid = NULL;
        if (!choose_valid(archive, (archive_entries){&items[first], .count = end - first},
                          end < found->count ? items[end] : NULL, scratch, &valid))
            return false;
        uint32_t kept_end = first;
        if (valid != NULL) items[kept_end++] = valid;
        memmove(&items[kept_end], &items[end], (found->count - end) * sizeof(void *));
        found->count -= end - kept_end;
    }
    return true;
}

/* Adds the manifests below `end`, none of which is known yet. */
static bool add_entries(struct archive *archive, const struct archive_listing *listing, int64_t end)
{
    archive_entries found = {0};
    uint32_t at = place_of(archive, listing->from);
    uint32_t later_count = archive->entries.count - at;
    backup_foreach (object, listing->objects) {
        struct archive_entry entry = entry_of(object);
        if (entry.sequence < 0 || entry.sequence >= end) continue;
        struct archive_entry *added = backup_get(&archive->index, sizeof(*added));
        *added = entry;
        added->name = backup_copy(&archive->index, entry.name);
        added->is_point = entry.is_point && entry.sequence >= archive->pruned;
        BACKUP_ARRAY(&archive->index, added->cached, 1);
        *BACKUP_ADD(listing->arena, found) = added;
    }
    if (later_count > 0) *BACKUP_ADD(listing->arena, found) = archive->entries.items[at];
    if (!drop_superseded(archive, &found, listing->arena)) return false;
    found.count -= later_count > 0;
    *BACKUP_ADD(&archive->index, archive->listed) = (struct archive_span){listing->from, end};
    if (found.count == 0) return true;
    for (uint32_t i = 0; i < found.count; i++)
        *BACKUP_ADD(&archive->index, archive->entries) = NULL;
    const struct archive_entry **place = archive->entries.items + at;
    memmove(place + found.count, place, later_count * sizeof(void *));
    memcpy(place, found.items, found.count * sizeof(void *));
    return true;
}

/* Returns a span with `sequence` whose entries are all known. If it must list them, it also takes
 * up to `before` earlier numbers. Sets `lookup_failed`. */
static struct archive_span list_around(struct archive *archive, int64_t sequence, int64_t before)
{
    struct archive_span gap = {MAX(sequence - before, 0), INT64_MAX};
    struct arena scratch;
    assert(sequence >= 0 && sequence < INT64_MAX);
    backup_foreach (span, archive->listed) {
        if (span->end <= sequence)
            gap.start = MAX(gap.start, span->end);
        else if (span->start > sequence)
            gap.end = MIN(gap.end, span->start);
        else
            return *span;
    }
    struct archive_listing listing = {&scratch, "manifests/", .from = gap.start};
    arena_init(&scratch, archive->job->mem, 0);
    while (!archive->lookup_failed && decided_end(&listing) <= sequence)
        archive->lookup_failed = !archive_store_list_page(&archive->store, &listing, 1);
    gap.end = MIN(gap.end, decided_end(&listing));
    if (!archive->lookup_failed) archive->lookup_failed = !add_entries(archive, &listing, gap.end);
    arena_free(&scratch);
    return gap;
}

/* ---- lost manifests -------------------------------------------------------------------------- */

static int64_t writer_began_ms(struct view name)
{
    return (int64_t)(strtoull(suffix_of(name) - ID_DIGITS, NULL, 16) >>
                     (64 - ARCHIVE_ID_TIME_BITS));
}

/* Whether the listing has neither the confirmed manifest nor a newer one. Earlier confirmations
 * prove nothing, because a prune of release 0.4.0 leaves them. That release also reuses the number
 * of a lost manifest, and only the time tells such a manifest from the late write of an older one.
 */
static bool is_lost(const struct archive_listing *manifests, struct view confirmation)
{
    int64_t sequence = archive_sequence(confirmation);
    if (sequence < 0 || suffix_of(confirmation)[0] != '\0') return false;
    backup_foreach (object, manifests->objects) {
        struct archive_entry entry = entry_of(object);
        if (entry.sequence < sequence) continue;
        if (entry.sequence > sequence || archive_is_same_write(entry.name, confirmation) ||
            entry.time_ms >= writer_began_ms(confirmation))
            return false;
    }
    return true;
}

/* Lists the confirmations from the last manifest on, unless the known latest one is still there. */
static bool list_confirmations(struct archive *archive,
                               struct archive_listing *manifests,
                               struct archive_listing *out)
{
    *out = (struct archive_listing){manifests->arena, "confirmed/",
                                    .from = MAX(highest_manifest(manifests), manifests->from)};
    backup_foreach (object, manifests->objects)
        if (archive->latest != NULL && view_equal(object->name, archive->latest->name)) return true;
    if (!archive_store_list(&archive->store, out, 1)) return false;
    backup_foreach (mark, out->objects) {
        if (!is_lost(manifests, mark->name)) continue;
        /* A running backup may have written both objects since the manifests were listed. */
        *manifests = (struct archive_listing){out->arena, "manifests/", .from = manifests->from};
        return archive_store_list(&archive->store, manifests, 1);
    }
    if (archive->latest == NULL || highest_manifest(manifests) >= 0) return true;
    (void)archive_store_damaged(&archive->store, archive->latest->name, "is missing");
    return false;
}

static void add_lost_entry(struct archive *archive, struct view confirmation)
{
    char name[ARCHIVE_NAME_BYTES];
    archive_entries *entries = &archive->entries;
    int64_t sequence = archive_sequence(confirmation);
    struct archive_entry *lost = backup_get(&archive->index, sizeof(*lost));
    (void)snprintf(name, sizeof(name), "manifests%s-*", strchr(view_string(confirmation), '/'));
    *lost = (struct archive_entry){backup_copy(&archive->index, view_of_string(name)), sequence,
                                   writer_began_ms(confirmation),
                                   .is_point = sequence >= archive->pruned, .is_lost = true};
    BACKUP_ARRAY(&archive->index, lost->cached, 1);
    entries->count = place_of(archive, sequence); /* It supersedes a late write. */
    if (entries->count > 0)
        lost->time_ms = MAX(lost->time_ms, entries->items[entries->count - 1]->time_ms + 1);
    *BACKUP_ADD(&archive->index, *entries) = lost;
}

/* ---- the latest manifest --------------------------------------------------------------------- */

/* Replaces a page by a complete listing of the last manifests, with O(log n) requests. */
static bool seek_latest(struct archive *archive, struct archive_listing *page)
{
    int64_t found = 0;
    int64_t limit = SEQUENCE_MAX; /* No manifest was seen from here on. */
    for (;;) {
        int64_t highest = highest_manifest(page);
        if (page->is_complete && (highest >= 0 || page->from == 0)) return true;
        if (highest < 0) limit = page->from;
        found = MAX(found, highest);
        int64_t step = MIN(found, (limit - found) / 2);
        if (step * 2 < page->objects.count) step = 0;
        *page = (struct archive_listing){page->arena, page->directory, .from = found + step};
        if (step == 0) return archive_store_list(&archive->store, page, 1);
        if (!archive_store_list_page(&archive->store, page, 1)) return false;
    }
}

/* These two fill the listings of the marks and of the last manifests. */
static bool list_first(struct archive *archive, struct archive_listing listings[2])
{
    struct archive_listing manifests = listings[1];
    listings[1].directory = "latest/";
    if (!archive_store_list_page(&archive->store, listings, 2)) return false;
    archive->shortcut = highest_mark(&listings[1], 0);
    manifests.from = MAX(highest_mark(&listings[0], archive->shortcut) - RECENT_MANIFESTS, 0);
    listings[1] = manifests;
    return archive_store_list_page(&archive->store, listings, 2) &&
           seek_latest(archive, &listings[1]) && archive_store_list(&archive->store, listings, 2);
}

static bool list_again(struct archive *archive, struct archive_listing listings[2])
{
    listings[1].from = archive->latest->sequence;
    return archive_store_list(&archive->store, listings, 2);
}

bool archive_refresh(struct archive *archive)
{
    struct arena scratch;
    struct archive_listing confirmations = {0};
    struct archive_listing listings[] = {
        {&scratch, "pruned/",    .from = archive->pruned},
        {&scratch, "manifests/", .from = 0              }
    };
    arena_init(&scratch, archive->job->mem, 0);
    bool listed =
        archive->latest == NULL ? list_first(archive, listings) : list_again(archive, listings);
    listed = listed && list_confirmations(archive, &listings[1], &confirmations);
    if (listed) {
        memset(&archive->entries, 0, sizeof(archive->entries));
        memset(&archive->listed, 0, sizeof(archive->listed));
        arena_reset(&archive->index);
        archive->cached_bytes = 0;
        archive->base_name = VIEW_EMPTY;
        archive->pruned_mark = highest_mark(&listings[0], 0);
        archive->pruned = MAX(archive->pruned, archive->pruned_mark);
        listed = add_entries(archive, &listings[1], INT64_MAX);
        backup_foreach (mark, confirmations.objects)
            if (is_lost(&listings[1], mark->name)) add_lost_entry(archive, mark->name);
        archive->lookup_failed = !listed;
        archive->is_contested = is_highest_contested(&listings[1]);
        uint32_t count = archive->entries.count;
        archive->latest = count == 0 ? NULL : archive->entries.items[count - 1];
    }
    arena_free(&scratch);
    return listed;
}

void archive_update_shortcut(struct archive *archive)
{
    char name[ARCHIVE_NAME_BYTES];
    char error[IO_OBJECT_ERROR_BYTES];
    if (archive->latest->sequence - archive->shortcut < SHORTCUT_INTERVAL) return;
    archive->shortcut = archive->latest->sequence;
    (void)snprintf(name, sizeof(name), "latest/%012lld-%016llx",
                   (long long)(SEQUENCE_MAX - archive->shortcut),
                   (unsigned long long)io_random(archive->job->io, IO_RANDOM_IDS));
    if (archive_store_mark(&archive->store, view_of_string(name), error) != 0)
        copy_warn(archive->job, "could not write %s in %s: %s", name, archive->location, error);
}

int archive_mark_pruned(struct archive *archive, int64_t oldest, char error[IO_OBJECT_ERROR_BYTES])
{
    char name[ARCHIVE_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "pruned/%012lld-%016llx", (long long)oldest,
                   (unsigned long long)io_random(archive->job->io, IO_RANDOM_IDS));
    return archive_store_mark(&archive->store, view_of_string(name), error);
}

/* ---- lookups --------------------------------------------------------------------------------- */

const struct archive_entry *archive_find(struct archive *archive, int64_t sequence)
{
    if (sequence < 0 || sequence > SEQUENCE_MAX) return NULL;
    (void)list_around(archive, sequence, PAGE_MANIFESTS);
    uint32_t at = place_of(archive, sequence);
    return at < archive->entries.count && archive->entries.items[at]->sequence == sequence
               ? archive->entries.items[at]
               : NULL;
}

const struct archive_entry *archive_point(struct archive *archive, int64_t sequence)
{
    const struct archive_entry *entry = archive_find(archive, sequence);
    return entry != NULL && entry->is_point ? entry : NULL;
}

const struct archive_entry *archive_point_before(struct archive *archive, int64_t sequence)
{
    while (sequence > archive->pruned) {
        struct archive_span span = list_around(archive, sequence - 1, PAGE_MANIFESTS);
        if (archive->lookup_failed) break;
        uint32_t first = place_of(archive, span.start);
        for (uint32_t at = place_of(archive, sequence); at > first; at--)
            if (archive->entries.items[at - 1]->is_point) return archive->entries.items[at - 1];
        sequence = span.start;
    }
    return NULL;
}

const struct archive_entry *archive_point_after(struct archive *archive, int64_t sequence)
{
    for (int64_t next = MAX(sequence + 1, archive->pruned); next < INT64_MAX;) {
        struct archive_span span = list_around(archive, next, 0);
        if (archive->lookup_failed) break;
        uint32_t end = place_of(archive, span.end);
        for (uint32_t at = place_of(archive, next); at < end; at++)
            if (archive->entries.items[at]->is_point) return archive->entries.items[at];
        next = span.end;
    }
    return NULL;
}

/* A clock may have been wrong for a while, so the last step of the search is linear. */
const struct archive_entry *archive_point_at(struct archive *archive, int64_t time_ms)
{
    const struct archive_entry *point = archive_point_before(archive, INT64_MAX);
    if (point == NULL || point->time_ms <= time_ms) return point;
    for (int64_t low = archive->pruned, high = point->sequence; high - low > PAGE_MANIFESTS;) {
        int64_t middle = low + (high - low) / 2;
        const struct archive_entry *probe = archive_point_after(archive, middle);
        if (probe == NULL) return NULL;
        if (probe->time_ms <= time_ms) {
            low = middle;
        } else {
            high = middle;
            point = probe;
        }
    }
    while (point != NULL && point->time_ms > time_ms)
        point = archive_point_before(archive, point->sequence);
    return point;
}

bool archive_entries_from(struct archive *archive,
                          int64_t sequence,
                          struct arena *arena,
                          archive_entries *out)
{
    for (int64_t next = sequence; next < INT64_MAX && !archive->lookup_failed;)
        next = list_around(archive, next, 0).end;
    for (uint32_t at = place_of(archive, sequence); at < archive->entries.count; at++)
        *BACKUP_ADD(arena, *out) = archive->entries.items[at];
    return !archive->lookup_failed;
}
