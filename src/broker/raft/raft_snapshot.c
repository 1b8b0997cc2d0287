/* raft_snapshot.c - snapshots of the committed image, so that a start need not read the whole
 * log.
 *
 * The image that clients are told is frozen between two batches (core/metadata/image.h) and written
 * a slice a turn, while it goes on changing: a turn looks at SNAPSHOT_SLICE_OBJECTS of them,
 * however many there are. What has come together is written by a job to a .part file, which is
 * synced and renamed at the end. So memory holds two pieces and what changes meanwhile, never the
 * snapshot.
 *
 * The newest two are kept: the log then begins at the older of them, so that a broker that lags a
 * little still finds its records, and one that lags a lot gets the newer. */
#include "broker/raft/raft_inside.h"
#include "record/batch_build.h"

#define SNAPSHOT_BATCH_BYTES (1u << 20)
#define SNAPSHOT_PIECE_MAX   (1u << 30)

struct raft_snapshot {
    struct io_op op;
    struct raft *raft;
    struct metadata_checkpoint id;
    struct metadata_checkpoint kept; /* The oldest that stays. */
    struct image_freeze *freeze;     /* NULL: all of it has been written to the pieces. */
    struct metadata_part part;       /* The job's while one runs, */
    struct sink pieces[2];           /* and so is the piece that is not being filled. */
    uint32_t filling;
    bool writing;             /* A job runs. */
    bool failed;              /* It comes to nothing, */
    bool dropping;            /* and that job removes the file. */
    struct batch_build build; /* The data batch being filled, */
    bool open;                /* if there is one. */
    struct arena arena;       /* Of one record. */
    int64_t offset;           /* In the file: of the next batch. */
    int64_t wall_ms;
};

/* ---- filling --------------------------------------------------------------------------------- */

static struct sink *snapshot_piece(struct raft_snapshot *snapshot)
{
    return &snapshot->pieces[snapshot->filling];
}

static bool snapshot_batch_close(struct raft_snapshot *snapshot)
{
    struct view batch;
    if (!snapshot->open) return true;
    snapshot->open = false;
    snapshot->offset += snapshot->build.count;
    return batch_build_finish(&snapshot->build, -1, &batch) == RECORD_OK;
}

/* Called in slices, and while a change is applied to the image. */
static bool snapshot_record(void *context, const struct step_record *record)
{
    struct raft_snapshot *snapshot = context;
    if (!snapshot->open) {
        struct batch_build_options options = batch_build_plain;
        options.base_offset = snapshot->offset;
        options.leader_epoch = snapshot->id.epoch;
        batch_build_begin(&snapshot->build, NULL, snapshot_piece(snapshot), &options);
        snapshot->open = true;
    }
    struct record_input input = {.timestamp_ms = snapshot->wall_ms,
                                 .key = VIEW_NULL,
                                 .value = step_encode(&snapshot->arena, &record->value)};
    bool encoded = !input.value.null;
    if (encoded) batch_build_add(&snapshot->build, &input);
    arena_reset(&snapshot->arena);
    if (!encoded) return false;
    return batch_build_size(&snapshot->build) < SNAPSHOT_BATCH_BYTES ||
           snapshot_batch_close(snapshot);
}

/* The timestamp of the last batch that the snapshot contains, or the snapshot's if unknown. */
static int64_t last_batch_ms(const struct raft_snapshot *snapshot)
{
    struct quorum_batch last = snapshot->raft->history.committed;
    return last.end == snapshot->id.end ? last.timestamp_ms : snapshot->wall_ms;
}

/* The control records at the file's head or foot. False: no memory. */
static bool snapshot_control(struct raft_snapshot *snapshot, bool head)
{
    struct step step;
    step_begin(&step, &snapshot->arena, io_now_ms(snapshot->raft->node->io), snapshot->wall_ms);
    enum step_result result = head ? quorum_snapshot_head(snapshot->raft->quorum, &step,
                                                          snapshot->id.end, last_batch_ms(snapshot))
                                   : quorum_snapshot_foot(&step);
    bool made =
        result == STEP_DONE && metadata_batch_put(snapshot_piece(snapshot), &snapshot->arena, &step,
                                                  true, snapshot->offset, snapshot->id.epoch);
    snapshot->offset += step.record_count;
    arena_reset(&snapshot->arena);
    return made;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void snapshot_free(struct raft_snapshot *snapshot)
{
    struct node *node = snapshot->raft->node;
    assert(!snapshot->writing);
    snapshot->raft->snapshot = NULL;
    image_freeze_end(snapshot->freeze);
    if (snapshot->open) batch_build_abort(&snapshot->build);
    sink_free(&snapshot->pieces[0]);
    sink_free(&snapshot->pieces[1]);
    arena_free(&snapshot->arena);
    mem_put(node->mem, snapshot, sizeof(*snapshot));
}

static void snapshot_done(struct io_op *op);

static void snapshot_job(struct raft_snapshot *snapshot,
                         int64_t (*run)(struct io *io, void *argument))
{
    assert(!snapshot->writing);
    snapshot->writing = true;
    snapshot->filling = 1 - snapshot->filling;
    snapshot->op.done = snapshot_done;
    snapshot->op.disk = (uint8_t)snapshot->raft->node->options.metadata_dir;
    io_job(snapshot->raft->node->io, &snapshot->op, run, snapshot);
}

static struct view snapshot_full(struct raft_snapshot *snapshot)
{
    return sink_view(&snapshot->pieces[1 - snapshot->filling]);
}

static int64_t snapshot_write(struct io *io, void *argument)
{
    struct raft_snapshot *snapshot = argument;
    return metadata_part_write(io, &snapshot->part, snapshot_full(snapshot));
}

static int64_t snapshot_write_last(struct io *io, void *argument)
{
    struct raft_snapshot *snapshot = argument;
    int64_t result = snapshot_write(io, argument);
    if (result == 0) result = metadata_part_finish(io, &snapshot->part);
    if (result == 0) result = metadata_checkpoint_clean(io, snapshot->part.dir, snapshot->kept);
    return result;
}

static int64_t snapshot_drop(struct io *io, void *argument)
{
    struct raft_snapshot *snapshot = argument;
    metadata_part_drop(io, &snapshot->part);
    return 0;
}

/* It comes to nothing: end the freeze now, remove the file in a job. */
static void snapshot_give_up(struct raft_snapshot *snapshot)
{
    snapshot->failed = true;
    snapshot->freeze = image_freeze_end(snapshot->freeze);
    if (snapshot->writing) return;
    snapshot->dropping = true;
    snapshot_job(snapshot, snapshot_drop);
}

void raft_snapshot_give_up(struct raft *raft)
{
    if (raft->snapshot != NULL && raft->snapshot->freeze != NULL) snapshot_give_up(raft->snapshot);
}

static void snapshot_wrote(struct raft_snapshot *snapshot, int64_t result)
{
    struct raft *raft = snapshot->raft;
    if (result != 0) {
        say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "could not write a metadata snapshot in \"%s\": %s", raft->dir, say_errno((int)result));
        snapshot_give_up(snapshot);
        return;
    }
    sink_reset(&snapshot->pieces[1 - snapshot->filling]);
    if (snapshot->freeze != NULL) return; /* The next turn goes on. */
    raft->newest = snapshot->id;
    raft->oldest = snapshot->kept;
    snapshot_free(snapshot);
    raft_trim(raft);
}

static void snapshot_done(struct io_op *op)
{
    struct raft_snapshot *snapshot = container_of(op, struct raft_snapshot, op);
    snapshot->writing = false;
    process_wake_metadata(snapshot->raft->node->process);
    if (snapshot->dropping)
        snapshot_free(snapshot);
    else if (snapshot->failed)
        snapshot_give_up(snapshot);
    else
        snapshot_wrote(snapshot, op->result);
}

/* ---- when ------------------------------------------------------------------------------------ */

void raft_trim(struct raft *raft)
{
    if (raft->failed != NULL || raft->oldest.end == raft->newest.end) return;
    if (raft->rewrite.state != REWRITE_NONE || raft->oldest.end <= log_start(raft->log)) return;
    int result = log_delete_records(raft->log, raft->oldest.end);
    raft->roll_due = true; /* Whole segments go: below a snapshot to come. */
    if (result != LOG_OK)  /* The next snapshot tries again; a start reads over it. */
        say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "could not delete the metadata log in \"%s\" below offset %lld: %s", raft->dir,
            (long long)raft->oldest.end, raft_error_text(result));
}

static int64_t snapshot_deadline(struct raft *raft)
{
    int64_t interval_ms = broker_setting_kept(raft->node, &raft->snapshot_interval_ms);
    bool never = interval_ms == 0 || interval_ms > INT64_MAX - raft->snapshot_ms;
    return never ? INT64_MAX : raft->snapshot_ms + interval_ms;
}

/* A snapshot must not pass the log's end, and on a full disk it would use up the last space. */
static bool snapshot_must_wait(const struct raft *raft)
{
    return raft->node->image_offset > raft->committed || raft->bypass.next != NULL ||
           logs_dir_full(raft->node->logs, raft->node->options.metadata_dir);
}

static bool snapshot_is_due(struct raft *raft)
{
    const struct node *node = raft->node;
    if (raft->snapshot != NULL || raft->failed != NULL || node->image_offset <= raft->newest.end)
        return false;
    if (image_transaction(node->image) >= 0 || raft->snapshot_bytes == 0 ||
        snapshot_must_wait(raft))
        return false;
    return raft->snapshot_bytes >= (uint64_t)broker_setting_kept(node, &raft->snapshot_bytes_max) ||
           io_now_ms(node->io) >= snapshot_deadline(raft);
}

/* Begin one of what is committed now. Without memory the next time will do. */
static void snapshot_begin(struct raft *raft)
{
    struct node *node = raft->node;
    struct raft_snapshot *snapshot = mem_get(node->mem, sizeof(*snapshot));
    raft->snapshot_bytes = 0;
    raft->snapshot_ms = io_now_ms(node->io);
    if (snapshot == NULL) return;
    *snapshot = (struct raft_snapshot){.raft = raft, .wall_ms = io_wall_ms(node->io)};
    snapshot->id = (struct metadata_checkpoint){
        node->image_offset, MAX(log_epoch_at(raft->log, node->image_offset - 1), 0)};
    /* Equal timestamps would tell a reader that the batch's is unknown. */
    if (raft->history.committed.timestamp_ms == snapshot->wall_ms) snapshot->wall_ms++;
    snapshot->kept = raft->newest.end > 0 ? raft->newest : snapshot->id;
    snapshot->part = (struct metadata_part){.dir = raft->dir, .id = snapshot->id};
    arena_init(&snapshot->arena, node->mem, 0);
    sink_init(&snapshot->pieces[0], node->mem, SNAPSHOT_PIECE_MAX);
    sink_init(&snapshot->pieces[1], node->mem, SNAPSHOT_PIECE_MAX);
    raft->snapshot = snapshot;
    if (snapshot_control(snapshot, true))
        snapshot->freeze =
            image_freeze_begin(node->image, (struct image_writer){snapshot_record, snapshot});
    if (snapshot->freeze == NULL) snapshot_free(snapshot);
}

/* One slice. True: there is more to do at once. */
static bool snapshot_go_on(struct raft_snapshot *snapshot)
{
    if (snapshot->writing) return false;
    enum image_freeze_result result = image_freeze_slice(snapshot->freeze, SNAPSHOT_SLICE_OBJECTS);
    bool done = result == IMAGE_FREEZE_DONE;
    bool made = result != IMAGE_FREEZE_FAILED;
    if (made && !done && snapshot_piece(snapshot)->size_bytes < SNAPSHOT_BATCH_BYTES) return true;
    made = made && snapshot_batch_close(snapshot);
    if (done) snapshot->freeze = image_freeze_end(snapshot->freeze);
    if (made && done) made = snapshot_control(snapshot, false);
    if (made)
        snapshot_job(snapshot, done ? snapshot_write_last : snapshot_write);
    else
        snapshot_give_up(snapshot);
    return false;
}

int64_t raft_snapshot_turn(struct raft *raft)
{
    struct node *node = raft->node;
    if (snapshot_is_due(raft)) snapshot_begin(raft);
    if (raft->snapshot != NULL && raft->snapshot->freeze != NULL)
        return snapshot_go_on(raft->snapshot) ? io_now_ms(node->io) : INT64_MAX;
    bool counting = raft->snapshot == NULL && raft->snapshot_bytes > 0 && raft->failed == NULL &&
                    image_transaction(node->image) < 0 && !snapshot_must_wait(raft);
    return counting ? snapshot_deadline(raft) : INT64_MAX;
}
