/* stored_options.c - see stored_options.h. */
#include "copy/mirror/standby/stored_options.h"

#include "base/copy_ranges.h"
#include "core/config.h"
#include "text/view_text.h"

#define WORD_BYTES_MAX                                                                             \
    20000U /* The other fields of a checkpoint take the rest of 32,767 bytes.                      \
            */

static const struct kind {
    const char *name;
    size_t offset;   /* Of its copy_strings in struct copy_options. */
    bool is_pattern; /* Without any, it selects everything. */
} kinds[] = {
    {"topic",         offsetof(struct copy_options, topic),         true },
    {"group",         offsetof(struct copy_options, group),         true },
    {"exclude-topic", offsetof(struct copy_options, exclude_topic), false},
    {"exclude-group", offsetof(struct copy_options, exclude_group), false},
    {"exclude-user",  offsetof(struct copy_options, exclude_user),  false},
    {"skip",          offsetof(struct copy_options, skip),          false},
    {"rename",        offsetof(struct copy_options, rename),        false},
    {"topic-config",  offsetof(struct copy_options, topic_config),  false},
    {"delete-extra",  offsetof(struct copy_options, delete_extra),  false},
};

static copy_strings *values_of(struct copy_job *job, const struct kind *kind)
{
    return (copy_strings *)((char *)&job->options + kind->offset);
}

static void add(struct arena *arena, backup_pairs *pairs, const char *name, struct view value)
{
    *BACKUP_ADD(arena, *pairs) = (struct backup_pair){view_of_string(name), value};
}

static struct view encode(struct arena *arena, const backup_pairs *pairs)
{
    uint8_t text[WORD_BYTES_MAX / 4 * 3];
    uint32_t size = 0;
    backup_foreach (pair, *pairs) {
        struct view item =
            view_format(arena, "%.*s=%.*s", VIEW_ARG(pair->name), VIEW_ARG(pair->value));
        if (arena->failed) backup_out_of_memory();
        if (item.size >= sizeof(text) - size) return VIEW_EMPTY;
        memcpy(text + size, item.data, item.size + 1);
        size += item.size + 1;
    }
    return view_base64url(arena, view_of(text, size));
}

struct view stored_options_encode(struct mirror *mirror)
{
    struct copy_job *job = mirror->job;
    struct arena *arena = &job->arena;
    backup_pairs pairs = {0};
    add(arena, &pairs, "source", mirror->source.cluster_id);
    add(arena, &pairs, "from", view_of_string(job->options.from));
    if (mirror->login.size > 0) add(arena, &pairs, "login", mirror->login);
    if (job->options.from_config != NULL)
        add(arena, &pairs, "from-config", view_of_string(job->options.from_config));
    if (job->options.replication_factor > 0)
        add(arena, &pairs, "replication-factor",
            view_format(arena, "%lld", job->options.replication_factor));
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        backup_foreach (value, *values_of(job, &kinds[i]))
            add(arena, &pairs, kinds[i].name, view_of_string(*value));
    return encode(arena, &pairs);
}

backup_pairs stored_options_decode(struct arena *arena, struct view word)
{
    backup_pairs pairs = {0};
    for (struct view text = view_unbase64url(arena, word); text.size > 0;) {
        struct view value = view_until(&text, '\0');
        struct view name = view_until(&value, '=');
        if (value.null) return (backup_pairs){0};
        *BACKUP_ADD(arena, pairs) = (struct backup_pair){name, backup_copy(arena, value)};
    }
    return pairs;
}

static bool has_pair(const backup_pairs *pairs, const struct backup_pair *wanted)
{
    backup_foreach (pair, *pairs)
        if (view_equal(pair->name, wanted->name) && view_equal(pair->value, wanted->value))
            return true;
    return false;
}

static bool is_pattern(struct view name)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (view_is(name, kinds[i].name)) return kinds[i].is_pattern;
    return false;
}

static backup_pairs merge(struct arena *arena, const backup_pairs *a, const backup_pairs *b)
{
    backup_pairs both = {0};
    if (a->count == 0) return *b;
    backup_foreach (pair, *a)
        if (is_pattern(pair->name) ? !backup_value(b, pair->name).null : has_pair(b, pair))
            *BACKUP_ADD(arena, both) = *pair;
    backup_foreach (pair, *b)
        if (is_pattern(pair->name) && !backup_value(a, pair->name).null && !has_pair(a, pair))
            *BACKUP_ADD(arena, both) = *pair;
    return both;
}

/* Adds a report's options if they are for this source. False: the report has none. */
static bool add_report(struct arena *arena,
                       const struct mirror_report *report,
                       struct view source_id,
                       backup_pairs *all)
{
    backup_pairs pairs = stored_options_decode(arena, report->options);
    if (pairs.count > 0 && view_equal(backup_value(&pairs, VIEW("source")), source_id))
        *all = merge(arena, all, &pairs);
    return pairs.count > 0;
}

/* ---- the mirror into this cluster ------------------------------------------------------------ */

struct reading {
    struct mirror *mirror;
    backup_pairs options;
};

static int32_t range_of(const topic_metadata *topic)
{
    return topic->partitions.count <= 0 ? 0 : copy_range_of(topic->partitions.items->leader_epoch);
}

/* The reports of promoted topics are outdated. A survey reports what cannot be read. */
static enum copy_result read_own(void *context)
{
    struct reading *reading = context;
    struct mirror *mirror = reading->mirror;
    const struct talk *talk = &mirror->to.talk;
    struct mirror_checkpoints stored = {0};
    BACKUP_LIST(struct view) unreported = {0};
    int64_t last_id = 0;
    bool is_known = true;
    bool has_copies = false;
    reading->options = (backup_pairs){0};
    backup_foreach (topic, talk->metadata->topics)
        has_copies |= !copy_range_is_writable(range_of(topic));
    if (!has_copies) return COPY_OK;
    enum copy_result result = mirror_renew_source(mirror);
    if (result == COPY_OK) result = mirror_peek_checkpoints(&mirror->to, &mirror->arena, &stored);
    if (result != COPY_OK) return result;
    backup_foreach (topic, talk->metadata->topics) {
        if (copy_range_is_writable(range_of(topic))) continue;
        int64_t id = mirror_checkpoints_of(&stored, topic->name, topic->topic_id).state.mirror_id;
        struct mirror_report report = mirror_checkpoints_report(&stored, id);
        if (report.mirror_id == 0)
            *BACKUP_ADD(&mirror->arena, unreported) = topic->name;
        else if (id != last_id)
            is_known &= add_report(&mirror->job->arena, &report,
                                   mirror->from.talk.metadata->cluster_id, &reading->options);
        last_id = id;
    }
    backup_foreach (name, unreported)
        is_known &= selection_covers(&reading->options, *name);
    if (!is_known) reading->options.count = 0;
    return COPY_OK;
}

static bool excludes_moved_topic(const struct mirror *mirror, const char *pattern)
{
    const copy_strings one = {&pattern, 1, 1};
    backup_foreach (topic, mirror->to.talk.metadata->topics)
        if (range_of(topic) > 0 && selection_matches(&one, topic->name)) return true;
    return false;
}

static void inherit(struct mirror *mirror,
                    const struct kind *kind,
                    const backup_pairs *options,
                    enum stored_options_use use,
                    bool names_groups)
{
    struct copy_job *job = mirror->job;
    copy_strings *values = values_of(job, kind);
    bool has_own = values->count > 0;
    if (has_own && kind->is_pattern) return;
    backup_foreach (pair, *options) {
        const char *value = view_string(pair->value);
        if (!view_is(pair->name, kind->name) || selection_matches(values, pair->value)) continue;
        if (has_own && values == &job->options.topic_config) continue;
        if (values == &job->options.delete_extra && !mirror_copies_access(job, value)) continue;
        if (names_groups && (values == &job->options.exclude_group ||
                             (values == &job->options.skip && view_is(pair->value, "groups"))))
            continue;
        if (values == &job->options.exclude_topic &&
            (mirror->named_topics.count > 0 ||
             (use == STORED_FOR_PROMOTION && excludes_moved_topic(mirror, value))))
            continue;
        *BACKUP_ADD(&job->arena, *values) = value;
    }
}

int stored_options_inherit(struct mirror *mirror, enum stored_options_use use)
{
    struct reading reading = {.mirror = mirror};
    struct copy_options *options = &mirror->job->options;
    bool names_groups = options->group.count > 0;
    int64_t factor = 0;
    if (options->from == NULL) return JOB_OK;
    if (!brokers_retry(&mirror->to, read_own, &reading)) return JOB_FAILED;
    if (reading.options.count == 0) return JOB_OK;
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        inherit(mirror, &kinds[i], &reading.options, use, names_groups);
    if (options->replication_factor == 0 &&
        config_parse_int64(backup_value(&reading.options, VIEW("replication-factor")), &factor))
        options->replication_factor = MIN(MAX(factor, 0), INT16_MAX);
    mirror->options = encode(&mirror->job->arena, &reading.options);
    return rename_check(mirror->job);
}

/* ---- the source's mirror of this cluster ----------------------------------------------------- */

static enum copy_result read_reverse(void *context)
{
    struct reading *reading = context;
    struct mirror *mirror = reading->mirror;
    struct mirror_checkpoints stored = {0};
    enum copy_result result = mirror_renew_source(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(mirror,
                                  mirror_peek_checkpoints(&mirror->from, &mirror->arena, &stored));
    bool is_known = true;
    for (uint32_t i = 0; i < stored.report_count; i++)
        is_known &= add_report(&mirror->job->arena, &stored.reports[i],
                               mirror->to.talk.metadata->cluster_id, &reading->options);
    if (!is_known) reading->options.count = 0;
    return result;
}

int stored_options_reverse(struct mirror *mirror, backup_pairs *out)
{
    struct reading reading = {.mirror = mirror};
    struct copy_job *job = mirror->job;
    bool has_own = job->options.rename.count > 0;
    if (!brokers_retry(&mirror->to, read_reverse, &reading)) return JOB_FAILED;
    *out = reading.options;
    backup_foreach (pair, *out) {
        if (has_own || !view_is(pair->name, "rename")) continue;
        struct view target = pair->value;
        struct view name = view_until(&target, '=');
        *BACKUP_ADD(&job->arena, job->options.rename) =
            view_string(view_format(&job->arena, "%.*s=%.*s", VIEW_ARG(target), VIEW_ARG(name)));
    }
    if (job->arena.failed) backup_out_of_memory();
    return rename_check(job);
}

void stored_options_for_way_back(struct mirror *mirror, const backup_pairs *earlier)
{
    struct copy_job *job = mirror->job;
    backup_pairs pairs = {0};
    bool lists_topics = job->options.rename.count > 0 || mirror->named_topics.count > 0;
    backup_foreach (rule, job->options.rename)
        add(&job->arena, &pairs, "rename", view_of_string(*rule));
    backup_foreach (topic, mirror->topics)
        if (lists_topics) add(&job->arena, &pairs, "topic", topic->source->name);
    backup_foreach (pair, *earlier)
        if (view_is(pair->name, "group") || view_is(pair->name, "exclude-group") ||
            view_is(pair->name, "exclude-user") || view_is(pair->name, "skip") ||
            (!lists_topics && view_is(pair->name, "topic")))
            *BACKUP_ADD(&job->arena, pairs) = *pair;
    mirror->options = encode(&job->arena, &pairs);
}
