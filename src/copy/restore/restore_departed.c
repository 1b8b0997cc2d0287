/* restore_departed.c - names the earlier restore points of topics that were deleted or recreated.
 *
 * A state lists the departed topics back to its `departed_since`. Before that, as in an archive of
 * release 0.4.0, they are searched for. */
#include "base/uuid.h"
#include "copy/restore/restore.h"
#include "copy/selection.h"

#define NAMED_MAX 10U

/* False: the point has no such topic, or cannot be read. */
static bool read_topic(struct restore *restore,
                       const struct archive_entry *point,
                       const char *pattern,
                       struct backup_departed *out)
{
    const copy_strings patterns = {&pattern, 1, 1};
    struct backup_state state;
    struct arena arena;
    *out = (struct backup_departed){0};
    arena_init(&arena, restore->job->mem, 0);
    if (archive_read_point(restore->from.archive, point, &arena, &state) == ARCHIVE_OK)
        backup_foreach (topic, state.topics)
            if (out->last_point == 0 && selection_matches(&patterns, topic->name))
                *out = (struct backup_departed){
                    backup_copy(&restore->arena, topic->name), topic->id, point->sequence,
                    .time_ms = point->time_ms, .offsets = backup_offset_count(topic)};
    arena_free(&arena);
    return out->last_point > 0;
}

/* Bisects for the last point without `topic`, and takes the topic that has its name there. */
static bool find_predecessor(struct restore *restore,
                             struct backup_departed topic,
                             struct backup_departed *out)
{
    struct archive *archive = restore->from.archive;
    int64_t low = MAX(archive->pruned, 1);
    *out = (struct backup_departed){0};
    /* The oldest point comes first, because it usually has the same topic. */
    for (int64_t middle = low, high = topic.last_point; low < high; middle = (low + high) / 2) {
        const struct archive_entry *point = archive_point_after(archive, middle - 1);
        struct backup_departed found;
        if (point == NULL || (read_topic(restore, point, (const char *)topic.name.data, &found) &&
                              uuid_equal(found.id, topic.id))) {
            high = middle;
        } else {
            *out = found;
            low = point->sequence + 1;
        }
    }
    return out->last_point > 0;
}

static void search_unlisted(struct restore *restore, const char *pattern, backup_departures *out)
{
    struct archive *archive = restore->from.archive;
    const struct backup_state *state = &restore->state;
    const copy_strings patterns = {&pattern, 1, 1};
    const struct archive_entry *point =
        state->departed_since > 0 ? archive_point(archive, state->departed_since) : restore->point;
    struct backup_departed found;
    bool is_known = false;
    backup_foreach (topic, state->topics)
        is_known |= selection_matches(&patterns, topic->name);
    backup_foreach (departed, state->departed)
        is_known |= selection_matches(&patterns, departed->name);
    while (point != NULL && !read_topic(restore, point, pattern, &found))
        point = is_known ? NULL : archive_point_before(archive, point->sequence);
    if (point == NULL) return;
    struct backup_departed earlier;
    if (find_predecessor(restore, found, &earlier)) *BACKUP_ADD(&restore->arena, *out) = earlier;
    if (!is_known) *BACKUP_ADD(&restore->arena, *out) = found;
}

static void name_departed(struct restore *restore, const struct backup_departed *departed)
{
    char id[UUID_BASE64_BYTES + 1] = "";
    char time[BACKUP_TIME_BYTES];
    uuid_to_base64(departed->id, id);
    copy_warn(
        restore->job,
        "an earlier topic \"%.*s\" had the id %s and %lld offsets; it was last backed up at %s; use --point %lld to restore that one",
        VIEW_ARG(departed->name), id, (long long)departed->offsets,
        backup_time_text(departed->time_ms, time), (long long)departed->last_point);
}

void restore_name_departed(struct restore *restore)
{
    struct copy_job *job = restore->job;
    struct archive *archive = restore->from.archive;
    const struct backup_state *state = &restore->state;
    backup_departures found = {0};
    archive->store.hides_damage = true;
    backup_foreach (pattern, job->options.topic)
        if (state->departed_since == 0 || state->departed_since > MAX(archive->pruned, 1))
            search_unlisted(restore, *pattern, &found);
    archive->store.hides_damage = false;
    backup_foreach (departed, state->departed)
        if (departed->last_point >= archive->pruned && selection_has_topic(job, departed->name) &&
            (job->options.topic.count > 0 || backup_find_topic(state, departed->name) != NULL))
            *BACKUP_ADD(&restore->arena, found) = *departed;
    for (uint32_t i = found.count - MIN(found.count, NAMED_MAX); i < found.count; i++)
        name_departed(restore, &found.items[i]);
    if (found.count > NAMED_MAX)
        copy_hint(job, "`dohle backup list %s` shows more earlier topics", archive->location);
}
