/* differences.c - see differences.h. */
#include "copy/mirror/differences.h"

#include "copy/cluster/hidden_topics.h"
#include "copy/mirror/own_state.h"
#include "core/config.h"
#include "text/view_text.h"

#define INSPECTION_INTERVALS 6
#define CLOCK_SKEW_MS        60000 /* By which a broker may expire records early. */

void differences_set(struct mirror_topic *topic, enum mirror_difference difference, bool exists)
{
    topic->differences &= ~(1U << difference);
    topic->differences |= (uint32_t)exists << difference;
}

static bool has(const struct mirror_topic *topic, enum mirror_difference difference)
{
    return (topic->differences & 1U << difference) != 0;
}

/* ---- the operator's choice ------------------------------------------------------------------- */

static enum mirror_choice choice_of_options(const struct copy_job *job)
{
    backup_foreach (text, job->options.topic_config)
        if (strncmp(*text, "retention.", strlen("retention.")) == 0) return CHOICE_RETENTION;
    return job->options.topic_config.count > 0 ? CHOICE_CONFIGS : CHOICE_NONE;
}

/* An unknown choice may be any. */
static enum mirror_choice either(enum mirror_choice a, enum mirror_choice b)
{
    if (MAX(a, b) == CHOICE_RETENTION) return CHOICE_RETENTION;
    return MIN(a, b) == CHOICE_UNKNOWN ? CHOICE_UNKNOWN : MAX(a, b);
}

void differences_begin(const struct mirror *mirror, struct mirror_topic *topic)
{
    topic->differences = topic->stored.differences;
    topic->choice = choice_of_options(mirror->job);
    if (mirror_is_run(mirror) || !mirror_has_copy(topic)) return;
    topic->choice =
        either(topic->choice,
               mirror_checkpoints_report(&mirror->checkpoints, topic->stored.mirror_id).choice);
}

enum mirror_choice differences_choice(const struct mirror *mirror)
{
    enum mirror_choice choice = choice_of_options(mirror->job);
    backup_foreach (topic, mirror->topics)
        if (topic->source != NULL) choice = either(choice, topic->choice);
    return choice;
}

enum mirror_choice differences_choice_of(const struct mirror_topic *topic)
{
    enum mirror_choice choice = topic->choice;
    for (struct view kept = own_state_list(topic->local); kept.size > 0;) {
        struct view name = view_until(&kept, ',');
        if (config_find(CONFIG_TOPIC, name) != NULL) choice = either(choice, CHOICE_CONFIGS);
    }
    return choice;
}

/* ---- old records ----------------------------------------------------------------------------- */

/* INT64_MAX: the value sets no limit, or is unknown. */
static int64_t limit_of(struct view value)
{
    int64_t limit = -1;
    return config_parse_int64(value, &limit) && limit >= 0 ? limit : INT64_MAX;
}

bool differences_raises_retention(const struct backup_topic *topic, struct backup_pair config)
{
    return (view_is(config.name, "retention.ms") || view_is(config.name, "retention.bytes")) &&
           limit_of(config.value) > limit_of(backup_config(topic, view_string(config.name)));
}

/* Whether the operator has asked for a copy that starts later. */
static bool has_own_start(const struct mirror_topic *topic)
{
    enum mirror_choice choice = topic->choice;
    if (choice == CHOICE_RETENTION) return true;
    if (choice == CHOICE_NONE) return false;
    if (backup_has_policy(topic->local, "delete") && !backup_has_policy(topic->source, "delete"))
        return true;
    return choice == CHOICE_UNKNOWN && !view_equal(backup_config(topic->local, "retention.ms"),
                                                   backup_config(topic->source, "retention.ms"));
}

/* The copy must have the source's records from this timestamp on; -1: none. The segments of the two
 * clusters end at different offsets, so either may be the first to delete an expired record. */
static int64_t kept_since_ms(const struct mirror_topic *topic, int64_t now_ms)
{
    if (topic->state != MIRROR_FOLLOWING || has_own_start(topic)) return -1;
    if (!backup_has_policy(topic->source, "delete")) return 0;
    if (limit_of(backup_config(topic->source, "retention.bytes")) < INT64_MAX) return -1;
    int64_t retention_ms = limit_of(backup_config(topic->source, "retention.ms"));
    return MAX(now_ms + CLOCK_SKEW_MS - retention_ms, 0);
}

/* A topic with partitions that start later than in the source. */
struct suspect {
    struct mirror_topic *topic;
    int64_t since_ms; /* -1 once it was looked up. */
};
typedef BACKUP_LIST(struct suspect) suspect_list;

static bool starts_later(const struct mirror_topic *topic, uint32_t index)
{
    int64_t source_start = topic->source->partitions.items[index].start;
    return source_start >= 0 && topic->local->partitions.items[index].start > source_start;
}

static void judge(struct mirror_topic *topic, const struct offset_rows *rows)
{
    bool lacks = false;
    for (uint32_t i = 0; i < topic->source->partitions.count; i++) {
        const struct offset_row *row = offsets_row_of(rows, topic->source->name, (int32_t)i);
        if (row != NULL && row->error != KAFKA_NONE)
            lacks |= has(topic, DIFFERENCE_OLD_RECORDS);
        else if (row != NULL)
            lacks |= row->target >= 0 && row->target < topic->local->partitions.items[i].start;
    }
    differences_set(topic, DIFFERENCE_OLD_RECORDS, lacks);
}

/* One request to each leader for all topics with the same retention. */
static enum copy_result look_up(struct brokers *from,
                                const suspect_list *suspects,
                                int64_t since_ms)
{
    struct offset_rows rows = {0};
    backup_foreach (suspect, *suspects) {
        const struct backup_topic *source = suspect->topic->source;
        for (uint32_t i = 0; suspect->since_ms == since_ms && i < source->partitions.count; i++)
            if (starts_later(suspect->topic, i) &&
                offsets_add(&from->talk, &rows, source->name, (int32_t)i) == NULL)
                backup_out_of_memory();
    }
    offsets_sort(&rows);
    from->talk.budget_ms = from->talk.timeout_ms;
    if (!offsets_look_up(&from->talk, &rows, since_ms)) backup_out_of_memory();
    /* Messages of magic 0 have no timestamps, so a copy never expires them before its source. */
    backup_foreach (row, rows)
        if (row->error == KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT) {
            row->error = KAFKA_NONE;
            row->target = 0;
        }
    backup_foreach (suspect, *suspects) {
        if (suspect->since_ms != since_ms) continue;
        judge(suspect->topic, &rows);
        suspect->since_ms = -1;
    }
    return brokers_check_rows(from, &rows);
}

enum copy_result differences_compare_starts(struct mirror *mirror)
{
    enum copy_result result = COPY_OK;
    suspect_list suspects = {0};
    int64_t now_ms = copy_wall_ms(mirror->job);
    backup_foreach (topic, mirror->topics) {
        int64_t since_ms = kept_since_ms(topic, now_ms);
        bool is_suspect = false;
        for (uint32_t i = 0; since_ms >= 0 && i < topic->source->partitions.count; i++)
            is_suspect |= starts_later(topic, i);
        if (is_suspect)
            *BACKUP_ADD(&mirror->arena, suspects) = (struct suspect){topic, since_ms};
        else if (topic->state == MIRROR_FOLLOWING)
            differences_set(topic, DIFFERENCE_OLD_RECORDS, false);
    }
    backup_foreach (suspect, suspects)
        if (suspect->since_ms >= 0)
            result = copier_worse(result, look_up(&mirror->from, &suspects, suspect->since_ms));
    return mirror_of_source(mirror, result);
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* A member commits at least the offset that it was given, so a higher one in the source is newer. A
 * reset can commit any offset; then the source's must be beyond what the mirror had last copied. */
bool differences_has_gone_on(const struct mirror *mirror,
                             const struct backup_group *local,
                             const struct backup_offset *offset,
                             int64_t source_offset)
{
    backup_foreach (topic, mirror->topics)
        if (view_equal(topic->name, offset->topic))
            return has(topic, DIFFERENCE_GROUP) ||
                   (source_offset > offset->offset &&
                    (local->was_joined ||
                     source_offset > topic->partitions[offset->partition].stored.end));
    return false;
}

void differences_take_groups(struct mirror *mirror,
                             const struct group_read *read,
                             enum copy_result result)
{
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_FOLLOWING) continue;
        bool is_behind = result != COPY_OK && has(topic, DIFFERENCE_GROUP);
        backup_foreach (name, read->left_behind)
            is_behind |= view_equal(*name, topic->name);
        differences_set(topic, DIFFERENCE_GROUP, is_behind);
    }
}

/* ---- the inspection -------------------------------------------------------------------------- */

static enum copy_result find_hidden(struct mirror *mirror)
{
    struct hidden hidden = {0};
    enum copy_result result = COPY_OK;
    if (coverage_may_be_restricted(&mirror->from.talk))
        result = hidden_find(&mirror->from,
                             mirror->hidden == 0 ? HIDDEN_FROM_MIRROR : HIDDEN_WITHOUT_WARNINGS,
                             &hidden);
    if (result == COPY_OK) mirror->hidden = 0;
    mirror->hidden |= (uint32_t)hidden.topics << DIFFERENCE_HIDDEN_TOPICS |
                      (uint32_t)hidden.groups << DIFFERENCE_HIDDEN_GROUPS;
    return mirror_of_source(mirror, result);
}

enum copy_result differences_check_hidden_topics(struct mirror *mirror)
{
    struct hidden hidden;
    bool was_hidden = false;
    backup_foreach (topic, mirror->topics)
        was_hidden |= has(topic, DIFFERENCE_HIDDEN_TOPICS);
    if (!was_hidden) return COPY_OK;
    enum copy_result result = hidden_find(&mirror->from, HIDDEN_WITHOUT_WARNINGS, &hidden);
    backup_foreach (topic, mirror->topics)
        if (result == COPY_OK && !hidden.topics)
            differences_set(topic, DIFFERENCE_HIDDEN_TOPICS, false);
    return mirror_of_source(mirror, result);
}

static bool is_due(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING && (topic->differences & ~LEFTOVER_DIFFERENCES) != 0)
            return true;
    return mirror->inspected_ms == 0 || copy_now_ms(mirror->job) - mirror->inspected_ms >=
                                            INSPECTION_INTERVALS * mirror->report.interval_ms;
}

enum copy_result differences_inspect(struct mirror *mirror)
{
    bool is_first = mirror->inspected_ms == 0;
    enum copy_result result = COPY_OK;
    if (is_due(mirror)) {
        result = find_hidden(mirror);
        result = copier_worse(result, differences_compare_starts(mirror));
        if (result == COPY_OK) mirror->inspected_ms = MAX(copy_now_ms(mirror->job), 1);
    }
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_FOLLOWING) continue;
        if (result == COPY_OK)
            topic->differences &=
                ~(1U << DIFFERENCE_HIDDEN_TOPICS | 1U << DIFFERENCE_HIDDEN_GROUPS);
        topic->differences |= mirror->hidden;
        if (has(topic, DIFFERENCE_OLD_RECORDS) &&
            (is_first || (topic->stored.differences & 1U << DIFFERENCE_OLD_RECORDS) == 0))
            copy_warn(mirror->job, "topic \"%.*s\" differs: %s", VIEW_ARG(topic->name),
                      readiness_explain_differences(1U << DIFFERENCE_OLD_RECORDS));
    }
    return result;
}
