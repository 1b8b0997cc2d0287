/* meter_report.c - see meter_report.h. */
#include "broker/activity/meter_report.h"

#include "broker/activity/meter.h"
#include "broker/security/auth.h"
#include "broker/shard/spread.h"
#include "core/join.h"
#include "core/tagged_field.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "log/sweep.h"

/* One shard's part. Its response has the bare rows in `tags`. */
struct report {
    struct request *request;
    uint64_t meter_id;
    struct log_sweep sweep;
    struct out rows;
};

static void put_row(struct report *report, const struct activity_row *row)
{
    uint8_t bytes[ACTIVITY_ROW_BYTES_MAX];
    out_view(&report->rows, activity_row_write(row, bytes));
    slice_spend(report->request->shard, 1);
}

/* NULL: none is requested, the principal may not describe it, or it cannot be watched. */
static const struct meter_topic *watch_topic(struct request *request, struct node *node)
{
    const struct describe_cluster_request *in = request->message;
    struct reader field;
    if (!reader_find_tag(in->tags, ACTIVITY_TAG, &field) || reader_left(&field) == 0 ||
        reader_left(&field) > TOPIC_NAME_MAX)
        return NULL;
    const struct image_topic *topic =
        image_topic(node->image, view_of(field.at, (uint32_t)reader_left(&field)));
    if (topic == NULL || !auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, topic->name)) return NULL;
    return meter_watch_topic(node, topic->id);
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
    struct activity_row total = {.kind = ACTIVITY_TOTAL, .counts = meter->total};
    total.counts.values[ACTIVITY_CPU_US] = (uint64_t)io_cpu_ns(node->io) / 1000;
    if (sees_all) put_row(report, &total);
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
    if (response != NULL) response->tags = arena_copy(&request->arena, out_so_far(&report->rows));
    bool made = response != NULL && !report->rows.failed;
    out_free(&report->rows);
    broker_answer(request, response, made);
}

static void report_shard(struct request *request)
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
static void *join_reports(struct spread *spread)
{
    struct request *request = spread_request(spread);
    struct view parts[NET_SHARDS_MAX];
    uint32_t count = request->shard->count;
    for (uint32_t i = 0; i < count; i++)
        parts[i] = ((const struct describe_cluster_response *)spread_response(spread, i))->tags;
    struct view rows = join_parts(&request->arena, parts, count);
    struct describe_cluster_response *response = request_response(request);
    if (rows.null || response == NULL) return NULL;
    response->tags = tagged_field_encode(&request->arena, ACTIVITY_TAG, rows);
    return response->tags.null ? NULL : response;
}

bool meter_report_handle(struct request *request)
{
    static const struct spread_rule rule = {.by = ROUTE_ALL, .join = join_reports};
    const struct describe_cluster_request *in = request->message;
    struct reader unused;
    if (request->listener->kind != WIRE_BROKER || !reader_find_tag(in->tags, ACTIVITY_TAG, &unused))
        return false;
    if (request->subrequest != NULL)
        report_shard(request);
    else
        spread_all(request, &rule);
    return true;
}
