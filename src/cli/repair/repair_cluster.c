/* repair_cluster.c - `dohle repair` on a running cluster, by core/replication/repair_plan.h. */
#include <limits.h>
#include <stdarg.h>
#include <string.h>

#include "admin/tasks/topic_guard.h"
#include "cli/admin/cluster_elect.h"
#include "cli/repair/repair.h"
#include "log/format/names.h"

struct text {
    char bytes[400];
};

struct cluster_run {
    struct repair_run *run;
    struct survey survey;
    int32_t broker; /* Whose set-aside records are being visited. */
    /* For CHOICE_DELETE, the partitions that may need records. Else those that need an election. */
    struct survey_partition *offline;
    uint32_t offline_count;
    bool has_accepted_ranges;
    bool has_down_replica; /* In a partition that has a leader. */
};

PRINTF(2, 3) static void add(struct text *text, const char *format, ...)
{
    size_t used = strlen(text->bytes);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text->bytes + used, sizeof(text->bytes) - used, format, arguments);
    va_end(arguments);
}

static struct text name_of(const struct survey_partition *partition)
{
    struct text text = {""};
    add(&text, "%.*s-%d", (int)partition->topic.size, (const char *)partition->topic.data,
        partition->state->partition_index);
    return text;
}

static struct text arguments_of(const struct survey_partition *partition, const char *choice)
{
    struct text text = {""};
    add(&text, "repair %.*s %d %s", (int)partition->topic.size, (const char *)partition->topic.data,
        partition->state->partition_index, choice);
    return text;
}

/* ---- offsets in words ------------------------------------------------------------------------ */

static void add_range(struct text *text, int64_t start, int64_t end)
{
    if (start >= end) return;
    add(text, "%s%lld to %lld", text->bytes[0] == '\0' ? "offsets " : " and ", (long long)start,
        (long long)end - 1);
}

static struct text kept_by(const struct replica_copy *copy)
{
    struct text text = {""};
    int64_t start = MAX(copy->start, copy->local_start);
    add_range(&text, start, copy->hole_end > 0 ? copy->hole_start : copy->end);
    if (copy->hole_end > 0) add_range(&text, copy->hole_end, copy->end);
    if (start > copy->start)
        add(&text, "%swhat remote storage has of offsets %lld to %lld",
            text.bytes[0] == '\0' ? "" : " and ", (long long)copy->start, (long long)start - 1);
    if (text.bytes[0] == '\0') add(&text, "no records");
    return text;
}

/* Checkpoints lag, so a copy that is not intact may have had more than it knows. */
static struct text outcome_of(const struct survey_partition *partition)
{
    const struct repair_plan *plan = &partition->plan;
    const struct replica_copy *best = plan->best;
    struct text lost = {""}, text = {""};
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
    struct text text = {""};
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
            run, arguments_of(partition, "--put-back").bytes,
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
    struct text command = {""};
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

static void list_offline(struct repair_run *run, const struct survey_partition *partition)
{
    findings_name(run, PROBLEM_PARTITION_OFFLINE);
    findings_problem(run, "%s is offline: %s.", name_of(partition).bytes,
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
        findings_choice(run, arguments_of(partition, "--accept-loss").bytes,
                        "Let broker %d lead. That %s:", partition->plan.best->broker,
                        outcome_of(partition).bytes);
    }
}

/* The copies of a partition whose leader serves. */
static void list_online(struct repair_run *run, const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (run->broker >= 0 && copy->broker != run->broker) continue;
        if (copy->condition >= COPY_PARTIAL && copy->condition <= COPY_SET_ASIDE) {
            findings_note(run, "%s is being fetched again by broker %d from broker %d.",
                          name_of(partition).bytes, copy->broker, partition->state->leader_id);
        } else if (copy->condition == COPY_FAILED) {
            findings_name(run, PROBLEM_REPLICA_OFFLINE);
            findings_problem(run, "%s has an offline replica.", name_of(partition).bytes);
            list_copy(run, partition, copy);
            findings_choice(
                run, NULL,
                "Stop broker %d, and run `dohle repair --node-config FILE` on its machine. Remove the cause that its log names, and start it. Nothing is lost.",
                copy->broker);
        } else if (copy->hole_end > 0 && !copy->heals) {
            struct text choice = {""};
            add(&choice, "--refetch --broker %d", copy->broker);
            findings_name(run, PROBLEM_REPLICA_DAMAGED);
            findings_problem(run,
                             "%s is missing segments between offsets %lld and %lld on broker %d.",
                             name_of(partition).bytes, (long long)copy->hole_start,
                             (long long)copy->hole_end - 1, copy->broker);
            findings_fact(run,
                          "Unless the topic was compacted once, consumers skip records there.");
            findings_choice(
                run, NULL,
                "If the files still exist, stop the broker, put them back, and start it.");
            if (partition->count > 1)
                findings_choice(run, arguments_of(partition, choice.bytes).bytes,
                                "If another replica has them, fetch this one again:");
            if (partition->count > 1 && copy->broker == partition->state->leader_id)
                findings_choice(
                    run, arguments_of(partition, "--accept-loss").bytes,
                    "If the topic is tiered, nothing is copied from there on. If no replica has those offsets, let copying go on:");
        }
    }
}

static bool is_offline(const struct survey_partition *partition)
{
    return partition->plan.exit > REPAIR_AUTOMATIC;
}

/* Whether a replica has damaged ranges or an unfinished copy. The one on `broker`, or for -1 any,
 * also counts as unfinished while it is outside the ISR. */
static bool is_incomplete(const struct survey_partition *partition, int32_t broker)
{
    struct image_ids isr = {partition->state->isr_nodes.items,
                            (uint32_t)MAX(partition->state->isr_nodes.count, 0)};
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->hole_end > 0 ||
            (copy->condition >= COPY_PARTIAL && copy->condition <= COPY_SET_ASIDE) ||
            ((broker < 0 || copy->broker == broker) && !image_ids_have(isr, copy->broker)))
            return true;
    }
    return false;
}

/* Who may need the records in this entry, or NULL. A journal can have those of any partition of its
 * broker. */
static const char *needed_by(const struct cluster_run *cluster,
                             const struct survey_set_aside *entry)
{
    for (uint32_t i = 0; i < cluster->offline_count; i++) {
        const struct survey_partition *partition = &cluster->offline[i];
        for (uint32_t k = 0;
             entry->topic.size == 0 && is_offline(partition) && k < partition->count; k++)
            if (partition->copies[k].broker == cluster->broker) return REPAIR_OFFLINE_PARTITION;
        if (entry->topic.size == 0 || entry->partition != partition->state->partition_index ||
            partition->topic.size < entry->topic.size || /* The entry's name may be shortened. */
            (partition->topic.size != entry->topic.size && entry->name.size < NAME_MAX) ||
            memcmp(partition->topic.data, entry->topic.data, entry->topic.size) != 0)
            continue;
        if (is_offline(partition)) return REPAIR_OFFLINE_PARTITION;
        if (is_incomplete(partition, cluster->broker)) return "a damaged or unfinished replica";
    }
    return NULL;
}

static void handle_set_aside(struct cluster_run *cluster, const struct survey_set_aside *entry)
{
    struct repair_run *run = cluster->run;
    struct survey_target target = {cluster->broker, entry->directory, entry->name, 0};
    if (!repair_selects(run, entry)) return;
    if (run->choice == CHOICE_LIST)
        repair_list_set_aside(run, cluster->broker, entry);
    else if (needed_by(cluster, entry) != NULL)
        repair_keep_set_aside(run, cluster->broker, entry, needed_by(cluster, entry));
    else if (survey_act(&cluster->survey, REPAIR_ACTION_DELETE, &target))
        findings_done(run, "broker %d is deleting %.*s/%.*s", cluster->broker,
                      (int)entry->directory.size, (const char *)entry->directory.data,
                      (int)entry->name.size, (const char *)entry->name.data);
    else
        run->failed = true;
}

static void visit_set_aside(void *context, const struct survey_set_aside *reported)
{
    struct survey_set_aside entry = *reported;
    struct dir_name_text name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s", (int)entry.name.size,
                   (const char *)entry.name.data);
    struct dir_name parsed = names_parse(name.text);
    entry.topic = view_of(entry.name.data, parsed.kind == NAMES_STRAY ? parsed.topic.size : 0);
    entry.partition = parsed.partition;
    handle_set_aside(context, &entry);
}

static void list_silent_broker(const struct cluster_run *cluster, int32_t id)
{
    findings_name(cluster->run, PROBLEM_BROKER_DOWN);
    findings_problem(cluster->run, "Broker %d does not respond: %s", id,
                     talk_broker_problem(cluster->survey.talk, id) ?: "the request failed");
}

static void visit_brokers(struct cluster_run *cluster)
{
    struct repair_run *run = cluster->run;
    for (int32_t i = 0; i < cluster->survey.broker_count; i++) {
        const struct survey_broker *broker = &cluster->survey.brokers[i];
        cluster->broker = broker->id;
        if (run->broker >= 0 && broker->id != run->broker) continue;
        if (broker->report != NULL)
            survey_each_set_aside(broker->report, visit_set_aside, cluster);
        else if (broker->reached)
            findings_note(
                run,
                "Broker %d is Apache Kafka or an earlier release, so its damaged logs and set-aside records are not covered.",
                broker->id);
        else
            list_silent_broker(cluster, broker->id);
    }
}

/* ---- choices --------------------------------------------------------------------------------- */

static bool act(struct cluster_run *cluster,
                const struct survey_partition *partition,
                enum repair_action action,
                int32_t broker)
{
    struct survey_target target = {broker, VIEW_EMPTY, partition->topic,
                                   partition->state->partition_index};
    bool done = survey_act(&cluster->survey, action, &target);
    cluster->run->failed |= !done;
    return done;
}

static void accept_loss(struct cluster_run *cluster, const struct survey_partition *partition)
{
    const struct replica_copy *best = partition->plan.best;
    if (best == NULL || partition->plan.rival != NULL)
        list_offline(cluster->run, partition);
    else if (best->condition == COPY_INTACT ||
             act(cluster, partition, REPAIR_ACTION_ACCEPT_LOSS, best->broker))
        cluster->offline[cluster->offline_count++] = *partition;
}

/* An earlier release accepts a hole only on the leader. */
static void accept_ranges(struct cluster_run *cluster, const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->hole_end == 0 || copy->condition != COPY_INTACT ||
            !(copy->heals || copy->broker == partition->state->leader_id) ||
            !act(cluster, partition, REPAIR_ACTION_ACCEPT_LOSS, copy->broker))
            continue;
        cluster->has_accepted_ranges |= copy->heals;
        findings_done(
            cluster->run,
            "%s: broker %d gives up the damaged offsets from %lld to %lld that no other copy has",
            name_of(partition).bytes, copy->broker, (long long)copy->hole_start,
            (long long)copy->hole_end - 1);
        for (uint32_t k = 0; k < partition->count; k++)
            if (partition->copies[k].condition == COPY_DOWN)
                findings_fact(
                    cluster->run,
                    "Broker %d is down, so it was not asked for them. For corrupt offsets, this request waits until that broker returns or is removed from the partition. To withdraw it, restart broker %d.",
                    partition->copies[k].broker, copy->broker);
    }
}

/* This gives up no record that still exists, so the topic need not be named. */
static void acknowledge_losses(struct cluster_run *cluster,
                               const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->has_unaccepted_loss &&
            act(cluster, partition, REPAIR_ACTION_ACKNOWLEDGE, copy->broker))
            findings_done(cluster->run,
                          "%s: broker %d no longer reports the records that it has lost",
                          name_of(partition).bytes, copy->broker);
    }
}

static void ask_for_topic(struct cluster_run *cluster, const struct survey_partition *partition)
{
    struct repair_run *run = cluster->run;
    bool damaged = false;
    for (uint32_t i = 0; i < partition->count; i++)
        damaged |= partition->copies[i].hole_end > 0 &&
                   (run->broker < 0 || run->broker == partition->copies[i].broker);
    if (!damaged) return;
    findings_note(run, "%s has a damaged range, which was not given up.", name_of(partition).bytes);
    findings_choice(run, arguments_of(partition, "--accept-loss").bytes,
                    "To accept its loss, name the partition:");
}

static void elect_best(struct cluster_run *cluster, const struct survey_partition *partition)
{
    int32_t best = partition->plan.best->broker;
    const partition_metadata *now = survey_await_electable(&cluster->survey, partition, best);
    if (now == NULL ||
        (now->leader_id < 0 &&
         !cluster_elect_broker(cluster->survey.talk, partition->topic, now->partition_index, best)))
        cluster->run->failed = true;
    else if (now->leader_id >= 0 && now->leader_id != best)
        findings_done(cluster->run, "%s: broker %d was elected meanwhile", name_of(partition).bytes,
                      now->leader_id);
    else
        findings_done(cluster->run, "%s: broker %d leads, which %s", name_of(partition).bytes, best,
                      outcome_of(partition).bytes);
}

static bool has_set_aside(const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++)
        if (partition->copies[i].condition == COPY_SET_ASIDE) return true;
    return false;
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

static void visit_partition(struct cluster_run *cluster, const struct survey_partition *partition)
{
    struct repair_run *run = cluster->run;
    bool offline = is_offline(partition);
    cluster->has_down_replica |= note_down_replicas(run, partition) && !offline;
    if (run->choice == CHOICE_LIST) (offline ? list_offline : list_online)(run, partition);
    if (run->choice == CHOICE_ACCEPT_LOSS) acknowledge_losses(cluster, partition);
    if (run->choice == CHOICE_ACCEPT_LOSS && offline) accept_loss(cluster, partition);
    /* Another replica may have those offsets, so the topic must be named. */
    if (run->choice == CHOICE_ACCEPT_LOSS && !offline)
        (run->topic.null ? ask_for_topic : accept_ranges)(cluster, partition);
    if (run->choice == CHOICE_DELETE && (offline || is_incomplete(partition, -1)))
        cluster->offline[cluster->offline_count++] = *partition;
    if (run->choice == CHOICE_REFETCH &&
        act(cluster, partition, REPAIR_ACTION_REFETCH, run->broker))
        findings_done(
            run,
            "%s: broker %d sets its replica aside, and fetches it again, as soon as it has room and the ISR can spare it; `dohle repair` shows what it waits for",
            name_of(partition).bytes, run->broker);
    if (run->choice == CHOICE_PUT_BACK && offline && !has_set_aside(partition))
        list_offline(run, partition);
    for (uint32_t i = 0; run->choice == CHOICE_PUT_BACK && offline && i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->condition == COPY_SET_ASIDE && (run->broker < 0 || run->broker == copy->broker) &&
            act(cluster, partition, REPAIR_ACTION_PUT_BACK, copy->broker))
            findings_done(run, "%s: broker %d has put its directory back", name_of(partition).bytes,
                          copy->broker);
    }
}

static bool is_selected(const struct repair_run *run, const partition_metadata *state)
{
    struct image_ids replicas = {state->replica_nodes.items,
                                 (uint32_t)MAX(state->replica_nodes.count, 0)};
    return replicas.count > 0 && (run->partition < 0 || run->partition == state->partition_index) &&
           (run->broker < 0 || image_ids_have(replicas, run->broker));
}

/* False: no memory. */
static bool visit_partitions(struct cluster_run *cluster, const struct metadata_response *metadata)
{
    struct repair_run *run = cluster->run;
    size_t count = 0;
    for (int32_t t = 0; t < metadata->topics.count; t++)
        count += (size_t)MAX(metadata->topics.items[t].partitions.count, 0);
    cluster->offline = talk_get(cluster->survey.talk, count * sizeof(*cluster->offline));
    if (cluster->offline == NULL) return false;
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const topic_metadata *topic = &metadata->topics.items[t];
        if (!run->topic.null && !view_equal(run->topic, topic->name)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct survey_partition partition;
            if (!is_selected(run, &topic->partitions.items[p])) continue;
            if (!survey_partition(&cluster->survey, topic->name, &topic->partitions.items[p],
                                  &partition))
                return false;
            visit_partition(cluster, &partition);
        }
    }
    for (uint32_t i = 0; run->choice == CHOICE_ACCEPT_LOSS && i < cluster->offline_count; i++)
        elect_best(cluster, &cluster->offline[i]);
    return true;
}

/* A broker that is down is only in the assignments. */
static bool is_known_broker(const struct repair_run *run, const struct metadata_response *metadata)
{
    struct repair_run any_partition = {.partition = -1, .broker = run->broker};
    for (int32_t i = 0; i < metadata->brokers.count; i++)
        if (metadata->brokers.items[i].node_id == run->broker) return true;
    for (int32_t t = 0; t < metadata->topics.count; t++)
        for (int32_t p = 0; p < metadata->topics.items[t].partitions.count; p++)
            if (is_selected(&any_partition, &metadata->topics.items[t].partitions.items[p]))
                return true;
    return false;
}

/* A broker opens the only replica of a partition at its first use, and finds damage only then. */
static bool open_logs(const struct repair_run *run, struct talk *talk)
{
    struct offset_rows rows = {0};
    for (int32_t t = 0; t < talk->metadata->topics.count; t++) {
        const topic_metadata *topic = &talk->metadata->topics.items[t];
        if (!run->topic.null && !view_equal(run->topic, topic->name)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const partition_metadata *state = &topic->partitions.items[p];
            if (state->replica_nodes.count == 1 && state->leader_id >= 0 &&
                is_selected(run, state) &&
                offsets_add(talk, &rows, topic->name, state->partition_index) == NULL)
                return false;
        }
    }
    return offsets_list(talk, &rows, OFFSETS_END);
}

/* Set-aside records can outlive their topic. */
static int check_selection(const struct repair_run *run, struct talk *talk)
{
    if (run->broker >= 0 && !is_known_broker(run, talk->metadata))
        return cli_fail(run->cli, CLI_FAILED, "broker %d is not running, and has no replicas",
                        run->broker);
    if (run->topic.null || run->choice == CHOICE_DELETE) return CLI_OK;
    if (talk_topic(talk, run->cli->words[0]) == NULL) return CLI_FAILED;
    if (run->partition >= 0 && talk_find_partition(talk, run->topic, run->partition) == NULL)
        return cli_fail(run->cli, CLI_FAILED, "topic %s has no partition %d", run->cli->words[0],
                        run->partition);
    return CLI_OK;
}

/* A broker needs a moment and some room to write its segments without the ranges. */
static void confirm_acceptance(struct repair_run *run, struct survey *survey)
{
    for (uint32_t i = 0; i < PROBLEM_COUNT; i++)
        run->listed[i] = i != PROBLEM_REPLICA_DAMAGED && i != PROBLEM_RECORDS_LOST;
    if (!repair_await_brokers(run, survey) || !repair_reports(run, survey)) run->failed = true;
}

static int run_connected(struct repair_run *run, struct talk *talk)
{
    struct cluster_run cluster = {.run = run};
    if (check_selection(run, talk) != CLI_OK || !open_logs(run, talk)) return CLI_FAILED;
    if (!survey_take(talk, &cluster.survey))
        return cli_fail(run->cli, CLI_FAILED, "%s", talk->problem);
    bool scrubs = run->choice == CHOICE_SCRUB;
    if (scrubs && !repair_scrub(run, &cluster.survey)) return CLI_FAILED;
    if (scrubs) run->choice = CHOICE_LIST;
    const struct metadata_response *metadata = talk->metadata;
    findings_begin(run);
    if (scrubs) repair_list_healed(run, &cluster.survey);
    if (run->name == NULL && !visit_partitions(&cluster, metadata))
        run->failed = cli_fail(run->cli, CLI_FAILED, "out of memory") != CLI_OK;
    else if (run->choice == CHOICE_LIST || run->choice == CHOICE_DELETE)
        visit_brokers(&cluster);
    if (run->choice == CHOICE_LIST && cluster.has_down_replica) {
        findings_name(run, PROBLEM_BROKER_DOWN);
        findings_note(run, "Some replicas were not examined, because their brokers are down.");
        findings_choice(run, "cluster health", "Start those brokers. This command names them:");
        run->failed |= scrubs;
    }
    if (run->choice == CHOICE_LIST && run->name == NULL && !repair_reports(run, &cluster.survey))
        run->failed = cli_fail(run->cli, CLI_FAILED, "out of memory") != CLI_OK;
    if (run->choice == CHOICE_LIST) repair_list_scrubs(run, &cluster.survey);
    if (cluster.has_accepted_ranges) confirm_acceptance(run, &cluster.survey);
    int code = findings_end(run);
    if (run->choice == CHOICE_LIST && code == CLI_OK && !run->is_json && !scrubs)
        cli_hint(
            run->cli,
            "brokers find damaged records when they read them, and in a weekly scrub; to look for them now, run `dohle repair --scrub`");
    return code;
}

int repair_cluster(struct repair_run *run)
{
    struct talk talk;
    int code = (int)talk_open(run->cli, &talk);
    if (code == CLI_FAILED)
        cli_hint(
            run->cli,
            "for a node that is stopped, run `dohle repair --node-config FILE` or `dohle repair --data DIR`");
    if (code == CLI_OK) code = run_connected(run, &talk);
    talk_close(&talk);
    return code;
}
