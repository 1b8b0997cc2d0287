/* lifecycle.c - see lifecycle.h. The structs of the calls live in one block for the node's life. */
#include "broker/node/lifecycle.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/controller/channel.h"
#include "broker/controller/controller.h"
#include "broker/fast_failover.h"
#include "broker/fault/fault_inject.h"
#include "broker/node/node_inside.h"
#include "broker/node/peer_probes.h"
#include "broker/raft/raft.h"
#include "broker/security/authorizer.h"
#include "broker/shard/shards.h"
#include "core/acl/acl_groups.h"
#include "core/controller/suspicion.h"
#include "core/metadata/feature.h"
#include "core/replication/log_comparison.h"
#include "gen/broker_heartbeat_request.h"
#include "gen/broker_heartbeat_response.h"
#include "gen/broker_registration_request.h"
#include "gen/broker_registration_response.h"
#include "gen/tags/failover_report.h"
#include "gen/tags/stored_metadata.h"
#include "net/listener.h"
#include "net/watchdog.h"

#define SHUTDOWN_MS 30000
/* The only voter moves its leaders itself, and waits only until the other brokers know of it. */
#define SOLE_VOTER_SHUTDOWN_MS 2500
#define CALL_TIMEOUT_MIN_MS    2000 /* Enough to connect, however short the heartbeat interval. */
#define WATCH_SHARDS_MS        500

_Static_assert(LOG_DIRS_MAX <= 32, "sets of log directories are 32-bit masks");

struct lifecycle {
    struct node *node;
    struct broker_lifecycle machine;
    struct peer_probes probes;
    struct controller_call call;
    struct arena arena;
    struct logs_watch logs_watch;
    struct broker_registration_request registration;
    struct broker_registration_response registered;
    struct broker_heartbeat_request heartbeat;
    struct broker_heartbeat_response response;
    struct broker_registration_request_listener listeners[NODE_LISTENERS_MAX];
    struct broker_registration_request_feature features[16];
    char inter_broker_feature[128];
    struct uuid directories[LOG_DIRS_MAX], offline[LOG_DIRS_MAX], cordoned[LOG_DIRS_MAX];
    uint8_t registration_tags[STORED_METADATA_TAGS_BYTES];
    uint8_t heartbeat_tags[2 * REACHABILITY_TAGS_BYTES + FAILOVER_REPORT_TAGS_BYTES];
    uint32_t online_at_start;
    uint32_t registered_directories; /* In the last registration. */
    int64_t watch_ms;                /* When the other shards are next asked to respond. */
    int32_t reported_epoch;   /* The quorum's, at the last heartbeat to this node's controller. */
    int16_t registered_level; /* The metadata.version at the last registration. */
    bool began_as_sole_voter; /* If it became one later, the previous leader may still respond. */
    bool fast_failover;
    bool ready;
    bool replication_checked;
    const char *failed;
};

/* NULL before it has started, and on all shards but the first. */
static struct lifecycle *lifecycle_of(const struct node *node)
{
    return node->index == 0 ? node->process->lifecycle : NULL;
}

static const char *advertised_host(const struct node *node, const struct node_listener *listener)
{
    if (listener->advertised_host[0] != '\0') return listener->advertised_host;
    if (node->options.host_name != NULL) return node->options.host_name;
    return listener->host[0] != '\0' ? listener->host : "localhost";
}

static void fill_listeners(struct lifecycle *life)
{
    struct node *node = life->node;
    life->registration.listeners.count = 0;
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        const struct node_listener *in = &node->options.listeners[i];
        if (in->controller || node->listeners[i] == NULL) continue;
        struct broker_registration_request_listener *out =
            &life->listeners[life->registration.listeners.count++];
        wire_struct_defaults(&wire_broker_registration_request_listener_shape, out);
        const struct io_address *bound = &node->listeners[i]->bound[0];
        out->name = view_of_string(in->name);
        out->host = view_of_string(advertised_host(node, in));
        out->port = in->advertised_port != 0 ? in->advertised_port : bound->port;
        out->security_protocol = in->protocol;
        if (in->inter_broker)
            (void)snprintf(life->inter_broker_feature, sizeof(life->inter_broker_feature),
                           INTER_BROKER_FEATURE_PREFIX "%s", in->name);
    }
    life->registration.listeners.items = life->listeners;
}

static void fill_features(struct lifecycle *life)
{
    uint32_t count;
    const struct image_range *ranges = cluster_features(&count);
    for (uint32_t i = 0; i < count && i < ARRAY_SIZE(life->features); i++) {
        wire_struct_defaults(&wire_broker_registration_request_feature_shape, &life->features[i]);
        life->features[i].name = ranges[i].name;
        life->features[i].min_supported_version = ranges[i].min;
        life->features[i].max_supported_version = ranges[i].max;
    }
    life->registration.features.items = life->features;
    assert(count + 5 <= ARRAY_SIZE(life->features));
    life->features[count++] = (struct broker_registration_request_feature){
        .name = VIEW(LOG_COMPARISON_FEATURE), .max_supported_version = 1};
    if (!life->node->options.ack_replicated)
        life->features[count++] = (struct broker_registration_request_feature){
            .name = VIEW(SYNCED_LOG_FEATURE), .max_supported_version = 1};
    if (broker_lifecycle_asks_for_early_acks(&life->machine))
        life->features[count++] = (struct broker_registration_request_feature){
            .name = VIEW(EARLY_ACKS_FEATURE), .max_supported_version = 1};
    else if (life->fast_failover)
        life->features[count++] = (struct broker_registration_request_feature){
            .name = VIEW(FAST_FAILOVER_FEATURE), .max_supported_version = FAST_FAILOVER_LEVEL};
    if (life->fast_failover && life->registration.listeners.count > 1)
        life->features[count++] = (struct broker_registration_request_feature){
            .name = view_of_string(life->inter_broker_feature), .max_supported_version = 1};
    if (authorizer_has_groups_claim(life->node))
        life->features[count++] = (struct broker_registration_request_feature){
            .name = VIEW(ACL_GROUPS_FEATURE), .max_supported_version = 1};
    life->registration.features.count = (int32_t)count;
}

struct directory_sets {
    uint32_t online, cordoned;
};

static struct directory_sets directory_sets(const struct node *node)
{
    struct directory_sets sets = {0};
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (info.error == 0) sets.online |= 1u << i;
        if (info.error == 0 && info.cordoned) sets.cordoned |= 1u << i;
    }
    return sets;
}

/* Returns how many ids were written. */
static int32_t directory_ids(const struct node *node, uint32_t set, struct uuid *out)
{
    int32_t count = 0;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (set & 1u << i) out[count++] = info.directory_id;
    }
    return count;
}

/* ---- requests -------------------------------------------------------------------------------- */

static const char *registration_error(int16_t error)
{
    switch (error) {
    case KAFKA_NONE: return "the broker is not registered";
    case KAFKA_DUPLICATE_BROKER_REGISTRATION:
        return "duplicate node.id: another broker uses it, or the session of this broker's "
               "previous run has not expired yet (broker.session.timeout.ms)";
    case KAFKA_INCONSISTENT_CLUSTER_ID:
        return "the controller has another cluster id; check --cluster-id and controller.quorum.*";
    case KAFKA_UNSUPPORTED_VERSION:
        return "the cluster has finalized a feature level that this build does not support; see "
               "`dohle cluster features`";
    case KAFKA_INVALID_REGISTRATION:
        return "the controller rejected the log directories; one may be a copy of another "
               "broker's (directory.id in meta.properties)";
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "the broker's principal lacks ClusterAction on the cluster";
    case KAFKA_REQUEST_TIMED_OUT: return "no controller responded to the broker registration";
    default: return "the controller rejected the broker registration";
    }
}

static void on_registered(struct controller_call *call, int16_t error)
{
    struct lifecycle *life = container_of(call, struct lifecycle, call);
    struct node *node = life->node;
    if (process_closing(node->process)) return;
    if (error == KAFKA_NONE) error = life->registered.error_code;
    const char *reason = registration_error(error);
    bool waits = error == KAFKA_DUPLICATE_BROKER_REGISTRATION; /* See joint_crash.h. */
    if (error != KAFKA_NONE && !waits && life->machine.epoch < 0 && life->began_as_sole_voter &&
        raft_sole_voter(node->process->raft)) {
        /* Its own controller will not decide otherwise. */
        if (life->arena.failed || error == KAFKA_REQUEST_TIMED_OUT)
            reason =
                node->count > 1
                    ? "not enough memory to register the broker (raise dohle.memory.max, or lower dohle.shards: each shard holds a copy of the metadata)"
                    : "not enough memory to register the broker (raise dohle.memory.max)";
        life->failed = reason;
    }
    if (error == KAFKA_NONE)
        say(node->say, SAY_DEBUG, SAY_IN_BROKER, "registered with epoch %lld and %d listeners",
            (long long)life->registered.broker_epoch, life->registration.listeners.count);
    else if (error != life->machine.error)
        say(node->say, SAY_WARN, SAY_IN_BROKER, "could not register broker %d: %s: %s",
            node->options.node_id, kafka_error_name(error), reason);
    broker_lifecycle_registered(&life->machine, error, life->registered.broker_epoch);
    process_wake_metadata(node->process);
}

static void on_heartbeat(struct controller_call *call, int16_t error)
{
    struct lifecycle *life = container_of(call, struct lifecycle, call);
    struct node *node = life->node;
    if (process_closing(node->process)) return;
    if (error == KAFKA_NONE) error = life->response.error_code;
    say(node->say, SAY_DEBUG, SAY_IN_BROKER,
        "heartbeat response from the controller: %s, the broker %s and %s", kafka_error_name(error),
        life->response.is_caught_up ? "is caught up" : "is behind",
        life->response.is_fenced ? "fenced" : "unfenced");
    if (error != life->machine.error && error == KAFKA_NONE)
        say(node->say, SAY_INFO, SAY_IN_BROKER, "heartbeats reach the controller again");
    else if (error != life->machine.error)
        say(node->say, SAY_WARN, SAY_IN_BROKER, "a heartbeat to the controller failed: %s%s",
            kafka_error_name(error),
            error == KAFKA_STALE_BROKER_EPOCH
                ? "; the broker was unregistered or replaced; if `dohle explain quorum` shows a leader, restart it to register again"
                : "");
    broker_lifecycle_heartbeat(&life->machine, error, &life->response);
    process_wake_metadata(node->process);
}

static void submit(struct lifecycle *life,
                   int16_t key,
                   const void *in,
                   void *out,
                   void (*done)(struct controller_call *call, int16_t error))
{
    life->call = (struct controller_call){
        .api_key = key,
        .version = wire_api(key)->request->version_max,
        .in = in,
        .out = out,
        .arena = &life->arena,
        .arrived_ms = io_now_ms(life->node->io),
        .timeout_ms = (int32_t)MAX(life->machine.options.interval_ms, CALL_TIMEOUT_MIN_MS),
        .done = done,
    };
    wire_defaults(wire_api(key)->response, out);
    arena_reset(&life->arena);
    controller_submit(life->node, &life->call);
}

static void send_registration(struct lifecycle *life)
{
    struct node *node = life->node;
    fill_listeners(life);
    fill_features(life);
    /* Only a heartbeat makes the controller move the leaders out of a failed directory. */
    uint32_t unreported = life->registered_directories & ~life->machine.offline_delivered;
    life->registered_directories =
        directory_sets(node).online | (life->machine.epoch >= 0 ? unreported : 0);
    life->registration.log_dirs.items = life->directories;
    life->registration.log_dirs.count =
        directory_ids(node, life->registered_directories, life->directories);
    life->registration.tags =
        stored_metadata_write(node->process->disk_metadata_end, life->registration_tags);
    life->registered_level = image_metadata_version(node->image);
    submit(life, API_BROKER_REGISTRATION, &life->registration, &life->registered, on_registered);
}

static bool is_active_controller(const struct node *node)
{
    return node->process->controller != NULL && controller_active(node);
}

static void send_heartbeat(struct lifecycle *life)
{
    struct node *node = life->node;
    const struct broker_report *report = &life->machine.report;
    struct broker_heartbeat_request *out = &life->heartbeat;
    int32_t cordoned = directory_ids(node, report->cordoned, life->cordoned);
    wire_defaults(&wire_broker_heartbeat_request, out);
    out->broker_id = node->options.node_id;
    out->broker_epoch = life->machine.epoch;
    out->current_metadata_offset = report->metadata_offset;
    out->want_fence = report->want_fence;
    out->want_shut_down = report->want_shut_down;
    out->offline_log_dirs.items = life->offline;
    out->offline_log_dirs.count = directory_ids(node, report->offline, life->offline);
    out->cordoned_log_dirs.items = life->cordoned;
    out->cordoned_log_dirs.count = report->has_cordons ? cordoned : -1;
    out->tags = reachability_write(&report->reachability, life->heartbeat_tags);
    if (out->tags.size > 0) {
        struct failover_report failover = {
            .min_insync = (int32_t)broker_setting_number(node, "min.insync.replicas"),
            .silent_id = -1,
            .exited_epoch = report->exited_epoch};
        out->tags.size +=
            failover_report_write(&failover, life->heartbeat_tags + out->tags.size).size;
        out->tags.size +=
            reachability_write_evidence(&report->evidence, life->heartbeat_tags + out->tags.size)
                .size;
    }
    if (is_active_controller(node)) life->reported_epoch = raft_leader(node->process->raft).epoch;
    say(node->say, SAY_DEBUG, SAY_IN_BROKER,
        "sending a heartbeat: broker epoch %lld, metadata offset %lld, %d cordoned log directories",
        (long long)out->broker_epoch, (long long)report->metadata_offset, cordoned);
    submit(life, API_BROKER_HEARTBEAT, out, &life->response, on_heartbeat);
}

/* ---- facts ----------------------------------------------------------------------------------- */

struct peers {
    bool registered, unfenced, shutting_down; /* Is any other broker so? */
    uint32_t lower;                           /* How many have a lower id. */
};

static struct peers find_peers(const struct node *node)
{
    struct peers peers = {0};
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        if (broker->id == node->options.node_id) continue;
        peers.registered = true;
        peers.lower += broker->id < node->options.node_id;
        peers.unfenced |= !broker->fenced;
        peers.shutting_down |= !broker->fenced && broker->in_controlled_shutdown;
    }
    return peers;
}

/* Ask the other shards to respond, if another broker could take over. Returns when to call again.
 */
static int64_t watch_shards(struct lifecycle *life)
{
    struct node *node = life->node;
    if (node->count == 1 || image_count(node->image, IMAGE_BROKER) < 2) return INT64_MAX;
    if (io_now_ms(node->io) < life->watch_ms) return life->watch_ms;
    watchdog_ask_all(node->shard);
    life->watch_ms = io_now_ms(node->io) + WATCH_SHARDS_MS;
    return life->watch_ms;
}

static int64_t longest_blocked_ms(const struct node *node)
{
    int64_t longest_ms = 0;
    for (uint32_t i = 1; i < node->count; i++)
        longest_ms = MAX(longest_ms, watchdog_silent_ms(node->shard, i));
    return longest_ms;
}

static bool is_needed_voter(const struct node *node)
{
    uint32_t count = 0;
    const struct quorum_voter *voters = quorum_voters(raft_quorum(node->process->raft), &count);
    for (uint32_t i = 0; i < count; i++)
        if (voters[i].id == node->options.node_id) return count <= 2;
    return false;
}

/* A voter that has not registered may run Dohle. */
static bool some_voter_may_fence_early(const struct node *node)
{
    uint32_t count = 0;
    const struct quorum_voter *voters = quorum_voters(raft_quorum(node->process->raft), &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct image_node *controller = image_controller(node->image, voters[i].id);
        if (controller == NULL || suspicion_supported(controller)) return true;
    }
    return count == 0;
}

/* A new controller needs every broker's evidence, also that of its own node. */
static bool owes_heartbeat(const struct lifecycle *life)
{
    if (!is_active_controller(life->node)) return channel_lacks_heartbeat_connection(life->node);
    return life->reported_epoch != raft_leader(life->node->process->raft).epoch;
}

static struct broker_facts gather_facts(const struct lifecycle *life)
{
    const struct node *node = life->node;
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    struct directory_sets directories = directory_sets(node);
    struct peers peers = find_peers(node);
    return (struct broker_facts){
        .now_ms = io_now_ms(node->io),
        .metadata_offset = node->image_offset - 1,
        .registered_epoch = self != NULL ? self->epoch : -1,
        .fenced = self != NULL && self->fenced,
        .ready = node->broker_epoch >= 0,
        .steps_aside = aside_wants_fence(node) || fault_inject_wants_fence(node),
        .sessionless = raft_sole_voter(node->process->raft),
        .needed_voter = is_needed_voter(node),
        .may_be_fenced_early = life->fast_failover && some_voter_may_fence_early(node),
        .wants_early_acks = early_acks_are_wanted(life->node),
        .has_early_acks = lifecycle_registered(node) && suspicion_proof(self) == LIVENESS_EXIT,
        .peer_unfenced = peers.unfenced,
        .rank = peers.lower,
        .blocked_ms = longest_blocked_ms(node),
        .peer_shutting_down = peers.shutting_down,
        .disconnected = life->fast_failover && owes_heartbeat(life),
        .peers.voters_refuse = raft_voters_refuse(node->process->raft),
        .cordons_supported = image_metadata_version(node->image) >= FEATURE_METADATA_CORDON,
        /* The only broker stays the leader, so that its clients get KAFKA_STORAGE_ERROR. */
        .offline = peers.registered ? life->online_at_start & ~directories.online : 0,
        .cordoned = directories.cordoned,
    };
}

/* A standalone node created its internal topics with one replica. */
static void warn_unreplicated(struct lifecycle *life)
{
    struct node *node = life->node;
    const struct image_topic *topic = image_topic(node->image, VIEW("__consumer_offsets"));
    const struct image_partition *first = topic != NULL ? image_partition(topic, 0) : NULL;
    if (first == NULL) return;
    life->replication_checked = true;
    if (image_list(first, IMAGE_REPLICAS).count == 1 &&
        broker_setting_number(node, "offsets.topic.replication.factor") > 1)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "__consumer_offsets has replication factor 1, so consumer groups depend on one broker; "
            "raise it with `dohle cluster rebalance`");
}

int64_t lifecycle_turn(struct node *node)
{
    struct lifecycle *life = lifecycle_of(node);
    if (life == NULL || process_closing(node->process)) return INT64_MAX;
    if (life->ready && node->broker_epoch != life->machine.epoch) {
        node->broker_epoch = life->machine.epoch;
        if (!shards_registered(node)) life->failed = "not enough memory to notify the shards";
    }
    if (!life->replication_checked && image_count(node->image, IMAGE_BROKER) > 1)
        warn_unreplicated(life);
    enum broker_stop_reason before = life->machine.stop_reason;
    bool was_blocked = life->machine.blocked;
    struct broker_facts facts = gather_facts(life);
    int64_t probe_ms = peer_probes_turn(&life->probes, &facts);
    switch (broker_lifecycle_poll(&life->machine, &facts)) {
    case BROKER_SEND_REGISTRATION:
    case BROKER_SEND_AMENDMENT: send_registration(life); break;
    case BROKER_SEND_HEARTBEAT: send_heartbeat(life); break;
    case BROKER_SEND_NOTHING: break;
    }
    isolation_set(node, life->machine.isolation, &facts.reachability, facts.peers.reports_fenced);
    isolation_set_suspicion(node, life->machine.may_be_replaced);
    early_acks_publish(node, &life->machine);
    if (life->machine.blocked && !was_blocked)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "a shard has been blocked for %lld ms; asking to be fenced until it responds",
            (long long)facts.blocked_ms);
    if (before == BROKER_STOP_NONE && life->machine.stop_reason == BROKER_STOP_TIMED_OUT)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "no controller approved the controlled shutdown in time; stopping without it");
    if (lifecycle_failure(node) != NULL && node->process->state == PROCESS_SERVING)
        process_fail(node, lifecycle_failure(node));
    return sooner_ms(sooner_ms(life->machine.next_ms, probe_ms), watch_shards(life));
}

/* ---- events ---------------------------------------------------------------------------------- */

static void on_directory_offline(struct logs_watch *watch, uint32_t directory)
{
    struct lifecycle *life = container_of(watch, struct lifecycle, logs_watch);
    struct node *node = life->node;
    /* The metadata log reports the failure of its own directory. */
    if (directory != node->options.metadata_dir && directory_sets(node).online == 0)
        life->failed = "all log directories are offline";
    process_wake_metadata(node->process);
}

/* The epoch in which the broker stopped cleanly, or -1. The clean shutdown file is hidden, so it
 * may have stayed while the other files were restored from a backup of an earlier run. */
static int64_t clean_broker_epoch(const struct node *node)
{
    int64_t epoch = logs_previous_broker_epoch(node->logs);
    int64_t stored = node->process->disk_broker_epoch;
    return stored < 0 || stored == epoch ? epoch : -1;
}

bool lifecycle_start(struct node *node)
{
    struct lifecycle *life = mem_get(node->mem, sizeof(*life));
    if (life == NULL) return false;
    struct broker_lifecycle_options options = {
        .interval_ms = MAX(broker_setting_number(node, "broker.heartbeat.interval.ms"), 1),
        .session_ms = broker_setting_number(node, "broker.session.timeout.ms"),
        .directory_timeout_ms = broker_setting_number(node, "log.dir.failure.timeout.ms"),
    };
    node->process->lifecycle = life;
    life->node = node;
    life->fast_failover = fast_failover_enabled(node);
    life->began_as_sole_voter = raft_sole_voter(node->process->raft);
    broker_lifecycle_init(&life->machine, &options);
    peer_probes_init(&life->probes, node, &life->machine);
    arena_init(&life->arena, node->mem, 0);
    wire_defaults(&wire_broker_registration_request, &life->registration);
    life->registration.broker_id = node->options.node_id;
    life->registration.cluster_id = node_cluster_id(node);
    life->registration.incarnation_id = io_random_uuid(node->io);
    controller_set_own_broker(node, life->registration.incarnation_id);
    life->registration.rack = node->options.rack;
    life->registration.previous_broker_epoch = clean_broker_epoch(node);
    life->online_at_start = directory_sets(node).online;
    life->logs_watch.offline = on_directory_offline;
    logs_watch_add(node->logs, &life->logs_watch);
    (void)lifecycle_turn(node);
    return true;
}

void lifecycle_ready(struct node *node)
{
    lifecycle_of(node)->ready = true;
    process_wake_metadata(node->process);
}

static int64_t shutdown_timeout_ms(const struct node *node)
{
    if (view_is(broker_setting(node, VIEW("controlled.shutdown.enable")), "false")) return 0;
    if (!raft_sole_voter(node->process->raft)) return SHUTDOWN_MS;
    return find_peers(node).unfenced ? SOLE_VOTER_SHUTDOWN_MS : 0;
}

bool lifecycle_shut_down(struct node *node)
{
    struct lifecycle *life = lifecycle_of(node);
    if (life == NULL) return true;
    if (life->machine.state >= BROKER_PENDING_SHUTDOWN)
        return life->machine.state == BROKER_STOPPED;
    broker_lifecycle_shut_down(&life->machine, io_now_ms(node->io), shutdown_timeout_ms(node));
    if (life->machine.state == BROKER_STOPPED) return true;
    say(node->say, SAY_INFO, SAY_IN_BROKER, "controlled shutdown: moving partition leadership");
    process_wake_metadata(node->process);
    return false;
}

void lifecycle_listeners(struct node *node)
{
    if (lifecycle_of(node) == NULL) return;
    broker_lifecycle_renew(&lifecycle_of(node)->machine);
    process_wake_metadata(node->process);
}

void lifecycle_cordoned(struct node *node)
{
    if (lifecycle_of(node) != NULL) process_wake_metadata(node->process);
}

void lifecycle_follow(struct node *node, const struct image_change *change)
{
    struct lifecycle *life = lifecycle_of(node);
    if (change->kind != IMAGE_FEATURE || life == NULL) return;
    /* The registration record of an older metadata.version has no log directories. */
    if (life->registered_level > 0 && life->registered_level < FEATURE_METADATA_DIRECTORIES &&
        image_metadata_version(node->image) >= FEATURE_METADATA_DIRECTORIES)
        broker_lifecycle_renew(&life->machine);
}

/* ---- state ----------------------------------------------------------------------------------- */

bool lifecycle_registered(const struct node *node)
{
    const struct lifecycle *life = lifecycle_of(node);
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    return life != NULL && self != NULL && self->epoch == life->machine.epoch;
}

const char *lifecycle_failure(const struct node *node)
{
    const struct lifecycle *life = lifecycle_of(node);
    if (life == NULL) return NULL;
    switch (life->machine.stop_reason) {
    case BROKER_STOP_REJECTED: return registration_error(life->machine.error);
    case BROKER_STOP_REPLACED: return "duplicate node.id: another process has registered with it";
    case BROKER_STOP_DIRECTORY_UNREPORTED:
        return "a failed log directory could not be reported to the controller within "
               "log.dir.failure.timeout.ms";
    default: return life->failed;
    }
}

const char *lifecycle_not_ready(const struct node *node)
{
    const struct lifecycle *life = lifecycle_of(node);
    if (lifecycle_failure(node) != NULL) return lifecycle_failure(node);
    if (life != NULL && life->machine.epoch < 0) return registration_error(life->machine.error);
    if (life == NULL || !lifecycle_registered(node)) return "the broker is not registered";
    if (life->machine.state >= BROKER_PENDING_SHUTDOWN) return "the broker is shutting down";
    if (life->machine.blocked) return "a shard is blocked";
    if (life->machine.isolation == ISOLATION_FULL) return ISOLATION_REASON;
    return image_broker(node->image, node->options.node_id)->fenced ? "the broker is fenced" : NULL;
}

const struct broker_lifecycle *lifecycle_state(const struct node *node)
{
    return lifecycle_of(node) == NULL ? NULL : &lifecycle_of(node)->machine;
}

void lifecycle_disconnect(struct node *node)
{
    if (lifecycle_of(node) != NULL) peer_probes_close(&lifecycle_of(node)->probes);
}

void lifecycle_stop(struct node *node)
{
    struct lifecycle *life = lifecycle_of(node);
    if (life == NULL) return;
    list_remove(&life->logs_watch.link);
    arena_free(&life->arena);
    node->process->lifecycle = mem_put(node->mem, life, sizeof(*life));
}
