/* raft.c - the life of the metadata log, its state as core/raft sees it, and appends. */
#include "broker/raft/raft.h"

#include <errno.h>
#include <stdio.h>

#include "broker/raft/raft_inside.h"

#define WARNING_INTERVAL_MS 10000

/* ---- the quorum's view of the log ------------------------------------------------------------ */

/* Of the last record. The log's newest epoch may have no record yet. */
static int32_t last_epoch(const struct raft *raft)
{
    int64_t end = log_end_assigned(raft->log);
    return end > log_start(raft->log) ? MAX(log_epoch_at(raft->log, end - 1), 0)
                                      : raft->newest.epoch;
}

static void log_epoch_lookup(void *context, int32_t epoch, int32_t *found, int64_t *end)
{
    struct raft *raft = context;
    struct log_epoch_end answer = {last_epoch(raft), log_end_assigned(raft->log)};
    if (epoch < answer.epoch) answer = log_epoch_end(raft->log, epoch);
    /* The log forgets the epochs before its start, and repeats the one it was asked for. */
    if (answer.end > 0 && answer.end == raft->oldest.end)
        answer.epoch = MIN(epoch, raft->oldest.epoch);
    *found = answer.epoch;
    *end = answer.end;
}

static void quorum_log_of(struct raft *raft, struct quorum_log *out)
{
    if (raft->rewrite.state != REWRITE_NONE) {
        *out = raft->rewrite.before;
        out->busy = true;
        return;
    }
    *out = (struct quorum_log){
        .start = log_start(raft->log),
        .end = log_end_assigned(raft->log),
        .durable = raft_acknowledged_end(raft),
        .last_epoch = last_epoch(raft),
        .snapshot_end = raft->newest.end > 0 ? raft->newest.end : -1,
        .snapshot_epoch = raft->newest.epoch,
        .first_snapshot_end = raft->oldest.end > 0 ? raft->oldest.end : -1,
        .first_snapshot_epoch = raft->oldest.epoch,
        .committed_batch = raft->history.committed,
        .epoch_end = log_epoch_lookup,
        .context = raft,
    };
}

struct quorum_event *raft_event(struct raft *raft, struct raft_event *storage)
{
    quorum_log_of(raft, &storage->log);
    storage->log.disk = raft->disk.condition;
    storage->log.disk_text = view_of_string(raft->disk.text);
    storage->log.may_bypass = raft_caught_up(raft);
    storage->log.applied_end = raft->node->image_offset;
    storage->log.applied_epoch = raft->published_epoch;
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

int64_t raft_committed(const struct raft *raft)
{
    return raft->committed;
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
    case -EDQUOT:
        return "the disk has no free space or inodes (see `df` and `df -i`); free some and start again";
    case LOG_E_MEMORY:
    case -ENOMEM: return "not enough memory; see dohle.memory.max";
    case LOG_E_DAMAGED:
    case -EBADMSG: return "a segment or snapshot is corrupt or missing; see `dohle log check`";
    case -ECANCELED: return "it has a record that this version cannot apply";
    default: return result < 0 ? say_errno(result) : "the log rejected the operation";
    }
}

bool raft_error_is_temporary(int result)
{
    return result == LOG_LATER || result == LOG_E_BUSY || result == LOG_E_FULL ||
           result == LOG_E_MEMORY || result == -ENOSPC || result == -EDQUOT || result == -ENOMEM ||
           result == -EMFILE || result == -ENFILE;
}

/* A starting node retries only on a full disk: while it has reserved space to release, or if other
 * voters can commit the metadata without its copy. */
static bool startup_may_retry(struct raft *raft, int result)
{
    struct node *node = raft->node;
    if (result != LOG_E_FULL && !disk_is_full(result)) return false;
    /* A follower that cannot append applies the metadata from memory, and needs no space. */
    if (result == LOG_E_FULL && !quorum_leads(raft->quorum)) return true;
    if (!logs_dir_release_start_reserve(node->logs, node->options.metadata_dir))
        return !quorum_sole_voter(raft->quorum);
    log_preallocation_forget(&raft->preallocation); /* It may succeed now. */
    return true;
}

void raft_retry_or_fail(struct raft *raft, const char *action, int result)
{
    struct node *node = raft->node;
    if (result == LOG_LATER || result == LOG_E_BUSY) return;
    if (!raft_error_is_temporary(result) ||
        (node->process->state < PROCESS_SERVING && !startup_may_retry(raft, result)))
        raft_fail(raft, raft_error_text(result));
    else if (raft_may_warn(raft))
        say(node->say, SAY_WARN, SAY_IN_CONTROLLER, "could not %s in \"%s\", retrying: %s", action,
            raft->dir, raft_error_text(result));
}

bool raft_may_warn(struct raft *raft)
{
    int64_t now_ms = io_now_ms(raft->node->io);
    if (now_ms < raft->warn_ms) return false;
    raft->warn_ms = now_ms + WARNING_INTERVAL_MS;
    return true;
}

void raft_report_write(struct raft *raft, const char *file, int result)
{
    int64_t now_ms = io_now_ms(raft->node->io);
    if (result >= 0 || now_ms < raft->write_warn_ms) return;
    raft->write_warn_ms = now_ms + WARNING_INTERVAL_MS;
    say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
        "could not write \"%s/%s\": %s; until that succeeds, a restart may not notice lost metadata",
        raft->dir, file, say_errno(result));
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

bool raft_waits_for_memory(const struct raft *raft)
{
    return raft->behind.at_ms != 0;
}

const char *raft_not_ready(const struct raft *raft)
{
    if (raft->failed != NULL) return raft->failed;
    if (raft->state != RAFT_JOINED) return "the metadata log is loading";
    if (raft_waits_for_memory(raft)) return "not enough memory to apply metadata; retrying";
    if (quorum_refusal(raft->quorum).leader_id >= 0)
        return "the quorum leader lacks metadata that this node has committed; see `dohle explain quorum`";
    if (raft->node->process->state >= PROCESS_SERVING &&
        quorum_is_split(raft->quorum, io_now_ms(raft->node->io)))
        return QUORUM_SPLIT_TEXT;
    if (!quorum_has_leader(raft->quorum, io_now_ms(raft->node->io)))
        return "the controller quorum has no leader that this node can reach; see `dohle explain quorum`";
    return raft_caught_up(raft) ? NULL : "the metadata log has not caught up with the leader";
}

/* ---- appending ------------------------------------------------------------------------------- */

struct control_reader {
    struct quorum *quorum;
    int64_t offset;
};

static bool control_record(void *context,
                           const struct batch_header *batch,
                           int64_t offset,
                           bool control,
                           struct view key,
                           struct view value)
{
    const struct control_reader *reader = context;
    return !control ||
           quorum_control(reader->quorum, key, value, reader->offset < 0 ? offset : reader->offset);
}

int raft_read_control(struct raft *raft, struct view batches, int64_t offset)
{
    struct control_reader context = {raft->quorum, offset};
    struct metadata_reader reader = {control_record, &context};
    int result = metadata_batches_read(raft->node->mem, batches, &reader);
    if (quorum_failure(raft->quorum) != NULL) raft_fail(raft, quorum_failure(raft->quorum));
    return result == -ECANCELED ? -ENOMEM : result;
}

/* Only with an append, and with space: an empty segment has no file, so no preallocated blocks. */
static void roll_if_due(struct raft *raft)
{
    if (raft->roll_due && !logs_dir_full(raft->node->logs, raft->node->options.metadata_dir))
        raft->roll_due = log_roll(raft->log) != LOG_OK;
}

int raft_batches_append(struct raft *raft, struct view bytes, struct log_append in, bool control)
{
    struct raft_batches *batches = raft_batches_new(raft, bytes.size);
    if (batches == NULL) return LOG_E_MEMORY;
    memcpy(batches->buf->data, bytes.data, bytes.size);
    batches->offset = log_end_assigned(raft->log);
    in.buf = batches->buf;
    in.size_bytes = bytes.size;
    in.produce_version = INT16_MAX;
    roll_if_due(raft);
    in.preallocated =
        in.last_room && log_preallocation_covers(raft->log, &raft->preallocation, bytes.size);
    struct log_appended appended;
    int result = control ? raft_read_control(raft, bytes, -1) : LOG_OK;
    if (result == LOG_OK) result = log_append(raft->log, &in, &appended);
    if (result == LOG_E_FULL && raft->node->process->state < PROCESS_SERVING) {
        /* A full disk can end the startup, so first find out which blocks the segment has. */
        log_preallocate(raft->log, &raft->preallocation);
        if (raft->preallocation.op.in_flight) result = LOG_E_BUSY;
    }
    if (result != LOG_OK) {
        quorum_truncated(raft->quorum, batches->offset);
        raft_batches_free(raft, batches);
        return result;
    }
    batches->offset_end = log_end_assigned(raft->log);
    batches->listener_applied = in.origin != LOG_FOLLOWER;
    list_append(&raft->unpublished, &batches->link);
    batches->appended_ms = io_now_ms(raft->node->io);
    struct raft_period *period = raft_metrics_period(&raft->metrics, batches->appended_ms);
    *(in.origin == LOG_FOLLOWER ? &period->fetched_records : &period->appended_records) +=
        (uint64_t)(batches->offset_end - batches->offset);
    return LOG_OK;
}

int raft_append(struct raft *raft, const struct step *step, int flags, struct raft_appended *out)
{
    assert(quorum_leads(raft->quorum));
    bool control = (flags & APPEND_CONTROL) != 0;
    int64_t offset = log_end_assigned(raft->log);
    struct log_append in = {
        .leader_epoch = quorum_epoch(raft->quorum),
        .wall_ms = step->wall_ms,
        .origin = LOG_COORDINATOR,
        .last_room = (flags & APPEND_LAST_ROOM) != 0,
    };
    bool built = metadata_batch_put(&raft->sink, step->arena, step, control, control ? offset : 0,
                                    in.leader_epoch);
    int result = raft->sink.fault == SINK_LIMIT ? LOG_E_SEGMENT : LOG_E_MEMORY;
    if (built) result = raft_batches_append(raft, sink_view(&raft->sink), in, control);
    sink_trim(&raft->sink);
    if (result != LOG_OK) return result;
    *out = (struct raft_appended){
        offset, container_of(raft->unpublished.previous, struct raft_batches, link)->buf};
    return LOG_OK;
}

/* ---- each iteration -------------------------------------------------------------------------- */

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
    int64_t next_ms = raft_rewrite_turn(raft);
    /* First, because the next Fetch of a bypass begins where the image ends. */
    if (raft->bypass.next != NULL ||
        (raft->state == RAFT_JOINED && raft->rewrite.state != REWRITE_NONE))
        next_ms = sooner_ms(next_ms, raft_publish(raft));
    if (raft->state == RAFT_JOINED) {
        raft_disk_turn(raft);
        next_ms = sooner_ms(next_ms, raft_leader_watch_turn(raft));
        next_ms = sooner_ms(next_ms, raft_run_quorum(raft));
    }
    if (raft->failed != NULL) return 0;
    if (raft->rewrite.state != REWRITE_NONE) return next_ms;
    if (raft->state <= RAFT_SCANNING) return raft_load(raft) ? 0 : INT64_MAX;
    next_ms = sooner_ms(next_ms, raft_publish(raft));
    if (raft->failed != NULL || raft->state == RAFT_REPLAYING) return next_ms;
    next_ms = sooner_ms(next_ms, raft_acknowledge_turn(raft));
    raft_bypass_turn(raft);
    log_preallocate(raft->log, &raft->preallocation);
    report_election(raft);
    next_ms = sooner_ms(next_ms, raft_history_turn(raft));
    if (raft->fetches_due) raft_fetches_turn(raft, false);
    return sooner_ms(next_ms, raft_snapshot_turn(raft));
}

/* ---- startup and shutdown -------------------------------------------------------------------- */

static void on_log_event(struct log_watch *watch, struct log *log, int events)
{
    struct raft *raft = container_of(watch, struct raft, watch);
    /* While it opens, log_open() gives the exact reason. */
    if (events & LOG_EVENT_FAILED && raft->state != RAFT_OPENING)
        raft_fail(raft, "its log directory is offline or a segment is unreadable");
    if (events & (LOG_EVENT_READY | LOG_EVENT_WRITTEN)) raft->fetches_due = true;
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
        .directory = raft->node->options.metadata_dir,
        .on_disk = true,
        /* A Kafka controller leaves the clean shutdown marker in place, even if it crashes. */
        .recover = raft->node->options.controller_only,
    };
    int result = logs_replica(raft->node->logs, &want, &raft->log);
    if (result == LOG_OK) log_watch_add(raft->log, &raft->watch);
    return result;
}

/* Formatting does not create it for a broker, nor before Kafka 4.4 for a static voter. */
static int create_directory(struct raft *raft)
{
    int result = io_disk_mkdir(raft->node->io, raft->dir);
    if (result == 0) result = io_disk_sync_dir(raft->node->io, raft->log_dir);
    return result == -EEXIST ? 0 : result;
}

struct raft *raft_new(struct node *node, struct raft_listener *listener)
{
    struct raft *raft = mem_get(node->mem, sizeof(*raft));
    if (raft == NULL) return NULL;
    raft->node = node;
    raft->listener = listener;
    raft->log_dir = node->options.log_dirs[node->options.metadata_dir];
    raft->persist.due_ms = raft->acknowledge.highest_end = INT64_MAX;
    raft->catch_up_offset = raft->logged_leader = -1;
    raft->watch.moved = on_log_event;
    raft->snapshot_ms = io_now_ms(node->io);
    raft->snapshot_bytes_max.name = "metadata.log.max.record.bytes.between.snapshots";
    raft->snapshot_interval_ms.name = "metadata.log.max.snapshot.interval.ms";
    list_init(&raft->unpublished);
    list_init(&raft->fetches);
    list_init(&raft->peers);
    list_init(&raft->responses);
    list_init(&raft->watch.link);
    arena_init(&raft->arena, node->mem, 0);
    arena_init(&raft->bootstrap_arena, node->mem, 0);
    sink_init(&raft->sink, node->mem, METADATA_BATCH_BYTES_MAX);
    (void)snprintf(raft->dir, sizeof(raft->dir), "%s/%s-0", raft->log_dir, QUORUM_TOPIC);
    int result = listener == NULL || node->options.quorum != NODE_QUORUM_STANDALONE
                     ? create_directory(raft)
                     : 0;
    if (result == 0) result = attach_log(raft);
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
    struct raft_event storage;
    raft->state = RAFT_JOINED;
    quorum_tick(raft->quorum, raft_event(raft, &storage));
    process_wake_metadata(raft->node->process);
}

bool raft_sole_voter(const struct raft *raft)
{
    return quorum_sole_voter(raft->quorum);
}

bool raft_caught_up(const struct raft *raft)
{
    return raft->catch_up_offset >= 0 && raft->node->image_offset >= raft->catch_up_offset &&
           image_metadata_version(raft->node->image) > 0;
}

struct raft_leader raft_leader(const struct raft *raft)
{
    if (raft->state != RAFT_JOINED) return (struct raft_leader){.id = -1};
    struct quorum_endpoint address = quorum_leader_address(raft->quorum);
    return (struct raft_leader){quorum_leader(raft->quorum), quorum_epoch(raft->quorum),
                                address.host, address.port};
}

struct raft_status raft_status(struct raft *raft)
{
    static const char *const roles[] = {
        [QUORUM_UNATTACHED] = "unattached", [QUORUM_PROSPECTIVE] = "prospective",
        [QUORUM_CANDIDATE] = "candidate",   [QUORUM_LEADER] = "leader",
        [QUORUM_FOLLOWER] = "follower",     [QUORUM_RESIGNED] = "resigned",
    };
    struct raft_status status = {
        .role = "loading",
        .leader_id = raft_leader(raft).id,
        .epoch = raft_leader(raft).epoch,
        .leader_changes = raft->leader_changes,
        .log_end = -1,
        .high_watermark = -1,
        .applied = raft->node->image_offset,
        .snapshot_end = raft->newest.end > 0 ? raft->newest.end : -1,
        .voted_id = -1,
        .rates = raft_metrics_rates(&raft->metrics, io_now_ms(raft->node->io)),
        .traffic = raft_peers_traffic(raft),
    };
    if (raft->state != RAFT_JOINED) return status;
    const struct quorum *quorum = raft->quorum;
    struct raft_event storage;
    status.role =
        quorum_is_voter(quorum) || quorum_leads(quorum) ? roles[quorum_role(quorum)] : "observer";
    status.has_leader = quorum_has_leader(quorum, io_now_ms(raft->node->io));
    status.log_end = raft_event(raft, &storage)->log->end;
    status.high_watermark = quorum_high_watermark(quorum);
    status.voted_id = quorum_voted_id(quorum);
    (void)quorum_voters(quorum, &status.voter_count);
    return status;
}

void raft_hand_over(struct raft *raft)
{
    struct raft_event storage;
    if (raft->state != RAFT_JOINED || raft->failed != NULL) return;
    quorum_hand_over(raft->quorum, raft_event(raft, &storage));
    process_wake_metadata(raft->node->process);
}

bool raft_handed_over(const struct raft *raft)
{
    return raft->state != RAFT_JOINED || raft->failed != NULL || quorum_handed_over(raft->quorum);
}

void raft_stop(struct raft *raft)
{
    if (raft == NULL) return;
    if (raft->failed == NULL) raft->failed = "the node is stopping";
    raft_fetches_turn(raft, true);
    raft_release_responses(raft);
    raft_peers_close(raft);
    peer_watch_close(&raft->leader_watch.peer);
    raft_snapshot_give_up(raft);
}

bool raft_idle(const struct raft *raft)
{
    return raft == NULL ||
           (raft->reads == 0 && !raft->history.writing && raft->snapshot == NULL &&
            raft->persist.text == NULL && !raft->preallocation.op.in_flight &&
            raft->acknowledge.state == ACKNOWLEDGE_IDLE && raft->rewrite.state != REWRITE_RUNNING);
}

struct raft *raft_free(struct raft *raft)
{
    if (raft == NULL) return NULL;
    assert(raft_idle(raft));
    assert(list_empty(&raft->fetches));
    if (!list_empty(&raft->watch.link)) log_watch_remove(&raft->watch);
    list_foreach (link, &raft->unpublished)
        raft_batches_free(raft, container_of(link, struct raft_batches, link));
    if (raft->rewrite.snapshot != NULL) raft_batches_free(raft, raft->rewrite.snapshot);
    if (raft->bypass.next != NULL) raft_batches_free(raft, raft->bypass.next);
    if (raft->bypass.download != NULL) raft_batches_free(raft, raft->bypass.download);
    quorum_free(raft->quorum);
    sink_free(&raft->sink);
    arena_free(&raft->arena);
    arena_free(&raft->bootstrap_arena);
    return mem_put(raft->node->mem, raft, sizeof(*raft));
}
