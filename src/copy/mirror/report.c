/* report.c - what a survey says about the standby's readiness (admin/tasks/readiness.h). */
#include <stdio.h>

#include "copy/mirror/differences.h"
#include "copy/mirror/standby/stored_options.h"
#include "text/view_text.h"

bool mirror_has_copy(const struct mirror_topic *topic)
{
    struct view id =
        topic->local == NULL ? VIEW_EMPTY : backup_config(topic->local, RESTORE_CONFIG);
    return view_skip(&id, RESTORE_MIRROR_PREFIX);
}

enum mirror_condition mirror_condition_of(const struct mirror *mirror,
                                          const struct mirror_topic *topic)
{
    switch (topic->missing_partitions > 0 ? MIRROR_NEW : topic->state) {
    case MIRROR_FOLLOWING:
        if (topic->differences != 0) return CONDITION_DIFFERS;
        return topic->local->partitions.count > topic->source->partitions.count
                   ? CONDITION_EXTRA_PARTITIONS
                   : CONDITION_COPYING;
    case MIRROR_NEW:
        return topic->obstacle > CONDITION_PENDING ? topic->obstacle : CONDITION_PENDING;
    case MIRROR_HIDDEN: return CONDITION_REFUSED;
    case MIRROR_PROMOTING: return CONDITION_PROMOTING;
    case MIRROR_DEMOTING: return CONDITION_DEMOTING;
    case MIRROR_RECREATED: return CONDITION_RECREATED;
    case MIRROR_CONFLICT: return CONDITION_CONFLICT;
    case MIRROR_CHAINED: return CONDITION_CHAINED;
    case MIRROR_NO_SOURCE: break;
    }
    return mirror->job->options.from != NULL && mirror_is_of_source(mirror, topic)
               ? CONDITION_SOURCE_DELETED
               : topic->stored.condition;
}

/* The order of the options does not matter. */
static int64_t mirror_id_of(struct mirror *mirror)
{
    backup_pairs selection = selection_describe(mirror->job, &mirror->arena);
    uint64_t hash = map_hash(0, mirror->source.cluster_id);
    backup_foreach (option, selection)
        hash += map_hash(map_hash(0, option->name), option->value);
    backup_foreach (rule, mirror->job->options.rename)
        hash += map_hash(1, view_of_string(*rule));
    return (int64_t)(hash & INT64_MAX) | 1;
}

struct mirror_report mirror_report_for(struct mirror *mirror, struct view source_topic)
{
    struct mirror_report found =
        mirror_checkpoints_report(&mirror->checkpoints, mirror_id_of(mirror));
    for (uint32_t i = 0; i < mirror->checkpoints.report_count; i++) {
        const struct mirror_report *report = &mirror->checkpoints.reports[i];
        backup_pairs options = stored_options_decode(&mirror->arena, report->options);
        if (report->surveyed_ms > found.surveyed_ms && options.count > 0 &&
            selection_covers(&options, source_topic) &&
            view_equal(backup_value(&options, VIEW("source")), mirror->source.cluster_id))
            found = *report;
    }
    return found;
}

void mirror_begin_report(struct mirror *mirror)
{
    struct mirror_report *report = &mirror->report;
    int64_t id = mirror_id_of(mirror);
    if (report->mirror_id != id) {
        struct mirror_report stored = mirror_checkpoints_report(&mirror->checkpoints, id);
        report->mirror_id = id;
        report->groups_ms = stored.groups_ms < mirror->surveyed_ms ? stored.groups_ms : 0;
        report->acls_ms = stored.acls_ms < mirror->surveyed_ms ? stored.acls_ms : 0;
    }
    if (mirror_is_run(mirror) && mirror->options.size == 0)
        mirror->options = stored_options_encode(mirror);
    report->surveyed_ms = mirror->surveyed_ms;
    report->choice = differences_choice(mirror);
    if (selection_skips(mirror->job, "groups")) report->groups_ms = MIRROR_LEFT_OUT;
    if (!mirror_copies_access(mirror->job, "acls")) report->acls_ms = MIRROR_LEFT_OUT;
}

struct mirror_report mirror_report_of(const struct mirror *mirror, char names[MIRROR_NAMES_BYTES])
{
    struct mirror_report report = mirror->report;
    uint32_t size = 0;
    report.options = mirror->options;
    backup_foreach (topic, mirror->topics) {
        if (mirror_has_copy(topic)) continue;
        report.missing_count++;
        if (size + topic->name.size + sizeof("99:,") <= MIRROR_NAMES_BYTES)
            size +=
                (uint32_t)snprintf(names + size, MIRROR_NAMES_BYTES - size, "%d:%.*s,",
                                   (int)mirror_condition_of(mirror, topic), VIEW_ARG(topic->name));
    }
    report.missing = view_of(names, size);
    return report;
}

struct readiness_topic mirror_readiness_of(const struct mirror *mirror,
                                           const struct mirror_topic *topic)
{
    enum mirror_condition condition = mirror_condition_of(mirror, topic);
    if (!mirror_has_copy(topic)) return readiness_of_missing(topic->name, condition);
    struct readiness_copy copy = {topic->name,
                                  backup_config(topic->local, RESTORE_CONFIG),
                                  mirror_synced_ms(topic),
                                  mirror_count_stopped(topic) > 0,
                                  topic->stored,
                                  mirror->report};
    /* A survey does not show that fetches or appends are refused. */
    if (!readiness_is_copying(condition) || topic->stored.condition != CONDITION_REFUSED)
        copy.state.condition = condition;
    copy.state.differences = topic->differences;
    if (copy.report.mirror_id != copy.state.mirror_id)
        copy.report = mirror_checkpoints_report(&mirror->checkpoints, copy.state.mirror_id);
    if (mirror->job->options.from != NULL && mirror_is_of_source(mirror, topic))
        copy.report.surveyed_ms = mirror->surveyed_ms;
    copy.report.choice = differences_choice_of(topic);
    if (topic->state == MIRROR_FOLLOWING) {
        copy.synced_ms = INT64_MAX;
        backup_foreach (partition, topic->source->partitions)
            copy.synced_ms = MIN(copy.synced_ms, partition->synced_ms);
    }
    return readiness_of_copy(&mirror->to.talk, &copy);
}

static bool is_foreign(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NO_SOURCE && !mirror_is_of_source(mirror, topic);
}

static void add_reported(struct mirror *mirror, struct readiness *readiness)
{
    uint32_t kept = readiness->count;
    readiness_add_missing(readiness, &mirror->checkpoints);
    for (uint32_t i = kept; i < readiness->count; i++)
        if (!rename_source(mirror->job, readiness->topics[i].name, &mirror->arena).null)
            readiness->topics[kept++] = readiness->topics[i];
    readiness->count = kept;
}

struct readiness mirror_readiness(struct mirror *mirror)
{
    struct readiness readiness = {&mirror->arena, copy_wall_ms(mirror->job),
                                  .has_source = mirror->job->options.from != NULL};
    backup_foreach (topic, mirror->topics)
        if (mirror->report.mirror_id == 0 || !is_foreign(mirror, topic))
            readiness_add(&readiness, mirror_readiness_of(mirror, topic));
    if (!readiness.has_source) add_reported(mirror, &readiness);
    if (mirror->arena.failed) backup_out_of_memory();
    return readiness;
}
