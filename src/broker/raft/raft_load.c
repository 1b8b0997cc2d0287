/* raft_load.c - startup of the metadata log: quorum-state, the newest snapshot, the voters. */
#include <errno.h>

#include "broker/raft/raft_inside.h"

#define QUORUM_STATE_BYTES 4096u
#define OTHER_VOTERS                                                                               \
    "it belongs to a quorum with other voters, and Dohle supports only a single controller; run this node with Apache Kafka, or remove the other voters first"

#define NO_METADATA                                                                                \
    "it is missing or empty; the directory with the cluster's metadata must be the first of log.dirs"

struct loading {
    struct raft *raft;
    struct arena arena;
    bool out_of_memory;
};

static int open_quorum(struct raft *raft)
{
    struct node *node = raft->node;
    struct log_dir_info dir;
    struct quorum_endpoint endpoints[NODE_LISTENERS_MAX];
    struct quorum_options options = {
        .cluster_id = node_cluster_id(node),
        .is_voter = true,
        .kraft_version = 1,
        .voters_from_checkpoint = log_end_assigned(raft->log) == 0,
        .election_timeout_ms = broker_setting_number(node, "controller.quorum.election.timeout.ms"),
        .fetch_timeout_ms = broker_setting_number(node, "controller.quorum.fetch.timeout.ms"),
    };
    options.random[0] = io_random(node->io, IO_RANDOM_IDS) | 1;
    options.random[1] = io_random(node->io, IO_RANDOM_IDS);
    logs_dir_info(node->logs, 0, &dir);
    raft_self_voter(node, dir.directory_id, endpoints, &options.self);
    options.voters = &options.self;
    options.voter_count = 1;

    char text[QUORUM_STATE_BYTES] = "";
    struct quorum_stored stored;
    struct raft_event event;
    int result = metadata_quorum_read(node->io, raft->dir, text, sizeof(text));
    if (result != 0 && result != -ENOENT) return result;
    /* A static quorum has no voter records: only this file names its members. */
    if (quorum_stored_has_other_voter(view_of_string(text), options.self.id)) {
        raft_fail(raft, OTHER_VOTERS);
        return -EINVAL;
    }
    bool known = quorum_stored_read(view_of_string(text), &stored);
    raft->quorum =
        quorum_new(node->mem, &options, known ? &stored : NULL, raft_event(raft, &event)->log);
    return raft->quorum == NULL ? -ENOMEM : 0;
}

/* Control records take effect at once; the others are kept for the first active controller. */
static bool bootstrap_record(void *context,
                             const struct batch_header *batch,
                             int64_t offset,
                             bool control,
                             struct view key,
                             struct view value)
{
    struct raft *raft = context;
    struct arena *arena = &raft->bootstrap_arena;
    if (control) return quorum_control(raft->quorum, key, value, -1);
    if (raft->bootstrap_count == RAFT_BOOTSTRAP_RECORDS) return false;
    return step_decode(arena_copy(arena, value), arena, &raft->bootstrap[raft->bootstrap_count++]);
}

/* No shard has a thread of its own yet, so their images are loaded directly. */
static bool snapshot_record(void *context,
                            const struct batch_header *batch,
                            int64_t offset,
                            bool control,
                            struct view key,
                            struct view value)
{
    struct loading *loading = context;
    struct raft *raft = loading->raft;
    struct step_record record;
    if (control) return quorum_control(raft->quorum, key, value, offset);
    arena_reset(&loading->arena);
    enum image_result result =
        step_decode(value, &loading->arena, &record) ? IMAGE_OK : IMAGE_E_FAULT;
    for (uint32_t i = 0; i < raft->node->count && result == IMAGE_OK; i++)
        result =
            image_apply(raft->node->process->peers[i]->image, &record, offset, batch->base_offset);
    if (raft->listener != NULL && result == IMAGE_OK)
        result = image_apply(raft->listener->image, &record, offset, batch->base_offset);
    loading->out_of_memory = result == IMAGE_E_MEMORY || loading->arena.failed;
    return result == IMAGE_OK;
}

static int load_snapshots(struct raft *raft)
{
    struct io *io = raft->node->io;
    struct metadata_reader reader = {.record = bootstrap_record, .context = raft};
    int result =
        metadata_checkpoint_read(io, raft->dir, (struct metadata_checkpoint){0, 0}, &reader);
    if (raft->bootstrap_arena.failed) return -ENOMEM;
    if (result != 0 && result != -ENOENT) return result; /* A later snapshot replaces it. */
    result = metadata_checkpoint_range(io, raft->dir, &raft->oldest, &raft->newest);
    if (result != 0) return result == -ENOENT ? 0 : result;

    struct loading loading = {.raft = raft};
    reader = (struct metadata_reader){.record = snapshot_record, .context = &loading};
    arena_init(&loading.arena, raft->node->mem, 0);
    result = metadata_checkpoint_read(io, raft->dir, raft->newest, &reader);
    arena_free(&loading.arena);
    return loading.out_of_memory ? -ENOMEM : result;
}

static int open_log(struct raft *raft)
{
    struct node *node = raft->node;
    int result = log_open(raft->log);
    if (result == -ENOENT) raft_fail(raft, NO_METADATA);
    if (result == LOG_OK) result = open_quorum(raft);
    if (result == LOG_OK) result = load_snapshots(raft);
    if (result != LOG_OK) return result;
    /* With a gap, topics would be missing from the image and their partitions taken for strays. */
    if (raft->newest.end < log_start(raft->log) || raft->newest.end > log_end_assigned(raft->log)) {
        raft_fail(
            raft,
            "its segments do not continue its newest snapshot; restore the missing .log or .checkpoint files");
        return -EBADMSG;
    }
    raft->scan_offset = raft->committed = raft->newest.end;
    for (uint32_t i = 0; i < node->count; i++) {
        node->process->peers[i]->image_offset = raft->committed;
        image_keep_undo(node->process->peers[i]->image); /* Of the batch that is being applied. */
    }
    if (raft->listener != NULL) image_keep_undo(raft->listener->image);
    log_commit_eagerly(raft->log); /* The high watermark always waits for the sync. */
    raft->state = RAFT_SCANNING;
    return LOG_OK;
}

static bool control_record(void *context,
                           const struct batch_header *batch,
                           int64_t offset,
                           bool control,
                           struct view key,
                           struct view value)
{
    return !control || quorum_control(context, key, value, offset);
}

/* Voter sets take effect when they are appended, so the scan goes past the high watermark. */
static int scan(struct raft *raft)
{
    struct raft_batches *batches = NULL;
    struct metadata_reader reader = {.record = control_record, .context = raft->quorum};
    int result = raft_batches_read(raft, raft->scan_offset, INT64_MAX, &batches);
    if (result != LOG_OK) return result;
    result = metadata_batches_read(raft->node->mem,
                                   view_of(batches->buf->data, batches->buf->size_bytes), &reader);
    raft->scan_offset = batches->offset_end;
    raft_batches_free(raft, batches);
    return result;
}

static void finish_scan(struct raft *raft)
{
    struct cluster_bootstrap bootstrap = {raft->bootstrap, raft->bootstrap_count};
    if (!quorum_sole_voter(raft->quorum)) {
        raft_fail(raft, OTHER_VOTERS);
    } else if (raft->scan_offset == 0 && !cluster_bootstrap_ok(&bootstrap)) {
        raft_fail(raft, NO_METADATA);
    } else {
        raft->committed = raft->scan_offset; /* No other leader can truncate a sole voter's log. */
        raft->state = RAFT_REPLAYING;
    }
}

bool raft_load(struct raft *raft)
{
    assert(raft->state <= RAFT_SCANNING);
    int result = raft->state == RAFT_OPENING ? open_log(raft) : LOG_OK;
    if (result == LOG_OK && raft->scan_offset < log_end_assigned(raft->log)) result = scan(raft);
    if (result == LOG_OK && raft->scan_offset >= log_end_assigned(raft->log)) finish_scan(raft);
    if (result != LOG_OK && result != LOG_LATER) raft_fail(raft, raft_error_text(result));
    return result == LOG_OK;
}
