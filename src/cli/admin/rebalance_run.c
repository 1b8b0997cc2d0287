/* rebalance_run.c - see rebalance_run.h. */
#include "cli/admin/rebalance_run.h"

#include <signal.h>
#include <unistd.h>

#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/list_partition_reassignments_request.h"
#include "gen/list_partition_reassignments_response.h"
#include "gen/metadata_response.h"

#define BATCH_PARTITIONS     100
#define POLL_MS              250
#define POLLS_PER_CONNECTION 240 /* Reconnecting frees the responses. */
#define POLL_FAILURES_MAX    40

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };

struct batch {
    const struct rebalance_partition *first, *end;
};

/* The leader's and the follower's throttle config of a resource. A null value is deleted. */
struct throttle {
    int8_t type;
    struct view name, leader, follower;
};

static volatile sig_atomic_t interrupted;

static void interrupt(int number)
{
    interrupted = 1;
    (void)signal(number, SIG_DFL);
}

static bool succeeded(struct talk *talk, const char *what, int16_t error, struct view message)
{
    if (error == KAFKA_NONE) return true;
    (void)talk_fail(talk, what, error);
    if (message.size > 0)
        cli_hint(talk->cli, "%.*s", (int)message.size, (const char *)message.data);
    return false;
}

static bool set_throttle(struct talk *talk, struct dial *broker, struct throttle throttle)
{
    bool topic = throttle.type == RESOURCE_TOPIC;
    int8_t operation = throttle.leader.null ? OPERATION_DELETE : OPERATION_SET;
    const char *leader =
        topic ? "leader.replication.throttled.replicas" : "leader.replication.throttled.rate";
    const char *follower =
        topic ? "follower.replication.throttled.replicas" : "follower.replication.throttled.rate";
    struct incremental_alter_configs_request_alterable_config configs[] = {
        {.name = view_of_string(leader),   .config_operation = operation, .value = throttle.leader},
        {.name = view_of_string(follower),
         .config_operation = operation,
         .value = throttle.follower                                                               },
    };
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = throttle.type,
        .resource_name = throttle.name,
        .configs.items = configs,
        .configs.count = 2};
    struct incremental_alter_configs_request request = {.resources.items = &resource,
                                                        .resources.count = 1};
    const struct incremental_alter_configs_response *response = talk_ask(
        talk, broker,
        &(struct talk_question){&wire_incremental_alter_configs_request, &request, 1, NULL});
    if (response == NULL || response->responses.count < 1) return false;
    int16_t error = response->responses.items->error_code;
    return error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           succeeded(talk, "changing a throttle", error, response->responses.items->error_message);
}

/* Sets the rate on every available broker; 0 removes it. */
static bool throttle_brokers(struct talk *talk, long long bytes)
{
    char name[16];
    char rate[24];
    bool ok = true;
    (void)snprintf(rate, sizeof(rate), "%lld", bytes);
    struct view value = bytes > 0 ? view_of_string(rate) : VIEW_NULL;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        int32_t id = talk->metadata->brokers.items[i].node_id;
        struct dial *broker = talk_broker(talk, id);
        (void)snprintf(name, sizeof(name), "%d", id);
        ok &= broker != NULL &&
              set_throttle(talk, broker,
                           (struct throttle){RESOURCE_BROKER, view_of_string(name), value, value});
    }
    return ok;
}

static bool unthrottle_topic(struct talk *talk, struct view name)
{
    return set_throttle(talk, &talk->boot,
                        (struct throttle){RESOURCE_TOPIC, name, VIEW_NULL, VIEW_NULL});
}

static void list_replica(struct out *list, int32_t partition, int32_t broker)
{
    out_format(list, "%s%d:%d", list->size_bytes > 0 ? "," : "", partition, broker);
}

/* Throttles the present replicas as senders and the new ones as receivers. */
static bool throttle_topic(struct talk *talk, const struct rebalance_partition *first, int32_t size)
{
    struct out senders;
    struct out receivers;
    out_init(&senders, talk->cli->mem);
    out_init(&receivers, talk->cli->mem);
    for (const struct rebalance_partition *p = first; p < first + size; p++) {
        size_t before = receivers.size_bytes;
        for (int32_t i = 0; i < p->target_count; i++)
            if (!rebalance_contains(p->current, p->current_count, p->target[i]))
                list_replica(&receivers, p->index, p->target[i]);
        for (int32_t i = 0; i < p->current_count && receivers.size_bytes > before; i++)
            list_replica(&senders, p->index, p->current[i]);
    }
    bool ok = !senders.failed && !receivers.failed;
    if (!ok) (void)cli_fail(talk->cli, CLI_FAILED, "out of memory");
    if (ok && receivers.size_bytes > 0)
        ok = set_throttle(talk, &talk->boot,
                          (struct throttle){RESOURCE_TOPIC, first->topic, out_so_far(&senders),
                                            out_so_far(&receivers)});
    out_free(&senders);
    out_free(&receivers);
    return ok;
}

static bool throttle_batch(struct talk *talk, struct batch batch, long long bytes)
{
    bool ok = throttle_brokers(talk, bytes);
    for (const struct rebalance_partition *p = batch.first; p < batch.end;) {
        int32_t size = rebalance_topic_size(p, batch.end);
        ok &= bytes > 0 ? throttle_topic(talk, p, size) : unthrottle_topic(talk, p->topic);
        p += size;
    }
    return ok;
}

static bool reassign(struct talk *talk, const struct rebalance_partition *p, bool cancel)
{
    struct alter_partition_reassignments_request_reassignable_partition partition = {
        .partition_index = p->index,
        .replicas.items = p->target,
        .replicas.count = cancel ? -1 : p->target_count};
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = p->topic, .partitions.items = &partition, .partitions.count = 1};
    struct alter_partition_reassignments_request request = {.timeout_ms = talk->timeout_ms,
                                                            .allow_replication_factor_change = true,
                                                            .topics.items = &topic,
                                                            .topics.count = 1};
    const struct alter_partition_reassignments_response *response = talk_ask(
        talk, &talk->boot,
        &(struct talk_question){&wire_alter_partition_reassignments_request, &request, 0, NULL});
    char what[300];
    (void)snprintf(what, sizeof(what), "reassigning %.*s-%d", (int)p->topic.size,
                   (const char *)p->topic.data, p->index);
    if (response == NULL || !succeeded(talk, what, response->error_code, response->error_message))
        return false;
    if (response->responses.count < 1 || response->responses.items->partitions.count < 1)
        return succeeded(talk, what, KAFKA_UNKNOWN_SERVER_ERROR, VIEW_NULL);
    const struct alter_partition_reassignments_response_reassignable_partition_response *result =
        response->responses.items->partitions.items;
    return result->error_code == KAFKA_NO_REASSIGNMENT_IN_PROGRESS ||
           succeeded(talk, what, result->error_code, result->error_message);
}

static bool elect_preferred_leader(struct talk *talk, const struct rebalance_partition *p)
{
    int32_t index = p->index;
    struct elect_leaders_request_topic_partitions topic = {
        .topic = p->topic, .partitions.items = &index, .partitions.count = 1};
    struct elect_leaders_request request = {.topic_partitions.items = &topic,
                                            .topic_partitions.count = 1,
                                            .timeout_ms = talk->timeout_ms};
    const struct elect_leaders_response *response = talk_ask(
        talk, &talk->boot, &(struct talk_question){&wire_elect_leaders_request, &request, 2, NULL});
    /* A preferred leader that is out of sync now is elected by the controller's periodic check. */
    return response != NULL && succeeded(talk, "ElectLeaders", response->error_code, VIEW_NULL);
}

static const struct list_partition_reassignments_response *list_reassignments(struct talk *talk)
{
    struct list_partition_reassignments_request request = {.timeout_ms = talk->timeout_ms,
                                                           .topics.count = -1};
    const struct list_partition_reassignments_response *response = talk_ask(
        talk, &talk->boot,
        &(struct talk_question){&wire_list_partition_reassignments_request, &request, 0, NULL});
    bool ok = response != NULL && succeeded(talk, "ListPartitionReassignments",
                                            response->error_code, response->error_message);
    return ok ? response : NULL;
}

int32_t rebalance_in_progress(struct talk *talk)
{
    const struct list_partition_reassignments_response *response = list_reassignments(talk);
    if (response == NULL) return -1;
    int32_t count = 0;
    for (int32_t i = 0; i < response->topics.count; i++)
        count += response->topics.items[i].partitions.count;
    return count;
}

bool rebalance_cancel(struct talk *talk)
{
    const struct list_partition_reassignments_response *response = list_reassignments(talk);
    if (response == NULL) return false;
    for (int32_t i = 0; i < response->topics.count; i++)
        for (int32_t j = 0; j < response->topics.items[i].partitions.count; j++) {
            struct rebalance_partition p = {
                .topic = response->topics.items[i].name,
                .index = response->topics.items[i].partitions.items[j].partition_index};
            if (!reassign(talk, &p, true)) return false;
        }
    for (int32_t i = 0; i < talk->metadata->topics.count; i++)
        if (!unthrottle_topic(talk, talk->metadata->topics.items[i].name)) return false;
    return throttle_brokers(talk, 0);
}

static bool reconnect(struct talk *talk)
{
    struct cli *cli = talk->cli;
    talk_close(talk);
    return talk_open(cli, talk) == CLI_OK;
}

/* Waits until nothing is being reassigned, across restarts of brokers and controllers. */
static bool wait_for_batch(struct talk *talk, int32_t started, int32_t total)
{
    int32_t reported = -1;
    for (uint32_t polls = 1, failures = 0; !interrupted && failures < POLL_FAILURES_MAX; polls++) {
        bool connected = (failures == 0 && polls % POLLS_PER_CONNECTION != 0) || reconnect(talk);
        int32_t moving = connected ? rebalance_in_progress(talk) : -1;
        failures = moving < 0 ? failures + 1 : 0;
        if (moving >= 0 && moving != reported) {
            (void)fprintf(talk->cli->errors, "%d of %d partitions done, %d in progress\n",
                          MAX(started - moving, 0), total, moving);
            reported = moving;
        }
        if (moving == 0) return true;
        usleep(POLL_MS * 1000);
    }
    return false;
}

static bool has_target(const struct metadata_response *metadata,
                       const struct rebalance_partition *p)
{
    for (int32_t i = 0; i < metadata->topics.count; i++) {
        const struct metadata_response_metadata_response_topic *topic = &metadata->topics.items[i];
        for (int32_t j = 0; j < topic->partitions.count && view_equal(topic->name, p->topic); j++) {
            const struct metadata_response_metadata_response_partition *now =
                &topic->partitions.items[j];
            if (now->partition_index == p->index)
                return now->replica_nodes.count == p->target_count &&
                       memcmp(now->replica_nodes.items, p->target,
                              (size_t)p->target_count * sizeof(int32_t)) == 0;
        }
    }
    return true; /* The topic has been deleted. */
}

/* A reassignment also ends if somebody cancels it. The broker's metadata may lag for a moment. */
static bool verify_batch(struct talk *talk, struct batch batch)
{
    const struct rebalance_partition *p = batch.first;
    for (int waited_ms = 0; waited_ms < talk->timeout_ms && reconnect(talk); waited_ms += POLL_MS) {
        while (p < batch.end && has_target(talk->metadata, p))
            p++;
        if (p == batch.end) return true;
        usleep(POLL_MS * 1000);
    }
    (void)cli_fail(
        talk->cli, CLI_FAILED,
        "%.*s-%d does not have the planned replicas; its reassignment may have been cancelled",
        (int)p->topic.size, (const char *)p->topic.data, p->index);
    return false;
}

static bool move_batch(struct talk *talk, const struct rebalance_plan *plan, struct batch batch)
{
    for (const struct rebalance_partition *p = batch.first; p < batch.end; p++)
        if (interrupted || !reassign(talk, p, false)) return false;
    if (!wait_for_batch(talk, (int32_t)(batch.end - plan->partitions), plan->partition_count) ||
        !verify_batch(talk, batch))
        return false;
    for (const struct rebalance_partition *p = batch.first; p < batch.end; p++)
        if (!elect_preferred_leader(talk, p)) return false;
    return true;
}

static bool run_batch(struct talk *talk,
                      const struct rebalance_plan *plan,
                      struct batch batch,
                      long long bytes)
{
    bool moved =
        (bytes == 0 || throttle_batch(talk, batch, bytes)) && move_batch(talk, plan, batch);
    bool clean = moved || reconnect(talk);
    for (const struct rebalance_partition *p = batch.first; !moved && clean && p < batch.end; p++)
        clean = reassign(talk, p, true);
    clean = clean && (bytes == 0 || throttle_batch(talk, batch, 0));
    if (!clean)
        cli_warn(
            talk->cli,
            "reassignments or throttles may remain; `dohle cluster rebalance --cancel` removes them");
    else if (!moved)
        (void)cli_fail(talk->cli, CLI_FAILED,
                       "unfinished moves were cancelled; run the command again to continue");
    return moved && clean;
}

bool rebalance_run(struct cli *cli, const struct rebalance_plan *plan, long long throttle_bytes)
{
    struct talk talk;
    bool ok = talk_open(cli, &talk) == CLI_OK;
    (void)signal(SIGINT, interrupt);
    (void)signal(SIGTERM, interrupt);
    if (signal(SIGHUP, interrupt) == SIG_IGN) (void)signal(SIGHUP, SIG_IGN); /* Under nohup. */
    for (int32_t done = 0; ok && done < plan->partition_count; done += BATCH_PARTITIONS) {
        struct batch batch = {plan->partitions + done,
                              plan->partitions +
                                  MIN(done + BATCH_PARTITIONS, plan->partition_count)};
        ok = run_batch(&talk, plan, batch, throttle_bytes);
    }
    talk_close(&talk);
    return ok;
}
