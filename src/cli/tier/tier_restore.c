/* tier_restore.c - `dohle tier restore`: fills an empty topic of a stopped node from a store alone.
 *
 * No partition is changed until all are downloaded. */
#include <errno.h>
#include <sys/stat.h>

#include "base/sort.h"
#include "base/uuid.h"
#include "broker/raft/stored_metadata.h"
#include "cli/log/log_journals.h"
#include "cli/node/start.h"
#include "cli/tier/restore_history.h"
#include "cli/tier/restore_log.h"
#include "log/format/clean_shutdown.h"
#include "log/format/meta_properties.h"
#include "text/view_text.h"

struct directory {
    const char *path;
    struct log_meta meta;
    struct io_file *lock;
};

struct target {
    struct target *next;
    const struct directory *directory;
    struct restore_log log;
    struct restore_source *sources; /* By first offset. */
    size_t source_count;
    int64_t covered_end; /* The offsets below it are restored or given up. */
    const char *damage;  /* Why offsets below `damage_end` are not restored so far; else NULL. */
    int64_t damage_end;
};

struct restore {
    struct cli *cli;
    struct session session;
    const char *topic, *new_name;
    bool id_given;
    struct uuid topic_id;
    struct out sources;  /* An array of struct restore_source. */
    struct image *image; /* Of the new cluster. */
    const struct image_topic *new_topic;
    struct directory dirs[LOG_DIRS_MAX];
    uint32_t dir_count;
    struct target *targets;
};

#define FAIL(r, ...) ((enum cli_exit)cli_fail((r)->cli, CLI_FAILED, __VA_ARGS__))

/* ---- the store ------------------------------------------------------------------------------- */

/* Any object names its segment, so that the loss of the others is noticed. */
static bool note_object(void *context, const struct io_object_entry *entry)
{
    struct restore *r = context;
    struct tier_parsed_key key;
    if (!tier_format_parse_key(r->session.store.format, entry->key, &key) ||
        !view_is(key.partition.topic, r->topic) ||
        (r->id_given && !uuid_equal(key.partition.topic_id, r->topic_id)))
        return true;
    struct restore_source source = {
        .partition = key.partition,
        .segment = {.id = key.segment_id,
                    .offset_first = key.offset_first,
                    .custom_metadata = VIEW_NULL},
        .listed = 1u << key.object,
        .upload_wall_ms = entry->modified_wall_ms,
    };
    source.partition.topic = view_of_string(r->topic);
    out_bytes(&r->sources, &source, sizeof(source));
    return true;
}

static int compare_sources(const void *left, const void *right)
{
    const struct restore_source *a = left, *b = right;
    int order = memcmp(&a->partition.topic_id, &b->partition.topic_id, sizeof(struct uuid));
    if (order != 0) return order;
    if (a->partition.partition != b->partition.partition)
        return a->partition.partition < b->partition.partition ? -1 : 1;
    if (a->segment.offset_first != b->segment.offset_first)
        return a->segment.offset_first < b->segment.offset_first ? -1 : 1;
    return memcmp(&a->segment.id, &b->segment.id, sizeof(struct uuid));
}

static enum cli_exit find_sources(struct restore *r, struct restore_source **sources, size_t *count)
{
    if (!session_list(&r->session, r->topic, note_object, r)) return CLI_FAILED;
    if (r->sources.failed) return FAIL(r, "out of memory");
    struct restore_source *all = *sources = (void *)r->sources.text;
    *count = r->sources.size_bytes / sizeof(struct restore_source);
    if (*count == 0)
        return FAIL(r, "%s has no segments of topic %s%s",
                    session_location(r->session.settings.tier, &r->session.arena), r->topic,
                    r->id_given ? " with that id" : "");
    sort_items(all, *count, sizeof(*all), compare_sources);
    size_t distinct = 1;
    for (size_t i = 1; i < *count; i++) {
        if (compare_sources(&all[i], &all[distinct - 1]) != 0) all[distinct++] = all[i];
        all[distinct - 1].listed |= all[i].listed;
    }
    *count = distinct;
    if (uuid_equal(all[0].partition.topic_id, all[*count - 1].partition.topic_id)) return CLI_OK;
    (void)FAIL(r, "the store has several topics named %s; choose one", r->topic);
    for (size_t i = 0; i < *count; i++) {
        char id[UUID_BASE64_BYTES + 1] = "";
        uuid_to_base64(all[i].partition.topic_id, id);
        if (i == 0 || !uuid_equal(all[i].partition.topic_id, all[i - 1].partition.topic_id))
            cli_hint(r->cli, "--topic-id=%s", id);
    }
    return CLI_FAILED;
}

/* Records that cannot be restored end the command, unless --allow-gaps gives them up. */
static enum cli_exit give_up(struct restore *r, const char *problem)
{
    if (r->session.arena.failed) return FAIL(r, "out of memory");
    if (cli_has(r->cli, "allow-gaps")) {
        cli_warn(r->cli, "skipped: %s", problem);
        return CLI_OK;
    }
    (void)FAIL(r, "%s", problem);
    cli_hint(r->cli, "--allow-gaps restores the rest");
    return CLI_FAILED;
}

static const char *read_problem(struct restore *r,
                                const struct restore_source *source,
                                enum tier_result result)
{
    const char *cause = result == TIER_E_LOCAL    ? "its leader epoch checkpoint is invalid"
                        : result == TIER_E_MEMORY ? "out of memory"
                                                  : tier_cache_error(r->session.cache);
    struct view text = view_format(
        &r->session.arena, "could not read the segment of %s-%d at offset %lld: %s", r->topic,
        source->partition.partition, (long long)source->segment.offset_first, cause);
    return r->session.arena.failed ? "out of memory" : view_string(text);
}

static bool is_damage(enum tier_result result)
{
    return result == TIER_E_DAMAGED || result == TIER_E_MISSING || result == TIER_E_LOCAL;
}

/* ---- choosing the segments of a partition ---------------------------------------------------- */

static bool is_named(const struct restore_source *source, const char *history)
{
    struct uuid id;
    return uuid_from_base64(view_of_string(history), &id) && uuid_equal(id, source->segment.id);
}

static enum cli_exit check_history_options(struct restore *r,
                                           const struct restore_source *sources,
                                           size_t count)
{
    const char *history;
    for (int at = 0; (history = cli_next(r->cli, "history", &at)) != NULL;) {
        size_t i = 0;
        while (i < count && !is_named(&sources[i], history))
            i++;
        if (i == count)
            return FAIL(r, "the store has no history %s of topic %s; --list shows them", history,
                        r->topic);
    }
    return CLI_OK;
}

/* Describes all sources. `*named` is the one that --history names, or NULL. */
static enum cli_exit describe_all(struct restore *r,
                                  struct target *target,
                                  struct restore_source **named)
{
    *named = NULL;
    for (struct restore_source *s = target->sources; s < target->sources + target->source_count;
         s++) {
        enum tier_result result =
            restore_history_describe(&r->session, s, s == target->sources ? NULL : s - 1);
        if (s->missing_key != NULL)
            cli_warn(r->cli, "found an incomplete segment: object \"%s\" is missing",
                     s->missing_key);
        else if (result == TIER_E_MISSING)
            cli_warn(r->cli, "found an incomplete segment: %s", tier_cache_error(r->session.cache));
        else if (result != TIER_OK && !is_damage(result))
            return FAIL(r, "%s", read_problem(r, s, result));
        else if (result != TIER_OK && give_up(r, read_problem(r, s, result)) != CLI_OK)
            return CLI_FAILED;
        const char *history;
        for (int at = 0; (history = cli_next(r->cli, "history", &at)) != NULL;) {
            if (!is_named(s, history)) continue;
            if (s->offset_end == 0)
                return FAIL(r, "the last segment of history %s cannot be read", history);
            if (*named != NULL && *named != s)
                return FAIL(
                    r,
                    "--history names two histories of %s-%d; restore each into a topic of its own",
                    r->topic, s->partition.partition);
            *named = s;
        }
    }
    return CLI_OK;
}

/* Finds what the listing and the manifests show to be lost, before anything is downloaded. */
static enum cli_exit check_gaps(struct restore *r, const struct target *target)
{
    const struct restore_source *end = target->sources + target->source_count;
    int32_t partition = target->sources->partition.partition;
    int64_t offset_first = INT64_MAX, offset_end = 0;
    enum cli_exit code = CLI_OK;
    for (const struct restore_source *s = target->sources; s < end && code == CLI_OK; s++) {
        if (s->until == 0) continue;
        if (offset_end > 0 && s->segment.offset_first > offset_end)
            code =
                give_up(r, view_string(view_format(
                               &r->session.arena, "the store lacks offsets %lld to %lld of %s-%d",
                               (long long)offset_end, (long long)s->segment.offset_first - 1,
                               r->topic, partition)));
        offset_first = MIN(offset_first, s->segment.offset_first);
        offset_end = MAX(offset_end, s->until);
    }
    /* No gap reveals an incomplete segment before the first or after the last complete one. */
    for (const struct restore_source *s = target->sources; s < end && code == CLI_OK; s++) {
        int64_t first = s->segment.offset_first;
        int64_t known_end = s->segment.offset_end == INT64_MAX ? 0 : s->segment.offset_end;
        if (s->offset_end == 0 &&
            (first < offset_first || first >= offset_end || known_end > offset_end))
            code = give_up(
                r,
                view_string(view_format(
                    &r->session.arena,
                    "the segment of %s-%d at offset %lld is incomplete, and no other has its records; an interrupted upload or deletion also leaves one",
                    r->topic, partition, (long long)first)));
    }
    return code;
}

static enum cli_exit choose_sources(struct restore *r, struct target *target)
{
    struct restore_source *named;
    enum cli_exit code = describe_all(r, target, &named);
    if (code != CLI_OK) return code;
    return restore_history_choose(&r->session, target->sources, target->source_count, named)
               ? check_gaps(r, target)
               : CLI_FAILED;
}

/* ---- downloading a partition ----------------------------------------------------------------- */

/* Appends the range's batches. `*error` is the log's. */
static enum tier_result copy_range(struct restore *r,
                                   struct restore_log *log,
                                   const struct restore_source *source,
                                   const struct restore_range *range,
                                   int *error)
{
    struct tier_ref ref = {&source->partition, &source->segment};
    for (int64_t offset = range->offset_first; *error == 0 && offset < range->offset_end;) {
        struct tier_batches batches;
        enum tier_result result = session_read(&r->session, ref, offset, &batches);
        if (result != TIER_OK || batches.data.buf == NULL) return result;
        struct batch_scan scan = batch_scan_of(batches.data.bytes);
        struct batch_header header;
        struct view batch;
        bool overlaps = false;
        while (!overlaps && *error == 0 && batch_next(&scan, &header, &batch) &&
               header.base_offset < range->offset_end) {
            overlaps = header.base_offset < log->offset_end;
            if (!overlaps) *error = restore_log_append(log, &header, batch);
        }
        buf_release(batches.data.buf);
        if (overlaps) return TIER_E_CANCELED;
        offset = batches.offset_next;
    }
    return TIER_OK;
}

static enum cli_exit copy_segment(struct restore *r,
                                  struct target *target,
                                  const struct restore_source *source)
{
    struct restore_log *log = &target->log;
    struct restore_range range = {
        source->segment.id, MAX(log->offset_end, source->segment.offset_first), source->until};
    enum tier_result result = TIER_OK;
    bool reused;
    int error = restore_log_reuse(log, &range, &reused);
    if (error == 0 && !reused) result = copy_range(r, log, source, &range, &error);
    if (error == 0) error = restore_log_roll(log, result == TIER_OK ? &range : NULL);
    if (error != 0) return FAIL(r, "could not write to %s: %s", log->path.text, say_errno(error));
    target->covered_end =
        MAX(target->covered_end, result == TIER_OK ? source->until : log->offset_end);
    if (result == TIER_OK) return CLI_OK;
    const char *problem =
        result != TIER_E_CANCELED
            ? read_problem(r, source, result)
            : view_string(view_format(
                  &r->session.arena, "the batches of two segments of %s-%d overlap at offset %lld",
                  r->topic, source->partition.partition, (long long)log->offset_end));
    if (result != TIER_E_CANCELED && !is_damage(result)) return FAIL(r, "%s", problem);
    target->damage = problem;
    target->damage_end = MAX(target->damage_end, source->until);
    return CLI_OK;
}

/* No source is left that starts below `offset`, so no second copy repairs damage there. */
static enum cli_exit check_covered(struct restore *r, struct target *target, int64_t offset)
{
    bool lost = target->covered_end < MIN(offset, target->damage_end);
    target->covered_end = MAX(target->covered_end, offset);
    return lost ? give_up(r, target->damage) : CLI_OK;
}

/* A segment's leader epochs begin at the log start offset at the time of its upload. Whole segments
 * below it should have been deleted. If they are still there, they may be what is to be recovered.
 */
static void choose_start(struct restore *r, struct target *target)
{
    const struct restore_source *last = target->sources;
    for (const struct restore_source *s = last; s < target->sources + target->source_count; s++)
        if (s->until > last->until ||
            (s->until == last->until && s->upload_wall_ms > last->upload_wall_ms))
            last = s;
    if (last->until == 0 || last->epoch_count == 0) return;
    int64_t start = last->epochs[0].start;
    if (restore_log_set_start(&target->log, start)) return;
    cli_warn(
        r->cli,
        "%s-%d: the store still has whole segments below the log start offset %lld, and they "
        "are restored too; `dohle topic delete-records %s --partition %d --before-offset %lld` "
        "deletes their records",
        r->topic, last->partition.partition, (long long)start, r->new_name,
        last->partition.partition, (long long)MIN(start, target->log.offset_end));
}

static enum cli_exit download(struct restore *r, struct target *target)
{
    const struct restore_source *end = target->sources + target->source_count;
    enum cli_exit code = CLI_OK;
    for (const struct restore_source *s = target->sources; code == CLI_OK && s < end; s++) {
        if (s->until <= target->covered_end) continue;
        code = check_covered(r, target, s->segment.offset_first);
        if (code == CLI_OK) code = copy_segment(r, target, s);
    }
    if (code == CLI_OK) code = check_covered(r, target, INT64_MAX);
    if (code == CLI_OK) choose_start(r, target);
    int error = code == CLI_OK ? restore_log_finish(&target->log) : 0;
    return error != 0
               ? FAIL(r, "could not write to %s: %s", target->log.path.text, say_errno(error))
               : code;
}

/* ---- the node's directories ------------------------------------------------------------------ */

static void note_journal(void *context, enum journals_finding finding, const char *text)
{
    *(bool *)context = true;
}

static enum cli_exit lock_directories(struct restore *r)
{
    struct io *io = r->session.store.io;
    const char *dir;
    for (int at = 0; (dir = cli_next(r->cli, "data", &at)) != NULL; r->dir_count++) {
        if (r->dir_count == LOG_DIRS_MAX || strlen(dir) > DISK_PATH_MAX / 2)
            return FAIL(r, "too many --data options, or too long a path");
        struct directory *d = &r->dirs[r->dir_count];
        int error = log_meta_read(io, dir, &d->meta);
        if (error != LOG_META_OK)
            return FAIL(r, "%s is not a log directory: meta.properties: %s", dir,
                        error < 0 ? say_errno(error) : "missing or invalid");
        if (d->meta.node_id != r->dirs[0].meta.node_id ||
            strcmp(d->meta.cluster_id, r->dirs[0].meta.cluster_id) != 0)
            return FAIL(r, "%s and %s belong to different nodes", r->dirs[0].path, dir);
        bool has_journal = false; /* It may hold records of a partition that looks empty. */
        journals_check(r->cli->mem, dir, (struct journals_paths){0}, note_journal, &has_journal);
        if (has_journal)
            return FAIL(r, "a crash has left a journal in %s; start the node and stop it again",
                        dir);
        error = io_disk_lock(io, disk_join(dir, ".lock").text, &d->lock);
        if (error == -EWOULDBLOCK) return FAIL(r, "%s is in use; stop the node first", dir);
        if (error != 0) return FAIL(r, "could not lock %s: %s", dir, say_errno(error));
        d->path = dir;
    }
    return CLI_OK;
}

/* The directory that has this entry, or NULL. */
static const struct directory *directory_with(const struct restore *r, const char *name)
{
    struct io_stat status;
    for (const struct directory *d = r->dirs; d < r->dirs + r->dir_count; d++)
        if (io_disk_stat(r->session.store.io, disk_join(d->path, name).text, &status) == 0)
            return d;
    return NULL;
}

/* The settings are the old cluster's, and say nothing about this node. So the new files deny what
 * those deny that the node wrote last. */
static void adopt_permissions(const char *log_dir)
{
    static const char *const names[] = {"__cluster_metadata-0", "__cluster_metadata-0/quorum-state",
                                        LOG_MARK_NAME};
    mode_t mask = umask(0);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct stat status;
        if (stat(disk_join(log_dir, names[i]).text, &status) != 0) continue;
        mode_t denied = ~status.st_mode & (S_IRGRP | S_IWGRP | S_IROTH | S_IWOTH);
        mask |= denied | (denied & (S_IRGRP | S_IROTH)) >> 2; /* Who may not read may not enter. */
    }
    umask(mask);
}

static enum cli_exit find_new_topic(struct restore *r, int32_t last_partition)
{
    const struct directory *d = directory_with(r, "__cluster_metadata-0");
    struct io *io = r->session.store.io;
    if (d == NULL)
        return FAIL(r, "these directories lack the metadata log; add its directory with --data");
    adopt_permissions(d->path);
    r->image = image_new(r->cli->mem, io_random(io, IO_RANDOM_HASH));
    if (r->image == NULL) return FAIL(r, "out of memory");
    if (!stored_metadata_load(&(struct stored_metadata){.io = io, .image = r->image}, d->path,
                              false, &r->session.say))
        return CLI_FAILED;
    r->new_topic = image_topic(r->image, view_of_string(r->new_name));
    if (r->new_topic != NULL && r->new_topic->partition_count > last_partition) return CLI_OK;
    return FAIL(r, "first create the topic %s with at least %lld partitions, then stop the node",
                r->new_name, (long long)last_partition + 1);
}

/* A node creates a partition's directory with its first record, so it may not exist yet. */
static const struct directory *choose_directory(const struct restore *r,
                                                const struct image_partition *partition,
                                                const char *name)
{
    const struct directory *existing = directory_with(r, name);
    struct uuid assigned = image_directory(partition, 0);
    if (existing != NULL) return existing;
    for (const struct directory *d = r->dirs; d < r->dirs + r->dir_count; d++)
        if (uuid_equal(d->meta.directory_id, assigned)) return d;
    bool unassigned = uuid_equal(assigned, image_directory_unassigned) ||
                      uuid_equal(assigned, image_directory_migrating);
    return unassigned ? r->dirs : NULL;
}

static enum cli_exit add_target(struct restore *r,
                                struct restore_source *sources,
                                size_t count,
                                struct target ***last)
{
    int32_t index = sources->partition.partition;
    const char *name = view_string(view_format(&r->session.arena, "%s-%d", r->new_name, index));
    const struct image_partition *partition = image_partition(r->new_topic, index);
    if (partition == NULL || image_list(partition, IMAGE_REPLICAS).count != 1)
        return FAIL(r, "%s must have exactly one replica; add the others after restoring", name);
    int32_t broker = image_list(partition, IMAGE_REPLICAS).items[0];
    if (broker != r->dirs[0].meta.node_id) {
        out_format(&r->cli->out, "%s: skipped, because it is on broker %d\n", name, broker);
        return CLI_OK;
    }
    const struct directory *d = choose_directory(r, partition, name);
    if (d == NULL) return FAIL(r, "%s is in another log directory; add it with --data", name);
    struct target *target = **last = arena_get(&r->session.arena, sizeof(*target));
    if (target == NULL) return FAIL(r, "out of memory");
    *last = &target->next;
    *target = (struct target){.directory = d, .sources = sources, .source_count = count};
    int error = restore_log_open(&target->log, r->session.store.io, &r->session.arena,
                                 disk_join(d->path, name), r->new_topic->id);
    if (error == -ENOTEMPTY)
        return FAIL(r, "%s is not empty; restore into a new topic", target->log.path.text);
    return error == 0 ? CLI_OK
                      : FAIL(r, "could not use %s: %s", target->log.path.text, say_errno(error));
}

static enum cli_exit commit(struct restore *r)
{
    for (struct target *t = r->targets; t != NULL; t = t->next) {
        struct restore_log *log = &t->log;
        bool was_clean;
        int64_t broker_epoch;
        int error = log_mark_take(log->io, t->directory->path, &was_clean, &broker_epoch);
        if (error == 0) error = io_disk_sync_dir(log->io, t->directory->path);
        if (error == 0) error = restore_log_commit(log);
        if (error != 0)
            return FAIL(r, "could not replace %s: %s; delete the topic and start again",
                        log->path.text, say_errno(error));
        out_format(&r->cli->out, "%s-%d: ", r->new_name, t->sources->partition.partition);
        if (log->offset_end < 0)
            out_text(&r->cli->out, "no records\n");
        else
            out_format(&r->cli->out, "restored offsets %lld to %lld, %llu bytes\n",
                       (long long)MAX(log->offset_first, log->start),
                       (long long)(log->offset_end - log->aborted - 1),
                       (unsigned long long)log->size_bytes);
        if (log->reused > 0)
            out_format(&r->cli->out, "%s-%d: segments that an earlier run had downloaded: %u\n",
                       r->new_name, t->sources->partition.partition, log->reused);
        if (log->aborted > 0)
            cli_warn(
                r->cli,
                "%s-%d: transactions that were aborted because their outcome is not in the store: %u",
                r->new_name, t->sources->partition.partition, log->aborted);
    }
    return CLI_OK;
}

static void warn_of_absent_partitions(struct restore *r,
                                      const struct restore_source *sources,
                                      size_t count)
{
    size_t at = 0;
    for (int32_t index = 0; index < r->new_topic->partition_count; index++) {
        while (at < count && sources[at].partition.partition < index)
            at++;
        if (at == count || sources[at].partition.partition != index)
            cli_warn(r->cli, "the store has no segments of %s-%d, so it stays empty", r->topic,
                     index);
    }
}

/* The position of the next partition's first source. */
static size_t partition_end(const struct restore_source *sources, size_t count, size_t first)
{
    size_t end = first;
    while (end < count && sources[end].partition.partition == sources[first].partition.partition)
        end++;
    return end;
}

static enum cli_exit list_histories(struct restore *r)
{
    struct restore_source *sources = NULL, *named;
    size_t count = 0;
    enum cli_exit code = find_sources(r, &sources, &count);
    for (size_t first = 0, end; code == CLI_OK && first < count; first = end) {
        end = partition_end(sources, count, first);
        code = describe_all(
            r, &(struct target){.sources = &sources[first], .source_count = end - first}, &named);
        if (code == CLI_OK && !restore_history_list(&r->session, &sources[first], end - first))
            code = CLI_FAILED;
    }
    return code;
}

static enum cli_exit restore_all(struct restore *r)
{
    struct restore_source *sources = NULL;
    struct target **last = &r->targets;
    size_t count = 0;
    enum cli_exit code = lock_directories(r);
    if (code == CLI_OK) code = find_sources(r, &sources, &count);
    if (code == CLI_OK) code = check_history_options(r, sources, count);
    if (code == CLI_OK) code = find_new_topic(r, sources[count - 1].partition.partition);
    if (code == CLI_OK) warn_of_absent_partitions(r, sources, count);
    for (size_t first = 0, end = 0; code == CLI_OK && first < count; first = end) {
        end = partition_end(sources, count, first);
        code = add_target(r, &sources[first], end - first, &last);
    }
    for (struct target *t = r->targets; t != NULL && code == CLI_OK; t = t->next)
        code = choose_sources(r, t);
    if (code != CLI_OK) return code;
    for (struct target *t = r->targets; t != NULL && code == CLI_OK; t = t->next)
        code = download(r, t);
    if (code == CLI_OK) return commit(r);
    cli_hint(
        r->cli,
        "no partition was changed; a repeated command reuses the segments that are downloaded");
    return code;
}

static bool is_topic_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return size > 0 && size <= 249 && name[size] == '\0';
}

static int run(struct cli *cli)
{
    const char *id = cli_value(cli, "topic-id");
    struct restore r = {.cli = cli,
                        .topic = cli->words[0],
                        .new_name = cli_has(cli, "to") ? cli_value(cli, "to") : cli->words[0],
                        .id_given = id != NULL};
    const char *mode = NULL;
    if (cli_only_one(cli, (const char *const[]){"data", "list", NULL}, &mode) != CLI_OK)
        return CLI_USAGE;
    if (mode == NULL) return cli_fail(cli, CLI_USAGE, "--data DIR is required");
    if (!is_topic_name(r.topic) || !is_topic_name(r.new_name))
        return cli_fail(cli, CLI_USAGE,
                        "a topic name has up to 249 letters, digits, '.', '_' and '-'");
    if (id != NULL && !uuid_from_base64(view_of_string(id), &r.topic_id))
        return cli_fail(cli, CLI_USAGE, "--topic-id must have 22 characters of base64");
    out_init(&r.sources, cli->mem);
    enum cli_exit code = session_open_patient(cli, &r.session);
    if (code == CLI_OK) code = cli_has(cli, "list") ? list_histories(&r) : restore_all(&r);
    for (struct target *t = r.targets; t != NULL; t = t->next) {
        restore_log_close(&t->log);
        start_restore_owner(t->log.io, t->directory->path, t->log.path.text);
        start_restore_owner(t->log.io, t->directory->path, t->directory->path);
    }
    for (uint32_t i = 0; i < r.dir_count; i++)
        io_disk_close(r.session.store.io, r.dirs[i].lock);
    if (r.image != NULL) image_free(r.image);
    out_free(&r.sources);
    session_close(&r.session);
    return (int)code;
}

static const struct cli_option options[] = {
    SESSION_OPTIONS,
    CLI_OPTION("data", 'd', "DIR", "A log directory of the stopped node; may be repeated."),
    CLI_OPTION("to", 0, "TOPIC", "The new topic's name, if it differs."),
    CLI_OPTION("topic-id",
               0,
               "ID",
               "Which topic to restore, if the store has several of that name."),
    CLI_OPTION(
        "history",
        0,
        "ID",
        "Which history of a partition to restore, if the store has several; may be repeated."),
    CLI_FLAG("list", 0, "Only list the histories of each partition; needs no node."),
    SESSION_RETRY_OPTION,
    CLI_FLAG("allow-gaps", 0, "Skip missing and damaged records instead of failing."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_restore;
const struct cli_command command_tier_restore = {
    .name = "tier restore",
    .summary = "rebuild a topic, with its offsets, from tiered storage alone",
    .arguments =
        "TOPIC --config FILE|--tier URL --data DIR [--to TOPIC] [--topic-id ID] [--history ID]\n"
        "TOPIC --config FILE|--tier URL --list",
    .about =
        "Create the topic with one replica and enough partitions, stop the node, and run this "
        "command. It downloads the partitions that the log directories hold, which "
        "must be empty, and does not change the store. --config and --tier name the old "
        "cluster's store.\n\n"
        "Records that were never copied to the store are not restored. A transaction whose "
        "marker is among them is aborted. Of several histories of a partition, the one with the highest leader epoch is restored, and the others are named. "
        "After a failure, the same command resumes. See docs/troubleshooting.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .destructive = true,
    .examples = "# See what the store has, and then restore it into a new, empty topic.\n"
                "dohle tier restore events --config server.properties --list\n"
                "dohle tier restore events --config server.properties \\\n"
                "    --to events-restored --data /var/lib/dohle",
};
