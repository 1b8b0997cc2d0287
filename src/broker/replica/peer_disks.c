/* peer_disks.c - see peer_disks.h. */
#include "broker/replica/peer_disks.h"

#include "broker/shard/rpc.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"

#define ASK_INTERVAL_MS 500
#define ANSWER_KEPT_MS  3000

struct peer {
    struct list link;
    struct node *node;
    int32_t id;
    struct rpc_call call;
    struct describe_log_dirs_request request;
    bool asking;
    int64_t asked_ms;
    int64_t previous_ms, answered_ms; /* Of the last response, and of the last one that counts. */
    enum peer_disk_state state;
    uint32_t report_count;
    struct disk_report reports[LOG_DIRS_MAX];
};

void peer_disks_init(struct peer_disks *peers)
{
    list_init(&peers->brokers);
}

void peer_disks_free(struct node *node, struct peer_disks *peers)
{
    for (struct list *link; (link = list_pop(&peers->brokers)) != NULL;) {
        struct peer *peer = container_of(link, struct peer, link);
        assert(!peer->asking);
        mem_put(node->mem, peer, sizeof(*peer));
    }
}

void peer_disks_forget(struct peer_disks *peers)
{
    list_foreach (link, &peers->brokers) {
        struct peer *peer = container_of(link, struct peer, link);
        peer->previous_ms = peer->answered_ms = INT64_MIN;
    }
}

static void read_reports(struct peer *peer, const struct describe_log_dirs_response *response)
{
    struct reader entries;
    struct disk_report report;
    if (!disk_report_find(response->tags, &entries)) return;
    while (peer->report_count < LOG_DIRS_MAX && disk_report_next(&entries, &report)) {
        report.path = VIEW_EMPTY;
        if (report.has_replicas) peer->reports[peer->report_count++] = report;
    }
}

static void answered(struct rpc_call *call, enum kafka_error error, const void *response)
{
    struct peer *peer = container_of(call, struct peer, call);
    peer->asking = false;
    /* A broker that has crashed stays in its ISRs until it is fenced, but it cannot take over. */
    if (error == KAFKA_NETWORK_EXCEPTION) {
        peer->previous_ms = peer->answered_ms = INT64_MIN;
        return;
    }
    /* The first request only starts the probes that tell whether an idle disk works. */
    bool first = peer->asked_ms - ANSWER_KEPT_MS > peer->previous_ms;
    peer->report_count = 0;
    if (error == KAFKA_NONE) read_reports(peer, response);
    peer->state = peer->report_count > 0 ? PEER_DISK_REPORTED : PEER_DISK_SILENT;
    peer->previous_ms = io_now_ms(peer->node->io);
    if (!first || peer->state == PEER_DISK_SILENT) peer->answered_ms = peer->previous_ms;
}

static void ask(struct peer *peer)
{
    static const struct rpc_type type = {
        .api_key = API_DESCRIBE_LOG_DIRS, .version_min = 2, .version_max = 4};
    wire_defaults(&wire_describe_log_dirs_request, &peer->request);
    peer->request.topics.count = 0;
    peer->request.tags = DISK_REPORT_REQUEST;
    peer->call = (struct rpc_call){.type = &type, .request = &peer->request, .done = answered};
    peer->asked_ms = io_now_ms(peer->node->io);
    peer->asking = rpc_send(peer->node, (struct rpc_target){peer->id, 0}, &peer->call);
}

/* NULL: no memory. */
static struct peer *peer_of(struct node *node, struct peer_disks *peers, int32_t broker)
{
    list_foreach (link, &peers->brokers)
        if (container_of(link, struct peer, link)->id == broker)
            return container_of(link, struct peer, link);
    struct peer *peer = mem_get(node->mem, sizeof(*peer));
    if (peer == NULL) return NULL;
    peer->node = node;
    peer->id = broker;
    peer->asked_ms = peer->previous_ms = peer->answered_ms = INT64_MIN;
    list_append(&peers->brokers, &peer->link);
    return peer;
}

static bool is_worse(const struct disk_report *a, const struct disk_report *b)
{
    return a->symptom != b->symptom ? a->symptom > b->symptom : a->latency_ms > b->latency_ms;
}

enum peer_disk_state peer_disks_get(struct node *node,
                                    struct peer_disks *peers,
                                    int32_t broker,
                                    struct uuid directory,
                                    struct disk_report *out)
{
    int64_t now_ms = io_now_ms(node->io);
    struct peer *peer = peer_of(node, peers, broker);
    if (peer == NULL) return PEER_DISK_UNKNOWN;
    if (!peer->asking && peer->asked_ms <= now_ms - ASK_INTERVAL_MS) ask(peer);
    if (peer->answered_ms <= now_ms - ANSWER_KEPT_MS) return PEER_DISK_UNKNOWN;
    for (uint32_t i = 0; i < peer->report_count; i++) {
        bool same = uuid_equal(peer->reports[i].id, directory);
        if (same || i == 0 || is_worse(&peer->reports[i], out)) *out = peer->reports[i];
        if (same) break;
    }
    return peer->state;
}
