/* coordinator_commit.c - append the records of a step, and defer responses until they commit. */
#include <errno.h>

#include "broker/coordinator/coordinator_inside.h"
#include "broker/replica/replica.h"
#include "net/watermark.h"
#include "record/batch_build.h"

/* ---- deferred responses ---------------------------------------------------------------------- */

/* NULL: the list is empty. */
static struct coordinator_hold *first_of(struct list *holds)
{
    return list_empty(holds) ? NULL : container_of(holds->next, struct coordinator_hold, link);
}

static int64_t first_until_ms(struct list *holds)
{
    const struct coordinator_hold *first = first_of(holds);
    return first == NULL ? INT64_MAX : first->until_ms;
}

static void holds_arm(struct coordinator_part *part)
{
    int64_t at_ms = sooner_ms(first_until_ms(&part->holds), first_until_ms(&part->confirmations));
    if (at_ms == INT64_MAX)
        shard_timer_cancel(&part->hold_timer);
    else
        shard_timer_set(part->node->shard, &part->hold_timer, at_ms);
}

static void hold_end(struct coordinator_hold *hold, enum kafka_error error)
{
    list_remove(&hold->link);
    hold->done(hold, error);
}

/* False: it must wait. The partition is active. */
static bool hold_try_end(struct coordinator_part *part,
                         struct coordinator_hold *hold,
                         int64_t committed)
{
    enum partition_barrier status = PARTITION_BARRIER_PASSED;
    if (hold->barrier != 0)
        status = partition_barrier_status(part->wait.replica->state, hold->barrier);
    if (hold->offset > committed || status == PARTITION_BARRIER_PENDING) return false;
    hold_end(hold, status == PARTITION_BARRIER_PASSED ? hold->result : KAFKA_NOT_COORDINATOR);
    return true;
}

static void hold_begin(struct coordinator_part *part,
                       struct coordinator_hold *hold,
                       struct list *holds)
{
    struct node *node = part->node;
    list_init(&hold->link);
    if (part->state != PART_ACTIVE) {
        hold_end(hold, KAFKA_NOT_COORDINATOR);
        return;
    }
    hold->offset = log_end_assigned(part->wait.replica->log);
    if (hold_try_end(part, hold, log_high_watermark(part->wait.replica->log))) return;
    bool first = list_empty(holds);
    hold->until_ms =
        io_now_ms(node->io) + broker_setting_kept(node, &part->coordinator->commit_timeout_ms);
    list_append(holds, &hold->link);
    if (first) holds_arm(part);
    if (hold->applies != NULL) request_applied(hold->applies);
}

void coordinator_hold(struct coordinator_part *part, struct coordinator_hold *hold)
{
    hold->barrier = 0;
    hold->result = KAFKA_NONE;
    hold_begin(part, hold, &part->holds);
}

void coordinator_confirm(struct coordinator_part *part,
                         struct coordinator_hold *hold,
                         enum kafka_error result)
{
    hold->barrier = part->state == PART_ACTIVE ? replica_barrier_begin(part->wait.replica) : 0;
    hold->result = result;
    hold_begin(part, hold, &part->confirmations);
}

void coordinator_holds_release(struct coordinator_part *part,
                               int64_t offset,
                               enum kafka_error error)
{
    struct list *lists[] = {&part->holds, &part->confirmations};
    if (list_empty(&part->holds) && list_empty(&part->confirmations)) return;
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        for (struct coordinator_hold *hold; (hold = first_of(lists[i])) != NULL;) {
            if (error != KAFKA_NONE)
                hold_end(hold, error);
            else if (!hold_try_end(part, hold, offset))
                break;
        }
    }
    holds_arm(part);
}

void coordinator_holds_expired(struct shard *shard, struct shard_timer *timer)
{
    struct coordinator_part *part = container_of(timer, struct coordinator_part, hold_timer);
    struct list *lists[] = {&part->holds, &part->confirmations};
    int64_t now_ms = io_now_ms(shard->io);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (struct coordinator_hold *hold;
             (hold = first_of(lists[i])) != NULL && hold->until_ms <= now_ms;)
            hold_end(hold, KAFKA_COORDINATOR_NOT_AVAILABLE);
    holds_arm(part);
}

/* ---- steps ----------------------------------------------------------------------------------- */

void coordinator_step(struct coordinator_part *part, struct step *step, struct request *request)
{
    struct node *node = part->node;
    struct arena *arena = request != NULL ? &request->arena : &part->coordinator->arena;
    if (request == NULL) arena_reset(arena);
    step_begin(step, arena, io_now_ms(node->io), io_wall_ms(node->io));
    step->horizon_ms = watermark_of_node(node->shard);
    step->random[0] = io_random(node->io, IO_RANDOM_IDS) | 1;
    step->random[1] = io_random(node->io, IO_RANDOM_IDS);
    step->offset_next = log_end_assigned(part->wait.replica->log);
    step->atomic = true;
    struct batch_rules rules;
    log_batch_rules(part->wait.replica->log, &(struct log_append){.origin = LOG_COORDINATOR},
                    &rules);
    step->batch_bytes_max = MIN(rules.message_bytes_max, COORDINATOR_BATCH_BYTES_MAX);
    step->watermark = watermark_callback;
    step->watermark_context = node->shard;
    if (request == NULL) return;
    step->caller.version = request->version;
    step->caller.connection_id = request->connection_id;
}

bool coordinator_is_shortage(int result)
{
    return result == LOG_E_MEMORY || result == LOG_E_BUSY || result == LOG_E_FULL ||
           result == -ENOSPC || result == -EDQUOT || io_is_shortage(result);
}

/* The client's error for a result of log_append(). */
static enum kafka_error append_error(int result)
{
    if (result == LOG_OK) return KAFKA_NONE;
    if (result == LOG_E_FENCED) return KAFKA_INVALID_PRODUCER_EPOCH;
    if (result == LOG_LATER || coordinator_is_shortage(result))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (result < 0 || result == LOG_E_DAMAGED || result == LOG_E_DELETED)
        return KAFKA_NOT_COORDINATOR;
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

static bool build_batch(struct sink *sink,
                        const struct step *step,
                        const struct batch_build_options *options,
                        struct view *batch)
{
    struct batch_build build;
    sink_reset(sink);
    batch_build_begin(&build, NULL, sink, options);
    for (uint32_t i = 0; i < step->record_count; i++) {
        struct record_input record = {.timestamp_ms = step->wall_ms};
        record.key = step_encode(step->arena, &step->records[i].key);
        record.value = step_encode(step->arena, &step->records[i].value);
        batch_build_add(&build, &record);
    }
    return batch_build_finish(&build, -1, batch) == RECORD_OK && !step->arena->failed;
}

static enum kafka_error append(struct coordinator_part *part,
                               const struct step *step,
                               const struct batch_build_options *options,
                               int64_t *base)
{
    struct replica *replica = part->wait.replica;
    struct sink *sink = &part->coordinator->sink;
    struct log_appended appended;
    struct view bytes;
    if (replica_open(replica) != LOG_OK || !coordinator_part_leads(part))
        return KAFKA_NOT_COORDINATOR;
    if (!partition_enough_in_sync(replica->state, replica_min_insync(replica)))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (!step_encodable(step)) return KAFKA_UNKNOWN_SERVER_ERROR;
    bool built = build_batch(sink, step, options, &bytes);
    bool too_large = sink->fault == SINK_LIMIT;
    struct buf *buf = built ? buf_new(part->node->mem, bytes.size) : NULL;
    if (buf != NULL) memcpy(buf->data, bytes.data, bytes.size);
    sink_trim(sink);
    if (buf == NULL) return append_error(too_large ? LOG_E_SEGMENT : LOG_E_MEMORY);
    slice_spend(part->node->shard, step->record_count + bytes.size / 128);
    struct log_append in = {
        .buf = buf,
        .size_bytes = bytes.size,
        .leader_epoch = partition_leader_epoch(replica->state),
        .wall_ms = step->wall_ms,
        .origin = LOG_COORDINATOR,
        .produce_version = INT16_MAX,
    };
    int result = log_append(replica->log, &in, &appended);
    if (result == LOG_OK) *base = appended.offset_first;
    buf_release(buf); /* The log has its own reference. */
    return append_error(result);
}

static int apply(struct coordinator_part *part,
                 const struct step *step,
                 int64_t producer_id,
                 int64_t base)
{
    const struct coordinator_type *type = part->coordinator->type;
    if (producer_id < 0) return type->apply(part->machine, step, base);
    int result = 0;
    for (uint32_t i = 0; result == 0 && i < step->record_count; i++) {
        struct coordinator_record record = {.offset = base + i, .producer_id = producer_id};
        record.key = step_encode(step->arena, &step->records[i].key);
        record.value = step_encode(step->arena, &step->records[i].value);
        result = step->arena->failed ? -ENOMEM : type->load(part->machine, step->arena, &record);
    }
    return result;
}

static enum kafka_error commit(struct coordinator_part *part,
                               const struct step *step,
                               const struct batch_build_options *options)
{
    const struct coordinator_type *type = part->coordinator->type;
    enum kafka_error error = KAFKA_NONE;
    assert(part->state == PART_ACTIVE);
    if (step->record_count > 0) {
        int64_t base = -1;
        error = append(part, step, options, &base);
        if (error == KAFKA_NONE && apply(part, step, options->producer_id, base) != 0) {
            coordinator_part_reload(part);
            error = KAFKA_NOT_COORDINATOR;
        }
    }
    if (type->step_ended != NULL) type->step_ended(part->machine, step, error);
    if (part->state == PART_ACTIVE) coordinator_deadline_changed(part);
    return error;
}

enum kafka_error coordinator_commit(struct coordinator_part *part, const struct step *step)
{
    return commit(part, step, &batch_build_plain);
}

enum kafka_error coordinator_commit_transactional(struct coordinator_part *part,
                                                  const struct step *step,
                                                  int64_t producer_id,
                                                  int16_t producer_epoch)
{
    struct batch_build_options options = batch_build_plain;
    assert(producer_id >= 0 && producer_epoch >= 0);
    options.transactional = true;
    options.producer_id = producer_id;
    options.producer_epoch = producer_epoch;
    options.base_sequence = 0;
    return commit(part, step, &options);
}
