/* peer_disks.c - see peer_disks.h. */
#include "broker/replica/peer_disks.h"

#include "broker/shard/rpc.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"

#define ASK_INTERVAL_MS 500
#define ANSWER_KEPT_MS  3000
#define LATENCIES_KEPT  4U

struct peer_directory {
    struct disk_report report;
    int32_t latencies_ms[LATENCIES_KEPT]; /* Newest first. */
};

struct peer {
    struct list link;
    struct node *node;
    int32_t id;
    struct rpc_call call;
    struct describe_log_dirs_request request;
    bool asking;
    int64_t asked_ms, answered_ms;
    int64_t needed_since_ms, needed_ms; /* The first and the last of the recent lookups. */
    uint32_t answer_count;              /* In a row, since peer_disks_forget(). */
    uint32_t directory_count;           /* 0: it does not report them. */
    struct peer_directory directories[LOG_DIRS_MAX];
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
    list_foreach (link, &peers->brokers)
        container_of(link, struct peer, link)->answer_count = 0;
}

static bool has_recent_answer(const struct peer *peer)
{
    return peer->answered_ms > io_now_ms(peer->node->io) - ANSWER_KEPT_MS;
}

static void read_reports(struct peer *peer, const struct describe_log_dirs_response *response)
{
    struct reader entries;
    struct disk_report report;
    uint32_t known_count = has_recent_answer(peer) ? peer->directory_count : 0;
    peer->directory_count = 0;
    if (response == NULL || !disk_report_find(response->tags, &entries)) return;
    while (peer->directory_count < LOG_DIRS_MAX && disk_report_next(&entries, &report)) {
        if (!report.has_replicas) continue;
        struct peer_directory *directory = &peer->directories[peer->directory_count++];
        bool known =
            peer->directory_count <= known_count && uuid_equal(directory->report.id, report.id);
        for (uint32_t i = LATENCIES_KEPT - 1; i > 0; i--)
            directory->latencies_ms[i] =
                known ? directory->latencies_ms[i - 1] : DISK_LATENCY_UNKNOWN;
        directory->latencies_ms[0] = report.latency_ms;
        directory->report = report;
        directory->report.path = VIEW_EMPTY;
    }
}

static void answered(struct rpc_call *call, enum kafka_error error, const void *response)
{
    struct peer *peer = container_of(call, struct peer, call);
    peer->asking = false;
    /* A broker that has crashed may still be in its ISRs, but it cannot take over. */
    if (error == KAFKA_NETWORK_EXCEPTION || !has_recent_answer(peer)) peer->answer_count = 0;
    if (error == KAFKA_NETWORK_EXCEPTION) return;
    read_reports(peer, response);
    peer->answered_ms = io_now_ms(peer->node->io);
    peer->answer_count = MIN(peer->answer_count + 1, 2U);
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
    peer->asked_ms = peer->needed_ms = peer->answered_ms = INT64_MIN;
    list_append(&peers->brokers, &peer->link);
    return peer;
}

static bool is_worse(const struct disk_report *a, const struct disk_report *b)
{
    return a->symptom != b->symptom ? a->symptom > b->symptom : a->latency_ms > b->latency_ms;
}

static const struct peer_directory *find_directory(const struct peer *peer, struct uuid id)
{
    const struct peer_directory *worst = &peer->directories[0];
    for (uint32_t i = 0; i < peer->directory_count; i++) {
        const struct peer_directory *directory = &peer->directories[i];
        if (uuid_equal(directory->report.id, id)) return directory;
        if (is_worse(&directory->report, &worst->report)) worst = directory;
    }
    return worst;
}

static int32_t lowest_latency_ms(const struct peer_directory *directory)
{
    int32_t lowest_ms = DISK_LATENCY_UNKNOWN;
    for (uint32_t i = 0; i < LATENCIES_KEPT; i++) {
        int32_t latency_ms = directory->latencies_ms[i];
        if (latency_ms != DISK_LATENCY_UNKNOWN &&
            (lowest_ms == DISK_LATENCY_UNKNOWN || latency_ms < lowest_ms))
            lowest_ms = latency_ms;
    }
    return lowest_ms;
}

struct step_aside_peer peer_disks_get(struct node *node,
                                      struct peer_disks *peers,
                                      int32_t broker,
                                      struct uuid directory)
{
    int64_t now_ms = io_now_ms(node->io);
    struct peer *peer = peer_of(node, peers, broker);
    if (peer == NULL) return (struct step_aside_peer){.knowledge = PEER_DISK_UNREACHABLE};
    if (peer->needed_ms <= now_ms - ANSWER_KEPT_MS) peer->needed_since_ms = now_ms;
    peer->needed_ms = now_ms;
    if (!peer->asking && peer->asked_ms <= now_ms - ASK_INTERVAL_MS) ask(peer);
    if (!has_recent_answer(peer)) {
        bool pending = peer->needed_since_ms > now_ms - ANSWER_KEPT_MS;
        return (struct step_aside_peer){.knowledge =
                                            pending ? PEER_DISK_PENDING : PEER_DISK_UNREACHABLE};
    }
    if (peer->directory_count == 0)
        return (struct step_aside_peer){.knowledge = PEER_DISK_SILENT,
                                        .fresh = peer->answer_count > 0};
    const struct peer_directory *found = find_directory(peer, directory);
    return (struct step_aside_peer){
        .knowledge = PEER_DISK_REPORTED,
        /* The first request only starts the probes that tell whether an idle disk works. */
        .fresh = peer->answer_count > 1,
        .report = found->report,
        .lowest_latency_ms = lowest_latency_ms(found),
    };
}
