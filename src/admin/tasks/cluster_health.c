/* cluster_health.c - the checks of the quorum and the topics. See cluster_health.h. */
#include "admin/tasks/cluster_health.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/tasks/readiness.h"
#include "admin/zookeeper_mode.h"
#include "base/sort.h"
#include "gen/metadata_response.h"
#include "text/json_writer.h"

#define OBSERVE_MS    3000          /* An idle voter fetches twice a second. */
#define ELECTION_MS   INT64_C(5000) /* A quorum that has no leader for longer has a problem. */
#define POLL_FIRST_MS 10
#define POLL_MAX_MS   200
#define ATTEMPTS_MAX  3
#define BROKER_NOTES  5 /* The others are for disks that will be full, and for topics. */

/* The quorum at the first sample and at the last; NULL: it could not be described. */
struct quorum_samples {
    const struct describe_quorum_response_partition_data *first, *last;
    struct cluster_problems *list; /* For cluster_health_check_quorum(); otherwise NULL. */
    int16_t error;                 /* With `list`: of the last sample. */
    const struct cluster_problems *reported; /* By the brokers. */
};

void cluster_health_problem(struct health *health, enum health_rank rank, const char *format, ...)
{
    int kept = MIN(health->problems, CLUSTER_HEALTH_KEPT_MAX);
    int at = kept;
    health->problems++;
    while (at > 0 && health->ranks[at - 1] > rank)
        at--;
    if (at == CLUSTER_HEALTH_KEPT_MAX) return;
    size_t later = (size_t)(MIN(kept, CLUSTER_HEALTH_KEPT_MAX - 1) - at);
    memmove(health->texts + at + 1, health->texts + at, later * sizeof(*health->texts));
    memmove(health->ranks + at + 1, health->ranks + at, later * sizeof(*health->ranks));
    health->ranks[at] = rank;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(health->texts[at], sizeof(*health->texts), format, arguments);
    va_end(arguments);
}

static bool has_name(const struct cluster_problems *list, struct view name)
{
    for (const struct cluster_problem *at = list->first; at != NULL; at = at->next)
        if (view_equal(at->report.name, name)) return true;
    return false;
}

static void add_name(struct health *health, struct problem_report report)
{
    if (!has_name(&health->named, report.name))
        (void)cluster_problems_add(health->talk, &health->named, -1, report);
}

void cluster_health_name(struct health *health, enum problem problem)
{
    add_name(health, problem_report_of(problem, ""));
}

void cluster_health_note(struct health *health, const char *format, ...)
{
    if (health->note_count == CLUSTER_HEALTH_NOTES_MAX) return;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(health->notes[health->note_count++], sizeof(*health->notes), format, arguments);
    va_end(arguments);
}

/* ---- replicas in doubt ----------------------------------------------------------------------- */

struct health_doubt {
    struct view topic;
    int32_t partition, broker;
};

static int compare_doubts(const void *a, const void *b)
{
    const struct health_doubt *one = a, *two = b;
    if (one->partition != two->partition) return one->partition < two->partition ? -1 : 1;
    if (one->broker != two->broker) return one->broker < two->broker ? -1 : 1;
    return view_compare(one->topic, two->topic);
}

void cluster_health_doubt(struct health *health,
                          struct view topic,
                          int32_t partition,
                          int32_t broker)
{
    if (health->stop.node < 0) return;
    if (health->doubt_count == health->doubt_capacity) {
        uint32_t capacity = MAX(2 * health->doubt_capacity, 16U);
        struct health_doubt *more = talk_get(health->talk, capacity * sizeof(*more));
        if (more == NULL) {
            health->stop.count++;
            return;
        }
        if (health->doubt_count > 0)
            memcpy(more, health->doubts, health->doubt_count * sizeof(*more));
        health->doubts = more;
        health->doubt_capacity = capacity;
    }
    health->doubts[health->doubt_count++] = (struct health_doubt){topic, partition, broker};
}

bool cluster_health_has_doubt(const struct health *health,
                              struct view topic,
                              int32_t partition,
                              int32_t broker)
{
    struct health_doubt key = {topic, partition, broker};
    return health->doubt_count > 0 &&
           bsearch(&key, health->doubts, health->doubt_count, sizeof(key), compare_doubts) != NULL;
}

/* ---- the brokers' reports -------------------------------------------------------------------- */

/* The checks here also work with Apache Kafka, and they have the last word on these. */
static bool is_checked_here(enum problem problem)
{
    return problem == PROBLEM_DISK_FULL || problem == PROBLEM_DISK_HUNG ||
           problem == PROBLEM_DISK_SLOW || problem == PROBLEM_LOG_DIRECTORY_OFFLINE ||
           problem == PROBLEM_PARTITION_OFFLINE || problem == PROBLEM_PARTITION_UNDER_REPLICATED ||
           problem == PROBLEM_QUORUM_NO_LEADER || problem == PROBLEM_RECORDS_SET_ASIDE ||
           problem == PROBLEM_CONTROLLER_NOT_VOTER || problem == PROBLEM_VOTER_ADDRESS_UNREACHABLE;
}

static void add_note(struct health *health, const char *text)
{
    if (health->note_count < BROKER_NOTES) cluster_health_note(health, "%s", text);
}

static enum health_rank rank_of(const struct problem_report *report)
{
    if (problem_find(report->name) == PROBLEM_RECORDS_LOST) return HEALTH_LOST;
    return report->topic.size == 0 ? HEALTH_NODE : HEALTH_REPLICA;
}

static void report_brokers(struct health *health)
{
    for (const struct cluster_problem *at = health->reported.first; at != NULL; at = at->next) {
        enum problem problem = problem_find(at->report.name);
        if (is_checked_here(problem)) continue;
        add_name(health, at->report);
        if (problem == PROBLEM_REPLICA_DAMAGED || problem == PROBLEM_REPLICA_OFFLINE)
            cluster_health_doubt(health, at->report.topic, at->report.partition, at->broker);
        /* A replica that is about to be fetched again will leave the ISR. */
        if (at->report.severity == SEVERITY_ERROR || problem == PROBLEM_REPLICA_DAMAGED)
            cluster_health_problem(health, rank_of(&at->report), "%s",
                                   cluster_problems_describe(at).bytes);
        else
            add_note(health, cluster_problems_describe(at).bytes);
    }
    if (health->reported.hidden_errors > 0)
        cluster_health_problem(
            health, HEALTH_NODE,
            "the brokers report problems in topics that this user may not describe; run the command as a user who may");
}

static void note_filling_disks(struct health *health)
{
    char text[sizeof(*health->notes)];
    for (const struct disk_forecast *disk = health->filling_disks;
         disk != NULL && health->note_count < CLUSTER_HEALTH_NOTES_MAX - 1; disk = disk->next) {
        disk_forecast_describe(disk, text, sizeof(text));
        cluster_health_note(health, "%s", text);
    }
}

/* ---- the quorum ------------------------------------------------------------------------------ */

/* Timestamps are only compared for equality, because the leader's clock may have jumped. */
static bool voter_follows(const struct quorum_samples *quorum,
                          const struct describe_quorum_response_replica_state *now)
{
    if (now->replica_id == quorum->last->leader_id) return true;
    for (int32_t i = 0; i < quorum->first->current_voters.count; i++) {
        const struct describe_quorum_response_replica_state *before =
            &quorum->first->current_voters.items[i];
        if (before->replica_id != now->replica_id) continue;
        return now->log_end_offset >= MAX(quorum->first->high_watermark, 0) &&
               (now->log_end_offset != before->log_end_offset ||
                now->last_fetch_timestamp != before->last_fetch_timestamp);
    }
    return false;
}

enum observer_kind {
    OBSERVER_OTHER,      /* A broker, a stopped controller, or a voter with a new disk. */
    OBSERVER_IN_DOUBT,   /* A controller that has fetched lately. */
    OBSERVER_CONTROLLER, /* A controller that has fetched during the check. */
};

/* The leader lists an observer for minutes after it has stopped. Its timestamps only serve to avoid
 * waiting for such an observer. */
static enum observer_kind classify_observer(const struct quorum_samples *quorum, int32_t index)
{
    const struct describe_quorum_response_replica_state *now =
        &quorum->last->observers.items[index];
    if (!cluster_problems_is_controller(quorum->reported, now->replica_id)) return OBSERVER_OTHER;
    int64_t leader_wall_ms = 0;
    for (int32_t i = 0; i < quorum->last->current_voters.count; i++) {
        const struct describe_quorum_response_replica_state *voter =
            &quorum->last->current_voters.items[i];
        if (voter->replica_id == now->replica_id) return OBSERVER_OTHER;
        leader_wall_ms = MAX(leader_wall_ms, voter->last_fetch_timestamp);
    }
    for (int32_t i = 0; i < quorum->first->observers.count; i++) {
        const struct describe_quorum_response_replica_state *before =
            &quorum->first->observers.items[i];
        if (before->replica_id == now->replica_id &&
            before->last_fetch_timestamp == now->last_fetch_timestamp)
            return now->last_fetch_timestamp > leader_wall_ms - OBSERVE_MS ? OBSERVER_IN_DOUBT
                                                                           : OBSERVER_OTHER;
    }
    return OBSERVER_CONTROLLER;
}

static bool quorum_in_doubt(const struct quorum_samples *quorum)
{
    for (int32_t i = 0; quorum->last != NULL && i < quorum->last->observers.count; i++)
        if (classify_observer(quorum, i) == OBSERVER_IN_DOUBT) return true;
    for (int32_t i = 0; quorum->last != NULL && i < quorum->last->current_voters.count; i++)
        if (!voter_follows(quorum, &quorum->last->current_voters.items[i])) return true;
    return false;
}

static void sample_quorum(struct health *health, struct quorum_samples *quorum)
{
    quorum->last = quorum->list == NULL ? cluster_state_quorum(health->talk)
                                        : cluster_state_try_quorum(health->talk, &quorum->error);
    if (quorum->first == NULL ||
        (quorum->last != NULL && quorum->last->leader_epoch != quorum->first->leader_epoch))
        quorum->first = quorum->last;
}

static void report_quorum_problem(struct health *health,
                                  const struct quorum_samples *quorum,
                                  enum problem problem,
                                  const char *text)
{
    cluster_health_problem(health, HEALTH_NODE, "%s", text);
    cluster_health_name(health, problem);
    char *copy = quorum->list == NULL ? NULL : talk_get(health->talk, strlen(text) + 1);
    if (copy != NULL)
        (void)cluster_problems_add(health->talk, quorum->list, -1,
                                   problem_report_of(problem, memcpy(copy, text, strlen(text))));
}

static void report_controller_problem(struct health *health,
                                      const struct quorum_samples *quorum,
                                      enum problem problem,
                                      int32_t id,
                                      const char *text)
{
    const struct cluster_problem *before = quorum->list != NULL ? quorum->list->last : NULL;
    report_quorum_problem(health, quorum, problem, text);
    if (quorum->list != NULL && quorum->list->last != before) quorum->list->last->node = id;
}

/* A broker has reported its own disks. A disk that only recovers is no problem for a repair. */
static bool is_for_repair(const struct cluster_problems *list, int32_t node, const char *line)
{
    for (const struct cluster_problem *at = list->first; at != NULL; at = at->next)
        if (at->broker == node && at->report.name.size > 5 &&
            memcmp(at->report.name.data, "disk-", 5) == 0)
            return false;
    return strstr(line, "and is recovering") == NULL;
}

static enum problem problem_of_disk(const char *line)
{
    const char *state = strrchr(line, '"') ?: line;
    if (strstr(state, "full") != NULL) return PROBLEM_DISK_FULL;
    return strstr(state, "hung") != NULL ? PROBLEM_DISK_HUNG : PROBLEM_DISK_SLOW;
}

/* Id -1: all of them. */
static void distrust_voter(struct health *health, int32_t id)
{
    for (int32_t i = 0; i < health->voter_count; i++)
        if (id < 0 || health->voters[i].id == id) health->voters[i].is_reliable = false;
}

/* Dohle's leader lists the sick metadata directories, a line "node ID: ..." for each, the
 * unreachable addresses as "voter ID ...", and other problems as "quorum: ...". */
static void report_leader_problems(struct health *health, const struct quorum_samples *quorum)
{
    struct view lines = quorum->last->error_message;
    struct view address_problem =
        view_of_string(problem_defs[PROBLEM_VOTER_ADDRESS_UNREACHABLE].name);
    bool has_addresses = quorum->list != NULL && has_name(quorum->list, address_problem);
    char line[400];
    for (uint32_t at = 0, size = 0; at < lines.size; at += size + 1) {
        const uint8_t *end = memchr(lines.data + at, '\n', lines.size - at);
        size = end == NULL ? lines.size - at : (uint32_t)(end - lines.data) - at;
        (void)snprintf(line, sizeof(line), "%.*s", (int)size, (const char *)lines.data + at);
        if (strncmp(line, "quorum: ", 8) == 0) {
            report_quorum_problem(health, quorum, PROBLEM_QUORUM_DIVERGED, line);
            distrust_voter(health, -1);
        }
        if (strncmp(line, "voter ", 6) == 0)
            distrust_voter(health, (int32_t)strtol(line + 6, NULL, 10));
        if (strncmp(line, "voter ", 6) == 0 && !has_addresses)
            report_quorum_problem(health, quorum, PROBLEM_VOTER_ADDRESS_UNREACHABLE, line);
        if (strncmp(line, "node ", 5) != 0) continue;
        int32_t node = (int32_t)strtol(line + 5, NULL, 10);
        if (problem_of_disk(line) != PROBLEM_DISK_SLOW && strstr(line, "and is recovering") == NULL)
            distrust_voter(health, node);
        if (quorum->list == NULL ? !cluster_health_brokers_know_disks(health, node)
                                 : is_for_repair(quorum->list, node, line))
            report_quorum_problem(health, quorum, problem_of_disk(line), line);
    }
}

/* A voter that has lost its disk returns as an observer with another directory id. */
static void report_absent_voter(struct health *health,
                                const struct quorum_samples *quorum,
                                int32_t id)
{
    char advice[160] = "", text[240];
    for (int32_t i = 0; i < quorum->last->observers.count; i++)
        if (quorum->last->observers.items[i].replica_id == id)
            (void)snprintf(
                advice, sizeof(advice),
                "; if it has a new disk, run `dohle cluster remove-controller %d`, and then `dohle cluster add-controller %d HOST:PORT`",
                id, id);
    (void)snprintf(text, sizeof(text), "controller %d is not in sync with the quorum leader%s", id,
                   advice);
    report_controller_problem(health, quorum, PROBLEM_VOTER_OUT_OF_SYNC, id, text);
}

/* A spare controller, whose vote would not let the quorum tolerate more failures, is only a note.
 */
static void report_observers(struct health *health, const struct quorum_samples *quorum)
{
    int32_t voters = quorum->last->current_voters.count;
    int32_t controllers = voters;
    for (int32_t i = 0; i < quorum->last->observers.count; i++)
        controllers += classify_observer(quorum, i) == OBSERVER_CONTROLLER;
    for (int32_t i = 0; i < quorum->last->observers.count; i++) {
        if (classify_observer(quorum, i) != OBSERVER_CONTROLLER) continue;
        int32_t id = quorum->last->observers.items[i].replica_id;
        char text[200];
        (void)snprintf(
            text, sizeof(text),
            "controller %d is only an observer; make it a voter with `dohle cluster add-controller %d HOST:PORT`, or stop it",
            id, id);
        cluster_health_name(health, PROBLEM_CONTROLLER_NOT_VOTER);
        if (quorum->list != NULL || (controllers - 1) / 2 > (voters - 1) / 2)
            report_controller_problem(health, quorum, PROBLEM_CONTROLLER_NOT_VOTER, id, text);
        else
            add_note(health, text);
    }
}

static void list_voters(struct health *health, const struct quorum_samples *quorum)
{
    int32_t count = MAX(quorum->last->current_voters.count, 0);
    health->quorum = quorum->last;
    health->voters = talk_get(health->talk, (size_t)count * sizeof(*health->voters));
    for (int32_t i = 0; health->voters != NULL && i < count; i++) {
        const struct describe_quorum_response_replica_state *voter =
            &quorum->last->current_voters.items[i];
        health->voters[health->voter_count++] =
            (struct health_voter){voter->replica_id, voter_follows(quorum, voter)};
    }
}

static void report_quorum(struct health *health, const struct quorum_samples *quorum)
{
    if (quorum->last == NULL) {
        cluster_health_problem(
            health, HEALTH_NODE,
            "could not check the quorum: it has no leader, or the user may not describe the cluster");
        if (has_name(&health->reported,
                     view_of_string(problem_defs[PROBLEM_QUORUM_NO_LEADER].name)))
            cluster_health_name(health, PROBLEM_QUORUM_NO_LEADER);
        return;
    }
    list_voters(health, quorum);
    report_leader_problems(health, quorum);
    report_observers(health, quorum);
    for (int32_t i = 0; i < quorum->last->current_voters.count; i++)
        if (!voter_follows(quorum, &quorum->last->current_voters.items[i]))
            report_absent_voter(health, quorum, quorum->last->current_voters.items[i].replica_id);
}

static void report_controller(struct health *health)
{
    if (health->talk->metadata->controller_id < 0)
        cluster_health_problem(health, HEALTH_NODE, "no broker is the controller; check ZooKeeper");
    add_note(health, "not checked: ZooKeeper, and brokers that are down and have no replicas");
}

/* ---- topics ---------------------------------------------------------------------------------- */

static void report_topic(struct health *health,
                         const struct metadata_response_metadata_response_topic *topic)
{
    int size = (int)topic->name.size;
    const char *name = (const char *)topic->name.data;
    health->partitions += topic->partitions.count;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct metadata_response_metadata_response_partition *p = &topic->partitions.items[i];
        int32_t in_sync = replication_in_sync(p);
        if (p->leader_id < 0) {
            health->offline++;
            cluster_health_name(health, PROBLEM_PARTITION_OFFLINE);
            cluster_health_problem(health, HEALTH_OFFLINE, "%.*s-%d is offline: it has no leader",
                                   size, name, p->partition_index);
        } else if (cluster_health_brokers_is_gone(health, p->leader_id)) {
            health->offline++;
            cluster_health_name(health, PROBLEM_PARTITION_OFFLINE);
            cluster_health_problem(health, HEALTH_OFFLINE,
                                   "%.*s-%d is offline: its leader %d is not available", size, name,
                                   p->partition_index, p->leader_id);
        } else if (in_sync < p->replica_nodes.count &&
                   replication_state(&health->replication, topic, p) == REPLICATION_IN_SYNC) {
            cluster_health_problem(health, HEALTH_REASSIGNED,
                                   "%.*s-%d is being reassigned: %d of %d replicas in sync", size,
                                   name, p->partition_index, in_sync, p->replica_nodes.count);
        } else if (in_sync < p->replica_nodes.count) {
            int32_t min_isr = cluster_health_min_isr_of(health, topic->name, p->leader_id);
            bool rejects = p->isr_nodes.count < MIN(min_isr, p->replica_nodes.count);
            health->under_replicated++;
            cluster_health_name(health, PROBLEM_PARTITION_UNDER_REPLICATED);
            health->under_min_isr += rejects;
            cluster_health_problem(
                health, rejects ? HEALTH_NO_WRITES : HEALTH_UNDER_REPLICATED,
                "%.*s-%d is under-replicated: %d of %d replicas in sync, leader %d%s%s", size, name,
                p->partition_index, in_sync, p->replica_nodes.count, p->leader_id,
                in_sync < p->isr_nodes.count
                    ? "; an ISR member has an offline log directory or lacks this listener"
                    : "",
                rejects ? "; below min.insync.replicas, so acks=all writes are rejected" : "");
        }
    }
}

/* ---- all checks ------------------------------------------------------------------------------ */

/* Poll until nothing is in doubt or the time is up. Returns the milliseconds that it took. */
static int64_t observe(struct health *health, struct quorum_samples *quorum)
{
    struct talk *talk = health->talk;
    int64_t began_ms = talk_now_ms(talk), share_ms = talk_share_ms(talk, TALK_TO_BROKER);
    int64_t until_ms = began_ms + MIN(OBSERVE_MS, share_ms);
    for (int64_t pause_ms = POLL_FIRST_MS;; pause_ms = MIN(2 * pause_ms, POLL_MAX_MS)) {
        bool last = talk_now_ms(talk) >= until_ms;
        bool in_doubt = cluster_health_brokers_poll(health);
        if (quorum_in_doubt(quorum)) sample_quorum(health, quorum);
        if (last || (!in_doubt && !quorum_in_doubt(quorum))) return talk_now_ms(talk) - began_ms;
        talk_pause(talk, MIN(pause_ms, until_ms - talk_now_ms(talk)));
    }
}

static void examine(struct health *health)
{
    struct quorum_samples quorum = {.reported = &health->reported};
    cluster_health_brokers_sample(health);
    if (!zookeeper_mode(health->talk)) sample_quorum(health, &quorum);
    cluster_health_min_isr_load(health);
    int64_t observed_ms = observe(health, &quorum);
    cluster_health_brokers_report_disks(health);
    if (zookeeper_mode(health->talk))
        report_controller(health);
    else
        report_quorum(health, &quorum);
    (void)readiness_add_problem(health->talk, &health->reported);
    report_brokers(health);
    cluster_health_brokers_report_partitions(health, observed_ms);
    for (int32_t i = 0; i < health->talk->metadata->topics.count; i++)
        report_topic(health, &health->talk->metadata->topics.items[i]);
    note_filling_disks(health);
    cluster_stop_note_topics(health);
    if (health->stop.node < 0) return;
    sort_items(health->doubts, health->doubt_count, sizeof(*health->doubts), compare_doubts);
    cluster_stop_examine(health);
}

static void examine_disks(struct health *health)
{
    cluster_health_brokers_sample(health);
    (void)observe(health, &(struct quorum_samples){0});
    cluster_health_brokers_report_disks(health);
}

static void check_once(struct talk *talk, int32_t only_broker, int32_t without, struct health *out)
{
    *out = (struct health){
        .talk = talk, .only_broker = only_broker, .replication.talk = talk, .stop.node = without};
    out->reported.coverage = &out->coverage;
    (only_broker < 0 ? examine : examine_disks)(out);
}

static bool is_unchanged(const partition_metadata *before, const partition_metadata *now)
{
    bool same = before->leader_id == now->leader_id &&
                before->replica_nodes.count == now->replica_nodes.count &&
                before->isr_nodes.count == now->isr_nodes.count &&
                before->offline_replicas.count == now->offline_replicas.count;
    for (int32_t i = 0; same && i < now->isr_nodes.count; i++)
        same = HAS_ID(before->isr_nodes, now->isr_nodes.items[i]);
    return same;
}

/* With `node` >= 0, only the partitions that have a replica there now count. */
static bool partitions_changed(const struct talk *talk,
                               const struct metadata_response *before,
                               int32_t node)
{
    for (int32_t t = 0; t < before->topics.count; t++) {
        const topic_metadata *topic = &before->topics.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const partition_metadata *old = &topic->partitions.items[i];
            const partition_metadata *now =
                talk_find_partition(talk, topic->name, old->partition_index);
            if (now != NULL && !is_unchanged(old, now) &&
                (node < 0 || HAS_ID(now->replica_nodes, node)))
                return true;
        }
    }
    return false;
}

static void report_unconfirmed(struct health *health, const char *reason)
{
    if (health->stop.node >= 0)
        cluster_stop_add_unconfirmed(health, reason);
    else
        cluster_health_problem(health, HEALTH_NODE, "could not confirm the result: %s", reason);
}

/* A stalled partition also commits its records when the leader shrinks the ISR. So a check passes
 * only if the metadata that it began with is still true at its end. */
static void check(struct talk *talk, int32_t only_broker, int32_t without, struct health *out)
{
    int64_t reserve_ms = talk_left_ms(talk) / 2;
    for (int attempt = 1;; attempt++) {
        const struct metadata_response *before = talk->metadata;
        check_once(talk, only_broker, without, out);
        if (attempt == 1 && out->leader_moved && talk_backoff(talk, reserve_ms)) continue;
        if (only_broker >= 0 || (without < 0 ? out->problems : out->stop.count) > 0) return;
        if (!talk_try_metadata_call(talk, &(struct talk_call){0})) {
            report_unconfirmed(out, "no broker has sent the metadata again");
            return;
        }
        if (!partitions_changed(talk, before, without)) return;
        if (attempt == ATTEMPTS_MAX || talk_left_ms(talk) < MIN(reserve_ms, OBSERVE_MS)) {
            report_unconfirmed(out, "a leader or an ISR has changed during the check");
            return;
        }
    }
}

bool cluster_health_check(struct talk *talk, int32_t only_broker, struct health *out)
{
    check(talk, only_broker, -1, out);
    return out->problems == 0;
}

bool cluster_health_check_without(struct talk *talk, int32_t node, struct health *out)
{
    assert(node >= 0);
    check(talk, -1, node, out);
    return out->stop.count == 0;
}

static bool says_nothing_of_the_leader(int16_t error)
{
    return error == KAFKA_CLUSTER_AUTHORIZATION_FAILED || error == KAFKA_UNSUPPORTED_VERSION;
}

bool cluster_health_check_quorum(struct talk *talk, struct cluster_problems *list)
{
    struct health *health = talk_get(talk, sizeof(*health));
    struct quorum_samples quorum = {.list = list, .reported = list};
    if (health == NULL) return false;
    *health = (struct health){.talk = talk, .only_broker = -1, .stop.node = -1};
    talk->budget_ms = MIN(talk->budget_ms, 2 * ELECTION_MS); /* A request gets half of it. */
    int64_t until_ms = talk_now_ms(talk) + ELECTION_MS;
    for (sample_quorum(health, &quorum); quorum.last == NULL; sample_quorum(health, &quorum)) {
        if (says_nothing_of_the_leader(quorum.error)) {
            coverage_add_gap(list->coverage, "the quorum, because DescribeQuorum returns %s",
                             kafka_error_name(quorum.error));
            return true;
        }
        if (talk_now_ms(talk) >= until_ms) break;
        talk_pause(talk, POLL_MAX_MS);
    }
    if (quorum.last == NULL)
        return cluster_problems_add(
            talk, list, -1,
            problem_report_of(PROBLEM_QUORUM_NO_LEADER, "no leader answers DescribeQuorum"));
    (void)observe(health, &quorum);
    if (quorum.last != NULL)
        report_quorum(health, &quorum);
    else
        coverage_add_gap(list->coverage,
                         "the voters, because the quorum leader stopped responding");
    return true;
}

static void put_names_and_notes(struct json_writer *w, const struct health *health)
{
    JSON_PUT(w, JSON_ARRAY("names"));
    for (const struct cluster_problem *at = health->named.first; at != NULL; at = at->next)
        JSON_PUT(w, JSON_STRING(NULL, at->report.name));
    JSON_PUT(w, JSON_END, JSON_ARRAY("notes"));
    for (int i = 0; i < health->note_count; i++)
        JSON_PUT(w, JSON_TEXT(NULL, health->notes[i]));
    JSON_PUT(w, JSON_END);
}

void cluster_health_put_json(struct out *out, const struct health *health)
{
    struct json_writer w = {.out = out};
    int32_t brokers = health->talk->metadata->brokers.count;
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_ARRAY("problems"));
    for (int i = 0; i < MIN(health->problems, CLUSTER_HEALTH_KEPT_MAX); i++)
        JSON_PUT(&w, JSON_TEXT(NULL, health->texts[i]));
    JSON_PUT(&w, JSON_END, JSON_BOOL("healthy", health->problems == 0),
             JSON_INT("brokers", brokers), JSON_INT("partitions", health->partitions),
             JSON_INT("underReplicated", health->under_replicated),
             JSON_INT("offline", health->offline), JSON_INT("underMinIsr", health->under_min_isr),
             JSON_UINT("setAsideBytes", health->set_aside_bytes));
    put_names_and_notes(&w, health);
    JSON_PUT(&w, JSON_ARRAY("topicsWithoutSpare"));
    for (int32_t i = 0; i < health->fragile_count; i++)
        JSON_PUT(&w, JSON_STRING(NULL, health->fragile_topics[i]));
    JSON_PUT(&w, JSON_END);
    disk_forecast_put_json(&w, health->filling_disks);
    if (health->stop.node >= 0) cluster_stop_put_json(&w, &health->stop);
    coverage_put_json(&health->coverage, &w);
    json_writer_end_line(&w);
}
