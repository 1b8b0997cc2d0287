/* listing.c - the findings about partitions, by core/replication/repair_plan.h. See listing.h. */
#include "admin/repair/listing.h"

#include <stdarg.h>
#include <stdio.h>

#include "admin/offsets.h"
#include "admin/tasks/topic_guard.h"

PRINTF(2, 3) static void add(struct repair_text *text, const char *format, ...)
{
    size_t used = strlen(text->bytes);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text->bytes + used, sizeof(text->bytes) - used, format, arguments);
    va_end(arguments);
}

struct repair_text repair_name_of(const struct survey_partition *partition)
{
    struct repair_text text = {""};
    add(&text, "%.*s-%d", (int)partition->topic.size, (const char *)partition->topic.data,
        partition->state->partition_index);
    return text;
}

struct repair_text repair_arguments_of(const struct survey_partition *partition, const char *choice)
{
    struct repair_text text = {""};
    add(&text, "repair %.*s %d %s", (int)partition->topic.size, (const char *)partition->topic.data,
        partition->state->partition_index, choice);
    return text;
}

/* ---- offsets in words ------------------------------------------------------------------------ */

static void add_range(struct repair_text *text, int64_t start, int64_t end)
{
    if (start >= end) return;
    add(text, "%s%lld to %lld", text->bytes[0] == '\0' ? "offsets " : " and ", (long long)start,
        (long long)end - 1);
}

static struct repair_text kept_by(const struct replica_copy *copy)
{
    struct repair_text text = {""};
    int64_t start = MAX(copy->start, copy->local_start);
    add_range(&text, start, copy->hole_end > 0 ? copy->hole_start : copy->end);
    if (copy->hole_end > 0) add_range(&text, copy->hole_end, copy->end);
    if (start > copy->start)
        add(&text, "%swhat remote storage has of offsets %lld to %lld",
            text.bytes[0] == '\0' ? "" : " and ", (long long)copy->start, (long long)start - 1);
    if (text.bytes[0] == '\0')
        add(&text, "no records");
    else if (copy->is_unidentified)
        add(&text, ", which may belong to a deleted topic of the same name");
    return text;
}

/* Checkpoints lag, so a copy that is not intact may have had more than it knows. */
struct repair_text repair_outcome_of(const struct survey_partition *partition)
{
    const struct repair_plan *plan = &partition->plan;
    const struct replica_copy *best = plan->best;
    struct repair_text lost = {""}, text = {""};
    bool unknown = false;
    for (uint32_t i = 0; i < partition->count; i++)
        unknown |= partition->copies[i].condition != COPY_INTACT;
    add_range(&lost, plan->known_start, best->start);
    add_range(&lost, best->hole_start, best->hole_end);
    add_range(&lost, best->end, plan->known_end);
    add(&text, "keeps %s, and loses ", kept_by(best).bytes);
    if (lost.bytes[0] != '\0')
        add(&text, "%s%s", lost.bytes, unknown ? ", and any later ones" : "");
    else
        add(&text, "any records that there were from offset %lld on", (long long)best->end);
    return text;
}

/* ---- listing --------------------------------------------------------------------------------- */

static void list_copy(struct repair_run *run,
                      const struct survey_partition *partition,
                      const struct replica_copy *copy)
{
    static const char *const conditions[COPY_CONDITIONS] = {
        [COPY_INTACT] = "has an intact log",
        [COPY_PARTIAL] = "has a new disk or an unfinished copy",
        [COPY_DAMAGED] = "has a log with missing or corrupt segments",
        [COPY_MISSING] = "lacks the partition's directory, or the whole disk",
        [COPY_SET_ASIDE] = "has set the partition's directory aside",
        [COPY_OPENING] = "is opening its log",
        [COPY_FAILED] = "cannot use its log or its log directory",
        [COPY_DOWN] = "is down",
    };
    struct repair_text text = {""};
    /* While the metadata has a leader, brokers do not report the offsets of intact logs. */
    bool unreported =
        partition->state->leader_id >= 0 && copy->condition == COPY_INTACT && copy->end == 0;
    if (copy->condition < COPY_MISSING && !unreported) add(&text, ", with %s", kept_by(copy).bytes);
    if (copy->known_end > copy->end)
        add(&text, "; it had records up to offset %lld", (long long)copy->known_end - 1);
    findings_fact(run, "Broker %d%s %s%s.", copy->broker, copy->eligible ? " (last in sync)" : "",
                  conditions[copy->condition], text.bytes);
}

/* Whether the last leader can compare the logs, and none is known to have diverged from its own. */
static bool may_elect_automatically(const struct survey_partition *partition)
{
    bool has_eligible = false;
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->eligible && copy->condition != COPY_INTACT) return false;
        has_eligible |= copy->eligible;
    }
    return has_eligible && partition->plan.rival == NULL;
}

static void list_first_choice(struct repair_run *run, const struct survey_partition *partition)
{
    const struct replica_copy *subject = partition->plan.subject;
    if (partition->plan.exit == REPAIR_WAIT) {
        findings_choice(run, NULL, "Wait for broker %d, and run this command again.",
                        subject->broker);
    } else if (partition->plan.exit == REPAIR_PUT_BACK) {
        findings_choice(
            run, repair_arguments_of(partition, "--put-back").bytes,
            "Put the directory back on broker %d, which keeps its records:", subject->broker);
    } else if (partition->plan.exit == REPAIR_RESTORE) {
        findings_choice(
            run, NULL,
            subject->condition == COPY_DOWN
                ? "Start broker %d, which keeps all that it has. If it does not start, run `dohle repair --node-config FILE` on its machine. If it is lost, start it on an empty disk."
                : "Stop broker %d, and run `dohle repair --node-config FILE` on its machine. Remove the cause that its log names, and start it. That keeps all that it has.",
            subject->broker);
    } else if (may_elect_automatically(partition)) {
        findings_choice(
            run, NULL,
            "If the brokers have just started, wait for them to elect a leader, and run this command again.");
    } else {
        for (uint32_t i = 0; i < partition->count; i++)
            if (partition->copies[i].eligible && partition->copies[i].condition != COPY_INTACT)
                findings_choice(
                    run, NULL,
                    "If the files of broker %d still exist, stop it, mount the disk or put them back, and start it. That loses nothing.",
                    partition->copies[i].broker);
    }
}

static void list_election(struct repair_run *run,
                          const struct survey_partition *partition,
                          const struct replica_copy *copy)
{
    struct repair_text command = {""};
    add(&command, "cluster elect %.*s %d --unclean --broker %d", (int)partition->topic.size,
        (const char *)partition->topic.data, partition->state->partition_index, copy->broker);
    findings_choice(
        run, command.bytes,
        copy == partition->plan.rival
            ? "Unless its disk was restored from an older copy, broker %d has every committed record. Let it lead, with %s:"
            : "Otherwise let broker %d lead, with %s:",
        copy->broker, kept_by(copy).bytes);
}

static const char *offline_reason(const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++)
        if (partition->copies[i].broker == partition->state->leader_id &&
            partition->copies[i].condition == COPY_DOWN)
            return "its leader does not respond";
    return "no replica is known to have all committed records";
}

void repair_list_offline(struct repair_run *run, const struct survey_partition *partition)
{
    findings_about(run, partition->topic, partition->state->partition_index);
    findings_name(run, PROBLEM_PARTITION_OFFLINE);
    findings_problem(run, "%s is offline: %s.", repair_name_of(partition).bytes,
                     offline_reason(partition));
    for (uint32_t i = 0; i < partition->count; i++)
        list_copy(run, partition, &partition->copies[i]);
    const char *internal = topic_guard_loss(partition->topic, VIEW_NULL);
    if (internal != NULL) findings_fact(run, "Without the records of this topic, %s.", internal);
    list_first_choice(run, partition);
    if (partition->plan.rival != NULL) {
        list_election(run, partition, partition->plan.rival);
        list_election(run, partition, partition->plan.best);
    } else if (partition->plan.best != NULL) {
        findings_choice(run, repair_arguments_of(partition, "--accept-loss").bytes,
                        "Let broker %d lead. That %s:", partition->plan.best->broker,
                        repair_outcome_of(partition).bytes);
        run->electable_count++;
    }
    for (uint32_t i = 0; i < partition->count && partition->plan.best != NULL; i++)
        if (partition->copies[i].is_unidentified && partition->copies[i].end > 0 &&
            &partition->copies[i] != partition->plan.best)
            list_election(run, partition, &partition->copies[i]);
}

/* The copies of a partition whose leader serves. */
static void list_online(struct repair_run *run, const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (run->broker >= 0 && copy->broker != run->broker) continue;
        if (copy->condition >= COPY_PARTIAL && copy->condition <= COPY_SET_ASIDE) {
            findings_about(run, partition->topic, partition->state->partition_index);
            findings_note(run, "%s is being fetched again by broker %d from broker %d.",
                          repair_name_of(partition).bytes, copy->broker,
                          partition->state->leader_id);
        } else if (copy->condition == COPY_FAILED) {
            findings_about(run, partition->topic, partition->state->partition_index);
            findings_name(run, PROBLEM_REPLICA_OFFLINE);
            findings_problem(run, "%s has an offline replica.", repair_name_of(partition).bytes);
            list_copy(run, partition, copy);
            findings_choice(
                run, NULL,
                "Stop broker %d, and run `dohle repair --node-config FILE` on its machine. Remove the cause that its log names, and start it. Nothing is lost.",
                copy->broker);
        }
    }
}

bool repair_is_offline(const struct survey_partition *partition)
{
    return partition->plan.exit > REPAIR_AUTOMATIC;
}

/* Returns whether there are any. */
static bool note_down_replicas(struct repair_run *run, const struct survey_partition *partition)
{
    bool found = false;
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->condition != COPY_DOWN || (run->broker >= 0 && copy->broker != run->broker))
            continue;
        coverage_add_down_broker(&run->coverage, copy->broker);
        found = true;
    }
    return found;
}

bool repair_selects_replicas(const struct repair_run *run, const partition_metadata *state)
{
    struct image_ids replicas = {state->replica_nodes.items,
                                 (uint32_t)MAX(state->replica_nodes.count, 0)};
    return replicas.count > 0 && (run->partition < 0 || run->partition == state->partition_index) &&
           (run->broker < 0 || image_ids_have(replicas, run->broker));
}

/* A broker opens the only replica of a partition at its first use, and finds damage only then. */
bool repair_open_logs(const struct repair_run *run, struct talk *talk)
{
    struct offset_rows rows = {0};
    for (int32_t t = 0; t < talk->metadata->topics.count; t++) {
        const topic_metadata *topic = &talk->metadata->topics.items[t];
        if (!run->topic.null && !view_equal(run->topic, topic->name)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const partition_metadata *state = &topic->partitions.items[p];
            if (state->replica_nodes.count == 1 && state->leader_id >= 0 &&
                repair_selects_replicas(run, state) &&
                offsets_add(talk, &rows, topic->name, state->partition_index) == NULL)
                return false;
        }
    }
    return offsets_list(talk, &rows, OFFSETS_END);
}

bool repair_each_partition(const struct repair_run *run,
                           const struct survey *survey,
                           repair_partition_visitor *each,
                           void *context)
{
    const struct metadata_response *metadata = survey->talk->metadata;
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const topic_metadata *topic = &metadata->topics.items[t];
        if (!run->topic.null && !view_equal(run->topic, topic->name)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct survey_partition partition;
            if (!repair_selects_replicas(run, &topic->partitions.items[p])) continue;
            if (!survey_partition(survey, topic->name, &topic->partitions.items[p], &partition))
                return false;
            each(context, &partition);
        }
    }
    return true;
}

static void list_if_offline(void *run, const struct survey_partition *partition)
{
    if (repair_is_offline(partition)) repair_list_offline(run, partition);
}

static void list_if_online(void *context, const struct survey_partition *partition)
{
    struct repair_run *run = context;
    bool offline = repair_is_offline(partition);
    run->has_down_replica |= note_down_replicas(run, partition) && !offline;
    if (!offline) list_online(run, partition);
}

static void list_set_aside(void *run, int32_t broker, const struct survey_set_aside *entry)
{
    repair_list_set_aside(run, broker, entry);
}

bool repair_list(struct repair_run *run, const struct survey *survey)
{
    if (run->name == NULL && !(repair_each_partition(run, survey, list_if_offline, run) &&
                               repair_each_partition(run, survey, list_if_online, run)))
        return false;
    if (run->electable_count > 1 && run->topic.null && run->broker < 0 &&
        run->layout != FINDINGS_SEPARATE) {
        findings_note(run, "%d offline partitions have a replica that could lead.",
                      run->electable_count);
        findings_choice(
            run, "repair --all --accept-loss",
            "If those brokers or files cannot return, accept all the losses above at once:");
    }
    repair_each_set_aside(run, survey, list_set_aside, run);
    /* Separate findings name each of those brokers instead. */
    if (run->has_down_replica && run->layout != FINDINGS_SEPARATE) {
        findings_name(run, PROBLEM_BROKER_DOWN);
        findings_note(run, "Some replicas were not examined, because their brokers are down.");
        findings_choice(run, "cluster health", "Start those brokers. This command names them:");
    }
    if (run->name == NULL && !repair_reports(run, survey)) return false;
    repair_list_scrubs(run, survey);
    return true;
}
