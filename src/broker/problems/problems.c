/* problems.c - finds the problems; see problems.h. */
#include "broker/problems/problems.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/clock/clock_check.h"
#include "broker/disks.h"
#include "broker/raft/raft.h"
#include "broker/security/authorizer.h"
#include "broker/security/sasl_node.h"
#include "broker/security/tls_table.h"
#include "broker/security/token_users.h"
#include "broker/tier/tier.h"
#include "broker/tier_options.h"
#include "core/metadata/copies.h"
#include "log/log_damage.h"
#include "log/log_set_aside.h"
#include "log/log_unaccepted.h"
#include "log/partition/producers_query.h"
#include "security/sasl/sasl.h"

#define TIER_RETRIES_MS 5000 /* A shorter failure of the store is only a note. */
#define RANGES_NAMED    8U

/* What the reports are about. */
struct subject {
    struct problem_sink *sink;
    struct view topic; /* Empty: the whole node. */
    int32_t partition;
    bool may_pass; /* It may be a passing condition, so it is only a note. */
};

PRINTF(3, 4)
static void report(struct subject subject, enum problem problem, const char *format, ...)
{
    char detail[PROBLEM_DETAIL_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof(detail), format, arguments);
    va_end(arguments);
    char *see = strstr(detail, problem_defs[problem].see);
    if (see != NULL) *see = '\0';
    struct problem_report found = problem_report_of(problem, detail);
    found.topic = subject.topic;
    found.partition = subject.partition;
    if (subject.may_pass) found.severity = SEVERITY_NOTE;
    subject.sink->add(subject.sink, &found);
}

/* ---- the node -------------------------------------------------------------------------------- */

static void check_directory(struct subject subject, const struct node *node, uint32_t index)
{
    static const enum problem problems[] = {[DISK_SLOW] = PROBLEM_DISK_SLOW,
                                            [DISK_FULL] = PROBLEM_DISK_FULL,
                                            [DISK_HUNG] = PROBLEM_DISK_HUNG};
    struct log_dir_info info;
    logs_dir_info(node->logs, index, &info);
    struct disk_report disk = disks_report(node, index);
    const char *kind = disk.has_replicas ? "log" : "metadata",
               *path = node->options.log_dirs[index];
    if (info.error != 0)
        report(subject, PROBLEM_LOG_DIRECTORY_OFFLINE, "the %s directory \"%s\" is offline: %s",
               kind, path, say_errno(info.error));
    else if (disk.symptom != DISK_HEALTHY)
        report(subject, problems[disk.symptom], "the %s directory \"%s\" is %s%s", kind, path,
               disk_condition_name(disk.symptom), disk.at_limit ? " (dohle.disk.max.bytes)" : "");
}

static void check_set_aside(struct subject subject, const struct node *node, uint32_t index)
{
    uint32_t count = logs_set_aside(node->logs, index).count;
    if (count > 0)
        report(subject, PROBLEM_RECORDS_SET_ASIDE, "\"%s\" has %u set-aside entr%s",
               node->options.log_dirs[index], count, count == 1 ? "y" : "ies");
}

static void check_voter_addresses(struct subject subject, const struct quorum *quorum)
{
    struct quorum_unreached voters[QUORUM_VOTERS_MAX + 1];
    uint32_t count = quorum_unreached_voters(quorum, voters);
    for (uint32_t i = 0; i < count; i++)
        report(subject, PROBLEM_VOTER_ADDRESS_UNREACHABLE,
               "it has not reached voter %d at the advertised address %.*s:%u", voters[i].id,
               (int)voters[i].address.host.size, (const char *)voters[i].address.host.data,
               voters[i].address.port);
}

static void check_quorum(struct subject subject, const struct node *node)
{
    struct raft *raft = node->process->raft;
    if (node->process->state > PROCESS_SERVING || !raft_loaded(raft)) return;
    const struct quorum *quorum = raft_quorum(raft);
    int64_t now_ms = io_now_ms(node->io);
    check_voter_addresses(subject, quorum);
    if (quorum_refusal(quorum).leader_id >= 0) {
        report(subject, PROBLEM_QUORUM_DIVERGED,
               "it refuses to follow node %d, which lacks metadata that it has committed",
               quorum_refusal(quorum).leader_id);
    } else if (node->process->state == PROCESS_SERVING && quorum_is_split(quorum, now_ms)) {
        report(subject, PROBLEM_QUORUM_DIVERGED, "%s", QUORUM_SPLIT_TEXT);
    } else if (!quorum_has_leader(quorum, now_ms)) {
        subject.may_pass = true; /* An election. The commands ask the quorum itself too. */
        report(subject, PROBLEM_QUORUM_NO_LEADER, "it cannot reach a leader of the quorum");
    } else if (node->process->state == PROCESS_SERVING && !node->options.broker_only &&
               !quorum_is_voter(quorum)) {
        report(subject, PROBLEM_CONTROLLER_NOT_VOTER,
               "it has the controller role, but is only an observer of the quorum");
    }
}

static void check_clock(struct subject subject, const struct node *node)
{
    struct clock_difference difference = clock_check_difference(node);
    if (difference.node_id >= 0)
        report(subject, PROBLEM_CLOCK_DIFFERS, "its clock is %lld s %s that of node %d",
               llabs(difference.ahead_ms) / 1000, difference.ahead_ms > 0 ? "ahead of" : "behind",
               difference.node_id);
}

/* The other brokers may be Kafka, so the first active one that reads groups reports them. */
static void check_group_readers(struct subject subject, const struct node *node)
{
    int32_t reporter_id = INT32_MAX;
    const struct image_object *object = NULL;
    if (!authorizer_has_group_acls(node)) return;
    while ((object = image_next(node->image, IMAGE_BROKER, object)) != NULL) {
        const struct image_node *broker = (const struct image_node *)object;
        if (!broker->fenced && acl_groups_read_by(object))
            reporter_id = MIN(reporter_id, broker->id);
    }
    if (reporter_id != node->options.node_id) return;
    while ((object = image_next(node->image, IMAGE_BROKER, object)) != NULL) {
        const struct image_node *broker = (const struct image_node *)object;
        if (!broker->fenced && !acl_groups_read_by(object))
            report(subject, PROBLEM_GROUPS_CLAIM_MISSING,
                   "it reads the groups of tokens, but broker %d does not", broker->id);
    }
}

static void check_logins(struct subject subject, const struct node *node)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        char reason[128];
        const char *name = node->options.listeners[i].name;
        const char *fault = sasl_node_fault(node->process, name);
        const struct sasl_profile *profile = sasl_node_profile(node->process, view_of_string(name));
        if (fault != NULL) report(subject, PROBLEM_LOGINS_CLOSED, "%s", fault);
        if (profile == NULL) continue;
        const char *risk = token_users_risk(profile);
        if (risk != NULL) report(subject, PROBLEM_OAUTH_TOO_OPEN, "listener %s %s", name, risk);
        if (sasl_profile_lacks_keys(profile, reason, sizeof(reason)))
            report(subject, PROBLEM_OAUTH_KEYS_MISSING,
                   "listener %s cannot read sasl.oauthbearer.jwks.endpoint.url: %s", name, reason);
    }
}

static void check_stores(struct subject subject, const struct node *node)
{
    if (node->process->tls == NULL) return;
    list_foreach (link, &node->process->tls->refusals) {
        const struct tls_refusal *refusal = container_of(link, struct tls_refusal, link);
        subject.may_pass = !refusal->unusable; /* A rolling restart is how to confirm it. */
        report(subject, PROBLEM_TLS_STORE_REFUSED, "%s", refusal->text);
    }
}

void problems_of_node(struct node *node, struct problem_sink *sink)
{
    struct subject subject = {.sink = sink, .topic = VIEW_EMPTY, .partition = -1};
    assert(node->index == 0);
    for (uint32_t i = 0; i < node_dir_count(&node->options); i++)
        check_directory(subject, node, i);
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++)
        check_set_aside(subject, node, i);
    check_quorum(subject, node);
    check_group_readers(subject, node);
    check_clock(subject, node);
    check_logins(subject, node);
    check_stores(subject, node);
}

/* ---- replicas -------------------------------------------------------------------------------- */

/* The first few ranges are named, and the others are counted. */
static void check_ranges(struct subject subject, const struct replica *replica)
{
    static const char *const places[] = {[LOG_LOSS_HOLE] = "are missing",
                                         [LOG_LOSS_CORRUPT] = "are corrupt or unreadable",
                                         [LOG_LOSS_HEADER] = "have a wrong leader epoch"};
    const struct log_loss *range = NULL;
    const char *obstacle = replica_damage_obstacle(replica);
    for (uint32_t i = 0; (range = log_damaged_range(replica->log, i)) != NULL; i++) {
        if (i == RANGES_NAMED) {
            report(subject, PROBLEM_REPLICA_DAMAGED, "more ranges are damaged from offset %lld on",
                   (long long)range->start);
            return;
        }
        long long first = MAX(range->start, log_start(replica->log));
        long long last = MAX(range->end - 1, first);
        if (range->state == LOG_LOSS_NO_COPY && range->unreadable) /* The disk may recover. */
            report(
                subject, PROBLEM_REPLICA_DAMAGED,
                "offsets %lld to %lld cannot be read, and no other copy has them; the broker keeps trying; "
                "if the disk does not recover, run `dohle repair %.*s %d --accept-loss`",
                first, last, (int)subject.topic.size, (const char *)subject.topic.data,
                subject.partition);
        else if (range->state == LOG_LOSS_NO_COPY)
            report(subject, PROBLEM_RECORDS_LOST,
                   "offsets %lld to %lld %s, and no other copy has them", first, last,
                   places[range->place]);
        else
            report(subject, PROBLEM_REPLICA_DAMAGED, "offsets %lld to %lld %s; %s", first, last,
                   places[range->place],
                   obstacle != NULL ? obstacle : "the broker is healing them");
    }
}

static void check_unaccepted(struct subject subject, const struct log *log)
{
    static const char *const texts[UNACCEPTED_KINDS] = {
        [UNACCEPTED_HEAD] = "were lost from the start of the log",
        [UNACCEPTED_TAIL] = "were lost from the end of the log",
        [UNACCEPTED_SEGMENTS] = "segments were lost; the broker's log names them",
        [UNACCEPTED_DIRECTORY] =
            "the log directory of its only replica was lost, so it has started empty",
        [UNACCEPTED_COPIED] = "it is a copy of a replica that had lost records",
    };
    for (enum unaccepted_kind kind = 0; kind < UNACCEPTED_KINDS; kind++) {
        struct unaccepted_loss loss = log_unaccepted_loss(log, kind);
        if (loss.start < loss.end)
            report(subject, PROBLEM_RECORDS_LOST, "offsets %lld to %lld %s", (long long)loss.start,
                   (long long)loss.end - 1, texts[kind]);
        else if (loss.present)
            report(subject, PROBLEM_RECORDS_LOST, "%s", texts[kind]);
    }
}

static void check_scrub(struct subject subject, const struct log *log)
{
    struct log_scrub_failure failure = log_scrub_failure(log);
    if (failure.error != 0)
        report(
            subject, PROBLEM_REPLICA_DAMAGED,
            "a scrub could not read %020lld.log: %s; make the file readable, and run `dohle repair %.*s %d --scrub`",
            (long long)failure.base, say_errno(failure.error), (int)subject.topic.size,
            (const char *)subject.topic.data, subject.partition);
}

static void check_unproven_holes(struct subject subject, const struct log *log)
{
    struct log_loss holes = log_unproven_holes(log);
    if (holes.start < holes.end)
        report(subject, PROBLEM_OFFSETS_MISSING,
               "an earlier release reported missing records between offsets %lld and %lld",
               (long long)holes.start, (long long)holes.end - 1);
}

static void check_log(struct subject subject, struct replica *replica)
{
    struct replica_copy copy = repair_copy_of(replica);
    if (repair_awaits_disk(replica))
        report(
            subject, PROBLEM_REPLICA_OFFLINE,
            "its log cannot be read; the broker keeps trying, and loses nothing if the disk recovers");
    else if (copy.condition == COPY_FAILED)
        report(subject, PROBLEM_REPLICA_OFFLINE, "its log or its log directory cannot be used");
    else if (replica->log != NULL && log_is_ready(replica->log))
        check_ranges(subject, replica);
}

static void check_replacement(struct subject subject, struct replica *replica)
{
    if (replica->replacement.wait == AWAITS_NOTHING) return;
    subject.may_pass = !replacement_is_blocked(replica);
    report(subject, PROBLEM_REPLICA_DAMAGED, "%s", replacement_describe(replica).text);
}

static void check_isr(struct subject subject, const struct image_partition *state)
{
    int assigned = state->counts[IMAGE_REPLICAS] - state->counts[IMAGE_ADDING];
    if (state->counts[IMAGE_ISR] < assigned)
        report(subject, PROBLEM_PARTITION_UNDER_REPLICATED, "%d of %d replicas are in sync",
               state->counts[IMAGE_ISR], assigned);
}

/* Whether the settings would give this internal topic more than min.insync.replicas=1 now. */
static bool wants_higher_min_isr(const struct node *node, struct view topic)
{
    if (view_is(topic, "__transaction_state"))
        return broker_setting_number(node, "transaction.state.log.min.isr") > 1;
    if (view_is(topic, "__share_group_state"))
        return broker_setting_number(node, "share.coordinator.state.topic.min.isr") > 1;
    return view_is(topic, "__remote_log_metadata") && node->options.tier != NULL &&
           node->options.tier->metadata_min_isr != 1;
}

/* The leader of the first partition reports for the topic. */
static void check_min_isr(struct subject subject,
                          const struct node *node,
                          const struct image_partition *state)
{
    int replicas = state->counts[IMAGE_REPLICAS] - state->counts[IMAGE_ADDING];
    if (subject.partition == 0 && replicas >= 3 && wants_higher_min_isr(node, subject.topic) &&
        topic_setting_number(node, subject.topic, "min.insync.replicas") == 1)
        report(
            subject, PROBLEM_INTERNAL_TOPIC_MIN_ISR,
            "the topic has %d replicas, but min.insync.replicas=1; run `dohle topic alter %.*s --config min.insync.replicas=2`",
            replicas, (int)subject.topic.size, (const char *)subject.topic.data);
}

static void check_transactions(struct subject subject, const struct replica *replica)
{
    if (replica->log == NULL || !log_is_ready(replica->log)) return;
    /* The marker comes from the source, or from the promotion. */
    if (copies_state(replica->node->image, subject.topic) != COPIES_WRITABLE) return;
    int64_t age_ms = log_oldest_transaction_ms(replica->log);
    if (age_ms > 0 && age_ms > broker_setting_number(replica->node, "transaction.max.timeout.ms"))
        report(subject, PROBLEM_TRANSACTION_HANGING,
               "a transaction has been open for %lld s, and consumers stop at offset %lld",
               (long long)age_ms / 1000, (long long)log_last_stable(replica->log));
}

/* A reason that carries the name of a problem is reported under that name. */
static void check_tier(struct subject subject, struct replica *replica)
{
    struct tier_status status;
    if (!tier_status(replica, &status) || !status.failing) return;
    if (status.delete_failure != NULL)
        report(subject,
               problem_named_in(view_of_string(status.delete_failure), PROBLEM_TIER_DELETE_FAILING),
               "remote segments are not deleted: %s", status.delete_failure);
    if (status.blocked_ms < 0) return;
    subject.may_pass = status.blocked_ms < TIER_RETRIES_MS;
    report(subject, problem_named_in(view_of_string(status.blocked), PROBLEM_TIER_COPY_FAILING),
           "copying to tiered storage has stopped: %s", status.blocked);
}

void problems_of_replica(struct replica *replica, struct problem_sink *sink)
{
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL) return;
    struct subject subject = {.sink = sink,
                              .topic =
                                  image_topic_by_id(replica->node->image, replica->topic_id)->name,
                              .partition = replica->partition};
    if (state->leader == IMAGE_NO_LEADER)
        report(subject, PROBLEM_PARTITION_OFFLINE, "it has no leader");
    else
        check_replacement(subject, replica);
    check_log(subject, replica);
    if (replica->log != NULL) check_unaccepted(subject, replica->log);
    if (replica->log != NULL) check_scrub(subject, replica->log);
    if (replica->log != NULL) check_unproven_holes(subject, replica->log);
    check_tier(subject, replica);
    if (state->leader != replica->node->options.node_id) return;
    check_isr(subject, state);
    check_min_isr(subject, replica->node, state);
    check_transactions(subject, replica);
}
