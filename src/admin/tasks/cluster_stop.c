/* cluster_stop.c - see cluster_stop.h. */
#include "admin/tasks/cluster_stop.h"

#include "admin/tasks/cluster_health.h"
#include "admin/zookeeper_mode.h"
#include "gen/list_partition_reassignments_request.h"
#include "text/view_text.h"

#define TOPICS_NAMED 5

enum cause {
    CAUSE_NONE,
    CAUSE_FEW_REPLICAS, /* Even if all are in sync. */
    CAUSE_MISSING_REPLICA,
    CAUSE_REASSIGNMENT,
    CAUSE_STALLED,
    CAUSE_HIDDEN_CONFIG,
    CAUSES
};

/* What becomes of one partition. */
struct outcome {
    enum cause cause;
    enum stop_effect effect;
    int32_t replicas, remaining, min_isr;
    int32_t missing;    /* For CAUSE_MISSING_REPLICA: such a broker, */
    const char *reason; /* and what is wrong with its replica. */
};

#define FORMAT(health, ...) view_format(&(health)->talk->arena, __VA_ARGS__)

/* It counts even without memory, when the result is NULL. */
static struct stop_obstacle *add(struct health *health,
                                 enum stop_effect effect,
                                 struct stop_obstacle obstacle)
{
    struct cluster_stop *stop = &health->stop;
    struct stop_obstacle *added = talk_get(health->talk, sizeof(*added));
    stop->count++;
    if (added == NULL) return NULL;
    *added = obstacle;
    *(stop->last[effect] == NULL ? &stop->first[effect] : &stop->last[effect]->next) = added;
    return stop->last[effect] = added;
}

static void add_general(struct health *health,
                        enum stop_effect effect,
                        struct view text,
                        struct view advice,
                        struct view command)
{
    (void)add(health, effect,
              (struct stop_obstacle){
                  .topic = VIEW_NULL, .text = text, .advice = advice, .commands = {command}});
}

static struct view wait_command(struct health *health)
{
    health->stop.may_pass = true;
    return FORMAT(health, "dohle cluster health --without %d --wait 300", health->stop.node);
}

#define GRANT_ADVICE VIEW("run the check as another user, or grant the permission")
#define GRANT_TOPICS VIEW("dohle acl add User:NAME describe,describe-configs 'topic:*'")

/* ---- partitions ------------------------------------------------------------------------------ */

/* Why this replica cannot be relied on, or NULL. */
static const char *flaw_of(const struct health *health,
                           struct view topic,
                           const partition_metadata *p,
                           int32_t broker)
{
    if (cluster_health_brokers_is_gone(health, broker)) return "is not available";
    if (HAS_ID(p->offline_replicas, broker)) return "is offline";
    if (cluster_health_brokers_cannot_write(health, broker)) return "may be on a full or hung disk";
    if (cluster_health_has_doubt(health, topic, p->partition_index, broker))
        return "is damaged or returns errors";
    return HAS_ID(p->isr_nodes, broker) ? NULL : "is not in sync";
}

/* A reassignment can complete while the node is away, and then removes replicas from the ISR. It
 * cannot while it lacks a new replica, or while it would shrink the ISR. */
static struct outcome outcome_after_move(struct health *health,
                                         struct view topic,
                                         const partition_metadata *p,
                                         struct outcome now)
{
    const replication_reassignment *move =
        replication_find_reassignment(&health->replication, topic, p->partition_index);
    int32_t node = health->stop.node;
    if (move == NULL) return now;
    if (now.cause == CAUSE_FEW_REPLICAS) now.cause = CAUSE_REASSIGNMENT;
    if (now.cause != CAUSE_NONE || HAS_ID(move->adding_replicas, node) ||
        move->adding_replicas.count < move->removing_replicas.count)
        return now;
    int32_t remaining = 0, replicas = p->replica_nodes.count - move->removing_replicas.count;
    for (int32_t i = 0; i < p->replica_nodes.count; i++) {
        int32_t id = p->replica_nodes.items[i];
        if (HAS_ID(move->adding_replicas, id) && cluster_health_brokers_is_gone(health, id))
            return now;
        remaining += id != node && !HAS_ID(move->removing_replicas, id) &&
                     (HAS_ID(move->adding_replicas, id) || flaw_of(health, topic, p, id) == NULL);
    }
    if (remaining >= MIN(now.min_isr, replicas)) return now;
    now.cause = CAUSE_REASSIGNMENT;
    now.effect = STOP_NO_WRITES;
    now.remaining = remaining;
    return now;
}

/* Eligible leader replicas and unclean elections change nothing here: a leader that they give has
 * too few replicas in sync, or has lost records. */
static struct outcome outcome_of(struct health *health,
                                 struct view topic,
                                 const partition_metadata *p)
{
    struct outcome out = {.replicas = p->replica_nodes.count, .missing = -1};
    int32_t node = health->stop.node, leader = -1;
    bool has_flawed_member = false;
    for (int32_t i = 0; i < p->replica_nodes.count; i++) {
        int32_t id = p->replica_nodes.items[i];
        const char *flaw = flaw_of(health, topic, p, id);
        has_flawed_member |= flaw != NULL && HAS_ID(p->isr_nodes, id);
        if (id == node) continue;
        out.remaining += flaw == NULL;
        if (flaw == NULL && (leader < 0 || id == p->leader_id)) leader = id;
        if (flaw == NULL || out.missing >= 0) continue;
        out.missing = id;
        out.reason = flaw;
    }
    out.min_isr = cluster_health_min_isr_of(health, topic, leader);
    out.effect = out.remaining == 0 ? STOP_OFFLINE : STOP_NO_WRITES;
    if (out.remaining < MAX(MIN(out.min_isr, out.replicas), 1)) {
        out.cause = out.missing >= 0 ? CAUSE_MISSING_REPLICA : CAUSE_FEW_REPLICAS;
    } else if (out.min_isr == 0) {
        out.effect = STOP_UNKNOWN;
        out.cause = CAUSE_HIDDEN_CONFIG;
    } else if (p->leader_id < 0 ||
               (!has_flawed_member &&
                cluster_health_has_doubt(health, topic, p->partition_index, -1))) {
        out.effect = STOP_UNKNOWN;
        out.cause = CAUSE_STALLED;
    }
    return outcome_after_move(health, topic, p, out);
}

struct stop_remedy cluster_stop_remedy(int32_t replicas, int32_t min_isr, int32_t brokers)
{
    int32_t wanted = MIN(MAX(min_isr, 1) + 1, MAX(brokers, replicas));
    return (struct stop_remedy){.replicas = wanted > replicas ? wanted : 0,
                                .min_isr = min_isr >= wanted ? wanted - 1 : 0};
}

static void advise_replicas(struct health *health, struct stop_obstacle *to, struct outcome outcome)
{
    struct stop_remedy remedy =
        cluster_stop_remedy(outcome.replicas, outcome.min_isr, health->broker_count);
    struct view *command = to->commands;
    to->advice = remedy.min_isr == 0
                     ? VIEW("add replicas")
                     : VIEW("add a broker and replicas, or accept writes with fewer copies");
    if (remedy.replicas > 0)
        *command++ = FORMAT(health, "dohle cluster rebalance --topic %.*s --replication-factor %d",
                            VIEW_ARG(to->topic), remedy.replicas);
    if (remedy.min_isr > 0)
        *command = FORMAT(health, "dohle topic alter %.*s --config min.insync.replicas=%d",
                          VIEW_ARG(to->topic), remedy.min_isr);
}

static struct view consequence_of(struct health *health, struct outcome outcome)
{
    if (outcome.effect == STOP_OFFLINE)
        return outcome.replicas == 1
                   ? FORMAT(health, "would be offline: the only replica is on node %d",
                            health->stop.node)
                   : VIEW("would be offline: no in-sync replica would remain");
    return FORMAT(
        health,
        "would refuse acks=all writes%s: %d in-sync replica%s would remain, and min.insync.replicas is %d",
        outcome.cause == CAUSE_REASSIGNMENT ? " because of a reassignment" : "", outcome.remaining,
        outcome.remaining == 1 ? "" : "s", outcome.min_isr);
}

/* `outcome` is that of the first partition. */
static void describe(struct health *health, struct stop_obstacle *to, struct outcome outcome)
{
    struct view subject = FORMAT(health, "%.*s-%d", VIEW_ARG(to->topic), to->partitions[0]);
    if (to->partition_count > 1)
        subject = FORMAT(health, "%.*s and %d more of its topic", VIEW_ARG(subject),
                         to->partition_count - 1);
    if (outcome.cause == CAUSE_HIDDEN_CONFIG) {
        to->text =
            FORMAT(health, "could not read min.insync.replicas of %.*s", VIEW_ARG(to->topic));
        to->advice = health->restricted ? GRANT_ADVICE : VIEW("try again");
        to->commands[0] = health->restricted ? GRANT_TOPICS : wait_command(health);
        return;
    }
    if (outcome.cause == CAUSE_STALLED) {
        to->text = FORMAT(health, "could not check %.*s: no leader commits the records at present",
                          VIEW_ARG(subject));
        to->advice = VIEW("wait until the leader and the ISR have settled");
        to->commands[0] = wait_command(health);
        return;
    }
    struct view consequence = consequence_of(health, outcome);
    to->text = FORMAT(health, "%.*s %.*s", VIEW_ARG(subject), VIEW_ARG(consequence));
    if (outcome.cause == CAUSE_FEW_REPLICAS) {
        advise_replicas(health, to, outcome);
        return;
    }
    to->advice = outcome.cause == CAUSE_REASSIGNMENT
                     ? VIEW("wait until the reassignment has ended")
                     : FORMAT(health, "the replica on broker %d %s; bring it back, and wait for it",
                              outcome.missing, outcome.reason);
    to->commands[0] = wait_command(health);
}

static void examine_topic(struct health *health, const topic_metadata *topic)
{
    struct group {
        struct stop_obstacle *obstacle;
        struct outcome first;
    } groups[STOP_EFFECTS * CAUSES] = {0};
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_metadata *p = &topic->partitions.items[i];
        if (!HAS_ID(p->replica_nodes, health->stop.node)) continue;
        struct outcome outcome = outcome_of(health, topic->name, p);
        if (outcome.cause == CAUSE_NONE) continue;
        struct group *group = &groups[(int)outcome.effect * CAUSES + (int)outcome.cause];
        if (group->obstacle == NULL) {
            struct stop_obstacle obstacle = {.topic = topic->name};
            obstacle.partitions =
                talk_get(health->talk, (size_t)topic->partitions.count * sizeof(int32_t));
            *group = (struct group){add(health, outcome.effect, obstacle), outcome};
            if (group->obstacle == NULL || obstacle.partitions == NULL) return;
        }
        group->obstacle->partitions[group->obstacle->partition_count++] = p->partition_index;
    }
    for (size_t i = 0; i < ARRAY_SIZE(groups); i++)
        if (groups[i].obstacle != NULL) describe(health, groups[i].obstacle, groups[i].first);
}

/* ---- the node -------------------------------------------------------------------------------- */

static bool has_replicas(const struct metadata_response *metadata, int32_t node)
{
    for (int32_t t = 0; t < metadata->topics.count; t++)
        for (int32_t i = 0; i < metadata->topics.items[t].partitions.count; i++)
            if (HAS_ID(metadata->topics.items[t].partitions.items[i].replica_nodes, node))
                return true;
    return false;
}

/* Only the node itself lists its replicas of the topics that the metadata hides. For a fenced one,
 * the other brokers' lists must do. */
static void examine_hidden_topics(struct health *health)
{
    int32_t node = health->stop.node;
    bool is_fenced = !talk_has_broker(health->talk, node);
    if (!health->restricted || health->coverage.count == 0 ||
        (is_fenced && !health->coverage.has_hidden_topics))
        return;
    struct coverage *own = talk_get(health->talk, sizeof(*own));
    bool is_listed = own != NULL && cluster_health_brokers_lists_logs(health, node);
    if (is_listed) coverage_find_hidden_topics(own, health->talk, node);
    if (is_listed && own->count == 0) return;
    if (is_listed ? own->has_hidden_topics : is_fenced)
        add_general(health, STOP_UNKNOWN,
                    FORMAT(health, "node %d %s replicas of topics that this user may not describe",
                           node, is_listed ? "has" : "may have"),
                    GRANT_ADVICE, GRANT_TOPICS);
    else
        add_general(
            health, STOP_UNKNOWN,
            FORMAT(health, "could not list the replicas of node %d, so some may be hidden", node),
            VIEW(
                "check that this user may describe the cluster, and wait until the node responds or is fenced"),
            wait_command(health));
}

static void examine_broker(struct health *health)
{
    const struct metadata_response *metadata = health->talk->metadata;
    int32_t node = health->stop.node;
    if (health->broker_count == 1 && talk_has_broker(health->talk, node)) {
        add_general(
            health, STOP_OFFLINE,
            FORMAT(health, "every partition would be offline: node %d is the only broker", node),
            VIEW("add brokers and replicas first, or stop it when the clients can wait"),
            VIEW_EMPTY);
        return;
    }
    bool has_other = false;
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        int32_t id = metadata->brokers.items[i].node_id;
        has_other |= id != node && !cluster_health_brokers_is_gone(health, id);
    }
    if (!has_other)
        add_general(health, STOP_OFFLINE,
                    VIEW("every partition would be offline: no other broker is available"),
                    VIEW("start another broker, and wait for it"), wait_command(health));
    examine_hidden_topics(health);
    for (int32_t i = 0; i < metadata->topics.count; i++)
        examine_topic(health, &metadata->topics.items[i]);
    const struct list_partition_reassignments_response *moves = health->replication.reassignments;
    if (health->replication.listed && (moves == NULL || moves->error_code != KAFKA_NONE) &&
        health->stop.first[STOP_UNKNOWN] == NULL &&
        talk_offers(health->talk, &wire_list_partition_reassignments_request))
        add_general(health, STOP_UNKNOWN, VIEW("could not list the reassignments"),
                    VIEW("try again"), wait_command(health));
}

static void examine_voters(struct health *health)
{
    int32_t node = health->stop.node, remaining = 0, missing = -1;
    int32_t needed = health->voter_count / 2 + 1;
    for (int32_t i = 0; i < health->voter_count; i++) {
        const struct health_voter *voter = &health->voters[i];
        remaining += voter->id != node && voter->is_reliable;
        if (voter->id != node && !voter->is_reliable) missing = voter->id;
    }
    if (remaining >= needed) return;
    struct view text = FORMAT(
        health, "the quorum would be offline: %d of %d voter%s would remain, and it needs %d",
        remaining, health->voter_count, health->voter_count == 1 ? "" : "s", needed);
    if (missing >= 0)
        add_general(
            health, STOP_QUORUM_OFFLINE, text,
            FORMAT(health,
                   "controller %d is not in sync, or has a problem; bring it back, and wait for it",
                   missing),
            wait_command(health));
    else
        add_general(health, STOP_QUORUM_OFFLINE, text,
                    VIEW("start more controllers, and add them until there are three voters"),
                    VIEW("dohle cluster add-controller ID HOST:PORT"));
}

/* Without a controller, nobody would move the leadership of the node's partitions. False: it is not
 * known whether the node has a part in the quorum. */
static bool examine_quorum(struct health *health)
{
    if (zookeeper_mode(health->talk)) {
        if (health->talk->metadata->controller_id < 0)
            add_general(health, STOP_UNKNOWN, VIEW("no broker is the controller"),
                        VIEW("check ZooKeeper, and wait for an election"), wait_command(health));
        return true;
    }
    if (health->voter_count > 0)
        examine_voters(health);
    else
        add_general(
            health, STOP_UNKNOWN, VIEW("could not check the quorum"),
            VIEW(
                "check that this user may describe the cluster, and wait until the quorum has a leader"),
            wait_command(health));
    return health->voter_count > 0;
}

static bool is_in_quorum(const struct health *health, int32_t node)
{
    const struct describe_quorum_response_partition_data *quorum = health->quorum;
    for (int32_t i = 0; i < health->voter_count; i++)
        if (health->voters[i].id == node) return true;
    for (int32_t i = 0; quorum != NULL && i < quorum->observers.count; i++)
        if (quorum->observers.items[i].replica_id == node) return true;
    return false;
}

/* A refused store that is only a note is usable, and a restart is how to apply it. */
static void examine_stores(struct health *health)
{
    for (const struct cluster_problem *at = health->reported.first; at != NULL; at = at->next)
        if (at->broker == health->stop.node && at->report.severity == SEVERITY_ERROR &&
            problem_find(at->report.name) == PROBLEM_TLS_STORE_REFUSED)
            add_general(
                health, STOP_NO_RESTART,
                FORMAT(health, "node %d would restart with an unusable TLS store: %.*s", at->broker,
                       VIEW_ARG(at->report.detail)),
                VIEW(
                    "correct the file, or put the previous one back, and wait until the node has read it"),
                wait_command(health));
}

void cluster_stop_examine(struct health *health)
{
    int32_t node = health->stop.node;
    bool knows_quorum = examine_quorum(health);
    examine_stores(health);
    if (health->broker_count == 0)
        add_general(health, STOP_UNKNOWN, VIEW("could not list the brokers"), VIEW("try again"),
                    wait_command(health));
    else if (cluster_health_brokers_has(health, node) || has_replicas(health->talk->metadata, node))
        examine_broker(health);
    else if (knows_quorum && !is_in_quorum(health, node))
        add_general(health, STOP_UNKNOWN, FORMAT(health, "the cluster has no node %d", node),
                    VIEW("look up the id"),
                    zookeeper_mode(health->talk) ? VIEW("dohle cluster brokers")
                                                 : VIEW("dohle cluster quorum"));
}

void cluster_stop_add_unconfirmed(struct health *health, const char *reason)
{
    add_general(health, STOP_UNKNOWN, FORMAT(health, "could not confirm the result: %s", reason),
                VIEW("try again"), wait_command(health));
}

void cluster_stop_put_json(struct json_writer *w, const struct cluster_stop *stop)
{
    static const char *const effects[STOP_EFFECTS] = {[STOP_UNKNOWN] = "unknown",
                                                      [STOP_QUORUM_OFFLINE] = "quorum-offline",
                                                      [STOP_OFFLINE] = "offline",
                                                      [STOP_NO_WRITES] = "no-writes",
                                                      [STOP_NO_RESTART] = "no-restart"};
    JSON_PUT(w, JSON_OBJECT("without"), JSON_INT("node", stop->node),
             JSON_BOOL("safe", stop->count == 0), JSON_ARRAY("obstacles"));
    for (int effect = 0; effect < STOP_EFFECTS; effect++)
        for (const struct stop_obstacle *at = stop->first[effect]; at != NULL; at = at->next) {
            JSON_PUT(w, JSON_OBJECT(NULL), JSON_TEXT("effect", effects[effect]),
                     JSON_NULLABLE("topic", at->topic),
                     JSON_INTS("partitions", at->partitions, at->partition_count),
                     JSON_STRING("text", at->text), JSON_STRING("advice", at->advice),
                     JSON_ARRAY("commands"));
            for (size_t i = 0; i < ARRAY_SIZE(at->commands) && at->commands[i].size > 0; i++)
                JSON_PUT(w, JSON_STRING(NULL, at->commands[i]));
            JSON_PUT(w, JSON_END, JSON_END);
        }
    JSON_PUT(w, JSON_END, JSON_END);
}

/* ---- topics that can spare no broker --------------------------------------------------------- */

/* A broker that the topic needs, or -1. */
static int32_t needed_broker(const struct health *health, const topic_metadata *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_metadata *p = &topic->partitions.items[i];
        if (p->replica_nodes.count > 0 &&
            !cluster_stop_can_spare(p->replica_nodes.count,
                                    cluster_health_min_isr_of(health, topic->name, p->leader_id)))
            return p->replica_nodes.items[p->replica_nodes.count - 1];
    }
    return -1;
}

void cluster_stop_note_topics(struct health *health)
{
    const struct metadata_response *metadata = health->talk->metadata;
    struct view names = VIEW_EMPTY;
    int32_t example = -1, count = 0;
    if (health->broker_count < 2) return;
    health->fragile_topics =
        talk_get(health->talk, (size_t)MAX(metadata->topics.count, 0) * sizeof(struct view));
    for (int32_t i = 0; health->fragile_topics != NULL && i < metadata->topics.count; i++) {
        const topic_metadata *topic = &metadata->topics.items[i];
        int32_t broker = needed_broker(health, topic);
        if (broker < 0) continue;
        if (count == 0) example = broker;
        if (count < TOPICS_NAMED && names.size < 200)
            names = FORMAT(health, "%.*s%s%.*s", VIEW_ARG(names), count == 0 ? "" : ", ",
                           VIEW_ARG(topic->name));
        else if (!view_contains(names, " and others"))
            names = FORMAT(health, "%.*s and others", VIEW_ARG(names));
        health->fragile_topics[count++] = topic->name;
    }
    health->fragile_count = count;
    if (count > 0)
        cluster_health_note(
            health,
            "%d topic%s can spare no broker, with no more replicas than min.insync.replicas: %.*s; `dohle cluster health --without %d` says what to do",
            count, count == 1 ? "" : "s", VIEW_ARG(names), example);
}
