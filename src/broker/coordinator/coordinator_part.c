/* coordinator_part.c - the states of one coordinator partition, and its background work. */
#include "broker/coordinator/coordinator_inside.h"
#include "broker/replica/replica.h"
#include "broker/shard/shards.h"
#include "gen/problems.h"
#include "log/log_damage.h"

static void transition(struct coordinator_part *part, enum part_state state)
{
    static const uint8_t allowed[] = {
        [PART_UNLOADED] = 1u << PART_LOADING,
        [PART_LOADING] = 1u << PART_ACTIVE | 1u << PART_UNLOADING,
        [PART_ACTIVE] = 1u << PART_UNLOADING,
        [PART_UNLOADING] = 1u << PART_UNLOADED,
    };
    assert(allowed[part->state] & (1u << state));
    assert((part->machine == NULL) == (state == PART_UNLOADED));
    assert((part->wait.replica != NULL) == (state == PART_LOADING || state == PART_ACTIVE));
    assert(part->state == PART_ACTIVE ||
           (list_empty(&part->holds) && list_empty(&part->confirmations)));
    part->state = state;
}

static void report(const struct coordinator_part *part,
                   enum say_level level,
                   const char *event,
                   const char *detail)
{
    const struct coordinator_type *type = part->coordinator->type;
    say(part->node->say, level, type->logger, "coordinator of %s-%u %s: %s", type->topic.name,
        part->index, event, detail);
}

static bool backing_off(const struct coordinator_part *part)
{
    return wheel_armed(&part->retry_timer.entry);
}

void coordinator_part_retry(struct coordinator_part *part, const char *problem)
{
    if (part->backoff_ms == 0) report(part, SAY_WARN, "will retry", problem);
    part->backoff_ms = MAX(2 * part->backoff_ms, COORDINATOR_BACKOFF_MIN_MS);
    part->backoff_ms = MIN(part->backoff_ms, COORDINATOR_BACKOFF_MAX_MS);
    shard_timer_set(part->node->shard, &part->retry_timer,
                    io_now_ms(part->node->io) + part->backoff_ms);
}

/* ---- election and resignation ---------------------------------------------------------------- */

void coordinator_part_elect(struct coordinator_part *part)
{
    const struct coordinator *c = part->coordinator;
    struct node *node = part->node;
    int32_t index = (int32_t)part->index;
    if (part->state != PART_UNLOADED || part->failed || backing_off(part)) return;
    const struct image_topic *topic = image_topic(node->image, view_of_string(c->type->topic.name));
    const struct image_partition *state = topic == NULL ? NULL : image_partition(topic, index);
    if (state == NULL || state->leader != node->options.node_id) return;
    if (shards_owner(node, topic->name, index) != node->index) return;
    struct replica *replica = replica_find(node, topic->id, index);
    if (replica == NULL || replica->log == NULL) {
        coordinator_part_retry(part, "the replica is offline");
        return;
    }
    if (isolation_refuses(replica)) {
        coordinator_part_retry(part, ISOLATION_REASON);
        return;
    }
    part->damaged &= log_has_suspects(replica->log) || log_damaged_range(replica->log, 0) != NULL;
    if (part->damaged) {
        coordinator_part_retry(part, "its log is damaged");
        return;
    }
    part->machine = c->type->create(node, part);
    if (part->machine == NULL) {
        coordinator_part_retry(part, "out of memory (dohle.memory.max)");
        return;
    }
    replica_wait_on(replica, &part->wait);
    part->leader_epoch = state->leader_epoch;
    part->load_offset = 0;
    transition(part, PART_LOADING);
    coordinator_part_schedule(part);
}

void coordinator_part_resign(struct coordinator_part *part, const char *reason)
{
    if (part->state != PART_LOADING && part->state != PART_ACTIVE) return;
    if (reason != NULL) report(part, SAY_INFO, "resigned", reason);
    replica_wait_end(&part->wait);
    transition(part, PART_UNLOADING);
    part->generation++;
    shard_timer_cancel(&part->deadline_timer);
    coordinator_load_cancel(part);
    coordinator_holds_release(part, INT64_MAX, KAFKA_NOT_COORDINATOR);
    coordinator_part_schedule(part);
}

bool coordinator_part_leads(const struct coordinator_part *part)
{
    const struct replica *replica = part->wait.replica;
    return replica_leads(replica) && partition_role(replica->state) == PARTITION_LEADER &&
           partition_leader_epoch(replica->state) == part->leader_epoch;
}

void coordinator_part_reload(struct coordinator_part *part)
{
    coordinator_part_resign(part, NULL);
    coordinator_part_retry(part, "out of memory (dohle.memory.max)");
}

void coordinator_part_await_healing(struct coordinator_part *part)
{
    coordinator_part_resign(part, NULL);
    part->damaged = true;
    coordinator_part_retry(part, "the log has a corrupt or unreadable batch" SEE_REPLICA_DAMAGED);
}

void coordinator_part_fail(struct coordinator_part *part, const char *problem)
{
    report(part, SAY_ERROR, "is unavailable", problem);
    part->failed = true;
    coordinator_part_resign(part, NULL);
}

static void unload_step(struct coordinator_part *part)
{
    if (!part->coordinator->type->unload(part->machine)) return;
    part->machine = NULL;
    part->tick_due = part->maintenance_due = false;
    transition(part, PART_UNLOADED);
}

void coordinator_part_stop(struct coordinator_part *part)
{
    coordinator_part_resign(part, NULL);
    /* Not sliced: waiting requests need their responses before the connections close. */
    while (part->state == PART_UNLOADING)
        unload_step(part);
    slice_cancel(&part->task);
    shard_timer_cancel(&part->retry_timer);
}

/* ---- background work ------------------------------------------------------------------------- */

static void activate_step(struct coordinator_part *part)
{
    const struct coordinator_type *type = part->coordinator->type;
    struct step step;
    coordinator_step(part, &step, NULL);
    if (type->loaded != NULL && !type->loaded(part->machine, &step)) return;
    transition(part, PART_ACTIVE);
    if (part->backoff_ms > 0) report(part, SAY_INFO, "recovered", "the partition is loaded");
    part->backoff_ms = 0;
    coordinator_deadline_changed(part);
}

static void tick_step(struct coordinator_part *part)
{
    struct step step;
    coordinator_step(part, &step, NULL);
    part->tick_due = part->coordinator->type->tick(part->machine, &step);
    if (part->tick_due)
        (void)coordinator_commit(part, &step); /* The machine sees a failure in step_ended. */
    else
        coordinator_deadline_changed(part);
}

static void maintain_step(struct coordinator_part *part)
{
    struct step step;
    coordinator_step(part, &step, NULL);
    enum step_result result = part->coordinator->type->maintain(part->machine, &step);
    if (result == STEP_E_MEMORY || coordinator_commit(part, &step) != KAFKA_NONE) {
        coordinator_part_retry(part, "cleanup records could not be appended");
        return;
    }
    part->backoff_ms = 0;
    part->maintenance_due = result == STEP_MORE;
}

/* False: there is nothing to do until the next event. */
static bool advance(struct coordinator_part *part)
{
    switch (part->state) {
    case PART_UNLOADED: coordinator_part_elect(part); return false;
    case PART_UNLOADING: unload_step(part); return true;
    case PART_LOADING:
        if (backing_off(part) || !coordinator_load(part)) return false;
        activate_step(part);
        return true;
    case PART_ACTIVE: break;
    }
    if (part->tick_due)
        tick_step(part);
    else if (part->maintenance_due && !backing_off(part))
        maintain_step(part);
    else
        return false;
    return true;
}

static void run_slice(struct shard *shard, struct slice_task *task)
{
    struct coordinator_part *part = container_of(task, struct coordinator_part, task);
    while (!slice_exhausted(shard)) {
        if (!advance(part)) return;
        slice_spend(shard, 2);
    }
    coordinator_part_schedule(part);
}

void coordinator_part_schedule(struct coordinator_part *part)
{
    if (!part->coordinator->stopped) slice_schedule(part->node->shard, &part->task, run_slice);
}

void coordinator_maintain(struct coordinator_part *part)
{
    assert(part->coordinator->type->maintain != NULL);
    part->maintenance_due = true;
    coordinator_part_schedule(part);
}

void coordinator_deadline_changed(struct coordinator_part *part)
{
    int64_t at_ms = part->coordinator->type->deadline_ms(part->machine);
    const struct wheel_entry *entry = &part->deadline_timer.entry;
    if (at_ms == INT64_MAX || part->tick_due) return;
    if (wheel_armed(entry) && entry->deadline_ms <= at_ms) return;
    shard_session_set(part->node->shard, &part->deadline_timer, at_ms);
}

/* ---- events ---------------------------------------------------------------------------------- */

static void deadline_due(struct shard *shard, struct shard_timer *timer)
{
    struct coordinator_part *part = container_of(timer, struct coordinator_part, deadline_timer);
    (void)shard;
    part->tick_due = true;
    coordinator_part_schedule(part);
}

static void retry_due(struct shard *shard, struct shard_timer *timer)
{
    (void)shard;
    coordinator_part_schedule(container_of(timer, struct coordinator_part, retry_timer));
}

static void replica_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    struct coordinator_part *part = container_of(wait, struct coordinator_part, wait);
    /* If this shard still leads the partition, the next load finds out whether the failure lasts.
     */
    if (events & LOG_EVENT_FAILED)
        coordinator_part_resign(part, wait->replica == NULL ? "the replica was deleted"
                                                            : "the log failed");
    else if (isolation_refuses(replica))
        coordinator_part_resign(part, ISOLATION_REASON);
    else if (part->state == PART_LOADING)
        coordinator_part_schedule(part);
    else if (partition_role(replica->state) == PARTITION_LEADER)
        coordinator_holds_release(part, log_high_watermark(replica->log), KAFKA_NONE);
}

struct coordinator_part *coordinator_part_new(struct coordinator *c, uint32_t index)
{
    struct coordinator_part *part = mem_get(c->node->mem, sizeof(*part));
    if (part == NULL) return NULL;
    part->coordinator = c;
    part->node = c->node;
    part->index = index;
    list_init(&part->holds);
    list_init(&part->confirmations);
    list_init(&part->wait.link);
    part->wait.wake = replica_changed;
    shard_timer_init(&part->hold_timer, coordinator_holds_expired);
    shard_timer_init(&part->deadline_timer, deadline_due);
    shard_timer_init(&part->retry_timer, retry_due);
    return part;
}
