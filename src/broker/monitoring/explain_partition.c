/* explain_partition.c - see explain_partition.h.
 *
 * Every node knows the metadata. Only the leader knows the followers' positions, and only a
 * follower knows why its own fetches fail. */
#include "broker/monitoring/explain_partition.h"

#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/follower/followers.h"
#include "broker/monitoring/explain.h"
#include "broker/monitoring/explain_transaction.h"
#include "broker/shard/shards.h"
#include "broker/tier/tier.h"
#include "core/disk/step_aside.h"
#include "log/log_remote.h"
#include "text/json_writer.h"

enum { HTTP_OK = 200, HTTP_BAD_REQUEST = 400, HTTP_NOT_FOUND = 404, HTTP_MISDIRECTED = 421 };

#define SILENT_MS 2000 /* Beyond replica.fetch.wait.max.ms: a follower has stopped fetching. */

struct subject {
    struct node *node;
    struct view topic;
    int32_t index;
    const struct image_partition *state;
    struct replica *replica; /* NULL: none on this node. */
    const struct log *log;   /* NULL unless it is open. */
    int32_t min_insync;
};

/* Scripts compare `code`; `text` may change. */
struct finding {
    const char *code, *text;
};

static int find(struct shard *shard, struct view rest, struct out *out, struct subject *subject)
{
    struct node *node = node_of(shard);
    const uint8_t *slash = memchr(rest.data, '/', rest.size);
    struct view name = view_of(rest.data, slash == NULL ? 0 : (uint32_t)(slash - rest.data));
    int64_t index = -1;
    if (slash == NULL || !topic_name_valid(name) ||
        !config_parse_int64(view_of(slash + 1, rest.size - name.size - 1), &index) || index < 0 ||
        index > INT32_MAX) {
        out_text(out, "invalid topic name or partition number; use /explain/partition/TOPIC/N\n");
        return HTTP_BAD_REQUEST;
    }
    *subject = (struct subject){.node = node, .topic = name, .index = (int32_t)index};
    if (shards_owner(node, name, subject->index) != node->index) return HTTP_MISDIRECTED;
    const struct image_topic *topic = image_topic(node->image, name);
    subject->state = topic == NULL ? NULL : image_partition(topic, subject->index);
    if (subject->state == NULL) return HTTP_NOT_FOUND;
    subject->min_insync = (int32_t)MIN(topic_setting_number(node, name, "min.insync.replicas"),
                                       subject->state->counts[IMAGE_REPLICAS]);
    struct replica *replica = subject->replica = replica_find(node, topic->id, subject->index);
    if (replica != NULL && replica->log != NULL && log_is_ready(replica->log))
        subject->log = replica->log;
    return HTTP_OK;
}

static bool is_in(const struct subject *subject, enum image_list list, int32_t id)
{
    return image_ids_have(image_list(subject->state, list), id);
}

/* What the leader knows of a follower. NULL on other nodes. */
static const struct partition_member *position_of(const struct subject *subject, int32_t id)
{
    bool leads = subject->log != NULL && replica_leads(subject->replica);
    return leads && id != subject->state->leader ? partition_replica(subject->replica->state, id)
                                                 : NULL;
}

static struct finding partition_finding(const struct subject *subject)
{
    if (isolation_hides(subject->node, subject->state) ||
        (subject->replica != NULL && isolation_refuses(subject->replica)))
        return (struct finding){"unknown", ISOLATION_REASON
                                ", and its metadata may be outdated; ask another broker"};
    const uint16_t *counts = subject->state->counts;
    if (log_comparison_broker(subject->node->image, subject->state) != IMAGE_NO_LEADER)
        return (struct finding){
            "offline",
            "all eligible replicas have stopped or crashed. The last leader's broker compares their "
            "logs and has the most complete one elected, so start it and the other replicas. If they "
            "are lost, compare the rest with `dohle cluster elect TOPIC PARTITION --unclean --dry-run`"};
    if (subject->state->leader == IMAGE_NO_LEADER)
        return (struct finding){
            "offline",
            "no replica that is known to have all committed records is available. Bring back one "
            "marked ISR, ELR or last leader, or accept data loss with an unclean leader election: "
            "`dohle cluster elect TOPIC PARTITION --unclean`. `dohle repair` shows what that would lose"};
    if (counts[IMAGE_ISR] < subject->min_insync)
        return (struct finding){
            "under-min-isr",
            "acks=all is refused, and new records stay invisible, until more replicas are in sync"};
    if (counts[IMAGE_ADDING] + counts[IMAGE_REMOVING] > 0)
        return (struct finding){"reassigning", "this ends when the new replicas are in sync"};
    if (counts[IMAGE_ISR] < counts[IMAGE_REPLICAS])
        return (struct finding){"under-replicated", "not all replicas are in sync"};
    return (struct finding){"in-sync", "all replicas are in the ISR"};
}

static struct finding lag_finding(const struct subject *subject, int32_t id)
{
    const struct partition_member *member = position_of(subject, id);
    int64_t silent_ms =
        SILENT_MS + broker_setting_number(subject->node, "replica.fetch.wait.max.ms");
    if (member == NULL)
        return (struct finding){"behind", "out of sync; the leader knows by how much"};
    if (member->proposed)
        return (struct finding){"joining",
                                "caught up; the controller has not added it to the ISR yet"};
    if (member->end < 0 || io_now_ms(subject->node->io) - member->last_ms > silent_ms)
        return (struct finding){"not-fetching", "it is not fetching; that broker knows why"};
    if (throttle_rate(subject->replica, THROTTLE_LEADER) != INT64_MAX)
        return (struct finding){"throttled",
                                "catching up, limited by leader.replication.throttled.rate"};
    return (struct finding){"behind", "catching up"};
}

static struct finding offline_finding(const struct subject *subject, int32_t id)
{
    static const struct finding findings[] = {
        [DISK_HEALTHY] = {"log-offline",
                          "its disk failed, or its copy was lost and must be fetched again"           },
        [DISK_SLOW] = {"disk-slow",   "its disk is slow; it has stepped aside until that ends"     },
        [DISK_FULL] = {"disk-full",   "its disk is full; it has stepped aside until there is space"},
        [DISK_HUNG] = {"disk-hung",   "its disk hangs; it has stepped aside until that ends"       },
    };
    struct image_ids replicas = image_list(subject->state, IMAGE_REPLICAS);
    uint32_t at = 0;
    while (replicas.items[at] != id)
        at++;
    return findings[step_aside_condition(image_directory(subject->state, at))];
}

/* The directory of this node's replica. False: there is none. */
static bool local_disk(const struct subject *subject, struct disk_report *out)
{
    if (subject->replica == NULL || subject->replica->log == NULL) return false;
    *out = disks_report(subject->node, log_directory(subject->replica->log));
    return true;
}

static struct finding replica_finding(const struct subject *subject, int32_t id)
{
    const struct image_node *broker = image_broker(subject->node->image, id);
    const struct replica *own = id == subject->node->options.node_id ? subject->replica : NULL;
    if (broker == NULL) return (struct finding){"unregistered", "the broker is not registered"};
    if (broker->fenced)
        return (struct finding){
            "fenced", "the broker is fenced; see `dohle explain broker` on the controller"};
    if (broker->in_controlled_shutdown)
        return (struct finding){"shutting-down", "the broker is shutting down"};
    if (own != NULL && (own->log == NULL || log_failure(own->log) != LOG_OK))
        return (struct finding){"log-offline", "its log is damaged or missing; see `dohle repair`"};
    if (!image_replica_online(subject->node->image, subject->state, id))
        return offline_finding(subject, id);
    if (id == subject->state->leader) return (struct finding){"leader", "leader"};
    if (is_in(subject, IMAGE_ISR, id)) return (struct finding){"in-sync", "in sync"};
    if (subject->state->leader == IMAGE_NO_LEADER)
        return (struct finding){"no-leader", "it has no leader to fetch from"};
    return lag_finding(subject, id);
}

static const struct {
    const char *json, *text;
} list_names[IMAGE_LISTS] = {
    [IMAGE_ISR] = {"isr",          "ISR"          },
    [IMAGE_ADDING] = {"adding",       "being added"  },
    [IMAGE_REMOVING] = {"removing",     "being removed"},
    [IMAGE_ELR] = {"elr",          "ELR"          },
    [IMAGE_LAST_KNOWN_ELR] = {"lastKnownElr", "last leader"  },
};

/* ---- text ------------------------------------------------------------------------------------ */

/* Only the last leader's broker knows it. */
static bool blocks_election(const struct subject *subject, int32_t id, enum log_choice_kind kind)
{
    const struct replica *own = subject->replica;
    return own != NULL && own->comparison.choice.kind == kind &&
           own->comparison.choice.broker == id && subject->state->leader == IMAGE_NO_LEADER;
}

static void text_replica(struct out *out, const struct subject *subject, int32_t id)
{
    const struct partition_member *member = position_of(subject, id);
    out_format(out, "  broker %d", id);
    for (enum image_list list = IMAGE_ISR; list < IMAGE_LISTS; list++)
        if (is_in(subject, list, id)) out_format(out, ", %s", list_names[list].text);
    if (blocks_election(subject, id, LOG_CHOICE_AWAIT))
        out_text(out, ", awaited by the last leader");
    if (blocks_election(subject, id, LOG_CHOICE_DIVERGED))
        out_text(out, ", its log differs from the last leader's");
    out_format(out, ": %s", replica_finding(subject, id).text);
    if (member != NULL && member->end >= 0 && member->end < log_end_written(subject->log))
        out_format(out, " (%lld offsets behind, last caught up %lld ms ago)",
                   (long long)(log_end_written(subject->log) - member->end),
                   (long long)(io_now_ms(subject->node->io) - member->caught_up_ms));
    out_char(out, '\n');
}

static void text_disk(struct out *out, const struct subject *subject)
{
    struct disk_report disk;
    if (!local_disk(subject, &disk) || disk.condition == DISK_HEALTHY) return;
    out_format(out, "log directory \"%.*s\" %s %s", (int)disk.path.size,
               (const char *)disk.path.data, disk.symptom == DISK_HEALTHY ? "was" : "is",
               disk_condition_name(disk.symptom == DISK_HEALTHY ? disk.condition : disk.symptom));
    if (disk.symptom == DISK_HEALTHY)
        out_text(out, ", and must keep working for a while (dohle.disk.recovery.ms)");
    else if (disk.at_limit)
        out_text(out, " (dohle.disk.max.bytes)");
    else if (disk.symptom != DISK_FULL)
        out_format(out, " (a sync takes %d ms)", disk.latency_ms);
    if (disk.symptom != DISK_HEALTHY && subject->replica->aside == DISK_HEALTHY)
        out_text(out,
                 subject->replica->node->replicas->aside.enabled
                     ? "; the replica stays, because too few others are in sync on better disks"
                     : "; the replica stays, because dohle.disk.step.aside.enable is false");
    out_char(out, '\n');
}

static void text_local(struct out *out, const struct subject *subject)
{
    const struct log *log = subject->log;
    struct follower_status status;
    if (log != NULL)
        out_format(
            out,
            "local log: start %lld, last stable %lld, high watermark %lld, synced %lld, end %lld\n",
            (long long)log_start(log), (long long)log_last_stable(log),
            (long long)log_high_watermark(log), (long long)log_end_durable(log),
            (long long)log_end_assigned(log));
    if (subject->replica == NULL || !follower_status(subject->replica, &status)) return;
    out_format(out, "this follower is %s", status.activity);
    if (status.lag > 0) out_format(out, ", %lld offsets behind", (long long)status.lag);
    if (status.problem != NULL) {
        out_text(out, " after ");
        out_literal(out, view_of_string(status.problem));
    }
    out_char(out, '\n');
}

static bool tiered(const struct subject *subject, struct tier_status *out)
{
    return subject->log != NULL && tier_status(subject->replica, out);
}

static void text_problem(struct out *out, const char *lead, const char *problem)
{
    if (problem == NULL) return;
    out_text(out, lead);
    out_literal(out, view_of_string(problem));
    out_char(out, '\n');
}

static void text_tier(struct out *out, const struct subject *subject)
{
    struct tier_status status;
    if (!tiered(subject, &status)) return;
    out_format(out, "tiered storage: %llu local bytes from offset %lld, ",
               (unsigned long long)log_size_bytes(subject->log),
               (long long)log_local_start(subject->log));
    if (status.copied_end < 0)
        out_text(out, "the remote metadata is being loaded\n");
    else
        out_format(out, "%llu remote bytes in %u segments, copied below offset %lld\n",
                   (unsigned long long)status.remote_bytes, status.remote_segments,
                   (long long)status.copied_end);
    if (status.lag_segments > 0)
        out_format(out, "  still to copy: %llu bytes in %u segments\n",
                   (unsigned long long)status.lag_bytes, status.lag_segments);
    text_problem(out, "  copying is held up: ", status.blocked);
    text_problem(out, "  deletion is failing: ", status.delete_failure);
}

int explain_partition_text(struct shard *shard, struct view rest, struct out *out)
{
    struct subject subject;
    int status = find(shard, rest, out, &subject);
    if (status != HTTP_OK && status != HTTP_NOT_FOUND) return status;
    out_format(out, "partition %.*s-%d", (int)subject.topic.size, (const char *)subject.topic.data,
               subject.index);
    if (status == HTTP_NOT_FOUND) {
        out_text(out, " does not exist\n");
        return status;
    }
    struct finding finding = partition_finding(&subject);
    struct image_ids replicas = image_list(subject.state, IMAGE_REPLICAS);
    out_format(out, " is %s: %s\n  leader epoch %d, partition epoch %d, min.insync.replicas %d%s\n",
               finding.code, finding.text, subject.state->leader_epoch,
               subject.state->partition_epoch, subject.min_insync,
               subject.state->recovery == IMAGE_RECOVERING
                   ? "; recovering after an unclean election"
                   : "");
    for (uint32_t i = 0; i < replicas.count; i++)
        text_replica(out, &subject, replicas.items[i]);
    text_local(out, &subject);
    text_disk(out, &subject);
    text_tier(out, &subject);
    if (subject.log != NULL) explain_transaction_text(out, subject.replica);
    return status;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void json_finding(struct json_writer *w, struct finding finding)
{
    JSON_PUT(w, JSON_TEXT("state", finding.code), JSON_TEXT("reason", finding.text));
}

static void json_replica(struct json_writer *w, const struct subject *subject, int32_t id)
{
    const struct partition_member *member = position_of(subject, id);
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("broker", id));
    json_finding(w, replica_finding(subject, id));
    for (enum image_list list = IMAGE_ISR; list < IMAGE_LISTS; list++)
        JSON_PUT(w, JSON_BOOL(list_names[list].json, is_in(subject, list, id)));
    if (blocks_election(subject, id, LOG_CHOICE_AWAIT)) JSON_PUT(w, JSON_BOOL("awaited", true));
    if (blocks_election(subject, id, LOG_CHOICE_DIVERGED)) JSON_PUT(w, JSON_BOOL("diverged", true));
    if (member != NULL && member->end >= 0) JSON_PUT(w, JSON_INT("logEndOffset", member->end));
    JSON_PUT(w, JSON_END);
}

static void json_local(struct json_writer *w, const struct subject *subject)
{
    const struct log *log = subject->log;
    struct follower_status status;
    struct disk_report disk;
    if (log != NULL)
        JSON_PUT(w, JSON_INT("logStartOffset", log_start(log)),
                 JSON_INT("lastStableOffset", log_last_stable(log)),
                 JSON_INT("highWatermark", log_high_watermark(log)),
                 JSON_INT("syncedOffset", log_end_durable(log)),
                 JSON_INT("logEndOffset", log_end_assigned(log)));
    if (subject->replica != NULL && follower_status(subject->replica, &status))
        JSON_PUT(w, JSON_OBJECT("follower"), JSON_INT("lag", status.lag),
                 JSON_TEXT("activity", status.activity), JSON_TEXT("problem", status.problem),
                 JSON_END);
    if (local_disk(subject, &disk))
        JSON_PUT(w, JSON_NULLABLE("logDir", disk.path),
                 JSON_TEXT("logDirCondition", disk_condition_name(disk.condition)));
}

static void json_tier(struct json_writer *w, const struct subject *subject)
{
    struct tier_status status;
    if (!tiered(subject, &status)) return;
    JSON_PUT(w, JSON_OBJECT("tieredStorage"),
             JSON_INT("localStartOffset", log_local_start(subject->log)),
             JSON_UINT("localBytes", log_size_bytes(subject->log)),
             JSON_INT("copiedEndOffset", status.copied_end),
             JSON_UINT("remoteBytes", status.remote_bytes),
             JSON_UINT("remoteSegments", status.remote_segments),
             JSON_UINT("copyLagBytes", status.lag_bytes),
             JSON_UINT("copyLagSegments", status.lag_segments),
             JSON_BOOL("failing", status.failing), JSON_TEXT("copyProblem", status.blocked),
             JSON_TEXT("deleteProblem", status.delete_failure), JSON_END);
}

int explain_partition_json(struct shard *shard, struct view rest, struct out *out)
{
    struct subject subject;
    int status = find(shard, rest, out, &subject);
    if (status != HTTP_OK && status != HTTP_NOT_FOUND) return status;
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_BOOL("exists", status == HTTP_OK),
             JSON_INT("partition", subject.index), JSON_NULLABLE("topic", subject.topic));
    if (status == HTTP_OK) {
        const struct image_partition *state = subject.state;
        struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
        json_finding(&w, partition_finding(&subject));
        JSON_PUT(
            &w, JSON_INT("leader", state->leader), JSON_INT("leaderEpoch", state->leader_epoch),
            JSON_INT("partitionEpoch", state->partition_epoch),
            JSON_INT("minInsyncReplicas", subject.min_insync),
            JSON_BOOL("recovering", state->recovery == IMAGE_RECOVERING), JSON_ARRAY("replicas"));
        for (uint32_t i = 0; i < replicas.count; i++)
            json_replica(&w, &subject, replicas.items[i]);
        JSON_PUT(&w, JSON_END);
        json_local(&w, &subject);
        json_tier(&w, &subject);
        if (subject.log != NULL) explain_transaction_json(&w, subject.replica);
    }
    json_writer_end_line(&w);
    return status;
}
