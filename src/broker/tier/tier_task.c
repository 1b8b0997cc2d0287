/* tier_task.c - copying, verifying or deleting one segment. Each step starts when the one before is
 * durable, and "check" is that of tier_identity.h:
 *
 *   copy:    export -> check -> record COPY_STARTED -> upload -> check -> record COPY_FINISHED
 *                                                                  | failed     | deleted meanwhile
 *   delete:  record DELETE_STARTED <-------------------------------+------------+
 *              -> remove the objects, unless it was fenced -> check -> record DELETE_FINISHED
 *   verify:  look for the objects (tier_presence.h) -> check
 *
 * A task that ends early leaves a segment that is not finished. The leader deletes it later. */
#include <stdio.h>

#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_metadata.h"
#include "broker/tier/tier_presence.h"
#include "log/log_damage.h"
#include "log/log_remote.h"
#include "tier/transfer.h"

#define TASKS_MAX 8U /* Of each kind but copies, at a time on one shard. */

struct tier_task {
    struct tier_partition *partition;
    enum tier_task_kind kind;
    int32_t leader_epoch;
    struct arena arena;
    struct remote_segment segment; /* Its state is that of the latest record. */
    struct log_export export;
    struct tier_transfer transfer;
    struct tier_write write;
    struct tier_identity_wait check;
    enum remote_reason reason; /* Of a deletion. */
    struct tier_presence presence;
    int64_t recheck_end; /* See tier_task_verify(). */
    bool exporting;      /* `export` is to be released. */
    bool has_hole;
    bool copy_failed; /* That is reported, and the rest is the clean-up. */
};

static void record_state(struct tier_task *task, enum remote_state state);

/* ---- slots ----------------------------------------------------------------------------------- */

/* Copies are limited for the node. This takes a slot in advance, or queues for one. */
static bool has_slot(struct tier *tier, enum tier_task_kind kind)
{
    if (kind != TIER_COPY) return tier->slots[kind].running < TASKS_MAX;
    if (tier->copies.used > tier->slots[kind].running) return true;
    tier->copies.limit =
        (uint64_t)broker_setting_number(tier->node, "remote.log.manager.copier.thread.pool.size");
    return budget_take(&tier->copies, 1);
}

bool tier_task_admit(struct tier_partition *p, enum tier_task_kind kind)
{
    struct list *waiting = &p->tier->slots[kind].waiting;
    if ((list_empty(waiting) || waiting->next == &p->waiting[kind]) && has_slot(p->tier, kind))
        return true;
    if (list_empty(&p->waiting[kind])) list_append(waiting, &p->waiting[kind]);
    p->queued[kind] = true;
    return false;
}

void tier_task_offer_slots(struct tier *tier)
{
    for (enum tier_task_kind kind = 0; kind < TIER_TASK_KINDS; kind++) {
        struct list *first = tier->slots[kind].waiting.next;
        if (first != &tier->slots[kind].waiting && has_slot(tier, kind))
            tier_partition_wake(container_of(first - kind, struct tier_partition, waiting[0]));
    }
    if (!list_empty(&tier->slots[TIER_COPY].waiting)) return;
    budget_set(&tier->copies, tier->slots[TIER_COPY].running);
    budget_cancel(&tier->copies);
}

void tier_turn(struct node *node)
{
    if (!node->tier->stopped && node->count > 1) tier_task_offer_slots(node->tier);
}

static void release_export(struct tier_task *task)
{
    if (task->exporting) log_export_release(&task->export);
    task->exporting = false;
}

static void report(struct tier_task *task, const char *problem)
{
    struct tier_partition *p = task->partition;
    if (task->copy_failed || p->tier->stopped) return;
    if (problem != NULL && task->kind == TIER_COPY) p->tier->totals.copy_errors++;
    if (problem != NULL && task->kind == TIER_DELETE) p->tier->totals.delete_errors++;
    tier_partition_report(p, task->kind, problem);
}

static void end(struct tier_task *task)
{
    struct tier_partition *p = task->partition;
    release_export(task);
    p->tier->slots[task->kind].running--;
    if (task->kind == TIER_COPY) budget_release(&p->tier->copies, 1);
    arena_free(&task->arena);
    p->task = mem_put(p->tier->node->mem, task, sizeof(*task));
    tier_partition_wake(p);
}

/* `problem` is NULL after a success. */
static void finish(struct tier_task *task, const char *problem)
{
    report(task, problem);
    end(task);
}

static void out_of_memory(struct tier_task *task)
{
    finish(task, "out of memory; see dohle.memory.max");
}

/* Continue with `done` once the store is identified. */
static void check_store(struct tier_task *task,
                        void (*done)(struct tier_identity_wait *, enum tier_verdict, const char *))
{
    task->check.done = done;
    if (task->partition->tier->stopped)
        end(task);
    else
        tier_identity_check(task->partition->tier, &task->check);
}

/* ---- deleting -------------------------------------------------------------------------------- */

/* In another store, the objects would just not have existed. */
static void removal_checked(struct tier_identity_wait *wait,
                            enum tier_verdict verdict,
                            const char *problem)
{
    struct tier_task *task = container_of(wait, struct tier_task, check);
    if (problem == NULL)
        record_state(task, REMOTE_DELETE_FINISHED);
    else
        finish(task, problem);
}

static void removed(struct tier_transfer *transfer)
{
    struct tier_task *task = container_of(transfer, struct tier_task, transfer);
    if (transfer->result != TIER_OK) {
        finish(task, transfer->error);
        return;
    }
    check_store(task, removal_checked);
}

static void log_deletion(const struct tier_task *task, enum remote_reason reason)
{
    const struct tier_partition *p = task->partition;
    say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
        "%s-%d: deleting the remote segment with offsets %lld to %lld, because %s", p->topic,
        p->name.partition, (long long)task->segment.offset_first,
        (long long)task->segment.offset_end - 1, remote_reason_text(reason));
}

/* The only place where the server deletes objects. A retry is neither logged nor counted. */
static void remove_objects(struct tier_task *task, enum remote_reason reason)
{
    struct tier_partition *p = task->partition;
    const struct remote_segment *known = remote_index_get(&p->index, task->segment.id);
    if (known != NULL && known->state != REMOTE_DELETE_STARTED) {
        finish(task, "a later leader epoch has fenced the deletion");
        return;
    }
    if (reason != REMOTE_REASON_RESUMED || p->failures[TIER_DELETE].backoff_ms == 0) {
        p->tier->totals.removals[reason]++;
        log_deletion(task, reason);
    }
    task->transfer.done = removed;
    if (!tier_transfer_delete(&task->transfer)) out_of_memory(task);
}

static void start_deletion(struct tier_task *task, enum remote_reason reason)
{
    task->reason = reason;
    task->partition->condemned_epoch = MAX(task->partition->condemned_epoch, task->leader_epoch);
    remote_index_condemn(&task->partition->index, task->segment.id);
    record_state(task, REMOTE_DELETE_STARTED);
}

/* ---- verifying ------------------------------------------------------------------------------- */

/* An intact copy does not end the problem of another one. */
static void finish_check(struct tier_task *task, const char *problem)
{
    struct tier_partition *p = task->partition;
    struct tier_failure *failure = &p->failures[TIER_VERIFY];
    if (problem == NULL && !uuid_equal(failure->broken_copy, task->segment.id) &&
        remote_index_get(&p->index, failure->broken_copy) != NULL)
        failure->backoff_ms = 0;
    else
        report(task, problem);
    if (problem != NULL && task->kind == TIER_VERIFY &&
        task->presence.state != TIER_PRESENCE_FAILED)
        failure->broken_copy = task->segment.id;
    end(task);
}

static void record_presence(struct tier_task *task)
{
    struct tier_partition *p = task->partition;
    const struct remote_segment *known = remote_index_get(&p->index, task->segment.id);
    bool first_result = known != NULL &&
                        remote_index_evidence(known).objects == REMOTE_OBJECTS_UNCHECKED &&
                        task->presence.state != TIER_PRESENCE_FAILED;
    const struct replica *replica = tier_partition_replica(p);
    if (replica != NULL && task->presence.state == TIER_PRESENCE_FOUND)
        log_recheck_passed(replica->log, task->segment.offset_first, task->recheck_end);
    else if (replica != NULL && task->recheck_end > 0)
        log_recheck_failed(replica->log);
    char problem[TIER_PRESENCE_PROBLEM_BYTES];
    finish_check(task, tier_presence_record(&task->presence, problem));
    /* The store works, so the checks of other segments need not wait. */
    if (first_result) p->failures[TIER_VERIFY].retry_ms = 0;
}

/* The objects of a duplicate were looked for again, because an operator may have restored them. */
static void delete_if_still_gone(struct tier_task *task)
{
    if (tier_presence_records_are_gone(&task->presence)) {
        start_deletion(task, REMOTE_REASON_DUPLICATE);
        return;
    }
    remote_index_set_objects(&task->partition->index, task->segment.id, REMOTE_OBJECTS_UNCHECKED);
    finish(task, NULL);
}

static void objects_checked(struct tier_identity_wait *wait,
                            enum tier_verdict verdict,
                            const char *problem)
{
    struct tier_task *task = container_of(wait, struct tier_task, check);
    if (verdict != TIER_STORE_OURS)
        finish(task, problem != NULL ? problem : "the segment was deleted meanwhile");
    else if (task->kind == TIER_DELETE)
        delete_if_still_gone(task);
    else
        record_presence(task);
}

static void objects_looked_for(struct tier_presence *presence)
{
    struct tier_task *task = container_of(presence, struct tier_task, presence);
    if (presence->state == TIER_PRESENCE_CANCELED)
        end(task);
    else if (presence->state == TIER_PRESENCE_FAILED)
        record_presence(task);
    else
        check_store(task, objects_checked);
}

static void look_for_objects(struct tier_task *task)
{
    const struct tier_partition *p = task->partition;
    const struct remote_segment *known = remote_index_get(&p->index, task->segment.id);
    bool after_failure = p->failures[TIER_VERIFY].backoff_ms != 0 ||
                         remote_index_evidence(known).objects == REMOTE_OBJECTS_CORRUPT;
    task->presence = (struct tier_presence){.partition = task->partition,
                                            .segment = &task->segment,
                                            .thorough = task->recheck_end > 0 || after_failure,
                                            .done = objects_looked_for};
    tier_presence_start(&task->presence);
}

/* ---- copying --------------------------------------------------------------------------------- */

/* No replica relies on this copy. `problem` is NULL if it is merely not wanted any more. */
static void abandon_copy(struct tier_task *task, const char *problem)
{
    if (problem != NULL) report(task, problem);
    task->copy_failed = true;
    start_deletion(task, REMOTE_REASON_FAILED_COPY);
}

/* False: it is too large. */
static bool set_custom_metadata(struct tier_task *task, uint64_t stored_bytes)
{
    struct tier_partition *p = task->partition;
    uint8_t room[TIER_CUSTOM_METADATA_BYTES];
    task->segment.custom_metadata = VIEW_NULL;
    struct view custom = tier_format_custom_metadata(p->tier->store.format, &p->name,
                                                     &task->segment, stored_bytes, room);
    if (custom.size >
        broker_setting_number(p->tier->node, "remote.log.metadata.custom.metadata.max.bytes"))
        return false;
    task->segment.custom_metadata = arena_copy(&task->arena, custom);
    return true;
}

static const char CUSTOM_TOO_LARGE[] =
    "the custom metadata exceeds remote.log.metadata.custom.metadata.max.bytes; raise that, or "
    "shorten rsm.config.custom.metadata.fields.include";

static void upload_checked(struct tier_identity_wait *wait,
                           enum tier_verdict verdict,
                           const char *problem)
{
    struct tier_task *task = container_of(wait, struct tier_task, check);
    if (problem != NULL || !tier_partition_may_copy(task->partition, task->leader_epoch))
        abandon_copy(task, problem);
    else
        record_state(task, REMOTE_COPY_FINISHED);
}

static void uploaded(struct tier_transfer *transfer)
{
    struct tier_task *task = container_of(transfer, struct tier_task, transfer);
    release_export(task);
    /* As a follower, the replica may have truncated the file while it was read. */
    if (transfer->result == TIER_E_CANCELED ||
        !tier_partition_may_copy(task->partition, task->leader_epoch))
        abandon_copy(task, NULL);
    else if (transfer->result != TIER_OK)
        abandon_copy(task, transfer->error);
    else if (!set_custom_metadata(task, transfer->stored_bytes))
        abandon_copy(task, CUSTOM_TOO_LARGE);
    else
        check_store(task, upload_checked);
}

static void upload(struct tier_task *task)
{
    const struct log_export *export = &task->export;
    struct tier_source source = {
        .file = export->file,
        .file_crc = export->file_crc,
        .indexes[TIER_INDEX_OFFSET] = export->offset_index,
        .indexes[TIER_INDEX_TIME] = export->time_index,
        .indexes[TIER_INDEX_PRODUCERS] = export->producer_snapshot,
        .indexes[TIER_INDEX_EPOCHS] = export->leader_epochs,
        .indexes[TIER_INDEX_TXN] = export->txn_index,
        .broker_id = task->partition->tier->node->options.node_id,
    };
    task->transfer.done = uploaded;
    if (!tier_partition_may_copy(task->partition, task->leader_epoch))
        abandon_copy(task, NULL);
    else if (!tier_transfer_upload(&task->transfer, &source))
        out_of_memory(task);
}

static void copy_recorded(struct tier_task *task)
{
    struct tier_partition *p = task->partition;
    const struct remote_segment *segment = remote_index_get(&p->index, task->segment.id);
    if (segment == NULL || segment->state != REMOTE_COPY_FINISHED) {
        abandon_copy(task, NULL); /* Its objects may have arrived after their deletion. */
        return;
    }
    p->tier->totals.copy_bytes += segment->size_bytes;
    say(p->tier->node->say, SAY_DEBUG, SAY_IN_LOG, "%s-%d: copied offsets %lld to %lld", p->topic,
        p->name.partition, (long long)segment->offset_first, (long long)segment->offset_end - 1);
    finish(task, NULL);
}

/* The epochs that have offsets in the segment. */
static void set_epochs(struct tier_task *task, const struct log *log)
{
    struct remote_segment *segment = &task->segment;
    uint32_t count = log_epoch_count(log);
    struct remote_epoch *epochs = arena_get(&task->arena, (count + 1) * sizeof(*epochs));
    segment->epochs = epochs;
    for (uint32_t i = 0; epochs != NULL && i < count; i++) {
        struct log_epoch epoch = log_epoch_get(log, i);
        if (epoch.start >= segment->offset_end) break;
        if (epoch.start <= segment->offset_first) segment->epoch_count = 0;
        epochs[segment->epoch_count++] =
            (struct remote_epoch){MAX(epoch.start, segment->offset_first), epoch.epoch};
    }
}

/* A failure does not show that a known store has changed. The upload then reports its own. */
static void export_checked(struct tier_identity_wait *wait,
                           enum tier_verdict verdict,
                           const char *problem)
{
    struct tier_task *task = container_of(wait, struct tier_task, check);
    struct tier_partition *p = task->partition;
    bool known =
        tier_identity_marked(p->tier) && tier_identity_verdict(p->tier) != TIER_STORE_FOREIGN;
    if (!tier_partition_may_copy(p, task->leader_epoch))
        end(task);
    else if (problem != NULL && !known)
        finish(task, problem);
    else
        record_state(task, REMOTE_COPY_STARTED);
}

/* Compaction leaves gaps too, so the log's own check of the segment decides. If it finds a hole,
 * the next attempt is refused. */
static bool awaits_check(struct tier_partition *p, const struct log_export *export)
{
    if (export->result != LOG_OK || !export->has_gap || p->suspected_end == export->info.end)
        return false;
    log_suspect(export->log, export->base);
    if (log_has_suspects(export->log)) p->suspected_end = export->info.end;
    return true;
}

static void exported(struct log_export *export)
{
    struct tier_task *task = container_of(export, struct tier_task, export);
    struct tier_partition *p = task->partition;
    if (!tier_partition_may_copy(p, task->leader_epoch) ||
        (export->result == LOG_OK &&
         export->info.end <= log_start(tier_partition_replica(p)->log))) {
        end(task);
        return;
    }
    if (export->result == LOG_NOT_FOUND || export->result == LOG_E_BUSY ||
        awaits_check(p, export)) {
        p->prepaid = true;
        p->failures[TIER_COPY].retry_ms = tier_now_ms(p->tier) + 100;
        end(task);
        return;
    }
    p->tier->totals.copy_requests++;
    if (export->result == LOG_E_DAMAGED && export->info.end > export->base) {
        char problem[256];
        (void)snprintf(problem, sizeof(problem),
                       "the local segment %020lld.log is corrupt; let another replica lead and "
                       "repair this one, or delete the records before offset %lld",
                       (long long)export->base, (long long)export->info.end);
        finish(task, problem);
        return;
    }
    if (export->result != LOG_OK) {
        char problem[128];
        (void)snprintf(problem, sizeof(problem), "could not read the local segment %020lld.log: %s",
                       (long long)export->base,
                       export->result < 0               ? say_errno(export->result)
                       : export->result == LOG_E_MEMORY ? "out of memory"
                                                        : "it is corrupt");
        finish(task, problem);
        return;
    }
    task->segment = (struct remote_segment){
        .id = io_random_uuid(p->tier->node->io),
        .offset_first = export->info.base,
        .offset_end = export->info.end,
        .max_timestamp_ms = export->info.largest_ms,
        .size_bytes = export->info.size_bytes,
        .content_crc = export->content_crc,
        .txn_index_empty = export->txn_index.size == 0,
    };
    task->has_hole = log_has_damage(export->log, export->base, export->info.end);
    set_epochs(task, tier_partition_replica(p)->log);
    bool fits = set_custom_metadata(task, export->info.size_bytes); /* Before paying for it. */
    task->segment.custom_metadata = VIEW_NULL;
    if (task->arena.failed)
        out_of_memory(task);
    else if (task->segment.epoch_count == 0)
        finish(task, "leader-epoch-checkpoint has no entry for the oldest local segment");
    else if (!fits)
        finish(task, CUSTOM_TOO_LARGE);
    else
        check_store(task, export_checked);
}

/* ---- records --------------------------------------------------------------------------------- */

static void recorded(struct tier_write *write, int16_t error)
{
    struct tier_task *task = container_of(write, struct tier_task, write);
    if (task->partition->tier->stopped) {
        /* The next leader completes it, and does not know the reason. */
        if (task->segment.state == REMOTE_DELETE_STARTED) log_deletion(task, task->reason);
        end(task);
    } else if (error != KAFKA_NONE) {
        char problem[128];
        (void)snprintf(problem, sizeof(problem), "could not write to %s-%d: %s",
                       REMOTE_METADATA_TOPIC, write->metadata->index, kafka_error_name(error));
        finish(task, problem);
    } else if (task->segment.state == REMOTE_COPY_STARTED) {
        upload(task);
    } else if (task->segment.state == REMOTE_COPY_FINISHED && task->kind == TIER_COPY) {
        copy_recorded(task);
    } else if (task->segment.state == REMOTE_DELETE_STARTED) {
        remove_objects(task, task->reason);
    } else {
        finish(task, NULL);
    }
}

static void record_state(struct tier_task *task, enum remote_state state)
{
    struct tier_partition *p = task->partition;
    task->segment.state = (uint8_t)state;
    task->write.done = recorded;
    struct remote_record record = {
        .partition = p->name,
        .segment = task->segment,
        .event_wall_ms = io_wall_ms(p->tier->node->io),
        .broker_id = p->tier->node->options.node_id,
        .stamp = tier_removal_stamp(p, task->leader_epoch),
    };
    if (p->tier->stopped)
        end(task);
    else if (task->arena.failed || !tier_metadata_write(p->metadata, &record, &task->write))
        out_of_memory(task);
}

/* ---- starting -------------------------------------------------------------------------------- */

static struct tier_task *task_new(struct tier_partition *p, enum tier_task_kind kind)
{
    assert(p->task == NULL);
    struct tier_task *task = mem_get(p->tier->node->mem, sizeof(*task));
    if (task == NULL) {
        tier_partition_report(p, kind, "out of memory; see dohle.memory.max");
        return NULL;
    }
    task->partition = p;
    task->kind = kind;
    task->leader_epoch = p->leader_epoch;
    task->transfer.store = &p->tier->store;
    task->transfer.partition = &p->name;
    task->transfer.segment = &task->segment;
    arena_init(&task->arena, p->tier->node->mem, 0);
    p->tier->slots[kind].running++;
    assert(p->tier->slots[TIER_COPY].running <= p->tier->copies.used);
    p->last_kind = (uint8_t)kind;
    p->task = task;
    return task;
}

void tier_task_copy(struct tier_partition *p, struct log *log, int64_t base)
{
    struct tier_task *task = task_new(p, TIER_COPY);
    if (task == NULL) return;
    task->export = (struct log_export){.log = log, .base = base, .done = exported};
    task->exporting = true;
    log_export_start(&task->export);
}

/* NULL: it has failed and ended. */
static struct tier_task *task_for(struct tier_partition *p,
                                  enum tier_task_kind kind,
                                  const struct remote_segment *segment)
{
    struct tier_task *task = task_new(p, kind);
    if (task == NULL) return NULL;
    task->segment = *segment;
    task->segment.custom_metadata = arena_copy(&task->arena, segment->custom_metadata);
    task->segment.epochs = NULL;
    task->segment.epoch_count = 0;
    if (!task->arena.failed) return task;
    out_of_memory(task);
    return NULL;
}

void tier_task_delete(struct tier_partition *p, struct remote_removal removal)
{
    p->tier->totals.delete_requests++;
    struct tier_task *task = task_for(p, TIER_DELETE, removal.segment);
    if (task == NULL) return;
    if (removal.segment->state == REMOTE_DELETE_STARTED)
        remove_objects(task, removal.reason);
    else if (remote_removal_rests_on_absence(removal))
        look_for_objects(task);
    else
        start_deletion(task, removal.reason);
}

void tier_task_verify(struct tier_partition *p,
                      const struct remote_segment *segment,
                      int64_t recheck_end)
{
    struct tier_task *task = task_for(p, TIER_VERIFY, segment);
    if (task == NULL) return;
    task->recheck_end = recheck_end;
    look_for_objects(task);
}

void tier_task_stamp(struct tier_partition *p, const struct remote_segment *segment)
{
    struct tier_task *task = task_for(p, TIER_STAMP, segment);
    if (task != NULL) record_state(task, REMOTE_COPY_FINISHED);
}

void tier_task_review(struct tier_task *task)
{
    struct tier *tier = task->partition->tier;
    bool uploading = task->kind == TIER_COPY && task->segment.state == REMOTE_COPY_STARTED;
    if (tier->stopped ||
        (uploading && !tier_partition_may_copy(task->partition, task->leader_epoch)))
        tier_transfer_cancel(&task->transfer);
    tier_presence_review(&task->presence); /* It may end the task. */
}

bool tier_task_copies(const struct tier_task *task, struct uuid id)
{
    return task != NULL && task->kind == TIER_COPY && !task->has_hole &&
           uuid_equal(task->segment.id, id);
}
