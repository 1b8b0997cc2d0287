/* readiness.c - see readiness.h. */
#include "admin/tasks/readiness.h"

#include <stdio.h>

#include "base/copy_ranges.h"
#include "core/restore.h"
#include "gen/describe_configs_request.h"
#include "gen/describe_configs_response.h"
#include "text/view_text.h"

#define TOPIC_RESOURCE 2
#define CLOCK_SKEW_MS  60000 /* A time that is further in the future is unknown. */
#define COORDINATOR_MS 5000
#define SILENCE_MS     15000 /* Unless three intervals are longer. */

const char *readiness_part_name(enum readiness_part part)
{
    static const char *const names[] = {"records", "group offsets", "schemas", "ACLs"};
    return names[part];
}

const char *readiness_standing_name(enum readiness_standing standing)
{
    static const char *const names[] = {"equal", "chosen", "not-visible", "missing"};
    return names[standing];
}

bool readiness_is_copying(enum mirror_condition condition)
{
    return condition == CONDITION_COPYING || condition == CONDITION_EXTRA_PARTITIONS ||
           condition == CONDITION_DIFFERS;
}

bool readiness_needs_operator(enum mirror_condition condition)
{
    return condition > CONDITION_PENDING || condition == CONDITION_SOURCE_DELETED;
}

const char *readiness_state_name(enum mirror_condition condition)
{
    if (readiness_is_copying(condition)) return "mirror";
    switch (condition) {
    case CONDITION_SOURCE_DELETED: return "source-deleted";
    case CONDITION_PENDING: return "pending";
    case CONDITION_PROMOTING: return "promoting";
    case CONDITION_DEMOTING: return "demoting";
    case CONDITION_STOPPED:
    case CONDITION_RECREATED: return "stopped";
    case CONDITION_OFFLINE: return "offline";
    default: return "not-mirrored";
    }
}

const char *readiness_explain(enum mirror_condition condition)
{
    switch (condition) {
    case CONDITION_SOURCE_DELETED:
        return "the source has deleted it; delete the copy, or promote it by name";
    case CONDITION_PENDING: return "`dohle mirror run` has not created all its partitions yet";
    case CONDITION_REFUSED:
        return "the mirror could not read, create or write it; `dohle mirror run --once` prints the reason";
    case CONDITION_NO_ACLS:
        return "the ACLs and quotas must be copied first; `dohle mirror run --once` prints why they were not";
    case CONDITION_CONFLICT:
        return "it exists here and is no mirror; if its applications run here, give --exclude-topic to the mirror";
    case CONDITION_RECREATED:
        return "the source's topic was recreated, or is in another cluster; check --from, or delete the copy";
    case CONDITION_CHAINED:
        return "the source's topic is itself a mirror, or is being restored; use --exclude-topic";
    case CONDITION_STOPPED: return "a partition has stopped; see `dohle mirror status`";
    case CONDITION_PROMOTING:
        return "its promotion is not complete; run `dohle mirror promote` again";
    case CONDITION_DEMOTING:
        return "its demotion is not complete; run `dohle mirror demote --set-aside ARCHIVE` again";
    case CONDITION_OFFLINE: return "a partition is offline here; see `dohle repair`";
    case CONDITION_EXTRA_PARTITIONS:
        return "it has more partitions than in the source, so new records of a key may go to another one; add them there with `dohle topic alter`, or delete the copy";
    default: return NULL;
    }
}

const char *readiness_explain_differences(uint32_t differences)
{
    static const char *const texts[DIFFERENCE_COUNT] = {
        "this cluster has refused a config of the source; the output of `dohle mirror run` names it, and that command's --topic-config NAME=VALUE replaces it",
        "it has deleted records that the source still keeps; to copy them again, run `dohle topic delete` here, or give --topic-config retention.ms=MS to `dohle mirror run`",
        "a group has offsets that were committed here, and has gone on in the source; the output of `dohle mirror run` names it; run `dohle group delete-offsets GROUP --all-topics` here, or give --exclude-group to the mirror",
        "the mirror's user may not describe all selected topics of the source; change its ACLs there, or give --topic or --exclude-topic to `dohle mirror run`",
        "the mirror's user may not describe all selected groups of the source; change its ACLs there, or give --group or --skip groups to `dohle mirror run`",
        "this cluster has ACLs or quotas that the source does not have; the output of `dohle mirror run` names them, and that command's --delete-extra removes them",
        "the two clusters have different users or SCRAM mechanisms; the output of `dohle mirror run` names them, and that command's --exclude-user leaves one out",
        "this cluster has writable topics that the source does not have; the output of `dohle mirror run` names them, and that command's --exclude-topic leaves one out",
        "this cluster has group offsets that the source does not have; the output of `dohle mirror run` names them, and that command's --exclude-group leaves one out",
    };
    assert(differences != 0 && differences < 1U << DIFFERENCE_COUNT);
    return texts[__builtin_ctz(differences)];
}

/* ---- the topics ------------------------------------------------------------------------------ */

bool readiness_is_offline(const struct talk *talk, struct view topic)
{
    const topic_metadata *metadata = talk_find_topic(talk, topic);
    for (int32_t i = 0; metadata != NULL && i < metadata->partitions.count; i++)
        if (metadata->partitions.items[i].leader_id < 0) return true;
    return false;
}

void readiness_set_records(struct readiness_topic *topic, int64_t copied_ms)
{
    topic->copied_ms[READINESS_RECORDS] = copied_ms;
    topic->copied_ms[READINESS_SCHEMAS] =
        view_is(topic->name, SCHEMAS_TOPIC) ? copied_ms : MIRROR_LEFT_OUT;
}

static enum mirror_condition condition_of(const struct talk *talk,
                                          const struct readiness_copy *copy)
{
    if (view_is(copy->restore_id, RESTORE_PROMOTING_ID)) return CONDITION_PROMOTING;
    struct view rest = copy->restore_id;
    if (view_is(rest, RESTORE_DEMOTING_ID) || view_skip(&rest, RESTORE_DEMOTING_ID "/"))
        return CONDITION_DEMOTING;
    if (copy->state.condition > CONDITION_PENDING && !readiness_is_copying(copy->state.condition))
        return copy->state.condition;
    if (copy->is_stopped) return CONDITION_STOPPED;
    return readiness_is_offline(talk, copy->name) ? CONDITION_OFFLINE : copy->state.condition;
}

struct readiness_topic readiness_of_copy(const struct talk *talk, const struct readiness_copy *copy)
{
    const struct mirror_report *report = &copy->report;
    struct readiness_topic topic = {copy->name,
                                    condition_of(talk, copy),
                                    .has_copy = true,
                                    .mirror_id = copy->state.mirror_id,
                                    .interval_ms = report->interval_ms,
                                    .reported_ms = report->surveyed_ms,
                                    .differences = copy->state.differences,
                                    .choice = report->choice};
    int64_t records_ms = copy->synced_ms;
    topic.copied_ms[READINESS_GROUPS] = topic.copied_ms[READINESS_ACLS] = MIRROR_LEFT_OUT;
    if (copy->state.condition == CONDITION_SOURCE_DELETED) {
        records_ms = report->surveyed_ms;
    } else if (copy->state.mirror_id == 0) {
        /* A checkpoint of release 0.4.0 has no state, and its time covers the group offsets. */
        topic.copied_ms[READINESS_GROUPS] = copy->synced_ms;
    } else {
        bool was_included =
            copy->state.followed_ms > 0 && copy->state.followed_ms <= report->groups_ms;
        if (report->groups_ms != MIRROR_LEFT_OUT)
            topic.copied_ms[READINESS_GROUPS] = was_included ? report->groups_ms : 0;
        topic.copied_ms[READINESS_ACLS] = report->acls_ms;
        /* The source may have added topics and partitions after the survey. */
        if (report->mirror_id != 0) records_ms = MIN(records_ms, report->surveyed_ms);
        /* The checkpoints are only those of the partitions that exist. */
        if (copy->state.condition == CONDITION_PENDING ||
            copy->state.condition == CONDITION_REFUSED)
            records_ms = 0;
    }
    readiness_set_records(&topic, records_ms);
    return topic;
}

struct readiness_topic readiness_of_missing(struct view name, enum mirror_condition condition)
{
    struct readiness_topic topic = {name, .condition = condition};
    topic.copied_ms[READINESS_GROUPS] = topic.copied_ms[READINESS_ACLS] = MIRROR_LEFT_OUT;
    readiness_set_records(&topic, 0);
    return topic;
}

void readiness_add(struct readiness *readiness, struct readiness_topic topic)
{
    if (readiness->count == readiness->capacity) {
        uint32_t capacity = 2 * readiness->capacity + 16;
        struct readiness_topic *topics = arena_get(readiness->arena, capacity * sizeof(topic));
        if (topics == NULL) return;
        for (uint32_t i = 0; i < readiness->count; i++)
            topics[i] = readiness->topics[i];
        readiness->topics = topics;
        readiness->capacity = capacity;
    }
    readiness->topics[readiness->count++] = topic;
}

static bool has_topic(const struct readiness *readiness, struct view name)
{
    for (uint32_t i = 0; i < readiness->count; i++)
        if (view_equal(readiness->topics[i].name, name)) return true;
    return false;
}

static bool has_mirror(const struct readiness *readiness, int64_t id)
{
    for (uint32_t i = 0; i < readiness->count; i++)
        if (readiness->topics[i].mirror_id == id) return true;
    return false;
}

void readiness_add_missing(struct readiness *readiness, const struct mirror_checkpoints *stored)
{
    for (uint32_t i = 0; i < stored->report_count; i++) {
        struct mirror_report report = stored->reports[i];
        enum mirror_condition condition;
        struct view name;
        if (!has_mirror(readiness, report.mirror_id)) continue;
        while (mirror_checkpoints_next_missing(&report.missing, &name, &condition)) {
            report.missing_count--;
            if (!has_topic(readiness, name))
                readiness_add(readiness, readiness_of_missing(name, condition));
        }
        readiness->unnamed_count += (uint32_t)MAX(report.missing_count, 0);
    }
}

/* ---- the verdict ----------------------------------------------------------------------------- */

int64_t readiness_lag_ms(const struct readiness *readiness, int64_t copied_ms)
{
    if (copied_ms <= 0 || copied_ms > readiness->wall_ms + CLOCK_SKEW_MS) return -1;
    return MAX(readiness->wall_ms - copied_ms, 0);
}

const char *readiness_process(const struct readiness *readiness,
                              const struct readiness_topic *topic)
{
    int64_t age_ms = readiness_lag_ms(readiness, topic->reported_ms);
    if (age_ms < 0) return NULL;
    if (topic->interval_ms == 0) return "ran-once";
    return age_ms / 3 > MAX(SILENCE_MS / 3, topic->interval_ms) ? "silent" : "running";
}

static bool is_late(const struct readiness *readiness,
                    const struct readiness_topic *topic,
                    enum readiness_part part,
                    int64_t limit_ms)
{
    int64_t lag_ms = readiness_lag_ms(readiness, topic->copied_ms[part]);
    if (lag_ms < 0) return topic->copied_ms[part] != MIRROR_LEFT_OUT;
    if (readiness->has_source && limit_ms > 0 && part != READINESS_RECORDS)
        lag_ms -= topic->interval_ms;
    return lag_ms > (limit_ms > 0 ? limit_ms : MAX(READINESS_LAG_MS, 3 * topic->interval_ms));
}

/* READINESS_PARTS if there is none. */
static enum readiness_part find_late_part(const struct readiness *readiness,
                                          const struct readiness_topic *topic,
                                          int64_t limit_ms)
{
    enum readiness_part part = 0;
    while (part < READINESS_PARTS && !is_late(readiness, topic, part, limit_ms))
        part++;
    return part;
}

bool readiness_is_ready(const struct readiness *readiness, uint32_t index, int64_t limit_ms)
{
    const struct readiness_topic *topic = &readiness->topics[index];
    return !readiness_needs_operator(topic->condition) &&
           find_late_part(readiness, topic, limit_ms) == READINESS_PARTS;
}

struct readiness_comparison readiness_compare(const struct readiness *readiness,
                                              uint32_t index,
                                              int64_t limit_ms)
{
    const struct readiness_topic *topic = &readiness->topics[index];
    struct readiness_comparison found = {0};
    enum readiness_standing *records = &found.parts[READINESS_RECORDS];
    enum readiness_standing *groups = &found.parts[READINESS_GROUPS];
    if (topic->choice >= CHOICE_CONFIGS) found.configs = STANDING_CHOSEN;
    if (topic->choice == CHOICE_RETENTION) *records = STANDING_CHOSEN;
    if (topic->differences & 1U << DIFFERENCE_HIDDEN_TOPICS) *records = STANDING_HIDDEN;
    if (topic->differences & 1U << DIFFERENCE_HIDDEN_GROUPS) *groups = STANDING_HIDDEN;
    if (topic->differences & 1U << DIFFERENCE_OLD_RECORDS) *records = STANDING_MISSING;
    if (topic->differences & 1U << DIFFERENCE_GROUP) *groups = STANDING_MISSING;
    if (topic->differences & 1U << DIFFERENCE_EXTRA_GROUPS) *groups = STANDING_MISSING;
    if (topic->differences & 1U << DIFFERENCE_EXTRA_TOPICS) *records = STANDING_MISSING;
    if (topic->differences & 1U << DIFFERENCE_CONFIGS ||
        topic->condition == CONDITION_EXTRA_PARTITIONS)
        found.configs = STANDING_MISSING;
    if (readiness_needs_operator(topic->condition) && !readiness_is_copying(topic->condition))
        *records = STANDING_MISSING;
    if (view_is(topic->name, SCHEMAS_TOPIC)) found.parts[READINESS_SCHEMAS] = *records;
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++) {
        if (topic->copied_ms[part] == MIRROR_LEFT_OUT) found.parts[part] = STANDING_CHOSEN;
        if (is_late(readiness, topic, part, limit_ms)) found.parts[part] = STANDING_MISSING;
    }
    if (topic->differences & (1U << DIFFERENCE_EXTRA_ACCESS | 1U << DIFFERENCE_USERS))
        found.parts[READINESS_ACLS] = STANDING_MISSING;
    if (!topic->has_copy && *records == STANDING_MISSING)
        *groups = found.parts[READINESS_ACLS] = found.configs = STANDING_MISSING;
    return found;
}

static void give_reason(const struct readiness *readiness,
                        const struct readiness_topic *topic,
                        enum readiness_part late,
                        struct readiness_verdict *out)
{
    if (topic->condition == CONDITION_DIFFERS && late == READINESS_PARTS) {
        const char *text = readiness_explain_differences(topic->differences);
        if (__builtin_ctz(topic->differences) >= DIFFERENCE_HIDDEN_TOPICS)
            (void)snprintf(out->reason, sizeof(out->reason), "%s", text);
        else
            (void)snprintf(out->reason, sizeof(out->reason), "topic \"%.*s\" differs: %s",
                           VIEW_ARG(topic->name), text);
        return;
    }
    if (topic->condition == CONDITION_PENDING || late == READINESS_PARTS) {
        (void)snprintf(
            out->reason, sizeof(out->reason), "topic \"%.*s\" %s: %s", VIEW_ARG(topic->name),
            topic->condition == CONDITION_EXTRA_PARTITIONS ? "differs" : "is not mirrored",
            readiness_explain(topic->condition));
        return;
    }
    int64_t lag_ms = readiness_lag_ms(readiness, topic->copied_ms[late]);
    if (lag_ms < 0)
        (void)snprintf(
            out->reason, sizeof(out->reason),
            "the %s of topic \"%.*s\" are not known to be copied; check that `dohle mirror run` is running, and read its output",
            readiness_part_name(late), VIEW_ARG(topic->name));
    else
        (void)snprintf(
            out->reason, sizeof(out->reason),
            "the %s of topic \"%.*s\" were last up to date %lld s ago; check that `dohle mirror run` is running, and read its output",
            readiness_part_name(late), VIEW_ARG(topic->name), (long long)lag_ms / 1000);
}

static bool is_leftover(const struct readiness_topic *topic)
{
    return topic->condition == CONDITION_SOURCE_DELETED ||
           (topic->condition == CONDITION_DIFFERS &&
            (topic->differences & ~LEFTOVER_DIFFERENCES) == 0);
}

/* The worst topic gives the reason. */
enum severity { SEVERITY_NONE, SEVERITY_LEFTOVER, SEVERITY_LATE, SEVERITY_FAILED };

static enum severity severity_of(const struct readiness_topic *topic, enum readiness_part late)
{
    if (readiness_needs_operator(topic->condition) && !is_leftover(topic)) return SEVERITY_FAILED;
    if (late < READINESS_PARTS) return SEVERITY_LATE;
    return is_leftover(topic) ? SEVERITY_LEFTOVER : SEVERITY_NONE;
}

struct readiness_verdict readiness_decide(const struct readiness *readiness, int64_t limit_ms)
{
    struct readiness_verdict verdict = {0};
    enum severity worst = SEVERITY_NONE;
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        verdict.copied_ms[part] = MIRROR_LEFT_OUT;
    for (uint32_t i = 0; i < readiness->count; i++) {
        const struct readiness_topic *topic = &readiness->topics[i];
        enum readiness_part late = find_late_part(readiness, topic, limit_ms);
        bool has_failed = readiness_needs_operator(topic->condition);
        enum severity severity = severity_of(topic, late);
        if (severity > worst)
            give_reason(readiness, topic, severity == SEVERITY_LATE ? late : READINESS_PARTS,
                        &verdict);
        worst = MAX(worst, severity);
        verdict.failed_count += has_failed;
        verdict.late_count += late < READINESS_PARTS;
        for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
            if (topic->copied_ms[part] != MIRROR_LEFT_OUT &&
                (verdict.copied_ms[part] == MIRROR_LEFT_OUT ||
                 topic->copied_ms[part] < verdict.copied_ms[part]))
                verdict.copied_ms[part] = topic->copied_ms[part];
    }
    if (verdict.reason[0] == '\0' && readiness->unnamed_count > 0)
        (void)snprintf(
            verdict.reason, sizeof(verdict.reason),
            "%u of the source's topics have no copy; the output of `dohle mirror run` names them",
            readiness->unnamed_count);
    verdict.late_count += readiness->unnamed_count;
    verdict.is_ready = verdict.reason[0] == '\0';
    return verdict;
}

/* ---- from the standby alone ------------------------------------------------------------------ */

/* Describes RESTORE_CONFIG of the topics whose leader epochs are those of a copy. `*out` stays NULL
 * if there are none. */
static int16_t describe_copies(struct talk *talk, const struct describe_configs_response **out)
{
    struct view key = VIEW(RESTORE_CONFIG);
    struct describe_configs_request request = {0};
    int32_t count = MAX(talk->metadata->topics.count, 0);
    request.resources.items =
        talk_get(talk, ((size_t)count + 1) * sizeof(*request.resources.items));
    if (request.resources.items == NULL) return KAFKA_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < count; i++) {
        const topic_metadata *topic = &talk->metadata->topics.items[i];
        if (topic->partitions.count <= 0 ||
            copy_range_is_writable(copy_range_of(topic->partitions.items->leader_epoch)))
            continue;
        request.resources.items[request.resources.count++] =
            (struct describe_configs_request_describe_configs_resource){
                TOPIC_RESOURCE, topic->name, .configuration_keys.items = &key,
                .configuration_keys.count = 1};
    }
    if (request.resources.count == 0) return KAFKA_NONE;
    *out = talk_try(talk, TALK_ANY,
                    &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (*out == NULL) return KAFKA_NETWORK_EXCEPTION;
    for (int32_t i = 0; i < (*out)->results.count; i++)
        if ((*out)->results.items[i].error_code != KAFKA_NONE)
            return (*out)->results.items[i].error_code;
    return KAFKA_NONE;
}

static int16_t fetch_checkpoints(struct talk *talk, struct mirror_checkpoints *out)
{
    struct talk_call call = {.to = TALK_GROUP(VIEW(MIRROR_GROUP)),
                             .question = mirror_checkpoints_request(),
                             .timeout_ms = MAX(1, MIN(COORDINATOR_MS, talk_left_ms(talk) / 2)),
                             .fail_fast = true};
    const struct offset_fetch_response *response = talk_try_call(talk, &call);
    if (call.error != KAFKA_NONE) return call.error;
    return mirror_checkpoints_parse(talk, response, &talk->arena, out) ? KAFKA_NONE
                                                                       : KAFKA_UNKNOWN_SERVER_ERROR;
}

static void take_checkpoints(const struct mirror_checkpoints *all,
                             struct uuid id,
                             struct readiness_copy *copy)
{
    struct topic_checkpoints stored = mirror_checkpoints_of(all, copy->name, id);
    copy->state = stored.state;
    copy->report = mirror_checkpoints_report(all, stored.state.mirror_id);
    for (uint32_t i = 0; i < stored.partition_count; i++) {
        copy->is_stopped |= stored.partitions[i].stop != 0;
        if (i == 0 || stored.partitions[i].synced_ms < copy->synced_ms)
            copy->synced_ms = stored.partitions[i].synced_ms;
    }
}

int16_t readiness_read(struct talk *talk, struct readiness *out)
{
    const struct describe_configs_response *configs = NULL;
    struct mirror_checkpoints stored = {0};
    *out = (struct readiness){.arena = &talk->arena};
    int16_t error = describe_copies(talk, &configs);
    for (int32_t i = 0; error == KAFKA_NONE && configs != NULL && i < configs->results.count; i++) {
        const struct describe_configs_response_describe_configs_result *in =
            &configs->results.items[i];
        const topic_metadata *metadata = talk_find_topic(talk, in->resource_name);
        struct view id = in->configs.count == 1 ? in->configs.items->value : VIEW_EMPTY;
        struct readiness_copy copy = {in->resource_name, .restore_id = id};
        if (metadata == NULL || id.size == 0) continue;
        if (!view_skip(&id, RESTORE_MIRROR_PREFIX)) {
            struct readiness_restore *restore = arena_get(&talk->arena, sizeof(*restore));
            if (restore == NULL) return KAFKA_UNKNOWN_SERVER_ERROR;
            *restore = (struct readiness_restore){out->restoring, copy.name, view_until(&id, '/')};
            out->restoring = restore;
            out->restoring_count++;
            continue;
        }
        if (out->count == 0) error = fetch_checkpoints(talk, &stored);
        if (error != KAFKA_NONE) return error;
        take_checkpoints(&stored, metadata->topic_id, &copy);
        readiness_add(out, readiness_of_copy(talk, &copy));
    }
    readiness_add_missing(out, &stored);
    out->wall_ms = talk_wall_ms(talk);
    if (talk->arena.failed) return KAFKA_UNKNOWN_SERVER_ERROR;
    return error;
}

static bool add_unfinished_restore(struct talk *talk,
                                   const struct readiness *readiness,
                                   struct cluster_problems *list)
{
    if (readiness->restoring_count == 0) return true;
    struct view detail = view_format(
        &talk->arena,
        "the restore of topic \"%.*s\" with %.*s has not finished; unfinished topics: %u",
        VIEW_ARG(readiness->restoring->topic), VIEW_ARG(readiness->restoring->options),
        readiness->restoring_count);
    return !talk->arena.failed &&
           cluster_problems_add(talk, list, -1,
                                problem_report_of(PROBLEM_RESTORE_UNFINISHED, view_string(detail)));
}

bool readiness_read_or_add_gap(struct talk *talk, struct coverage *coverage, struct readiness *out)
{
    int16_t error = readiness_read(talk, out);
    if (error != KAFKA_NONE)
        coverage_add_gap(
            coverage,
            "the mirror topics, because their configs or the offsets of group " MIRROR_GROUP
            " cannot be read (%s)",
            kafka_error_name(error));
    return error == KAFKA_NONE;
}

bool readiness_add_problem(struct talk *talk, struct cluster_problems *list)
{
    struct readiness readiness;
    bool complete = readiness_read_or_add_gap(talk, list->coverage, &readiness);
    if (!add_unfinished_restore(talk, &readiness, list)) return false;
    if (!complete) return true;
    struct readiness_verdict verdict = readiness_decide(&readiness, 0);
    if (verdict.is_ready) return true;
    struct view detail = view_format(&talk->arena, "not ready for a failover: %s", verdict.reason);
    return !talk->arena.failed &&
           cluster_problems_add(talk, list, -1,
                                problem_report_of(PROBLEM_MIRROR_NOT_READY, view_string(detail)));
}
