/* meter_report.c - responds to a DescribeCluster request for the report of core/activity.
 *
 * A principal gets the partitions of the topics that it may describe, and its own clients. With
 * Describe on the cluster it also gets the other clients and the totals. */
#include "broker/activity/meter.h"
#include "broker/private_operation.h"
#include "broker/security/auth.h"
#include "broker/shard/spread.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "log/sweep.h"

/* One shard's part. */
struct report {
    struct request *request;
    uint64_t meter_id;
    struct log_sweep sweep;
    struct out rows;
};

static void put_row(struct report *report, const struct activity_row *row)
{
    uint8_t bytes[ACTIVITY_ROW_BYTES_MAX];
    struct activity_row present = *row;
    present.counts = activity_counts_at(row->counts, io_now_ms(report->request->shard->io));
    out_view(&report->rows, activity_row_write(&present, bytes));
    slice_spend(report->request->shard, 1);
}

/* NULL: none is requested, the principal may not describe it, or it cannot be watched. */
static const struct meter_topic *watch_topic(struct request *request, struct node *node)
{
    const struct describe_cluster_request *in = request->message;
    struct view name;
    if (!activity_request_read(in->tags, &name) || name.size == 0 || name.size > TOPIC_NAME_MAX)
        return NULL;
    const struct image_topic *topic = image_topic(node->image, name);
    if (topic == NULL || !auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, topic->name)) return NULL;
    return meter_watch_topic(node, topic->id);
}

/* Without the delays that are still to come, as in the rows of the clients. */
static struct activity_counts total_of(struct node *node)
{
    const struct meter *meter = node->meter;
    struct activity_counts total = meter->total;
    int64_t now_ms = io_now_ms(node->io);
    for (uint32_t i = 0; i < ACTIVITY_CLIENTS; i++)
        total.values[ACTIVITY_THROTTLE_MS] -=
            (uint64_t)MAX(meter->clients.entries[i].counts.throttle_end_ms - now_ms, 0);
    total.values[ACTIVITY_CPU_US] = (uint64_t)io_cpu_ns(node->io) / 1000;
    return total;
}

static void put_shard_and_clients(struct report *report, struct node *node)
{
    const struct meter *meter = node->meter;
    const struct meter_topic *topic = watch_topic(report->request, node);
    struct activity_identity reader = meter_identity(report->request);
    uint64_t own_hash = activity_clients_principal_hash(&meter->clients, &reader);
    bool sees_all = auth_probe(report->request, AUTH_DESCRIBE, AUTH_CLUSTER, AUTH_CLUSTER_NAME);
    put_row(report, &(struct activity_row){
                        .kind = ACTIVITY_SHARD,
                        .serial = meter->next_serial,
                        .number = (uint64_t)(io_now_ms(node->io) - meter->start_ms),
                        .texts = {view_of(&meter->id, sizeof(meter->id))},
                    });
    if (sees_all)
        put_row(report, &(struct activity_row){.kind = ACTIVITY_TOTAL, .counts = total_of(node)});
    if (topic != NULL)
        put_row(report, &(struct activity_row){.kind = ACTIVITY_TOPIC, .serial = topic->serial});
    for (uint32_t i = 0; i < ACTIVITY_CLIENTS; i++) {
        const struct activity_client *client = &meter->clients.entries[i];
        if (client->serial == 0 || (!sees_all && client->principal_hash != own_hash)) continue;
        struct activity_row row = activity_client_row(client);
        put_row(report, &row);
        if (topic == NULL || topic->clients[i].serial < client->serial) continue;
        row.kind = ACTIVITY_TOPIC_CLIENT;
        row.serial = topic->clients[i].serial;
        row.counts = topic->clients[i].counts;
        put_row(report, &row);
    }
}

static void put_partition(void *context, struct map_node *entry)
{
    struct report *report = context;
    struct node *node = node_of(report->request->shard);
    struct meter_partition *partition = container_of(entry, struct meter_partition, node);
    const struct image_topic *topic = image_topic_by_id(node->image, partition->key.topic_id);
    if (topic == NULL)
        meter_remove_partition(node, partition);
    else if (topic->name.size <= ACTIVITY_TEXT_BYTES_MAX &&
             auth_probe(report->request, AUTH_DESCRIBE, AUTH_TOPIC, topic->name))
        put_row(report, &(struct activity_row){.kind = ACTIVITY_PARTITION,
                                               .serial = partition->serial,
                                               .number = (uint64_t)partition->key.partition,
                                               .counts = partition->counts,
                                               .texts = {topic->name}});
}

static void report_gone(struct request *request)
{
    out_free(&((struct report *)request->parked)->rows);
    request_finish(request);
}

static void report_some(struct request *request)
{
    struct report *report = request->parked;
    const struct meter *meter = node_of(request->shard)->meter;
    if (meter != NULL && meter->id == report->meter_id &&
        log_sweep_step(&report->sweep, &meter->partitions, put_partition, report)) {
        request_yield(request, report_some);
        return;
    }
    struct describe_cluster_response *response = request_response(request);
    if (response != NULL)
        response->tags = activity_entries_encode(&request->arena, out_so_far(&report->rows));
    bool made = response != NULL && !response->tags.null && !report->rows.failed;
    out_free(&report->rows);
    broker_answer(request, response, made);
}

void handle_activity(struct shard *shard, struct request *request)
{
    struct node *node = node_of(request->shard);
    struct report *report = broker_array(request, 1, sizeof(*report));
    if (report == NULL || !meter_watch(node)) {
        request_close(request, "not enough memory to count requests");
        return;
    }
    *report = (struct report){request, node->meter->id, LOG_SWEEP_START, {.mem = node->mem}};
    request->parked = report;
    request->gone = report_gone;
    put_shard_and_clients(report, node);
    report_some(request);
}

/* Any thread. */
void *meter_report_join(struct spread *spread)
{
    return spread_join_entries(spread, activity_entries_read, activity_entries_encode);
}
