/* restore_history.c - see restore_history.h.
 *
 * A history is followed backwards from its last segment. Leader epochs tell most histories apart.
 * A node that was restored from a backup reuses epochs, so batches are also compared where segments
 * overlap, and of two that both fit, the one that was uploaded last before its successor wins. */
#include "cli/tier/restore_history.h"

#include <time.h>

#include "base/uuid.h"
#include "core/tier/remote_index.h"
#include "log/partition/epochs.h"
#include "record/batch.h"
#include "text/view_text.h"

struct history_step {
    struct restore_source *source;
    int64_t until;
};

struct sorting {
    struct session *session;
    struct restore_source *sources;
    size_t count;
    struct history_step
        *steps; /* Of the history in progress, from its last segment to its first. */
    size_t step_count;
    bool failed; /* The store has, which was printed. */
};

/* ---- describing ------------------------------------------------------------------------------ */

static bool has_epochs(const struct restore_source *source, const struct epochs *epochs)
{
    if (source == NULL || source->epoch_count != epochs->count) return false;
    for (uint32_t i = 0; i < epochs->count; i++)
        if (source->epochs[i].epoch != epochs->entries[i].epoch ||
            source->epochs[i].start != epochs->entries[i].start)
            return false;
    return true;
}

static enum tier_result read_epochs(struct session *session,
                                    struct restore_source *source,
                                    const struct restore_source *previous)
{
    struct tier_bytes text;
    struct epochs epochs = {0};
    enum tier_result result = session_index(
        session, (struct tier_ref){&source->partition, &source->segment}, TIER_INDEX_EPOCHS, &text);
    if (result != TIER_OK) return result;
    if (epochs_read(session->cli->mem, &epochs, text.bytes) != 0) result = TIER_E_LOCAL;
    buf_release(text.buf);
    if (has_epochs(previous, &epochs)) {
        source->epochs = previous->epochs;
    } else {
        struct remote_epoch *copy = arena_get(&session->arena, (epochs.count + 1) * sizeof(*copy));
        for (uint32_t i = 0; copy != NULL && i < epochs.count; i++)
            copy[i] = (struct remote_epoch){epochs.entries[i].start, epochs.entries[i].epoch};
        if (copy == NULL) result = TIER_E_MEMORY;
        source->epochs = copy;
    }
    source->epoch_count = result == TIER_OK ? epochs.count : 0;
    epochs_free(session->cli->mem, &epochs);
    return result;
}

/* Reads on from the last entry of the offset index, or without an index from the start. */
static enum tier_result find_end(struct session *session, struct restore_source *source)
{
    struct tier_ref ref = {&source->partition, &source->segment};
    int64_t offset = source->segment.offset_first;
    struct tier_bytes file;
    if (session_index(session, ref, TIER_INDEX_OFFSET, &file) == TIER_OK) {
        struct index index = tier_cache_entries(file, INDEX_OFFSET_BYTES);
        if (index.count > 0) offset += index_get_offset(&index, index.count - 1).relative;
        buf_release(file.buf);
    }
    struct tier_batches batches;
    enum tier_result result;
    while ((result = session_read(session, ref, offset, &batches)) == TIER_OK &&
           batches.data.buf != NULL) {
        buf_release(batches.data.buf);
        offset = batches.offset_next;
    }
    if (offset > source->segment.offset_first) source->offset_end = offset;
    return result;
}

/* The listing decides, because S3 may answer a request for a missing object with a denial. */
static bool lacks(struct session *session, struct restore_source *source, enum tier_object object)
{
    char key[IO_OBJECT_KEY_BYTES];
    if (!tier_format_has(session->store.format, object) || (source->listed >> object & 1) != 0)
        return false;
    tier_format_key(session->store.format, &source->partition, &source->segment, object, key);
    source->missing_key = view_string(view_format(&session->arena, "%s", key));
    return true;
}

enum tier_result restore_history_describe(struct session *session,
                                          struct restore_source *source,
                                          const struct restore_source *previous)
{
    struct tier_description description;
    if (lacks(session, source, TIER_OBJECT_MANIFEST)) return TIER_E_MISSING;
    enum tier_result result = session_describe(
        session, (struct tier_ref){&source->partition, &source->segment}, &description);
    if (result != TIER_OK) return result;
    source->segment = description.segment;
    source->segment.epochs = NULL;
    source->segment.epoch_count = 0;
    if (description.upload_wall_ms > 0) source->upload_wall_ms = description.upload_wall_ms;
    if (lacks(session, source, TIER_OBJECT_LOG) || lacks(session, source, TIER_OBJECT_INDEXES))
        return TIER_E_MISSING;
    result = read_epochs(session, source, previous);
    if (result != TIER_OK) return result;
    if (!description.complete) return find_end(session, source);
    source->offset_end = source->segment.offset_end;
    return TIER_OK;
}

/* ---- two segments ---------------------------------------------------------------------------- */

static struct remote_segment with_epochs(const struct restore_source *source)
{
    return (struct remote_segment){.offset_first = source->segment.offset_first,
                                   .offset_end = source->offset_end,
                                   .epochs = source->epochs,
                                   .epoch_count = source->epoch_count};
}

static int32_t last_epoch(const struct restore_source *source)
{
    struct remote_segment segment = with_epochs(source);
    return remote_segment_epoch_at(&segment, segment.offset_end - 1);
}

/* The offset up to which the source has the leader epochs of the log that `other` came from. */
static int64_t common_end(const struct restore_source *source, const struct restore_source *other)
{
    struct remote_segment segment = with_epochs(source);
    struct remote_lineage lineage = {other->epochs, other->epoch_count, other->offset_end};
    return source->epoch_count == 0 ? source->offset_end
                                    : remote_index_usable_end(&segment, &lineage);
}

/* False: there is no intact batch with this offset. Damage is reported when it is copied. */
static bool read_header(struct sorting *s,
                        const struct restore_source *source,
                        int64_t offset,
                        struct batch_header *out)
{
    struct tier_batches batches;
    if (s->failed) return false;
    enum tier_result result = session_read(
        s->session, (struct tier_ref){&source->partition, &source->segment}, offset, &batches);
    s->failed = result != TIER_OK && result != TIER_E_DAMAGED && result != TIER_E_MISSING;
    if (s->failed)
        (void)cli_fail(s->session->cli, CLI_FAILED, "could not compare two segments: %s",
                       tier_cache_error(s->session->cache));
    if (result != TIER_OK || batches.data.buf == NULL) return false;
    bool found =
        batch_header_load(batches.data.bytes, out) == RECORD_OK && out->base_offset <= offset;
    buf_release(batches.data.buf);
    return found;
}

/* Whether they have different batches at an offset. Compaction may have left fewer records in one.
 */
static bool differ_at(struct sorting *s,
                      const struct restore_source *one,
                      const struct restore_source *other,
                      int64_t offset)
{
    struct batch_header a;
    struct batch_header b;
    if (one == other || !read_header(s, one, offset, &a) || !read_header(s, other, offset, &b))
        return false;
    return a.base_offset != b.base_offset || a.last_offset_delta != b.last_offset_delta ||
           (a.record_count == b.record_count && a.crc != b.crc);
}

/* ---- one history ----------------------------------------------------------------------------- */

static bool fits_better(struct history_step a,
                        struct history_step b,
                        const struct restore_source *next)
{
    if (b.source == NULL || a.until != b.until) return a.until > b.until;
    bool a_before = a.source->upload_wall_ms <= next->upload_wall_ms;
    bool b_before = b.source->upload_wall_ms <= next->upload_wall_ms;
    return a_before != b_before ? a_before : a.source->upload_wall_ms > b.source->upload_wall_ms;
}

/* The source that continues the history below `next`, after a gap if need be; else NULL. */
static struct history_step step_before(struct sorting *s, const struct restore_source *next)
{
    int64_t wanted = next->segment.offset_first;
    struct history_step best = {0};
    for (size_t i = (size_t)(next - s->sources);
         i-- > 0 && s->sources[i].highest_end >= best.until;) {
        struct restore_source *source = &s->sources[i];
        if (source->offset_end == 0) continue;
        int64_t end = common_end(source, next);
        struct history_step step = {source, MIN(end, wanted)};
        if (step.until > source->segment.offset_first && fits_better(step, best, next) &&
            (end <= wanted || !differ_at(s, source, next, wanted)))
            best = step;
    }
    return best;
}

static void follow(struct sorting *s, struct restore_source *last)
{
    s->step_count = 0;
    for (struct history_step step = {last, last->offset_end}; step.source != NULL;
         step = step_before(s, step.source))
        s->steps[s->step_count++] = step;
}

/* Whether the history in progress has the source's last record, and so all of them. */
static bool is_inside(struct sorting *s, const struct restore_source *source)
{
    int64_t offset = source->offset_end - 1;
    size_t low = 0;
    for (size_t high = s->step_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (s->steps[middle].source->segment.offset_first > offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == s->step_count || offset >= s->steps[low].until) return false;
    const struct restore_source *holder = s->steps[low].source;
    return holder == source ||
           (common_end(source, holder) > offset && !differ_at(s, source, holder, offset));
}

/* ---- all histories --------------------------------------------------------------------------- */

static struct restore_source *next_last_segment(const struct sorting *s)
{
    struct restore_source *best = NULL;
    int32_t best_epoch = 0;
    for (struct restore_source *c = s->sources; c < s->sources + s->count; c++) {
        if (c->offset_end == 0 || c->place != RESTORE_UNSORTED) continue;
        int32_t epoch = last_epoch(c);
        if (best != NULL &&
            (epoch != best_epoch ? epoch < best_epoch : c->offset_end <= best->offset_end))
            continue;
        best = c;
        best_epoch = epoch;
    }
    return best;
}

/* Returns the last segment of the history with the highest epoch and then the latest upload. */
static struct restore_source *find_histories(struct sorting *s)
{
    struct restore_source *newest = NULL;
    for (struct restore_source *last; !s->failed && (last = next_last_segment(s)) != NULL;) {
        follow(s, last);
        last->place = RESTORE_LAST;
        for (struct restore_source *c = s->sources; c < s->sources + s->count; c++)
            if (c->place == RESTORE_UNSORTED && is_inside(s, c)) c->place = RESTORE_INSIDE;
        if (newest == NULL || (last_epoch(last) == last_epoch(newest) &&
                               last->upload_wall_ms > newest->upload_wall_ms))
            newest = last;
    }
    return newest;
}

/* Describes a history, and ends with the option that selects it. */
static const char *summary(struct sorting *s, struct restore_source *last)
{
    char id[UUID_BASE64_BYTES + 1] = "";
    char date[32] = "an unknown time";
    time_t seconds = last->upload_wall_ms / 1000;
    struct tm parts;
    if (seconds > 0 && gmtime_r(&seconds, &parts) != NULL)
        (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%SZ", &parts);
    uuid_to_base64(last->segment.id, id);
    follow(s, last);
    struct view text =
        view_format(&s->session->arena,
                    "offsets %lld to %lld, leader epoch %d, last upload at %s: --history=%s",
                    (long long)s->steps[s->step_count - 1].source->segment.offset_first,
                    (long long)last->offset_end - 1, last_epoch(last), date, id);
    return s->session->arena.failed ? "out of memory" : view_string(text);
}

/* Returns the last segment of the default history; NULL if there is none, or after a failure. */
static struct restore_source *sort_sources(struct sorting *s)
{
    s->steps = arena_get(&s->session->arena, s->count * sizeof(*s->steps));
    s->failed = s->steps == NULL;
    if (s->failed) (void)cli_fail(s->session->cli, CLI_FAILED, "out of memory");
    for (size_t i = 0; i < s->count; i++)
        s->sources[i].highest_end =
            MAX(s->sources[i].offset_end, i > 0 ? s->sources[i - 1].highest_end : 0);
    struct restore_source *newest = find_histories(s);
    return s->failed ? NULL : newest;
}

bool restore_history_list(struct session *session, struct restore_source *sources, size_t count)
{
    struct sorting s = {.session = session, .sources = sources, .count = count};
    const struct restore_source *newest = sort_sources(&s);
    for (struct restore_source *c = sources; c < sources + count && !s.failed; c++)
        if (c->place == RESTORE_LAST)
            out_format(&session->cli->out, "%.*s-%d: %s%s\n", VIEW_ARG(c->partition.topic),
                       c->partition.partition, summary(&s, c), c == newest ? " (default)" : "");
    return !s.failed;
}

bool restore_history_choose(struct session *session,
                            struct restore_source *sources,
                            size_t count,
                            struct restore_source *last)
{
    struct sorting s = {.session = session, .sources = sources, .count = count};
    struct restore_source *newest = sort_sources(&s);
    if (newest == NULL) return !s.failed;
    follow(&s, last != NULL ? last : newest);
    for (size_t i = 0; i < s.step_count; i++)
        s.steps[i].source->until = s.steps[i].until;
    /* A second copy stands in for a damaged one. */
    for (size_t i = 0; i < count; i++)
        if (is_inside(&s, &sources[i])) sources[i].until = sources[i].offset_end;
    for (size_t i = 0; i < count && !s.failed; i++)
        if (sources[i].place == RESTORE_LAST && sources[i].until < sources[i].offset_end)
            cli_warn(session->cli, "%.*s-%d: left out another history, with %s",
                     VIEW_ARG(sources->partition.topic), sources->partition.partition,
                     summary(&s, &sources[i]));
    return !s.failed;
}
