/* repair_cluster.c - `dohle repair` on a running cluster, by core/replication/repair_plan.h. */
#include "cli/admin/cluster_elect.h"
#include "cli/repair/repair.h"

struct cluster_run {
    struct repair_run *run;
    struct survey survey;
    int32_t broker; /* Whose set-aside records are being visited. */
    /* For CHOICE_DELETE, the partitions that may need records. Else those that need an election. */
    struct survey_partition *offline;
    uint32_t offline_count;
    bool has_accepted_ranges;
};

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
             entry->topic.size == 0 && repair_is_offline(partition) && k < partition->count; k++)
            if (partition->copies[k].broker == cluster->broker) return REPAIR_OFFLINE_PARTITION;
        if (entry->partition != partition->state->partition_index ||
            !repair_may_be_of_topic(entry, partition->topic))
            continue;
        if (repair_is_offline(partition)) return REPAIR_OFFLINE_PARTITION;
        if (is_incomplete(partition, cluster->broker)) return "a damaged or unfinished replica";
    }
    return NULL;
}

static void delete_set_aside(void *context, int32_t broker, const struct survey_set_aside *entry)
{
    struct cluster_run *cluster = context;
    cluster->broker = broker;
    struct repair_run *run = cluster->run;
    struct survey_target target = {cluster->broker, entry->directory, entry->name, 0};
    if (needed_by(cluster, entry) != NULL)
        repair_keep_set_aside(run, cluster->broker, entry, needed_by(cluster, entry));
    else if (survey_act(&cluster->survey, REPAIR_ACTION_DELETE, &target))
        findings_done(run, "broker %d is deleting %.*s/%.*s", cluster->broker,
                      (int)entry->directory.size, (const char *)entry->directory.data,
                      (int)entry->name.size, (const char *)entry->name.data);
    else
        run->failed = true;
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
        repair_list_offline(cluster->run, partition);
    else if (best->condition == COPY_INTACT ||
             act(cluster, partition, REPAIR_ACTION_ACCEPT_LOSS, best->broker))
        cluster->offline[cluster->offline_count++] = *partition;
}

static void accept_ranges(struct cluster_run *cluster, const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->hole_end == 0 || copy->condition != COPY_INTACT ||
            !act(cluster, partition, REPAIR_ACTION_ACCEPT_LOSS, copy->broker))
            continue;
        cluster->has_accepted_ranges = true;
        findings_done(
            cluster->run,
            "%s: broker %d gives up the damaged offsets from %lld to %lld that no other copy has",
            repair_name_of(partition).bytes, copy->broker, (long long)copy->hole_start,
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
                          repair_name_of(partition).bytes, copy->broker);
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
    findings_note(run, "%s has a damaged range, which was not given up.",
                  repair_name_of(partition).bytes);
    findings_choice(run, repair_arguments_of(partition, "--accept-loss").bytes,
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
        findings_done(cluster->run, "%s: broker %d was elected meanwhile",
                      repair_name_of(partition).bytes, now->leader_id);
    else
        findings_done(cluster->run, "%s: broker %d leads, which %s",
                      repair_name_of(partition).bytes, best, repair_outcome_of(partition).bytes);
}

static bool has_set_aside(const struct survey_partition *partition)
{
    for (uint32_t i = 0; i < partition->count; i++)
        if (partition->copies[i].condition == COPY_SET_ASIDE) return true;
    return false;
}

static void visit_partition(void *context, const struct survey_partition *partition)
{
    struct cluster_run *cluster = context;
    struct repair_run *run = cluster->run;
    bool offline = repair_is_offline(partition);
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
            repair_name_of(partition).bytes, run->broker);
    if (run->choice == CHOICE_PUT_BACK && offline && !has_set_aside(partition))
        repair_list_offline(run, partition);
    for (uint32_t i = 0; run->choice == CHOICE_PUT_BACK && offline && i < partition->count; i++) {
        const struct replica_copy *copy = &partition->copies[i];
        if (copy->condition == COPY_SET_ASIDE && (run->broker < 0 || run->broker == copy->broker) &&
            act(cluster, partition, REPAIR_ACTION_PUT_BACK, copy->broker))
            findings_done(run, "%s: broker %d has put its directory back",
                          repair_name_of(partition).bytes, copy->broker);
    }
}

/* False: no memory. */
static bool visit_partitions(struct cluster_run *cluster, const struct metadata_response *metadata)
{
    struct repair_run *run = cluster->run;
    size_t count = 0;
    for (int32_t t = 0; t < metadata->topics.count; t++)
        count += (size_t)MAX(metadata->topics.items[t].partitions.count, 0);
    cluster->offline = talk_get(cluster->survey.talk, count * sizeof(*cluster->offline));
    if (cluster->offline == NULL ||
        !repair_each_partition(run, &cluster->survey, visit_partition, cluster))
        return false;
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
            if (repair_selects_replicas(&any_partition,
                                        &metadata->topics.items[t].partitions.items[p]))
                return true;
    return false;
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
    if (check_selection(run, talk) != CLI_OK || !repair_open_logs(run, talk)) return CLI_FAILED;
    if (!survey_take(talk, &cluster.survey))
        return cli_fail(run->cli, CLI_FAILED, "%s", talk->problem);
    bool scrubs = run->choice == CHOICE_SCRUB;
    if (scrubs && !repair_scrub(run, &cluster.survey)) return CLI_FAILED;
    if (scrubs) run->choice = CHOICE_LIST;
    const struct metadata_response *metadata = talk->metadata;
    findings_begin(run);
    if (scrubs) repair_list_healed(run, &cluster.survey);
    if (run->choice == CHOICE_LIST ? !repair_list(run, &cluster.survey)
                                   : run->name == NULL && !visit_partitions(&cluster, metadata))
        run->failed = cli_fail(run->cli, CLI_FAILED, "out of memory") != CLI_OK;
    else if (run->choice == CHOICE_DELETE)
        repair_each_set_aside(run, &cluster.survey, delete_set_aside, &cluster);
    run->failed |= scrubs && run->has_down_replica;
    if (cluster.has_accepted_ranges) confirm_acceptance(run, &cluster.survey);
    int code = findings_end(run);
    if (run->choice == CHOICE_LIST && code == CLI_OK && !cli_has(run->cli, "json") && !scrubs)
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
