/* raft_effects.c - carries out what core/raft decides: quorum-state, control records, commits. */
#include <errno.h>

#include "broker/raft/raft_inside.h"
#include "core/raft/quorum_answer.h"

/* ---- quorum-state ---------------------------------------------------------------------------- */

static void persist_failed(struct raft *raft, int result)
{
    raft->persist.due_ms = io_now_ms(raft->node->io) + RAFT_RETRY_MS;
    if (disk_is_full(result)) log_out_of_space(raft->log);
    raft_retry_or_fail(raft, "write quorum-state", result);
}

static int64_t persist_run(struct io *io, void *argument)
{
    const struct raft *raft = argument;
    const struct buf *text = raft->persist.text;
    return metadata_quorum_write(io, raft->dir, view_of(text->data, text->size_bytes),
                                 raft->persist.spare);
}

static void persist_done(struct io_op *op)
{
    struct raft *raft = container_of(op, struct raft, persist.op);
    raft->persist.text = buf_release(raft->persist.text);
    if (op->result == 0)
        quorum_persisted(raft->quorum);
    else
        persist_failed(raft, (int)op->result);
    process_wake_metadata(raft->node->process);
}

static void persist_start(struct raft *raft)
{
    struct raft_persist *persist = &raft->persist;
    assert(persist->text == NULL);
    arena_reset(&raft->arena);
    struct view text = quorum_stored_write(raft->quorum, &persist->stored, &raft->arena);
    if (!text.null) persist->text = buf_new(raft->node->mem, text.size + 1);
    if (persist->text == NULL) {
        persist_failed(raft, -ENOMEM);
        return;
    }
    memcpy(persist->text->data, text.data, text.size);
    persist->text->data[text.size] = '\n'; /* See acknowledged_file_required_end(). */
    persist->due_ms = INT64_MAX;
    persist->spare = raft->listener != NULL && !quorum_sole_voter(raft->quorum);
    persist->op.done = persist_done;
    log_job(raft->log, &persist->op, persist_run, raft);
}

/* ---- control records ------------------------------------------------------------------------- */

static bool control_records_due(const struct raft *raft)
{
    return quorum_leads(raft->quorum) &&
           (raft->epoch_records_due || quorum_change_due(raft->quorum));
}

/* True if the quorum has changed. */
static bool append_control_records(struct raft *raft)
{
    struct step step;
    struct raft_appended appended;
    struct raft_event storage;
    bool first = raft->epoch_records_due;
    arena_reset(&raft->arena);
    step_begin(&step, &raft->arena, io_now_ms(raft->node->io), io_wall_ms(raft->node->io));
    enum step_result made = first ? quorum_begin_records(raft->quorum, &step)
                                  : quorum_change_records(raft->quorum, &step);
    int result =
        made == STEP_DONE ? log_epoch_begin(raft->log, quorum_epoch(raft->quorum)) : LOG_E_MEMORY;
    if (result == LOG_OK)
        result = raft_append(raft, &step, APPEND_CONTROL | APPEND_LAST_ROOM, &appended);
    if (result == LOG_OK) {
        raft->epoch_records_due = false;
        return true;
    }
    raft_retry_or_fail(raft, "append to the metadata log", result);
    if (!first || result == LOG_E_BUSY || quorum_sole_voter(raft->quorum)) return false;
    quorum_resign(raft->quorum, raft_event(raft, &storage)); /* Another voter may do better. */
    return true;
}

struct view raft_upgrade(struct raft *raft, bool validate_only)
{
    struct view reason = quorum_upgrade(raft->quorum, validate_only);
    if (!reason.null || validate_only || !control_records_due(raft)) return reason;
    process_wake_metadata(raft->node->process);
    return append_control_records(raft)
               ? VIEW_NULL
               : VIEW("the metadata log did not accept the upgrade yet; retry later");
}

/* ---- effects --------------------------------------------------------------------------------- */

/* The listener undoes its uncommitted batches, so it needs them again if they commit after all. */
static void effect_drop(struct raft *raft)
{
    raft->fetches_due = true;
    if (!raft->election_reported) return;
    raft->election_reported = false;
    list_foreach (link, &raft->unpublished) {
        struct raft_batches *batches = container_of(link, struct raft_batches, link);
        batches->listener_applied = false;
    }
    raft->listener->resigned(raft->listener, raft->node->image_offset);
}

static void count_commits(struct raft *raft, int64_t high_watermark)
{
    int64_t now_ms = io_now_ms(raft->node->io);
    struct raft_period *period = raft_metrics_period(&raft->metrics, now_ms);
    list_foreach (link, &raft->unpublished) {
        const struct raft_batches *batches = container_of(link, struct raft_batches, link);
        if (batches->offset_end > high_watermark) return;
        if (batches->offset_end <= raft->committed || !batches->listener_applied) continue;
        period->commits++;
        period->commit_ms += (uint64_t)(now_ms - batches->appended_ms);
    }
}

static void effect_commit(struct raft *raft, int64_t high_watermark)
{
    assert(high_watermark >= raft->committed);
    if (quorum_leads(raft->quorum)) count_commits(raft, high_watermark);
    if (raft->rewrite.state == REWRITE_NONE) log_set_high_watermark(raft->log, high_watermark);
    raft->committed = high_watermark;
    raft->fetches_due = true;
}

static void take_effects(struct raft *raft)
{
    struct quorum_effect effect;
    while (quorum_effect(raft->quorum, &effect)) {
        switch (effect.kind) {
        case QUORUM_PERSIST:
            raft->persist.stored = effect.stored;
            raft->persist.due_ms = 0;
            break;
        case QUORUM_LEAD: raft->epoch_records_due = true; break;
        case QUORUM_DROP: effect_drop(raft); break;
        case QUORUM_COMMIT: effect_commit(raft, effect.high_watermark); break;
        case QUORUM_NOTHING: break;
        }
    }
}

static void log_leader(struct raft *raft)
{
    const struct say *to = raft->node->say;
    int32_t epoch = quorum_epoch(raft->quorum), leader = quorum_leader(raft->quorum);
    if (!quorum_has_leader(raft->quorum, io_now_ms(raft->node->io))) leader = -1;
    if (leader == raft->logged_leader && (leader < 0 || epoch == raft->logged_epoch)) return;
    if (leader < 0 && raft->logged_leader == raft->node->options.node_id &&
        quorum_resigned_for_disk(raft->quorum))
        say(to, SAY_WARN, SAY_IN_CONTROLLER,
            "resigning as the active controller: the metadata directory \"%s\" is %s, and the other voters can take over",
            raft->log_dir, disk_condition_name(raft->disk.condition));
    else if (leader < 0)
        say(to, SAY_INFO, SAY_IN_CONTROLLER,
            "the quorum leader of epoch %d, node %d, has resigned or does not respond",
            raft->logged_epoch, raft->logged_leader);
    else if (!quorum_sole_voter(raft->quorum) || raft->leader_changes > 0)
        say(to, SAY_INFO, SAY_IN_CONTROLLER, "node %d is the quorum leader in epoch %d", leader,
            epoch);
    raft->logged_leader = leader;
    if (leader < 0 || epoch == raft->logged_epoch) return;
    raft->logged_epoch = epoch;
    raft->leader_changes++;
}

int64_t raft_run_quorum(struct raft *raft)
{
    struct quorum *quorum = raft->quorum;
    struct raft_event storage;
    int64_t now_ms = io_now_ms(raft->node->io);
    do {
        quorum_tick(quorum, raft_event(raft, &storage));
        take_effects(raft);
    } while (control_records_due(raft) && append_control_records(raft));
    if (quorum_failure(quorum) != NULL) raft_fail(raft, quorum_failure(quorum));
    if (raft->failed != NULL) return 0;
    if (raft->persist.due_ms <= now_ms) persist_start(raft);
    if (quorum_is_persisted(quorum)) raft_release_responses(raft);
    if (raft->catch_up_offset < 0) raft->catch_up_offset = quorum_high_watermark(quorum);
    log_leader(raft);
    raft_peers_send(raft);
    int64_t next_ms = sooner_ms(quorum_deadline(quorum), raft->persist.due_ms);
    return control_records_due(raft) ? sooner_ms(next_ms, now_ms + RAFT_RETRY_MS) : next_ms;
}
