/* cluster_health_brokers.c - what only a broker itself can tell: whether it responds, how its disks
 * are, and whether the partitions that it leads commit what they have accepted. */
#include "admin/tasks/cluster_health.h"
#include "admin/tasks/replica_survey.h"

#include <stdio.h>

#include "core/disk/disk_report.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/metadata_response.h"
#include "gen/tags/log_growth.h"

#define LATEST_OFFSET  (-1)
#define CONSUMER_ID    (-1)
#define FENCED_WAIT_MS 500  /* A fenced broker is a problem already, and probably down. */
#define STALLED_MS     2000 /* A sync that takes this long holds up acks=all noticeably. */
#define NO_SPACE_BYTES 65536

struct led_partition {
    int64_t log_end; /* At the first sample. */
    int16_t error;
    bool committed; /* The high watermark has reached `log_end`. */
};

struct health_broker {
    int32_t id;
    bool fenced;
    struct talk_call call; /* The last. After a failure, the broker gets no other. */
    bool asked;            /* The result of `call` has not been taken yet. */
    const struct describe_log_dirs_response *directories;
    struct list_offsets_request request;
    struct led_partition **led; /* By the positions of topic and partition in `request`. */
    int32_t uncommitted;
};

static bool responds(const struct health_broker *broker)
{
    return broker->call.state == TALK_RESPONDED;
}

/* Each step starts its requests to all brokers before it waits, so that frozen brokers time out
 * together. take_response() must follow. */
static void start_request(struct health *health,
                          struct health_broker *broker,
                          struct talk_question question)
{
    if (!responds(broker)) return;
    broker->call =
        (struct talk_call){.to = TALK_BROKER(broker->id), .question = question, .attempts_max = 2};
    broker->asked = true;
    talk_start(health->talk, &broker->call);
}

/* NULL: the broker was not asked, or has failed now, which is reported. */
static const void *take_response(struct health *health, struct health_broker *broker)
{
    struct talk_call *call = &broker->call;
    if (!broker->asked) return NULL;
    broker->asked = false;
    if (talk_finish(health->talk, call) != NULL) return call->response;
    const char *reason = call->failure == DIAL_SILENT ? "it timed out"
                         : call->failure == DIAL_CLOSED
                             ? "it closed the connection without a response"
                             : call->problem;
    cluster_health_problem(health, HEALTH_NODE, "broker %d does not respond to %s: %s", broker->id,
                           wire_api(call->question.request->api_key)->name, reason);
    cluster_health_name(health, PROBLEM_BROKER_DOWN);
    return NULL;
}

void cluster_health_brokers_ask(struct health *health,
                                struct talk_question question,
                                health_visitor *visit)
{
    for (int32_t i = 0; i < health->broker_count; i++)
        if (!health->brokers[i].fenced) start_request(health, &health->brokers[i], question);
    for (int32_t i = 0; i < health->broker_count; i++) {
        const void *response = take_response(health, &health->brokers[i]);
        if (response != NULL) visit(health, health->brokers[i].id, response);
    }
}

/* NULL: it is not registered. */
static const struct health_broker *find_broker(const struct health *health, int32_t id)
{
    for (int32_t i = 0; i < health->broker_count; i++)
        if (health->brokers[i].id == id) return &health->brokers[i];
    return NULL;
}

/* ---- disks ----------------------------------------------------------------------------------- */

typedef bool broker_filter(const struct health_broker *broker);

static void start_log_dirs(struct health *health,
                           const struct describe_log_dirs_request *request,
                           broker_filter *wanted)
{
    struct talk_question question = {&wire_describe_log_dirs_request, request, 4, NULL};
    for (int32_t i = 0; i < health->broker_count; i++)
        if (wanted(&health->brokers[i])) start_request(health, &health->brokers[i], question);
}

/* The request also makes a broker sync its idle directories, for the next report. */
static void sample_disks(struct health *health, broker_filter *wanted)
{
    struct describe_log_dirs_request request = {.tags = DISK_REPORT_REQUEST};
    start_log_dirs(health, &request, wanted);
    for (int32_t i = 0; i < health->broker_count; i++) {
        const void *response = take_response(health, &health->brokers[i]);
        if (response != NULL) health->brokers[i].directories = response;
    }
}

static bool find_reports(const struct health_broker *broker, struct reader *entries)
{
    return broker->directories != NULL && disk_report_find(broker->directories->tags, entries);
}

static bool has_reports(const struct health_broker *broker)
{
    struct reader unused;
    return find_reports(broker, &unused);
}

static void count_set_aside(void *context, const struct survey_set_aside *entry)
{
    struct health *health = context;
    health->set_aside_count++;
    health->set_aside_bytes += entry->size_bytes;
}

/* As of the broker's last listing, so that this reads no disk. */
static void sample_set_aside(struct health *health)
{
    uint8_t tags[REPAIR_LIST_REQUEST_TAGS_BYTES];
    struct describe_log_dirs_request request = {.tags = repair_list_request_write(false, tags)};
    start_log_dirs(health, &request, has_reports);
    for (int32_t i = 0; i < health->broker_count; i++) {
        const void *response = take_response(health, &health->brokers[i]);
        if (response != NULL) survey_each_set_aside(response, count_set_aside, health);
    }
}

static void sample_problems(struct health *health)
{
    struct describe_log_dirs_request request = {.tags = PROBLEM_LIST_REQUEST};
    start_log_dirs(health, &request, has_reports);
    for (int32_t i = 0; i < health->broker_count; i++) {
        struct health_broker *broker = &health->brokers[i];
        /* A response without the reports of the disks shows why there are no others either. */
        const struct describe_log_dirs_response *response =
            has_reports(broker) ? take_response(health, broker) : broker->directories;
        if (response == NULL)
            coverage_add_down_broker(&health->coverage, broker->id);
        else if (!cluster_problems_add_response(health->talk, &health->reported, broker->id,
                                                response))
            cluster_health_problem(health, HEALTH_NODE,
                                   "the problems of broker %d were not checked", broker->id);
    }
}

static void sample_growth(struct health *health)
{
    struct describe_log_dirs_request request = {.tags = LOG_GROWTH_REQUEST};
    start_log_dirs(health, &request, has_reports);
    for (int32_t i = 0; i < health->broker_count; i++) {
        const void *response = take_response(health, &health->brokers[i]);
        if (response != NULL)
            disk_forecast_add(health->talk, &health->filling_disks, health->brokers[i].id,
                              response);
    }
}

static bool is_offline(const struct health_broker *broker, struct view path)
{
    for (int32_t i = 0; i < broker->directories->results.count; i++)
        if (view_equal(broker->directories->results.items[i].log_dir, path))
            return broker->directories->results.items[i].error_code != KAFKA_NONE;
    return false;
}

static bool disks_in_doubt(const struct health_broker *broker)
{
    struct reader entries;
    struct disk_report disk;
    bool found = responds(broker) && find_reports(broker, &entries);
    while (found && disk_report_next(&entries, &disk))
        if (disk.has_replicas && disk.condition == DISK_HEALTHY &&
            (disk.probing || disk.latency_ms == DISK_LATENCY_UNKNOWN) &&
            !is_offline(broker, disk.path))
            return true;
    return false;
}

static void report_disk(struct health *health, int32_t id, const struct disk_report *disk)
{
    char state[100];
    if (disk->symptom == DISK_HUNG || disk->symptom == DISK_SLOW)
        (void)snprintf(state, sizeof(state), "is %s: a sync takes %s%d ms",
                       disk_condition_name(disk->symptom),
                       disk->symptom == DISK_HUNG ? "more than " : "", MAX(disk->latency_ms, 0));
    else if (disk->symptom != DISK_HEALTHY)
        (void)snprintf(state, sizeof(state), "is %s", disk_condition_name(disk->symptom));
    else if (disk->condition != DISK_HEALTHY)
        (void)snprintf(state, sizeof(state), "was %s and is recovering",
                       disk_condition_name(disk->condition));
    else if (disk->latency_ms >= STALLED_MS)
        (void)snprintf(state, sizeof(state), "is hung or slow: a sync takes at least %d ms",
                       disk->latency_ms);
    else
        return;
    enum disk_condition worst = disk->symptom != DISK_HEALTHY ? disk->symptom : disk->condition;
    cluster_health_name(health, worst == DISK_FULL   ? PROBLEM_DISK_FULL
                                : worst == DISK_HUNG ? PROBLEM_DISK_HUNG
                                                     : PROBLEM_DISK_SLOW);
    cluster_health_problem(health, HEALTH_NODE, "node %d: the %s directory \"%.*s\" %s", id,
                           disk->has_replicas ? "log" : "metadata", (int)disk->path.size,
                           (const char *)disk->path.data, state);
}

static bool is_reported_full(const struct health_broker *broker, struct view path)
{
    struct reader entries;
    struct disk_report disk;
    bool found = find_reports(broker, &entries);
    while (found && disk_report_next(&entries, &disk))
        if (view_equal(disk.path, path)) return disk.symptom == DISK_FULL;
    return false;
}

/* A disk is out of space before a write has noticed. */
static bool has_no_space(const disk_directory *directory)
{
    return directory->total_bytes > 0 && directory->usable_bytes < NO_SPACE_BYTES;
}

/* What Apache Kafka reports too. */
static void report_directories(struct health *health, const struct health_broker *broker)
{
    for (int32_t i = 0; i < broker->directories->results.count; i++) {
        const struct describe_log_dirs_response_describe_log_dirs_result *directory =
            &broker->directories->results.items[i];
        bool full = has_no_space(directory) && !is_reported_full(broker, directory->log_dir);
        if (directory->error_code == KAFKA_NONE && !full) continue;
        cluster_health_name(health, directory->error_code != KAFKA_NONE
                                        ? PROBLEM_LOG_DIRECTORY_OFFLINE
                                        : PROBLEM_DISK_FULL);
        cluster_health_problem(health, HEALTH_NODE, "node %d: the log directory \"%.*s\" is %s",
                               broker->id, (int)directory->log_dir.size,
                               (const char *)directory->log_dir.data,
                               directory->error_code != KAFKA_NONE ? "offline" : "full");
    }
}

void cluster_health_brokers_report_disks(struct health *health)
{
    for (int32_t i = 0; i < health->broker_count; i++) {
        const struct health_broker *broker = &health->brokers[i];
        struct reader entries;
        struct disk_report disk;
        bool found = find_reports(broker, &entries);
        while (found && disk_report_next(&entries, &disk))
            report_disk(health, broker->id, &disk);
        if (broker->directories != NULL) report_directories(health, broker);
    }
}

bool cluster_health_brokers_know_disks(const struct health *health, int32_t node_id)
{
    const struct health_broker *broker = find_broker(health, node_id);
    return broker != NULL && has_reports(broker);
}

bool cluster_health_brokers_lists_logs(const struct health *health, int32_t id)
{
    const struct health_broker *broker = find_broker(health, id);
    return broker != NULL && responds(broker) && broker->directories != NULL &&
           broker->directories->error_code == KAFKA_NONE && broker->directories->results.count > 0;
}

bool cluster_health_brokers_cannot_write(const struct health *health, int32_t id)
{
    const struct health_broker *broker = find_broker(health, id);
    struct reader entries;
    struct disk_report disk;
    if (broker == NULL || broker->directories == NULL) return false;
    for (int32_t i = 0; i < broker->directories->results.count; i++)
        if (has_no_space(&broker->directories->results.items[i])) return true;
    bool found = find_reports(broker, &entries);
    while (found && disk_report_next(&entries, &disk))
        if (disk.has_replicas && (disk.symptom >= DISK_FULL || disk.latency_ms >= STALLED_MS))
            return true;
    return false;
}

/* ---- the partitions that it leads ------------------------------------------------------------ */

/* False: no memory. */
static bool add_topic(struct talk *talk,
                      struct health_broker *broker,
                      const struct metadata_response_metadata_response_topic *topic)
{
    size_t count = 0;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        count += topic->partitions.items[i].leader_id == broker->id;
    if (count == 0) return true;
    int32_t at = broker->request.topics.count++;
    struct list_offsets_request_list_offsets_topic *to = &broker->request.topics.items[at];
    to->name = topic->name;
    to->partitions.items = talk_get(talk, count * sizeof(*to->partitions.items));
    broker->led[at] = talk_get(talk, count * sizeof(struct led_partition));
    if (to->partitions.items == NULL || broker->led[at] == NULL) return false;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        if (topic->partitions.items[i].leader_id != broker->id) continue;
        struct list_offsets_request_list_offsets_partition *partition =
            &to->partitions.items[to->partitions.count++];
        wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, partition);
        partition->partition_index = topic->partitions.items[i].partition_index;
        partition->timestamp = LATEST_OFFSET;
    }
    broker->uncommitted += (int32_t)count;
    return true;
}

static bool list_partitions(struct talk *talk, struct health_broker *broker)
{
    size_t count = (size_t)MAX(talk->metadata->topics.count, 0);
    wire_defaults(&wire_list_offsets_request, &broker->request);
    broker->request.topics.items = talk_get(talk, count * sizeof(*broker->request.topics.items));
    broker->led = (struct led_partition **)talk_get(talk, count * sizeof(struct led_partition *));
    bool listed = broker->request.topics.items != NULL && broker->led != NULL;
    for (size_t i = 0; listed && i < count; i++)
        listed = add_topic(talk, broker, &talk->metadata->topics.items[i]);
    if (!listed) broker->request.topics.count = broker->uncommitted = 0;
    return listed;
}

/* A response is usually in the order of the request, so the search starts at the same position. */
static int32_t find_topic(const struct health_broker *broker, struct view name, int32_t hint)
{
    int32_t count = broker->request.topics.count;
    for (int32_t i = 0; i < count; i++)
        if (view_equal(broker->request.topics.items[(hint + i) % count].name, name))
            return (hint + i) % count;
    return -1;
}

static int32_t find_partition(const struct list_offsets_request_list_offsets_topic *topic,
                              int32_t index,
                              int32_t hint)
{
    int32_t count = topic->partitions.count;
    for (int32_t i = 0; i < count; i++)
        if (topic->partitions.items[(hint + i) % count].partition_index == index)
            return (hint + i) % count;
    return -1;
}

static void take_offset(struct health_broker *broker,
                        struct led_partition *led,
                        const struct list_offsets_response_list_offsets_partition_response *in)
{
    if (led->committed || led->error != KAFKA_NONE) return;
    /* A new leader has not committed its log yet. */
    if (in->error_code == KAFKA_OFFSET_NOT_AVAILABLE) return;
    bool as_broker = broker->request.replica_id != CONSUMER_ID;
    if (as_broker && in->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) return;
    led->error = in->error_code;
    if (as_broker)
        led->log_end = in->offset;
    else
        led->committed = led->error == KAFKA_NONE && in->offset >= led->log_end;
    broker->uncommitted -= led->committed || led->error != KAFKA_NONE;
}

/* A consumer is told the high watermark, and a broker the log end offset. A user without
 * ClusterAction gets only the former, so that only errors show. */
static void start_offsets(struct health *health, struct health_broker *broker, int32_t replica_id)
{
    struct talk_question question = {&wire_list_offsets_request, &broker->request, 7, NULL};
    broker->request.replica_id = replica_id;
    if (broker->uncommitted > 0) start_request(health, broker, question);
}

static void take_offsets(struct health *health, struct health_broker *broker)
{
    const struct list_offsets_response *response = take_response(health, broker);
    for (int32_t t = 0; response != NULL && t < response->topics.count; t++) {
        const struct list_offsets_response_list_offsets_topic_response *topic =
            &response->topics.items[t];
        int32_t at = find_topic(broker, topic->name, t);
        for (int32_t p = 0; at >= 0 && p < topic->partitions.count; p++) {
            int32_t i = find_partition(&broker->request.topics.items[at],
                                       topic->partitions.items[p].partition_index, p);
            if (i >= 0) take_offset(broker, &broker->led[at][i], &topic->partitions.items[p]);
        }
    }
}

static void report_topic(struct health *health,
                         const struct health_broker *broker,
                         int32_t at,
                         int64_t observed_ms)
{
    const struct list_offsets_request_list_offsets_topic *topic = &broker->request.topics.items[at];
    int size = (int)topic->name.size;
    const char *name = (const char *)topic->name.data;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct led_partition *led = &broker->led[at][i];
        int32_t index = topic->partitions.items[i].partition_index;
        health->leader_moved |= led->error == KAFKA_NOT_LEADER_OR_FOLLOWER;
        health->stalled += led->error == KAFKA_NONE && !led->committed && responds(broker);
        health->unavailable += led->error != KAFKA_NONE;
        if (led->error != KAFKA_NONE || (!led->committed && responds(broker)))
            cluster_health_doubt(health, topic->name, index,
                                 led->error == KAFKA_KAFKA_STORAGE_ERROR ? broker->id : -1);
        if (led->error != KAFKA_NONE)
            cluster_health_problem(health, HEALTH_OFFLINE,
                                   "%.*s-%d is unavailable: its leader %d returns %s", size, name,
                                   index, broker->id, kafka_error_name(led->error));
        else if (!led->committed && responds(broker))
            cluster_health_problem(
                health, HEALTH_NO_WRITES,
                "%.*s-%d is stalled: leader %d has not committed its records for at least %lld ms, so acks=all writes wait",
                size, name, index, broker->id, (long long)observed_ms);
    }
}

void cluster_health_brokers_report_partitions(struct health *health, int64_t observed_ms)
{
    for (int32_t i = 0; i < health->broker_count; i++)
        for (int32_t at = 0; at < health->brokers[i].request.topics.count; at++)
            report_topic(health, &health->brokers[i], at, observed_ms);
}

/* ---- all brokers ----------------------------------------------------------------------------- */

static void connect_all(struct health *health, const struct describe_cluster_response *cluster)
{
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_describe_cluster_broker *listed =
            &cluster->brokers.items[i];
        if (health->only_broker >= 0 && health->only_broker != listed->broker_id) continue;
        struct health_broker *broker = &health->brokers[health->broker_count++];
        broker->id = listed->broker_id;
        broker->fenced = listed->is_fenced;
        broker->call.to = TALK_BROKER(broker->id);
        if (broker->fenced) broker->call.timeout_ms = FENCED_WAIT_MS;
        talk_learn_broker(health->talk, broker->id, listed->host, listed->port);
        talk_start(health->talk, &broker->call);
    }
}

static void await_connection(struct health *health, struct health_broker *broker)
{
    (void)talk_finish(health->talk, &broker->call);
    if (broker->fenced || !responds(broker)) cluster_health_name(health, PROBLEM_BROKER_DOWN);
    if (broker->fenced) {
        cluster_health_problem(health, HEALTH_NODE, "broker %d is fenced", broker->id);
    } else if (!responds(broker)) {
        talk_report(health->talk, TALK_ERROR, "%s", broker->call.problem);
        cluster_health_problem(health, HEALTH_NODE, "broker %d is not reachable", broker->id);
    }
}

void cluster_health_brokers_sample(struct health *health)
{
    struct talk *talk = health->talk;
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    int32_t count = cluster == NULL ? 0 : MAX(cluster->brokers.count, 0);
    health->brokers = talk_get(talk, (size_t)count * sizeof(*health->brokers));
    if (cluster == NULL || health->brokers == NULL) {
        cluster_health_problem(health, HEALTH_NODE, "the brokers could not be listed");
        return;
    }
    bool restricted = health->only_broker < 0 && coverage_may_be_restricted(talk);
    health->restricted = restricted;
    bool as_consumer = restricted && coverage_lacks_cluster_action(talk);
    if (as_consumer)
        coverage_add_gap(
            &health->coverage,
            "stalled partitions, because this user lacks the ClusterAction permission");
    connect_all(health, cluster);
    for (int32_t i = 0; i < health->broker_count; i++)
        await_connection(health, &health->brokers[i]);
    sample_disks(health, responds);
    if (health->only_broker >= 0) return;
    sample_set_aside(health);
    sample_growth(health);
    for (int32_t i = 0; i < health->broker_count; i++) {
        struct health_broker *broker = &health->brokers[i];
        if (!list_partitions(talk, broker))
            cluster_health_problem(health, HEALTH_NODE,
                                   "the partitions of broker %d were not checked", broker->id);
        start_offsets(health, broker, as_consumer ? CONSUMER_ID : broker->id);
    }
    for (int32_t i = 0; i < health->broker_count; i++)
        take_offsets(health, &health->brokers[i]);
    sample_problems(health); /* After the leaders have opened their logs. */
    for (int32_t i = 0; restricted && i < health->broker_count; i++)
        if (responds(&health->brokers[i]) && !health->brokers[i].fenced)
            coverage_find_hidden_topics(&health->coverage, talk, health->brokers[i].id);
}

bool cluster_health_brokers_poll(struct health *health)
{
    bool in_doubt = false;
    for (int32_t i = 0; i < health->broker_count; i++)
        start_offsets(health, &health->brokers[i], CONSUMER_ID);
    for (int32_t i = 0; i < health->broker_count; i++) {
        struct health_broker *broker = &health->brokers[i];
        take_offsets(health, broker);
        in_doubt |= responds(broker) && broker->uncommitted > 0;
    }
    /* A stalled partition may be waiting for the disk of any of its replicas. */
    sample_disks(health, in_doubt ? responds : disks_in_doubt);
    for (int32_t i = 0; i < health->broker_count; i++)
        in_doubt |= disks_in_doubt(&health->brokers[i]);
    return in_doubt;
}

bool cluster_health_brokers_is_gone(const struct health *health, int32_t id)
{
    const struct health_broker *broker = find_broker(health, id);
    return broker != NULL ? broker->fenced || !responds(broker) : health->broker_count > 0;
}

bool cluster_health_brokers_has(const struct health *health, int32_t id)
{
    return find_broker(health, id) != NULL;
}
