/* group_coordinator.c - see group_coordinator.h. */
#include "broker/group/group_coordinator.h"

#include <errno.h>
#include <strings.h>

#include "broker/broker.h"
#include "broker/group/group_events.h"
#include "broker/group/group_regex.h"
#include "broker/group/streams_topics.h"
#include "core/config.h"
#include "core/consumer_group/consumer_group.h"
#include "core/group/offsets.h"
#include "core/share_group/share_group.h"
#include "gen/join_group_response.h"
#include "gen/sync_group_response.h"
#include "log/retention/expiry_clock.h"

/* One for each shard. */
struct group_shared {
    struct group_regexes regexes;
    struct streams_failures streams_failures;
    bool consumer_protocol; /* By the settings, as of config_changes. */
    uint32_t config_changes;
};

/* One for each loaded partition. */
struct group_machine {
    struct node *node;
    struct coordinator_part *part;
    struct groups *groups;
    struct shard_timer expiry_timer;
    struct share_group_purge purge;
    bool expiry_due, purge_due;
    bool unloaded; /* No request waits any more; the groups are being freed. */
};

static void charge_work(struct group_machine *m)
{
    uint64_t work = groups_work_take(m->groups);
    if (work > 0) slice_spend(m->node->shard, work);
}

static int errno_of(enum groups_result result)
{
    return result == GROUPS_E_MEMORY ? -ENOMEM : result == GROUPS_E_FAULT ? -EBADMSG : 0;
}

/* ---- settings and metadata ------------------------------------------------------------------- */

static struct consumer_group_interval interval_setting(const struct node *node,
                                                       const char *names[3])
{
    return (struct consumer_group_interval){
        .value_ms = broker_setting_number(node, names[0]),
        .min_ms = broker_setting_number(node, names[1]),
        .max_ms = broker_setting_number(node, names[2]),
    };
}

static uint32_t migration_setting(struct view policy)
{
    static const struct {
        const char *name;
        uint32_t migration;
    } policies[] = {
        {"disabled",      0                                                },
        {"upgrade",       CONSUMER_GROUP_UPGRADE                           },
        {"downgrade",     CONSUMER_GROUP_DOWNGRADE                         },
        {"bidirectional", CONSUMER_GROUP_UPGRADE | CONSUMER_GROUP_DOWNGRADE},
    };
    for (uint32_t i = 0; i < ARRAY_SIZE(policies); i++)
        if (policy.size == strlen(policies[i].name) &&
            strncasecmp((const char *)policy.data, policies[i].name, policy.size) == 0)
            return policies[i].migration;
    return 0;
}

/* The machine's view of the cluster, and the settings of consumer groups as they are now. */
static void configure(struct group_machine *m)
{
    const struct node *node = m->node;
    struct consumer_group_options options = {
        .session =
            interval_setting(node, (const char *[]){"group.consumer.session.timeout.ms",
                                                    "group.consumer.min.session.timeout.ms",
                                                    "group.consumer.max.session.timeout.ms"}),
        .heartbeat =
            interval_setting(node, (const char *[]){"group.consumer.heartbeat.interval.ms",
                                                    "group.consumer.min.heartbeat.interval.ms",
                                                    "group.consumer.max.heartbeat.interval.ms"}),
        .assignment =
            interval_setting(node, (const char *[]){"group.consumer.assignment.interval.ms",
                                                    "group.consumer.min.assignment.interval.ms",
                                                    "group.consumer.max.assignment.interval.ms"}),
        .regex_refresh_ms = broker_setting_number(node, "group.consumer.regex.refresh.interval.ms"),
        .size_max = (uint32_t)broker_setting_number(node, "group.consumer.max.size"),
        .migration =
            migration_setting(broker_setting(node, VIEW("group.consumer.migration.policy"))),
        .assignors = broker_setting(node, VIEW("group.consumer.assignors")),
    };
    groups_configure(m->groups, node->image, &options);
}

static bool ids_equal(struct image_ids a, struct image_ids b)
{
    return a.count == b.count && memcmp(a.items, b.items, a.count * sizeof(*a.items)) == 0;
}

/* Does it concern what consumer groups assign: topics, their partitions, the racks of these? */
static bool changes_topics(const struct image_change *change)
{
    if (change->kind == IMAGE_TOPIC || change->kind == IMAGE_BROKER) return true;
    if (change->kind != IMAGE_PARTITION) return false;
    if (change->before == NULL || change->now == NULL) return true;
    return !ids_equal(image_list((const struct image_partition *)change->before, IMAGE_REPLICAS),
                      image_list((const struct image_partition *)change->now, IMAGE_REPLICAS));
}

static bool changes_settings(const struct image_change *change)
{
    const struct image_object *object = change->now != NULL ? change->now : change->before;
    return change->kind == IMAGE_CONFIGS &&
           ((const struct image_configs *)object)->type == IMAGE_RESOURCE_BROKER;
}

static bool metadata_relevant(const struct image_change *change)
{
    return changes_topics(change) || changes_settings(change);
}

static bool saw_deletion(void *node, struct uuid topic_id)
{
    return coordinator_saw_deletion(node, topic_id);
}

static void start_purge(struct group_machine *m)
{
    groups_cursor_close(&m->purge.cursor);
    m->purge_due = true;
    coordinator_maintain(m->part);
}

static void metadata_changed(void *machine, const struct image_change *change)
{
    struct group_machine *m = machine;
    if (changes_topics(change)) groups_topics_changed(m->groups);
    if (changes_settings(change)) configure(m);
    if (change->kind != IMAGE_TOPIC || change->now != NULL) return;
    const struct image_topic *deleted = (const struct image_topic *)change->before;
    (void)offsets_topic_deleted(m->groups, deleted->name, deleted->id);
    start_purge(m);
}

/* ---- offset cleanup -------------------------------------------------------------------------- */

static void expiry_schedule(struct group_machine *m)
{
    int64_t interval_ms = broker_setting_number(m->node, "offsets.retention.check.interval.ms");
    shard_timer_set(m->node->shard, &m->expiry_timer, io_now_ms(m->node->io) + interval_ms);
}

static void expiry_due(struct shard *shard, struct shard_timer *timer)
{
    struct group_machine *m = container_of(timer, struct group_machine, expiry_timer);
    (void)shard;
    m->expiry_due = true;
    coordinator_maintain(m->part);
}

static enum step_result maintain(void *machine, struct step *step)
{
    struct group_machine *m = machine;
    enum step_result result = offsets_purge(m->groups, step);
    if (result == STEP_DONE && m->purge_due) {
        result = share_group_purge(m->groups, step, &m->purge);
        m->purge_due = result != STEP_DONE;
    }
    if (result != STEP_DONE || !m->expiry_due) return result;
    result = offsets_expire(m->groups, step, expiry_clock_ms(m->node->logs));
    m->expiry_due = result != STEP_DONE;
    if (!m->expiry_due) expiry_schedule(m);
    return result;
}

/* ---- loading and unloading ------------------------------------------------------------------- */

static void log_event(void *context, struct view group, const struct group_event *event)
{
    const struct node *node = context;
    if (say_on(node->say, SAY_DEBUG, SAY_IN_GROUP)) group_events_log(node->shard, group, event);
}

static struct view setting(void *node, struct view name)
{
    return broker_setting(node, name);
}

static void *create(struct node *node, struct coordinator_part *part)
{
    struct group_options options = {
        .session_min_ms = broker_setting_number(node, "group.min.session.timeout.ms"),
        .session_max_ms = broker_setting_number(node, "group.max.session.timeout.ms"),
        .initial_delay_ms = broker_setting_number(node, "group.initial.rebalance.delay.ms"),
        .size_max = (uint32_t)broker_setting_number(node, "group.max.size"),
        .metadata_max_bytes = (uint32_t)broker_setting_number(node, "offset.metadata.max.bytes"),
        .retention_ms = broker_setting_number(node, "offsets.retention.minutes") * 60000,
        .on_event = log_event,
        .on_event_context = node,
        .setting = setting,
        .setting_context = node,
    };
    struct group_machine *m = mem_get(node->mem, sizeof(*m));
    if (m == NULL) return NULL;
    m->groups = groups_new(coordinator_mem(node), &options, io_random(node->io, IO_RANDOM_HASH),
                           io_now_ms(node->io));
    if (m->groups == NULL) return mem_put(node->mem, m, sizeof(*m));
    m->node = node;
    m->part = part;
    m->purge = (struct share_group_purge){.was_deleted = saw_deletion, .context = node};
    shard_timer_init(&m->expiry_timer, expiry_due);
    configure(m);
    return m;
}

static int load(void *machine, struct arena *scratch, const struct coordinator_record *record)
{
    struct group_machine *m = machine;
    struct groups_place place = {.offset = record->offset, .producer_id = record->producer_id};
    return errno_of(groups_load(m->groups, scratch, record->key, record->value, place));
}

static int marker(void *machine, int64_t producer_id, bool committed)
{
    struct group_machine *m = machine;
    return errno_of(offsets_load_marker(m->groups, producer_id, committed));
}

static bool loaded(void *machine, const struct step *step)
{
    struct group_machine *m = machine;
    bool done = groups_loaded(m->groups, step);
    charge_work(m);
    if (!done) return false;
    expiry_schedule(m);
    if (groups_count(m->groups) > 0) start_purge(m);
    return true;
}

static bool unload(void *machine)
{
    struct group_machine *m = machine;
    shard_timer_cancel(&m->expiry_timer);
    if (!m->unloaded) m->unloaded = groups_unload(m->groups, KAFKA_NOT_COORDINATOR);
    for (struct group_wait *wait; (wait = groups_answer(m->groups)) != NULL;) {
        struct coordinator_hold *hold = &container_of(wait, struct group_call, wait)->hold;
        hold->done(hold, KAFKA_NONE); /* The response already has the error. */
    }
    bool done = m->unloaded && groups_release(m->groups);
    charge_work(m);
    if (!done) return false;
    groups_free(m->groups);
    mem_put(m->node->mem, m, sizeof(*m));
    return true;
}

/* ---- responses ------------------------------------------------------------------------------- */

static bool is_refusal(int32_t error)
{
    switch (error) {
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_FENCED_MEMBER_EPOCH:
    case KAFKA_STALE_MEMBER_EPOCH:
    case KAFKA_FENCED_INSTANCE_ID:
    case KAFKA_UNRELEASED_INSTANCE_ID:
    case KAFKA_INCONSISTENT_GROUP_PROTOCOL:
    case KAFKA_GROUP_MAX_SIZE_REACHED:
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_NON_EMPTY_GROUP:
    case KAFKA_STREAMS_INVALID_TOPOLOGY_EPOCH:
    case KAFKA_STREAMS_TOPOLOGY_FENCED: return true;
    default: return false;
    }
}

void group_hold(struct coordinator_part *part, struct coordinator_hold *hold, int32_t error_code)
{
    if (is_refusal(error_code))
        coordinator_confirm(part, hold, KAFKA_NONE);
    else
        coordinator_hold(part, hold);
}

void group_fail(struct coordinator_part *part,
                struct coordinator_hold *hold,
                enum kafka_error error)
{
    if (is_refusal(error))
        coordinator_confirm(part, hold, error);
    else
        hold->done(hold, error);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static int apply(void *machine, const struct step *step, int64_t offset)
{
    struct group_machine *m = machine;
    return errno_of(groups_apply(m->groups, step, offset));
}

static void step_ended(void *machine, const struct step *step, enum kafka_error error)
{
    struct group_machine *m = machine;
    if (error != KAFKA_NONE) groups_failed(m->groups, error);
    charge_work(m);
    for (struct group_wait *wait; (wait = groups_answer(m->groups)) != NULL;)
        group_hold(m->part, &container_of(wait, struct group_call, wait)->hold,
                   wait->join != NULL ? wait->join->error_code : wait->sync->error_code);
}

static int64_t deadline_ms(void *machine)
{
    struct group_machine *m = machine;
    return groups_deadline(m->groups);
}

static bool tick(void *machine, struct step *step)
{
    struct group_machine *m = machine;
    return groups_tick(m->groups, step);
}

/* ---- the coordinator ------------------------------------------------------------------------- */

static bool idle(const void *shared)
{
    return group_regexes_idle(&((const struct group_shared *)shared)->regexes);
}

static const struct coordinator_type group_type = {
    .topic.name = GROUP_OFFSETS_TOPIC,
    .topic.partitions_setting = "offsets.topic.num.partitions",
    .topic.replication_factor_setting = "offsets.topic.replication.factor",
    .topic.segment_bytes_setting = "offsets.topic.segment.bytes",
    .commit_timeout_setting = "offsets.commit.timeout.ms",
    .load_buffer_setting = "offsets.load.buffer.size",
    .logger = SAY_IN_GROUP,
    .shared_bytes = sizeof(struct group_shared),
    .create = create,
    .load = load,
    .marker = marker,
    .apply = apply,
    .deadline_ms = deadline_ms,
    .tick = tick,
    .unload = unload,
    .loaded = loaded,
    .step_ended = step_ended,
    .maintain = maintain,
    .metadata_relevant = metadata_relevant,
    .metadata_changed = metadata_changed,
    .idle = idle,
};

int group_coordinator_open(struct node *node)
{
    int result = coordinator_open(node, &group_type);
    if (result == 0) group_regexes_init(group_coordinator_regexes(node), node);
    return result;
}

struct coordinator *group_coordinator(const struct node *node)
{
    return coordinator_of(node, &group_type);
}

enum kafka_error group_coordinator_find(struct node *node,
                                        struct view group,
                                        struct coordinator_part **out)
{
    return coordinator_find(group_coordinator(node), group, out);
}

enum kafka_error group_admit(struct coordinator_part *part, struct view group)
{
    bool admitted = groups_have(group_coordinator_groups(part), group) ||
                    coordinator_may_grow(coordinator_node(part), COORDINATOR_NEW_ID);
    return admitted ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

enum kafka_error group_admit_member(struct coordinator_part *part, struct view group)
{
    bool admitted = group_admit(part, group) == KAFKA_NONE &&
                    !group_is_being_deleted(group_coordinator_groups(part), group) &&
                    coordinator_may_grow(coordinator_node(part), COORDINATOR_NEW_MEMBER);
    return admitted ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

struct groups *group_coordinator_groups(struct coordinator_part *part)
{
    const struct group_machine *m = coordinator_machine(part);
    return m->groups;
}

struct group_regexes *group_coordinator_regexes(const struct node *node)
{
    struct group_shared *shared = coordinator_shared(group_coordinator(node));
    return &shared->regexes;
}

bool group_consumer_protocol_enabled(const struct node *node)
{
    struct group_shared *shared = coordinator_shared(group_coordinator(node));
    if (shared->config_changes != node->config_changes) {
        struct view protocols = broker_setting(node, VIEW("group.coordinator.rebalance.protocols"));
        shared->consumer_protocol = config_list_has(protocols, VIEW("consumer"));
        shared->config_changes = node->config_changes;
    }
    return shared->consumer_protocol;
}

bool group_streams_protocol_enabled(const struct node *node)
{
    return config_list_has(broker_setting(node, VIEW("group.coordinator.rebalance.protocols")),
                           VIEW("streams"));
}

struct streams_failures *group_coordinator_streams_failures(const struct node *node)
{
    struct group_shared *shared = coordinator_shared(group_coordinator(node));
    return &shared->streams_failures;
}
