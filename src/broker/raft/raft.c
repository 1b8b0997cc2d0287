/* raft.c - runs core/raft over the metadata log: appends, and the effects of the quorum. */
#include "broker/raft/raft.h"

#include <errno.h>
#include <stdio.h>

#include "broker/raft/raft_inside.h"

/* ---- the quorum's view of the log ------------------------------------------------------------ */

static void log_epoch_lookup(void *context, int32_t epoch, int32_t *found, int64_t *end)
{
    struct raft *raft = context;
    struct log_epoch_end answer = log_epoch_end(raft->log, epoch);
    *found = answer.epoch;
    *end = answer.end;
}

static void quorum_log_of(struct raft *raft, struct quorum_log *out)
{
    *out = (struct quorum_log){
        .start = log_start(raft->log),
        .end = log_end_assigned(raft->log),
        .durable = log_end_durable(raft->log),
        .last_epoch = MAX(log_epoch_latest(raft->log), 0),
        .snapshot_end = raft->newest.end > 0 ? raft->newest.end : -1,
        .snapshot_epoch = raft->newest.epoch,
        .first_snapshot_end = raft->oldest.end > 0 ? raft->oldest.end : -1,
        .first_snapshot_epoch = raft->oldest.epoch,
        .epoch_end = log_epoch_lookup,
        .context = raft,
    };
}

struct quorum_event *raft_event(struct raft *raft, struct raft_event *storage)
{
    quorum_log_of(raft, &storage->log);
    storage->event = (struct quorum_event){
        .log = &storage->log,
        .now_ms = io_now_ms(raft->node->io),
        .wall_ms = io_wall_ms(raft->node->io),
        .listener = VIEW("CONTROLLER"),
        .arena = &raft->arena,
    };
    return &storage->event;
}

const struct log *raft_log(const struct raft *raft)
{
    return raft->log;
}

struct quorum *raft_quorum(const struct raft *raft)
{
    return raft->quorum;
}

/* ---- failure --------------------------------------------------------------------------------- */

const char *raft_error_text(int result)
{
    switch (result) {
    case LOG_E_FULL:
    case -ENOSPC:
    case -EDQUOT: return "the disk is full; free some space and start again";
    case LOG_E_MEMORY:
    case -ENOMEM: return "not enough memory; see dohle.memory.max";
    case LOG_E_DAMAGED:
    case -EBADMSG: return "a segment or snapshot is corrupt or missing; see `dohle log check`";
    case -ECANCELED: return "it has a record that this version cannot apply";
    default: return result < 0 ? say_errno(result) : "the log rejected the operation";
    }
}

void raft_fail(struct raft *raft, const char *reason)
{
    if (raft->failed != NULL) return;
    raft->failed = reason;
    process_wake_metadata(raft->node->process);
    say(raft->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
        "could not %s the metadata log in \"%s\": %s",
        raft->node->process->state < PROCESS_SERVING ? "open" : "update", raft->dir, reason);
}

const char *raft_failure(const struct raft *raft)
{
    return raft->failed;
}

const char *raft_not_ready(const struct raft *raft)
{
    if (raft->failed != NULL) return raft->failed;
    if (raft->state != RAFT_JOINED) return "the metadata log is loading";
    return raft->behind.at_ms != 0 ? "not enough memory to apply metadata; retrying" : NULL;
}

/* ---- appending ------------------------------------------------------------------------------- */

int raft_append(struct raft *raft, const struct step *step, int flags, struct raft_appended *out)
{
    assert(quorum_leads(raft->quorum));
    int32_t epoch = quorum_epoch(raft->quorum);
    sink_reset(&raft->sink);
    if (!metadata_batch_put(&raft->sink, step->arena, step, (flags & APPEND_CONTROL) != 0, 0,
                            epoch))
        return raft->sink.fault == SINK_LIMIT ? LOG_E_SEGMENT : LOG_E_MEMORY;
    struct view bytes = sink_view(&raft->sink);
    struct raft_batches *batches = raft_batches_new(raft, bytes.size);
    if (batches == NULL) return LOG_E_MEMORY;
    memcpy(batches->buf->data, bytes.data, bytes.size);
    struct log_append in = {
        .buf = batches->buf,
        .size_bytes = bytes.size,
        .leader_epoch = epoch,
        .wall_ms = step->wall_ms,
        .origin = LOG_COORDINATOR,
        .produce_version = INT16_MAX,
        .last_room = (flags & APPEND_LAST_ROOM) != 0,
    };
    struct log_appended appended;
    int result = log_append(raft->log, &in, &appended);
    if (result != LOG_OK) {
        raft_batches_free(raft, batches);
        return result;
    }
    batches->offset = appended.offset_first;
    batches->offset_end = appended.offset_end;
    batches->listener_applied = true;
    list_append(&raft->unpublished, &batches->link);
    *out = (struct raft_appended){batches->offset, batches->buf};
    return LOG_OK;
}

/* ---- the quorum's effects -------------------------------------------------------------------- */

static int effect_persist(struct raft *raft, const struct quorum_stored *stored)
{
    struct view text = quorum_stored_write(raft->quorum, stored, &raft->arena);
    int result = text.null ? -ENOMEM : metadata_quorum_write(raft->node->io, raft->dir, text);
    if (result == 0) quorum_persisted(raft->quorum);
    return result;
}

static int effect_lead(struct raft *raft, int32_t epoch)
{
    struct step step;
    struct raft_appended appended = {0};
    int result = log_epoch_begin(raft->log, epoch);
    if (result != LOG_OK) return result;
    step_begin(&step, &raft->arena, io_now_ms(raft->node->io), io_wall_ms(raft->node->io));
    if (quorum_begin_records(raft->quorum, &step) != STEP_DONE) return LOG_E_MEMORY;
    result = raft_append(raft, &step, APPEND_CONTROL | APPEND_LAST_ROOM, &appended);
    for (uint32_t i = 0; result == LOG_OK && i < step.record_count; i++) {
        struct view key = step_encode(&raft->arena, &step.records[i].key);
        struct view value = step_encode(&raft->arena, &step.records[i].value);
        if (!quorum_control(raft->quorum, key, value, appended.base_offset + i))
            result = LOG_E_MEMORY;
    }
    return result;
}

/* The listener undoes its uncommitted batches, so it needs them again if they commit after all. */
static void effect_drop(struct raft *raft)
{
    list_foreach (link, &raft->unpublished) {
        struct raft_batches *batches = container_of(link, struct raft_batches, link);
        batches->listener_applied = false;
    }
    if (raft->listener != NULL) raft->listener->resigned(raft->listener, raft->node->image_offset);
    raft->election_reported = false;
    raft->fetches_due = true;
}

static void effect_commit(struct raft *raft, int64_t high_watermark)
{
    assert(high_watermark >= raft->committed);
    log_set_high_watermark(raft->log, high_watermark);
    raft->committed = high_watermark;
    raft->fetches_due = true;
}

static void run_quorum(struct raft *raft)
{
    struct raft_event storage;
    struct quorum_effect effect;
    int result = LOG_OK;
    if (quorum_deadline(raft->quorum) <= io_now_ms(raft->node->io))
        quorum_tick(raft->quorum, raft_event(raft, &storage));
    if (log_end_durable(raft->log) > raft->committed)
        quorum_durable(raft->quorum, raft_event(raft, &storage));
    while (result == LOG_OK && quorum_effect(raft->quorum, &effect)) {
        switch (effect.kind) {
        case QUORUM_PERSIST: result = effect_persist(raft, &effect.stored); break;
        case QUORUM_LEAD: result = effect_lead(raft, effect.epoch); break;
        case QUORUM_DROP: effect_drop(raft); break;
        case QUORUM_COMMIT: effect_commit(raft, effect.high_watermark); break;
        case QUORUM_NOTHING: break;
        }
        arena_reset(&raft->arena);
    }
    if (result != LOG_OK) raft_fail(raft, raft_error_text(result));
}

static void report_election(struct raft *raft)
{
    if (raft->election_reported || !quorum_leads(raft->quorum)) return;
    if (raft->node->image_offset <= quorum_epoch_start(raft->quorum)) return;
    struct cluster_bootstrap bootstrap = {raft->bootstrap, raft->bootstrap_count};
    raft->election_reported = true;
    if (raft->listener != NULL) raft->listener->elected(raft->listener, &bootstrap);
    raft_trim(raft);
}

int64_t raft_turn(struct raft *raft)
{
    if (raft->failed != NULL) {
        raft_stop(raft);
        return INT64_MAX;
    }
    if (raft->state <= RAFT_SCANNING) return raft_load(raft) ? 0 : INT64_MAX;
    if (raft->state == RAFT_REPLAYING) return raft_publish(raft);
    run_quorum(raft);
    int64_t next_ms = raft->failed == NULL ? raft_publish(raft) : 0;
    if (raft->failed != NULL) return 0;
    report_election(raft);
    if (raft->fetches_due) raft_fetches_turn(raft, false);
    next_ms = sooner_ms(next_ms, quorum_deadline(raft->quorum));
    return sooner_ms(next_ms, raft_snapshot_turn(raft));
}

/* ---- startup and shutdown -------------------------------------------------------------------- */

static void on_log_event(struct log_watch *watch, struct log *log, int events)
{
    struct raft *raft = container_of(watch, struct raft, watch);
    /* While it opens, log_open() gives the exact reason. */
    if (events & LOG_EVENT_FAILED && raft->state != RAFT_OPENING)
        raft_fail(raft, "its log directory is offline or a segment is unreadable");
    if (events & LOG_EVENT_READY) raft->fetches_due = true;
    process_wake_metadata(raft->node->process);
}

static int attach_log(struct raft *raft)
{
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.retention_ms = LOG_RETENTION_UNLIMITED;
    config.cleanup_delete = false;
    config.max_message_bytes = METADATA_BATCH_BYTES_MAX;
    config.segment_bytes =
        (uint32_t)broker_setting_number(raft->node, "metadata.log.segment.bytes");
    config.segment_ms = broker_setting_number(raft->node, "metadata.log.segment.ms");
    struct logs_replica want = {
        .topic = VIEW(QUORUM_TOPIC),
        .topic_id = quorum_topic_id,
        .config = &config,
        .directory = 0,
        .on_disk = true,
    };
    int result = logs_replica(raft->node->logs, &want, &raft->log);
    if (result == LOG_OK) log_watch_add(raft->log, &raft->watch);
    return result;
}

struct raft *raft_new(struct node *node, struct raft_listener *listener)
{
    struct raft *raft = mem_get(node->mem, sizeof(*raft));
    if (raft == NULL) return NULL;
    raft->node = node;
    raft->listener = listener;
    raft->watch.moved = on_log_event;
    raft->snapshot_ms = io_now_ms(node->io);
    raft->snapshot_bytes_max.name = "metadata.log.max.record.bytes.between.snapshots";
    raft->snapshot_interval_ms.name = "metadata.log.max.snapshot.interval.ms";
    list_init(&raft->unpublished);
    list_init(&raft->fetches);
    list_init(&raft->watch.link);
    arena_init(&raft->arena, node->mem, 0);
    arena_init(&raft->bootstrap_arena, node->mem, 0);
    sink_init(&raft->sink, node->mem, METADATA_BATCH_BYTES_MAX);
    (void)snprintf(raft->dir, sizeof(raft->dir), "%s/%s-0", node->options.log_dirs[0],
                   QUORUM_TOPIC);
    int result = attach_log(raft);
    if (result != LOG_OK) raft_fail(raft, raft_error_text(result));
    return raft;
}

bool raft_loaded(const struct raft *raft)
{
    return raft->state == RAFT_JOINED ||
           (raft->state == RAFT_REPLAYING && raft->node->image_offset == raft->committed);
}

void raft_join(struct raft *raft)
{
    assert(raft_loaded(raft));
    raft->state = RAFT_JOINED;
    process_wake_metadata(raft->node->process);
}

bool raft_sole_voter(const struct raft *raft)
{
    return quorum_sole_voter(raft->quorum);
}

bool raft_caught_up(const struct raft *raft)
{
    return raft->election_reported && image_metadata_version(raft->node->image) > 0;
}

struct raft_leader raft_leader(const struct raft *raft)
{
    if (raft->quorum == NULL || !quorum_leads(raft->quorum)) return (struct raft_leader){.id = -1};
    return (struct raft_leader){.id = quorum_leader(raft->quorum),
                                .epoch = quorum_epoch(raft->quorum)};
}

void raft_hand_over(struct raft *raft)
{
    assert(raft_handed_over(raft));
}

bool raft_handed_over(const struct raft *raft)
{
    return raft->state != RAFT_JOINED || raft_sole_voter(raft);
}

void raft_stop(struct raft *raft)
{
    if (raft == NULL) return;
    if (raft->failed == NULL) raft->failed = "the node is stopping";
    raft_fetches_turn(raft, true);
    raft_snapshot_give_up(raft);
}

bool raft_idle(const struct raft *raft)
{
    return raft == NULL || (raft->reads == 0 && raft->snapshot == NULL);
}

struct raft *raft_free(struct raft *raft)
{
    if (raft == NULL) return NULL;
    assert(raft_idle(raft));
    assert(list_empty(&raft->fetches));
    if (!list_empty(&raft->watch.link)) log_watch_remove(&raft->watch);
    list_foreach (link, &raft->unpublished)
        raft_batches_free(raft, container_of(link, struct raft_batches, link));
    quorum_free(raft->quorum);
    sink_free(&raft->sink);
    arena_free(&raft->arena);
    arena_free(&raft->bootstrap_arena);
    return mem_put(raft->node->mem, raft, sizeof(*raft));
}
