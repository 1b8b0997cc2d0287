/* raft_load.c - startup of the metadata log: quorum-state, the newest snapshot, the voters. */
#include <ctype.h>
#include <errno.h>

#include "broker/raft/metadata_loss.h"
#include "broker/raft/raft_format.h"
#include "broker/raft/raft_inside.h"
#include "gen/problems.h"

#define QUORUM_STATE_BYTES 4096u
#define OTHER_VOTERS       RAFT_FORMAT_OTHER_VOTERS SEE_START_REFUSED

#define INVALID_SERVERS                                                                            \
    "controller.quorum.voters must list at most 32 id@host:port, and controller.quorum.bootstrap.servers at most 32 host:port"

#define GAP                                                                                        \
    "its segments do not continue its newest snapshot; restore the missing .log or .checkpoint files"

#define SHORTENED                                                                                  \
    "it has lost committed records at its end, and voting without them can lose metadata; restore the missing .log files"

#define ONLY_COPY_SHORTENED                                                                        \
    RAFT_FORMAT_ONLY_COPY_SHORTENED                                                                \
    "; restore the .log files, or take another broker's copy. To start without the latest changes of topics, configs, ACLs and users, run `dohle repair --node-config FILE --accept-loss` (without a configuration file, give --data DIR instead)" SEE_METADATA_LOG_LOST

#define CORRUPT_LOG                                                                                \
    "a segment or snapshot is corrupt or missing; see `dohle log check`. Restore the file"

#define CORRUPT_EPOCH                                                                              \
    "its last batch has a higher leader epoch than quorum-state, so one of the two is corrupt; restore the file"

#define CORRUPT_VOTE "quorum-state is corrupt, so this node could vote twice; restore the file"

#define CORRUPT_ACKNOWLEDGED                                                                       \
    ACKNOWLEDGED_FILE                                                                              \
    " is corrupt, so this node cannot tell whether its log is complete; restore the file"

#define FETCH_AGAIN                                                                                \
    ", or wait until the other voters have a leader and no lag, and run `dohle format --config FILE --cluster-id ID --ignore-formatted`, so that the node fetches the log again. For a voter of a dynamic quorum, run `dohle cluster remove-controller` first, add --no-initial-controllers, and run `dohle cluster add-controller` once the node has started" SEE_METADATA_LOG_DAMAGED

#define NO_METADATA                                                                                \
    "it is missing or empty; the directory with the cluster's metadata must be the first of log.dirs, or metadata.log.dir; if it is lost, see `dohle repair --node-config FILE`" SEE_METADATA_LOG_LOST

struct loading {
    struct raft *raft;
    struct arena arena;
    bool out_of_memory;
};

static struct quorum_config read_config(const struct node *node)
{
    return (struct quorum_config){
        .election_timeout_ms = broker_setting_number(node, "controller.quorum.election.timeout.ms"),
        .election_backoff_max_ms =
            broker_setting_number(node, "controller.quorum.election.backoff.max.ms"),
        .fetch_timeout_ms = broker_setting_number(node, "controller.quorum.fetch.timeout.ms"),
        .request_timeout_ms = broker_setting_number(node, "controller.quorum.request.timeout.ms"),
        .retry_backoff_ms = broker_setting_number(node, "controller.quorum.retry.backoff.ms"),
        .fetch_max_bytes =
            (int32_t)broker_setting_number(node, "controller.quorum.fetch.max.bytes"),
        .fetch_snapshot_max_bytes =
            (int32_t)broker_setting_number(node, "controller.quorum.fetch.snapshot.max.bytes"),
        .auto_join =
            view_is(broker_setting(node, VIEW("controller.quorum.auto.join.enable")), "true"),
    };
}

struct own_entry {
    struct quorum_voter voter;
    struct quorum_endpoint endpoints[NODE_LISTENERS_MAX];
    char listener[NODE_NAME_BYTES];
};

/* The first endpoint is that of the first of controller.listener.names. */
static void describe_self(const struct node *node, struct own_entry *out)
{
    struct log_dir_info dir;
    struct view names = broker_setting(node, VIEW("controller.listener.names"));
    *out = (struct own_entry){0};
    logs_dir_info(node->logs, node->options.metadata_dir, &dir);
    raft_self_voter(node, dir.directory_id, out->endpoints, &out->voter);
    for (uint32_t i = 0; i < MIN(names.size, NODE_NAME_BYTES - 1) && names.data[i] != ','; i++)
        out->listener[i] = (char)toupper(names.data[i]);
    if (node->options.broker_only && names.size > 0)
        out->endpoints[0].name = view_of_string(out->listener);
    for (uint32_t i = 1; i < out->voter.endpoint_count; i++) {
        struct quorum_endpoint endpoint = out->endpoints[i];
        if (!view_is(endpoint.name, out->listener)) continue;
        out->endpoints[i] = out->endpoints[0];
        out->endpoints[0] = endpoint;
    }
}

/* As in Kafka, controller.quorum.voters names a wildcard listener that is not advertised. */
static void advertise_static_address(const struct node *node,
                                     const struct quorum_options *options,
                                     struct quorum_endpoint *own)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        const struct node_listener *listener = &node->options.listeners[i];
        bool wildcard = listener->named[0] == '\0' || strcmp(listener->named, "0.0.0.0") == 0;
        if (view_is(own->name, listener->name) && (!wildcard || listener->advertised_port != 0))
            return;
    }
    for (uint32_t i = 0; options->voter_count > 1 && i < options->voter_count; i++)
        if (options->voters[i].id == options->self.id) *own = options->voters[i].endpoints[0];
}

static int open_quorum(struct raft *raft)
{
    struct node *node = raft->node;
    struct own_entry self;
    describe_self(node, &self);
    raft->config = read_config(node);
    struct quorum_options options = {
        .self = self.voter,
        .cluster_id = node_cluster_id(node),
        .is_voter = raft->listener != NULL,
        .standalone = node->options.quorum == NODE_QUORUM_STANDALONE,
        .config = raft->config,
        .seed = io_random(node->io, IO_RANDOM_IDS),
    };
    struct view voters = broker_setting(node, VIEW("controller.quorum.voters"));
    struct view servers = broker_setting(node, VIEW("controller.quorum.bootstrap.servers"));
    options.voters =
        quorum_voters_parse(voters, self.endpoints[0].name, &raft->arena, &options.voter_count);
    options.bootstrap_servers = quorum_voters_parse(servers, self.endpoints[0].name, &raft->arena,
                                                    &options.bootstrap_server_count);
    if (raft->arena.failed) return -ENOMEM;
    if (options.voters == NULL || options.bootstrap_servers == NULL) {
        raft_fail(raft, INVALID_SERVERS);
        return -EINVAL;
    }
    advertise_static_address(node, &options, &self.endpoints[0]);

    char text[QUORUM_STATE_BYTES] = "";
    struct quorum_stored stored;
    struct raft_event event;
    int result = metadata_quorum_read(node->io, raft->dir, text, sizeof(text));
    if (result != 0 && result != -ENOENT) return result;
    if (result == -ENOENT && raft->listener != NULL && !options.standalone &&
        options.voter_count != 1 && metadata_loss_read_synced_end(node->io, raft->dir) > 0)
        say(node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "\"%s/quorum-state\" is missing, so this node has forgotten its last vote; that is safe if the other voters have a leader",
            raft->dir);
    bool known = quorum_stored_read(view_of_string(text), &stored);
    raft->stored_invalid = result == 0 && !known;
    raft->stored_epoch_max =
        known && text[strlen(text) - 1] == '\n' ? stored.leader_epoch : INT32_MAX;
    raft->stored_as_leader = known && stored.leader_id == self.voter.id;
    raft->stored_with_others = quorum_stored_shows_others(view_of_string(text), self.voter.id);
    (void)raft_event(raft, &event);
    event.log.last_epoch = MAX(event.log.last_epoch, raft->newest.epoch);
    /* The file has no checksum, and a broker cannot make the voters catch up with a wrong epoch. */
    if (known && raft->listener == NULL && stored.leader_epoch > event.log.last_epoch)
        known = false;
    raft->quorum = quorum_new(node->mem, &options, known ? &stored : NULL, &event.log);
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
    if (control) raft_history_snapshot_control(raft, raft->newest, batch, key, value);
    if (control) return quorum_control(raft->quorum, key, value, raft->newest.end - 1);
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
    /* Before Kafka 4.4 the bootstrap records had a file of their own. */
    if ((result == 0 || result == -ENOENT) && raft->bootstrap_count == 0 &&
        raft->listener != NULL && raft->newest.end == 0)
        result = metadata_file_read(io, raft->log_dir, "bootstrap.checkpoint", &reader);
    if (raft->bootstrap_arena.failed) return -ENOMEM;
    if (result != 0 && result != -ENOENT) return result; /* A later snapshot replaces it. */
    if (raft->newest.end == 0) return 0;

    struct loading loading = {.raft = raft};
    reader = (struct metadata_reader){.record = snapshot_record, .context = &loading};
    arena_init(&loading.arena, raft->node->mem, 0);
    result = metadata_checkpoint_read(io, raft->dir, raft->newest, &reader);
    arena_free(&loading.arena);
    if (result == -ECANCELED && image_fault(raft->node->image) != NULL)
        say(raft->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
            "the metadata snapshot at offset %lld has %s", (long long)raft->newest.end,
            image_fault(raft->node->image));
    return loading.out_of_memory ? -ENOMEM : result;
}

static uint32_t voter_count(const struct raft *raft)
{
    uint32_t count;
    (void)quorum_voters(raft->quorum, &count);
    return count;
}

static int find_snapshots(struct raft *raft)
{
    int result = metadata_checkpoint_range(raft->node->io, raft->dir, &raft->oldest, &raft->newest);
    if (raft->oldest.end < log_start(raft->log)) raft->oldest = raft->newest;
    return result == -ENOENT ? 0 : result;
}

/* Not if a follower stopped between storing the leader's snapshot and discarding its own log. */
static bool log_reaches_snapshot(const struct raft *raft)
{
    int64_t end = raft->newest.end;
    if (end > log_end_assigned(raft->log)) return false;
    int32_t epoch = end > log_start(raft->log) ? log_epoch_at(raft->log, end - 1) : -1;
    return epoch < 0 || epoch == raft->newest.epoch || quorum_sole_voter(raft->quorum);
}

/* Stops a node that can fetch the log again, and allows `dohle format` to replace this copy. */
static void refuse_log(struct raft *raft, const char *reason)
{
    int result = metadata_loss_set_refused(raft->node->io, raft->dir, true);
    raft_fail(raft, reason);
    if (result != 0)
        say(raft->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
            "could not write to \"%s\": %s; correct that and start the node once more before you format it",
            raft->dir, say_errno(result));
}

/* Whether no other voter is known to have the log. */
static bool is_only_copy(const struct raft *raft)
{
    if (raft->quorum == NULL) return raft->node->options.quorum == NODE_QUORUM_STANDALONE;
    return quorum_sole_voter(raft->quorum) ||
           (raft->listener != NULL && !raft->stored_with_others &&
            raft->node->options.quorum == NODE_QUORUM_STANDALONE && voter_count(raft) <= 1);
}

/* With a gap, topics would be missing from the image and their partitions taken for strays. */
static int refuse_gap(struct raft *raft)
{
    if (is_only_copy(raft))
        raft_fail(raft, GAP SEE_METADATA_LOG_LOST);
    else
        refuse_log(raft, GAP FETCH_AGAIN);
    return -EBADMSG;
}

static int open_log(struct raft *raft)
{
    struct node *node = raft->node;
    int result = log_open(raft->log);
    if (result == -ENOENT) raft_fail(raft, NO_METADATA);
    if (result == LOG_OK) result = find_snapshots(raft);
    if (result == LOG_OK) result = open_quorum(raft);
    if (result == LOG_OK) result = load_snapshots(raft);
    if (result != LOG_OK) return result;
    bool complete = log_reaches_snapshot(raft);
    if (raft->newest.end < log_start(raft->log) || (!complete && is_only_copy(raft)))
        return refuse_gap(raft);
    raft->scan_offset = raft->committed = raft->newest.end;
    raft->published_epoch = raft->newest.epoch;
    int64_t end = node->process->disk_metadata_end = log_end_assigned(raft->log);
    node->process->disk_metadata_epoch = log_epoch_at(raft->log, end - 1);
    for (uint32_t i = 0; i < node->count; i++) {
        node->process->peers[i]->image_snapshot_end = raft->newest.end;
        broker_set_image_offset(node->process->peers[i], raft->committed);
        node->process->peers[i]->kraft_version = quorum_kraft_version(raft->quorum);
        image_keep_undo(node->process->peers[i]->image); /* Of the batch that is being applied. */
    }
    if (raft->listener != NULL) image_keep_undo(raft->listener->image);
    log_commit_eagerly(raft->log); /* The high watermark always waits for the sync. */
    raft_history_load(raft, complete);
    raft->state = RAFT_SCANNING;
    if (complete) return LOG_OK;
    raft_restart_log(raft);
    return LOG_LATER;
}

/* Voter sets take effect when they are appended, so the scan goes past the high watermark. */
static int scan(struct raft *raft)
{
    struct raft_batches *batches = NULL;
    int result = raft_batches_read(raft, raft->scan_offset, INT64_MAX, &batches);
    if (result != LOG_OK) return result;
    struct view bytes = view_of(batches->buf->data, batches->buf->size_bytes);
    bool gap = (int64_t)load_be64(bytes.data) > raft->scan_offset;
    result = gap ? refuse_gap(raft) : raft_read_control(raft, bytes, -1);
    if (result == LOG_OK) raft_history_scan(raft, bytes);
    raft->scan_offset = batches->offset_end;
    raft_batches_free(raft, batches);
    return result;
}

/* Is this a single node that the voter set does not describe? One with a static quorum may run
 * without its settings, and one that has moved its metadata log has another directory id. */
static bool runs_alone(const struct raft *raft)
{
    uint32_t count;
    const struct quorum_voter *voters = quorum_voters(raft->quorum, &count);
    if (raft->stored_with_others || quorum_is_voter(raft->quorum)) return false;
    if (count > 0)
        return count == 1 && voters[0].id == raft->node->options.node_id && raft->stored_as_leader;
    return raft->node->options.quorum == NODE_QUORUM_STANDALONE &&
           (raft->stored_as_leader || quorum_kraft_version(raft->quorum) == 0);
}

static bool has_controller_listener(const struct node_options *options)
{
    for (uint32_t i = 0; i < options->listener_count; i++)
        if (options->listeners[i].controller) return true;
    return false;
}

/* Why this controller cannot take part in the quorum that its directory describes, or NULL. */
static const char *admit_controller(struct raft *raft)
{
    const struct node_options *options = &raft->node->options;
    struct cluster_bootstrap bootstrap = {raft->bootstrap, raft->bootstrap_count};
    const char *unsupported = cluster_bootstrap_unsupported(&bootstrap);
    if (raft->scan_offset == 0 && unsupported != NULL) return unsupported;
    if (runs_alone(raft) && !quorum_assume_sole_voter(raft->quorum))
        return raft_error_text(-ENOMEM);
    if (quorum_sole_voter(raft->quorum)) {
        /* A static quorum has no voter records: only quorum-state names its members. */
        bool may_have_shrunk =
            quorum_kraft_version(raft->quorum) > 0 && has_controller_listener(options);
        if (raft->stored_with_others && !may_have_shrunk) return OTHER_VOTERS;
        if (options->quorum == NODE_QUORUM_STATIC)
            say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
                "controller.quorum.voters is ignored, because the metadata log names this node as the only voter, so it is a cluster of its own. To form a new cluster with the other voters, start each with an empty directory or a new volume. To keep the data, add them with `dohle cluster add-controller`");
        return raft->scan_offset == 0 && !cluster_bootstrap_ok(&bootstrap) ? NO_METADATA : NULL;
    }
    if (!has_controller_listener(options) ||
        (voter_count(raft) == 0 && options->quorum == NODE_QUORUM_STANDALONE))
        return OTHER_VOTERS;
    if (voter_count(raft) > 1 && options->quorum == NODE_QUORUM_STANDALONE)
        return RAFT_FORMAT_UNLISTED_VOTERS;
    return NULL;
}

/* Reads how far dohle-acknowledged requires the log to reach. The results are those of
 * acknowledged_file_read(). */
static int read_acknowledged_end(struct raft *raft, int64_t *end)
{
    struct io *io = raft->node->io;
    struct raft_event storage;
    struct acknowledged file;
    char state[QUORUM_STATE_BYTES] = "";
    int result = acknowledged_file_read(io, raft->dir, &file);
    *end = file.end;
    if (file.end <= raft->scan_offset) return result;
    result = metadata_quorum_read(io, raft->dir, state, sizeof(state));
    if (result != 0 && result != -ENOENT) return result;
    struct acknowledged_evidence seen = {
        .quorum_state = view_of_string(state),
        .last_epoch = raft_event(raft, &storage)->log->last_epoch,
        .has_invalid_tail =
            log_recovered(raft->log)->cut_bytes > 0 || metadata_loss_was_refused(io, raft->dir),
        .has_spare = acknowledged_file_finds_spare(io, raft->dir),
    };
    *end = acknowledged_file_required_end(&file, &seen);
    if (*end > 0) return 0;
    /* The next write of quorum-state would make the outdated offset count again. */
    file.end = 0;
    result = acknowledged_file_write(io, raft->dir, &file);
    return disk_is_full(result)
               ? disk_unlink_if_there(io, disk_join(raft->dir, ACKNOWLEDGED_FILE).text)
               : result;
}

/* Stops a controller that has too little of its former state to vote. Returns whether it did. */
static bool refuse_loss(struct raft *raft)
{
    bool sole = quorum_sole_voter(raft->quorum);
    raft->history.synced_end = metadata_loss_read_synced_end(raft->node->io, raft->dir);
    int64_t acknowledged_end = 0;
    int result = read_acknowledged_end(raft, &acknowledged_end);
    if (raft->stored_invalid && !sole)
        refuse_log(raft, CORRUPT_VOTE FETCH_AGAIN);
    else if (result == -EBADMSG && !sole)
        refuse_log(raft, CORRUPT_ACKNOWLEDGED FETCH_AGAIN);
    else if (result != 0 && !sole)
        raft_fail(raft, raft_error_text(result));
    else if (MAX(raft->history.synced_end, acknowledged_end) <= raft->scan_offset)
        return false;
    else if (sole && !raft->stored_with_others) /* The lost records may have added voters. */
        raft_fail(raft, ONLY_COPY_SHORTENED);
    else
        refuse_log(raft, SHORTENED FETCH_AGAIN);
    return true;
}

/* Only dohle-acknowledged can show that invalid bytes were a torn write. A sole voter does not
 * write that file, and a full disk leaves it outdated without a trace. */
static void report_invalid_tail(const struct raft *raft)
{
    if (raft->listener == NULL || log_recovered(raft->log)->cut_bytes == 0) return;
    say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
        "the metadata log in \"%s\" had an invalid batch at offset %lld, and now ends there. A crash during a write explains that, but %s committed metadata may be lost: check the last changes of topics, configs, ACLs and users before the node stopped",
        raft->dir, (long long)raft->scan_offset,
        quorum_sole_voter(raft->quorum) ? "so does a corrupt disk. This node is the only voter, so"
                                        : "if the node could not write " ACKNOWLEDGED_FILE
                                          " or ran another version,");
}

/* No CRC and no later batch confirms the epoch of a final control batch. With a higher one, a voter
 * could win an election without the committed records, and a broker could not fetch. An epoch is in
 * quorum-state before it is in the log, unless `dohle cluster rewrite-voters` has left one voter.
 */
static bool ends_in_unknown_epoch(const struct raft *raft)
{
    const struct quorum_batch *start = &raft->history.epoch_start;
    if (is_only_copy(raft) || (voter_count(raft) == 1 && quorum_kraft_version(raft->quorum) > 0))
        return false;
    return start->end == raft->scan_offset &&
           log_epoch_at(raft->log, start->offset) > raft->stored_epoch_max;
}

static void finish_scan(struct raft *raft)
{
    const char *reason = raft->listener != NULL ? admit_controller(raft) : NULL;
    if (reason == NULL && raft->listener != NULL && refuse_loss(raft)) return;
    if (reason == NULL && ends_in_unknown_epoch(raft)) {
        refuse_log(raft, CORRUPT_EPOCH FETCH_AGAIN);
        return;
    }
    int result = reason == NULL ? raft_history_take_broker_epoch(raft) : 0;
    if (reason == NULL && result == 0 && metadata_loss_was_refused(raft->node->io, raft->dir))
        result = metadata_loss_set_refused(raft->node->io, raft->dir, false);
    if (result != 0) reason = raft_error_text(result);
    if (reason != NULL) {
        raft_fail(raft, reason);
        return;
    }
    report_invalid_tail(raft);
    /* No other leader can truncate a sole voter's log. */
    if (quorum_sole_voter(raft->quorum)) raft->committed = raft->scan_offset;
    quorum_committed(raft->quorum, MAX(raft->committed, raft->history.committed.end));
    raft->state = RAFT_REPLAYING;
}

bool raft_load(struct raft *raft)
{
    assert(raft->state <= RAFT_SCANNING);
    int result = raft->state == RAFT_OPENING ? open_log(raft) : LOG_OK;
    if (result == LOG_OK && raft->scan_offset < log_end_assigned(raft->log)) result = scan(raft);
    if (result == LOG_OK && raft->scan_offset >= log_end_assigned(raft->log)) finish_scan(raft);
    bool corrupt = (result == LOG_E_DAMAGED || result == -EBADMSG) && raft->failed == NULL;
    if (corrupt && is_only_copy(raft))
        raft_fail(raft, CORRUPT_LOG SEE_METADATA_LOG_LOST);
    else if (corrupt)
        refuse_log(raft, CORRUPT_LOG FETCH_AGAIN);
    if (result != LOG_OK && result != LOG_LATER) raft_fail(raft, raft_error_text(result));
    return result == LOG_OK;
}
