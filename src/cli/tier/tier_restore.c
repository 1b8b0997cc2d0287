/* tier_restore.c - `dohle tier restore`: fills an empty topic of a stopped node from a store alone.
 *
 * After an unclean election, a store can hold two branches of a partition. The segment with the
 * highest leader epoch belongs to the surviving one, and its epoch checkpoint says which batches of
 * the other segments do too. No partition is changed until all are downloaded. */
#include <errno.h>

#include "base/sort.h"
#include "base/uuid.h"
#include "cli/log/log_journals.h"
#include "cli/server/start.h"
#include "cli/server/stored_metadata.h"
#include "cli/tier/restore_log.h"
#include "cli/tier/session.h"
#include "log/format/clean_shutdown.h"
#include "log/format/meta_properties.h"
#include "log/partition/epochs.h"
#include "security/sasl/text.h"

struct source {
    struct remote_partition partition;
    struct remote_segment segment; /* Without epochs; `offset_end` is INT64_MAX if it is unknown. */
    int32_t last_epoch;
    bool incomplete; /* Its upload or deletion was interrupted. */
};

struct directory {
    const char *path;
    struct log_meta meta;
    struct io_file *lock;
};

struct target {
    struct target *next;
    const struct directory *directory;
    struct restore_log log;
    struct source *sources; /* By first offset. */
    size_t source_count;
};

struct restore {
    struct cli *cli;
    struct session session;
    const char *topic, *new_name;
    bool id_given;
    struct uuid topic_id;
    struct out sources;  /* An array of struct source. */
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
    struct source source = {
        .partition = key.partition,
        .segment = {
                    .id = key.segment_id, .offset_first = key.offset_first, .custom_metadata = VIEW_NULL}
    };
    source.partition.topic = view_of_string(r->topic);
    out_bytes(&r->sources, &source, sizeof(source));
    return true;
}

static int compare_sources(const void *left, const void *right)
{
    const struct source *a = left, *b = right;
    int order = memcmp(&a->partition.topic_id, &b->partition.topic_id, sizeof(struct uuid));
    if (order != 0) return order;
    if (a->partition.partition != b->partition.partition)
        return a->partition.partition < b->partition.partition ? -1 : 1;
    if (a->segment.offset_first != b->segment.offset_first)
        return a->segment.offset_first < b->segment.offset_first ? -1 : 1;
    return memcmp(&a->segment.id, &b->segment.id, sizeof(struct uuid));
}

static enum cli_exit find_sources(struct restore *r, struct source **sources, size_t *count)
{
    if (!session_list(&r->session, r->topic, note_object, r)) return CLI_FAILED;
    if (r->sources.failed) return FAIL(r, "out of memory");
    struct source *all = *sources = (void *)r->sources.text;
    *count = r->sources.size_bytes / sizeof(struct source);
    if (*count == 0)
        return FAIL(r, "%s has no segments of topic %s%s",
                    session_location(r->session.settings.tier, &r->session.arena), r->topic,
                    r->id_given ? " with that id" : "");
    sort_items(all, *count, sizeof(*all), compare_sources);
    size_t distinct = 1;
    for (size_t i = 1; i < *count; i++)
        if (compare_sources(&all[i], &all[distinct - 1]) != 0) all[distinct++] = all[i];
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

/* The caller frees `out`. */
static enum tier_result read_epochs(struct session *session,
                                    const struct source *source,
                                    struct epochs *out)
{
    struct tier_bytes text = {0};
    enum tier_result result;
    while (session_must_repeat(
        session, result = tier_cache_index(session->cache,
                                           (struct tier_ref){&source->partition, &source->segment},
                                           TIER_INDEX_EPOCHS, &text)))
        continue;
    if (result != TIER_OK) return result;
    int error = epochs_read(session->cli->mem, out, text.bytes);
    if (text.buf != NULL) buf_release(text.buf);
    return error == 0 ? TIER_OK : TIER_E_LOCAL;
}

static enum cli_exit fail_to_read(struct restore *r,
                                  const struct source *source,
                                  enum tier_result result)
{
    return FAIL(r, "could not read the segment of %s-%d at offset %lld: %s", r->topic,
                source->partition.partition, (long long)source->segment.offset_first,
                result == TIER_E_LOCAL ? "its leader epoch checkpoint is invalid"
                                       : tier_cache_error(r->session.cache));
}

/* With --allow-gaps, damage only ends a segment early. */
static enum cli_exit tolerate(struct restore *r,
                              const struct source *source,
                              enum tier_result result)
{
    if (result == TIER_OK) return CLI_OK;
    bool damage = result == TIER_E_DAMAGED || result == TIER_E_MISSING;
    if (!damage || !cli_has(r->cli, "allow-gaps")) {
        (void)fail_to_read(r, source, result);
        if (damage) cli_hint(r->cli, "--allow-gaps restores the rest");
        return CLI_FAILED;
    }
    cli_warn(r->cli, "skipped: %s", tier_cache_error(r->session.cache));
    return CLI_OK;
}

static enum tier_result describe(struct session *session, struct source *source)
{
    struct tier_description description;
    struct epochs epochs = {0};
    enum tier_result result;
    while (session_must_repeat(
        session,
        result = tier_cache_describe(
            session->cache, (struct tier_ref){&source->partition, &source->segment}, &description)))
        continue;
    if (result != TIER_OK) return result;
    source->segment = description.segment;
    source->segment.epochs = NULL;
    source->segment.epoch_count = 0;
    result = read_epochs(session, source, &epochs);
    source->last_epoch = epochs.count > 0 ? epochs.entries[epochs.count - 1].epoch : -1;
    epochs_free(session->cli->mem, &epochs);
    return result;
}

/* ---- one partition --------------------------------------------------------------------------- */

static bool in_lineage(const struct epochs *lineage, const struct batch_header *header)
{
    uint32_t count = lineage->count;
    while (count > 0 && lineage->entries[count - 1].start > header->base_offset)
        count--;
    return count == 0 || header->magic < 2 || header->leader_epoch < 0 ||
           header->leader_epoch == lineage->entries[count - 1].epoch;
}

/* Appends the segment's batches from the log's end on. `*covered_end` advances with them. */
static enum cli_exit copy_segment(struct restore *r,
                                  struct restore_log *log,
                                  const struct source *source,
                                  const struct epochs *lineage,
                                  int64_t *covered_end)
{
    struct tier_read read = {
        .ref = {&source->partition, &source->segment},
        .offset = MAX(log->offset_end, source->segment.offset_first),
        .offset_end = INT64_MAX,
        .max_bytes = UINT32_MAX / 4,
        .min_one = true
    };
    enum tier_result result = TIER_OK;
    bool diverged = false;
    int error = 0;
    while (!diverged && error == 0 && read.offset < source->segment.offset_end) {
        struct tier_batches batches = {0};
        while (session_must_repeat(&r->session,
                                   result = tier_cache_read(r->session.cache, &read, &batches)))
            continue;
        if (result != TIER_OK || batches.data.buf == NULL) break;
        struct batch_scan scan = batch_scan_of(batches.data.bytes);
        struct batch_header header;
        struct view batch;
        while (!diverged && error == 0 && batch_next(&scan, &header, &batch)) {
            diverged = header.base_offset < log->offset_end || !in_lineage(lineage, &header);
            if (!diverged) error = restore_log_append(log, &header, batch);
        }
        buf_release(batches.data.buf);
        read.offset = batches.offset_next;
    }
    *covered_end = MAX(*covered_end, log->offset_end);
    if (result == TIER_OK && !diverged && source->segment.offset_end != INT64_MAX)
        *covered_end = MAX(*covered_end, source->segment.offset_end);
    if (error == 0) error = restore_log_roll(log);
    return error != 0 ? FAIL(r, "could not write to %s: %s", log->path.text, say_errno(error))
                      : tolerate(r, source, result);
}

static enum cli_exit check_gap(struct restore *r, const struct source *source, int64_t covered_end)
{
    if (covered_end < 0 || source->segment.offset_first <= covered_end) return CLI_OK;
    const char *text = sasl_string(sasl_format(
        &r->session.arena, "the store lacks offsets %lld to %lld of %s-%d", (long long)covered_end,
        (long long)source->segment.offset_first - 1, r->topic, source->partition.partition));
    if (cli_has(r->cli, "allow-gaps")) {
        cli_warn(r->cli, "%s", text);
        return CLI_OK;
    }
    (void)FAIL(r, "%s", text);
    cli_hint(r->cli, "--allow-gaps restores the rest");
    return CLI_FAILED;
}

/* Describes all sources. `*newest` is the last one of the surviving branch, or NULL. */
static enum cli_exit describe_all(struct restore *r,
                                  struct target *target,
                                  const struct source **newest)
{
    *newest = NULL;
    for (struct source *s = target->sources; s < target->sources + target->source_count; s++) {
        enum tier_result result = describe(&r->session, s);
        s->incomplete = result != TIER_OK;
        if (result == TIER_E_MISSING)
            cli_warn(r->cli, "skipped an incomplete segment: %s",
                     tier_cache_error(r->session.cache));
        else if (tolerate(r, s, result) != CLI_OK)
            return CLI_FAILED;
        if (!s->incomplete && (*newest == NULL || s->last_epoch >= (*newest)->last_epoch))
            *newest = s;
    }
    return CLI_OK;
}

static enum cli_exit download(struct restore *r, struct target *target)
{
    const struct source *newest;
    struct epochs lineage = {0};
    int64_t covered_end = -1;
    enum cli_exit code = describe_all(r, target, &newest);
    if (code != CLI_OK || newest == NULL) return code;
    enum tier_result result = read_epochs(&r->session, newest, &lineage);
    if (result != TIER_OK) code = fail_to_read(r, newest, result);
    /* What starts after the newest segment has an older epoch, and so was abandoned. */
    for (const struct source *s = target->sources; code == CLI_OK && s <= newest; s++) {
        if (s->incomplete) continue;
        code = check_gap(r, s, covered_end);
        if (code == CLI_OK) code = copy_segment(r, &target->log, s, &lineage, &covered_end);
    }
    epochs_free(r->cli->mem, &lineage);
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
        journals_check(r->cli->mem, dir, note_journal, &has_journal);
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

static enum cli_exit find_new_topic(struct restore *r, int32_t last_partition)
{
    const struct directory *d = directory_with(r, "__cluster_metadata-0");
    struct io *io = r->session.store.io;
    if (d == NULL)
        return FAIL(r, "these directories lack the metadata log; add its directory with --data");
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
                                struct source *sources,
                                size_t count,
                                struct target ***last)
{
    int32_t index = sources->partition.partition;
    const char *name = sasl_string(sasl_format(&r->session.arena, "%s-%d", r->new_name, index));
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
                       (long long)log->offset_first,
                       (long long)(log->offset_end - log->aborted - 1),
                       (unsigned long long)log->size_bytes);
        if (log->aborted > 0)
            cli_warn(
                r->cli,
                "%s-%d: transactions that were aborted because their outcome is not in the store: %u",
                r->new_name, t->sources->partition.partition, log->aborted);
    }
    return CLI_OK;
}

static enum cli_exit restore_all(struct restore *r)
{
    struct source *sources = NULL;
    struct target **last = &r->targets;
    size_t count = 0;
    enum cli_exit code = lock_directories(r);
    if (code == CLI_OK) code = find_sources(r, &sources, &count);
    if (code == CLI_OK) code = find_new_topic(r, sources[count - 1].partition.partition);
    for (size_t first = 0, end = 0; code == CLI_OK && first < count; first = end) {
        while (end < count &&
               sources[end].partition.partition == sources[first].partition.partition)
            end++;
        code = add_target(r, &sources[first], end - first, &last);
    }
    for (struct target *t = r->targets; t != NULL && code == CLI_OK; t = t->next)
        code = download(r, t);
    return code == CLI_OK ? commit(r) : code;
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
    if (!cli_has(cli, "data")) return cli_fail(cli, CLI_USAGE, "--data DIR is required");
    if (!is_topic_name(r.topic) || !is_topic_name(r.new_name))
        return cli_fail(cli, CLI_USAGE,
                        "a topic name has up to 249 letters, digits, '.', '_' and '-'");
    if (id != NULL && !uuid_from_base64(view_of_string(id), &r.topic_id))
        return cli_fail(cli, CLI_USAGE, "--topic-id must have 22 characters of base64");
    out_init(&r.sources, cli->mem);
    enum cli_exit code = session_open(cli, &r.session);
    if (code == CLI_OK) code = restore_all(&r);
    for (struct target *t = r.targets; t != NULL; t = t->next) {
        restore_log_close(&t->log);
        start_restore_owner(t->log.io, t->directory->path, t->log.path.text);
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
    CLI_FLAG("allow-gaps", 0, "Skip missing and damaged records instead of failing."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_restore;
const struct cli_command command_tier_restore = {
    .name = "tier restore",
    .group = CLI_CHECK,
    .summary = "rebuild a topic, with its offsets, from tiered storage alone",
    .arguments = "TOPIC --config FILE|--tier URL --data DIR [--to TOPIC] [--topic-id ID]",
    .about = "Create the topic with one replica and enough partitions, stop the node, and run this "
             "command. It downloads the partitions that the log directories hold, which "
             "must be empty, and does not change the store. --config and --tier name the old "
             "cluster's store.\n\n"
             "Records that were never copied to the store are not restored. A transaction whose "
             "marker is among them is aborted. See docs/tiered-storage.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .destructive = true,
};
