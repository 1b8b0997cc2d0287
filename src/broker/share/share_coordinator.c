/* share_coordinator.c - core/share/share_state.h, run by the coordinator runtime. */
#include <errno.h>

#include "broker/share/share_inside.h"
#include "core/config.h"
#include "core/join.h"

#define UUID_TEXT_BYTES 22u

/* The timers run only while the log has records that could become redundant. */
struct machine {
    struct share_states all; /* First: request handlers know only this. */
    struct node *node;
    struct coordinator_part *part;
    struct shard_timer prune_timer, cold_timer;
    int64_t prune_offset, prune_after; /* Prune below the first once the second is committed. */
};

static int errno_of(enum share_states_result result)
{
    return result == SHARE_STATES_E_MEMORY ? -ENOMEM : result == SHARE_STATES_OK ? 0 : -EBADMSG;
}

/* ---- pruning --------------------------------------------------------------------------------- */

#define COLD_INTERVAL  "share.coordinator.cold.partition.snapshot.interval.ms"
#define PRUNE_INTERVAL "share.coordinator.state.topic.prune.interval.ms"

static void arm(struct machine *m, struct shard_timer *timer, const char *setting)
{
    if (wheel_armed(&timer->entry)) return;
    shard_timer_set(m->node->shard, timer,
                    io_now_ms(m->node->io) + broker_setting_number(m->node, setting));
}

static void arm_cleanup(struct machine *m)
{
    arm(m, &m->prune_timer, PRUNE_INTERVAL);
    arm(m, &m->cold_timer, COLD_INTERVAL);
}

/* False: not yet. The snapshots that replace the records must survive a failover and a power cut.
 */
static bool prune(const struct machine *m, struct log *log)
{
    if (m->prune_offset <= log_start(log)) return true;
    return log_high_watermark(log) >= m->prune_after && log_end_durable(log) >= m->prune_after &&
           log_delete_records(log, m->prune_offset) == LOG_OK;
}

static void prune_due(struct shard *shard, struct shard_timer *timer)
{
    struct machine *m = container_of(timer, struct machine, prune_timer);
    if (coordinator_status(m->part) != KAFKA_NONE) return;
    struct log *log = coordinator_replica(m->part)->log;
    if (log_is_ready(log) && prune(m, log)) {
        m->prune_after = log_end_assigned(log);
        m->prune_offset = share_states_needed_from(&m->all, m->prune_after);
        if (prune(m, log)) return;
    }
    arm(m, timer, PRUNE_INTERVAL);
}

static void cold_due(struct shard *shard, struct shard_timer *timer)
{
    struct machine *m = container_of(timer, struct machine, cold_timer);
    if (share_states_needed_from(&m->all, INT64_MAX) >= m->all.changed_offset) return;
    coordinator_maintain(m->part);
    arm(m, timer, COLD_INTERVAL);
}

static enum step_result maintain(void *machine, struct step *step)
{
    struct machine *m = machine;
    return share_states_clean(&m->all, step,
                              step->wall_ms - broker_setting_number(m->node, COLD_INTERVAL));
}

/* ---- the runtime's operations ---------------------------------------------------------------- */

static void *create(struct node *node, struct coordinator_part *part)
{
    int64_t updates =
        broker_setting_number(node, "share.coordinator.snapshot.update.records.per.snapshot");
    struct machine *m = mem_get(node->mem, sizeof(*m));
    if (m == NULL) return NULL;
    m->node = node;
    m->part = part;
    shard_timer_init(&m->prune_timer, prune_due);
    shard_timer_init(&m->cold_timer, cold_due);
    share_states_init(&m->all, coordinator_mem(node), node->image, (int32_t)updates,
                      io_random(node->io, IO_RANDOM_HASH));
    return m;
}

static int load(void *machine, struct arena *scratch, const struct coordinator_record *record)
{
    return errno_of(
        share_states_load(machine, scratch, record->key, record->value, record->offset));
}

static bool saw_deletion(void *node, struct uuid topic_id)
{
    return coordinator_saw_deletion(node, topic_id);
}

static bool loaded(void *machine, const struct step *step)
{
    struct machine *m = machine;
    if (step->offset_next > 0) arm_cleanup(m);
    if (share_states_find_deleted(&m->all, saw_deletion, m->node)) coordinator_maintain(m->part);
    return true;
}

static int apply(void *machine, const struct step *step, int64_t offset)
{
    arm_cleanup(machine);
    return errno_of(share_states_apply(machine, step, offset));
}

static int64_t no_deadline(void *machine)
{
    return INT64_MAX;
}

static bool unload(void *machine)
{
    struct machine *m = machine;
    shard_timer_cancel(&m->prune_timer);
    shard_timer_cancel(&m->cold_timer);
    if (!share_states_release(&m->all)) return false;
    mem_put(m->node->mem, m, sizeof(*m));
    return true;
}

static bool is_topic_deletion(const struct image_change *change)
{
    return change->kind == IMAGE_TOPIC && change->now == NULL;
}

static bool is_topic(void *wanted, struct uuid topic_id)
{
    return uuid_equal(*(const struct uuid *)wanted, topic_id);
}

static void topic_deleted(void *machine, const struct image_change *change)
{
    struct machine *m = machine;
    struct uuid id = ((const struct image_topic *)change->before)->id;
    if (share_states_find_deleted(&m->all, is_topic, &id)) coordinator_maintain(m->part);
}

static void stop(void *shared)
{
    struct share_shard *share = shared;
    share->stopped = true;
    share_partitions_stop(share);
    share_calls_stop(share);
    arena_free(&share->scratch);
}

static bool idle(const void *shared)
{
    return ((const struct share_shard *)shared)->totals.partitions == 0;
}

static const char *const topic_configs[][2] = {
    {"cleanup.policy",  "delete"},
    {"retention.ms",    "-1"    },
    {"retention.bytes", "-1"    },
    {NULL,              NULL    },
};

static const struct coordinator_type share_type = {
    .topic.name = SHARE_STATE_TOPIC,
    .topic.partitions_setting = "share.coordinator.state.topic.num.partitions",
    .topic.replication_factor_setting = "share.coordinator.state.topic.replication.factor",
    .topic.segment_bytes_setting = "share.coordinator.state.topic.segment.bytes",
    .topic.min_isr_setting = "share.coordinator.state.topic.min.isr",
    .topic.configs = topic_configs,
    .commit_timeout_setting = "share.coordinator.write.timeout.ms",
    .load_buffer_setting = "share.coordinator.load.buffer.size",
    .logger = SAY_IN_GROUP,
    .shared_bytes = sizeof(struct share_shard),
    .create = create,
    .load = load,
    .apply = apply,
    .deadline_ms = no_deadline,
    .unload = unload,
    .loaded = loaded,
    .maintain = maintain,
    .metadata_relevant = is_topic_deletion,
    .metadata_changed = topic_deleted,
    .stop = stop,
    .idle = idle,
};

int share_open(struct node *node)
{
    int result = coordinator_open(node, &share_type);
    if (result != 0) return result;
    struct share_shard *share = share_shard(node);
    share->node = node;
    share->fetch_max_bytes.name = "fetch.max.bytes";
    share_sessions_init(&share->sessions, node);
    map_init(&share->groups, node->mem, share->sessions.seed);
    map_init(&share->bulk_locks, node->mem, share->sessions.seed);
    list_init(&share->retries);
    arena_init(&share->scratch, node->mem, 0);
    return 0;
}

struct coordinator *share_coordinator(const struct node *node)
{
    return coordinator_of(node, &share_type);
}

struct share_shard *share_shard(const struct node *node)
{
    struct coordinator *coordinator = share_coordinator(node);
    return coordinator == NULL ? NULL : coordinator_shared(coordinator);
}

/* ---- keys ------------------------------------------------------------------------------------ */

struct view share_coordinator_key(struct arena *arena, const struct share_request *request)
{
    char id[UUID_TEXT_BYTES + 1];
    log_uuid_print(request->state.key.topic_id, id);
    struct view key = JOIN(arena, request->group, VIEW(":"), view_of(id, UUID_TEXT_BYTES),
                           VIEW(":"), join_number(arena, request->state.key.partition));
    return arena->failed ? VIEW_NULL : key;
}

bool share_coordinator_key_valid(struct view key)
{
    struct view rest, partition, group, topic;
    struct uuid id;
    int64_t index;
    return config_map_entry(key, &rest, &partition) && config_map_entry(rest, &group, &topic) &&
           group.size > 0 && log_uuid_parse(topic, &id) && config_parse_int64(partition, &index) &&
           index == (int32_t)index;
}
