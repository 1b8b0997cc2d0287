/* web_local.c - what no Kafka API reports: this node's traffic counters and heartbeat history.
 *
 * Each call first has a broker confirm, on the user's connection, the Describe permission. */
#include "broker/group/group_coordinator.h"
#include "broker/group/group_events.h"
#include "broker/monitoring/explain.h"
#include "broker/security/auth.h"
#include "console/web/web_call.h"
#include "core/group/group_story.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/find_coordinator_request.h"
#include "gen/find_coordinator_response.h"
#include "sys/clock.h"

#define LANES_MAX 200u /* Members or brokers in one timeline. Bounds the work on a shard. */

struct reading {
    struct web_call *call;
    struct json_object *ids;
    size_t id_count;
    bool found;
    uint64_t received_bytes, sent_bytes;
};

static bool may_describe_cluster(struct web_call *call)
{
    struct describe_cluster_request request;
    wire_defaults(&wire_describe_cluster_request, &request);
    request.include_cluster_authorized_operations = true;
    const struct describe_cluster_response *response =
        web_exchange(call, &wire_describe_cluster_request, 0, &request);
    if (response == NULL) return false;
    return (response->error_code == KAFKA_NONE &&
            (response->cluster_authorized_operations & (1 << AUTH_DESCRIBE)) != 0) ||
           console_fail(call->http, 403, "Not authorized: this needs Describe on the cluster.");
}

static bool may_describe_group(struct web_call *call)
{
    struct find_coordinator_request request;
    wire_defaults(&wire_find_coordinator_request, &request);
    request.key = web_text(call->input, "group");
    if (request.key.null || request.key.size > INT16_MAX)
        return console_fail(call->http, 400, "invalid group id");
    const struct find_coordinator_response *response =
        web_exchange(call, &wire_find_coordinator_request, 3, &request);
    if (response == NULL) return false;
    if (response->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED)
        return console_fail(call->http, 403, "Not authorized: this needs Describe on the group.");
    return response->error_code == KAFKA_NONE ||
           console_fail(call->http, 503, "the group coordinator is not available");
}

/* Visits the shards until one sets `found`. */
static bool read_shards(struct reading *reading, void (*fill)(struct shard *, void *))
{
    struct web_call *call = reading->call;
    reading->ids = json_object_object_get(call->input, "ids");
    if (json_object_is_type(reading->ids, json_type_array))
        reading->id_count = MIN(json_object_array_length(reading->ids), LANES_MAX);
    out_format(call->out, "{\"now\":%lld", (long long)(clock_us(CLOCK_REALTIME) / 1000));
    for (uint32_t i = 0; i < call->route.shard_count && !reading->found; i++)
        if (!console_on_shard(call->http, i, fill, reading))
            return console_fail(call->http, 503, "shard %u is not responding", i);
    return true;
}

static void fill_traffic(struct shard *shard, void *argument)
{
    struct reading *reading = argument;
    const struct metrics *metrics = shard_metrics(shard);
    reading->received_bytes += metrics->values[METRIC_RECEIVED_BYTES];
    reading->sent_bytes += metrics->values[METRIC_SENT_BYTES];
}

bool web_traffic(struct web_call *call)
{
    struct reading reading = {.call = call};
    if (!may_describe_cluster(call) || !read_shards(&reading, fill_traffic)) return false;
    out_format(call->out, ",\"received\":%llu,\"sent\":%llu}",
               (unsigned long long)reading.received_bytes, (unsigned long long)reading.sent_bytes);
    return true;
}

static struct view id_at(const struct reading *reading, size_t index)
{
    struct json_object *id = json_object_array_get_idx(reading->ids, index);
    if (!json_object_is_type(id, json_type_string)) return VIEW("");
    return view_of(json_object_get_string(id), (uint32_t)json_object_get_string_len(id));
}

static void put_event(struct out *out, const struct group_event *event)
{
    bool removal = event->kind >= GROUP_EVENT_SILENT && event->kind <= GROUP_EVENT_REPLACED;
    out_format(out, "{\"time\":%lld,\"contact\":%lld,\"removal\":%s", (long long)event->wall_ms,
               (long long)event->contact_wall_ms, removal ? "true" : "false");
    explain_json_text(out, "member", view_of(event->member, event->member_size));
    out_text(out, ",\"what\":\"");
    group_events_describe(out, event); /* Contains no client's text. */
    out_text(out, "\"}");
}

static void fill_group(struct shard *shard, void *argument)
{
    struct reading *reading = argument;
    struct node *node = node_of(shard);
    struct out *out = reading->call->out;
    struct view id = web_text(reading->call->input, "group");
    struct group_now now = {io_now_ms(node->io), io_wall_ms(node->io)};
    struct coordinator_part *part;
    struct group_explained of;
    if (node->options.controller_only || group_coordinator_find(node, id, &part) != KAFKA_NONE)
        return;
    const struct groups *groups = group_coordinator_groups(part);
    reading->found = true;
    group_explain(groups, id, VIEW(""), now, &of);
    out_text(out, ",\"events\":[");
    for (uint32_t i = 0; of.known && i < of.event_count; i++) {
        if (i > 0) out_char(out, ',');
        put_event(out, group_event_at(groups, id, i));
    }
    out_text(out, "],\"contacts\":[");
    for (size_t i = 0; i < reading->id_count; i++) {
        group_explain(groups, id, id_at(reading, i), now, &of);
        out_format(out, "%s%lld", i > 0 ? "," : "",
                   of.known && of.standing == GROUP_MEMBER ? (long long)of.contact_wall_ms : -1);
    }
    out_char(out, ']');
}

bool web_group_timeline(struct web_call *call)
{
    if (!may_describe_group(call) || !read_shards(&(struct reading){.call = call}, fill_group))
        return false;
    out_char(call->out, '}');
    return true;
}

static void fill_brokers(struct shard *shard, void *argument)
{
    struct reading *reading = argument;
    struct out *out = reading->call->out, one;
    const char *separator = "";
    reading->found = true; /* The controller runs on the first shard. */
    out_init(&one, out->mem);
    out_text(out, ",\"brokers\":[");
    for (size_t i = 0; i < reading->id_count; i++) {
        out_reset(&one);
        if (explain_broker_json(shard, id_at(reading, i), &one) != 200 || one.failed) continue;
        out_text(out, separator);
        out_view(out, out_so_far(&one));
        separator = ",";
    }
    out_text(out, "]}");
    out_free(&one);
}

bool web_broker_timeline(struct web_call *call)
{
    return may_describe_cluster(call) && read_shards(&(struct reading){.call = call}, fill_brokers);
}
