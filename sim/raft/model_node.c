/* model_node.c - what src/broker/raft does for the machine, over a simulated disk. */
#include <stdio.h>

#include "sim/raft/model.h"

#define NOT_DUE INT64_MAX

/* ---- the log --------------------------------------------------------------------------------- */

static void epoch_end(void *context, int32_t epoch, int32_t *found, int64_t *end)
{
    const struct model_disk *disk = context;
    int64_t start = model_log_start(disk);
    *end = disk->end;
    while (*end > start && disk->log[*end - 1]->epoch > epoch)
        (*end)--;
    const struct model_batch *last = *end > start ? disk->log[*end - 1] : disk->snapshot;
    *found = last == NULL ? epoch : MIN(last->epoch, epoch);
}

static const struct model_batch *last_known(const struct model_node *node)
{
    const struct model_disk *disk = &node->disk;
    if (node->bypassed != NULL && node->bypassed->offset >= node->applied) return node->bypassed;
    if (node->applied == 0) return NULL;
    return node->applied > model_log_start(disk) ? disk->log[node->applied - 1] : disk->snapshot;
}

int64_t model_known_end(const struct model_node *node)
{
    return last_known(node) == NULL ? 0 : last_known(node)->offset + 1;
}

struct quorum_event *model_event(struct model_node *node)
{
    struct model *model = node->model;
    struct model_disk *disk = &node->disk;
    int64_t snapshot_end = disk->snapshot == NULL ? -1 : model_log_start(disk);
    int32_t snapshot_epoch = disk->snapshot == NULL ? 0 : disk->snapshot->epoch;
    node->log = (struct quorum_log){
        .start = model_log_start(disk),
        .end = disk->end,
        .durable = disk->durable,
        .last_epoch = model_last(disk) == NULL ? 0 : model_last(disk)->epoch,
        .busy = node->rewrite_ms != NOT_DUE,
        .snapshot_end = snapshot_end,
        .snapshot_epoch = snapshot_epoch,
        .first_snapshot_end = snapshot_end,
        .first_snapshot_epoch = snapshot_epoch,
        .epoch_end = epoch_end,
        .context = disk,
        .disk = node->condition,
        .disk_text = VIEW("sick"),
        .may_bypass = last_known(node) != NULL,
        .applied_end = model_known_end(node),
        .applied_epoch = last_known(node) == NULL ? 0 : last_known(node)->epoch,
    };
    node->event = (struct quorum_event){.log = &node->log,
                                        .now_ms = model->now_ms,
                                        .wall_ms = model->now_ms,
                                        .listener = VIEW("C"),
                                        .arena = &model->scratch};
    node->wake_ms = model->now_ms;
    return &node->event;
}

uint32_t model_voters(const struct model_node *node)
{
    uint32_t count, bits = 0;
    const struct quorum_voter *voters = quorum_voters(node->quorum, &count);
    for (uint32_t i = 0; i < count; i++)
        bits |= 1u << voters[i].id;
    return bits;
}

static struct model_batch *batch_of(struct model *model, const struct step *step, int64_t offset)
{
    struct model_batch *batch = arena_get(&model->batches, sizeof(*batch));
    assert(batch != NULL && step->record_count <= ARRAY_SIZE(batch->keys));
    batch->offset = offset;
    batch->control_count = step->record_count;
    for (uint32_t i = 0; i < step->record_count; i++) {
        batch->keys[i] =
            arena_copy(&model->batches, step_encode(step->arena, &step->records[i].key));
        batch->values[i] = step_encode(&model->batches, &step->records[i].value);
    }
    return batch;
}

static void read_control(struct model_node *node, const struct model_batch *batch)
{
    for (uint32_t i = 0; i < batch->control_count; i++)
        model_require(node,
                      quorum_control(node->quorum, batch->keys[i], batch->values[i], batch->offset),
                      "an invalid control record");
}

static void append(struct model_node *node, const struct model_batch *batch)
{
    assert(batch->offset == node->disk.end && node->disk.end < MODEL_OFFSETS);
    node->disk.log[node->disk.end++] = batch;
    read_control(node, batch);
}

static void append_own(struct model_node *node,
                       enum step_result (*records)(const struct quorum *quorum, struct step *step))
{
    struct step step;
    step_begin(&step, &node->model->scratch, 0, 0);
    if (records != NULL)
        model_require(node, records(node->quorum, &step) == STEP_DONE, "no memory");
    struct model_batch *batch = batch_of(node->model, &step, node->disk.end);
    batch->epoch = quorum_epoch(node->quorum);
    batch->value = chance_next(&node->model->chance);
    append(node, batch);
    batch->voters = model_voters(node);
}

void model_write(struct model_node *leader)
{
    assert(quorum_leads(leader->quorum));
    append_own(leader, NULL);
    leader->wake_ms = leader->model->now_ms;
}

void model_snapshot(struct model_node *node)
{
    struct step step;
    if (node->rewrite_ms != NOT_DUE || node->applied <= model_log_start(&node->disk)) return;
    const struct model_batch *last = node->disk.log[node->applied - 1];
    step_begin(&step, &node->model->scratch, 0, 0);
    model_require(node, quorum_snapshot_head(node->quorum, &step, node->applied, 0) == STEP_DONE,
                  "no memory");
    struct model_batch *snapshot = batch_of(node->model, &step, last->offset);
    snapshot->epoch = last->epoch;
    snapshot->voters = last->voters;
    snapshot->value = node->state;
    node->disk.snapshot = snapshot;
}

static void load_snapshot(struct model_node *node)
{
    const struct model_batch *snapshot = node->disk.snapshot;
    node->applied = model_log_start(&node->disk);
    node->state = snapshot == NULL ? 0 : snapshot->value;
    if (snapshot != NULL) read_control(node, snapshot);
    quorum_committed(node->quorum, node->applied);
}

static void bypass(struct model_node *node, const struct quorum_update *update)
{
    const struct model_batch *batch;
    struct model *model = node->model;
    if (update->kind == QUORUM_UPDATE_SNAPSHOT) {
        memcpy((uint8_t *)&node->bypass_download + update->offset, update->bytes.data,
               update->bytes.size);
        if (update->offset + update->bytes.size == update->snapshot_bytes)
            node->bypassed = node->bypass_download;
        return;
    }
    model_require(node, update->kind != QUORUM_UPDATE_TRUNCATE, "a bypass changes the log");
    for (uint32_t at = 0; at < update->bytes.size; at += sizeof(void *)) {
        memcpy((void *)&batch, update->bytes.data + at, sizeof(void *));
        if (batch->offset >= update->offset || batch->offset != model_known_end(node)) return;
        model_require(
            node, batch->offset >= model->committed_end || batch == model->committed[batch->offset],
            "a bypass applies a batch that is not the committed one");
        node->bypassed = batch;
        model->counts.bypassed++;
    }
}

void model_update(struct model_node *node, const struct quorum_update *update)
{
    const struct model_batch *batch;
    if (update->bypass) {
        bypass(node, update);
        return;
    }
    assert(update->kind == QUORUM_UPDATE_NONE || node->rewrite_ms == NOT_DUE);
    switch (update->kind) {
    case QUORUM_UPDATE_NONE: break;
    case QUORUM_UPDATE_APPEND:
        for (uint32_t at = 0; at < update->bytes.size; at += sizeof(void *)) {
            memcpy((void *)&batch, update->bytes.data + at, sizeof(void *));
            append(node, batch);
        }
        quorum_appended(node->quorum, model_event(node));
        break;
    case QUORUM_UPDATE_TRUNCATE:
        node->truncate_to = update->offset;
        node->rewrite_ms = model_later(node->model);
        break;
    case QUORUM_UPDATE_SNAPSHOT:
        memcpy((uint8_t *)&node->download + update->offset, update->bytes.data, update->bytes.size);
        if (update->offset + update->bytes.size < update->snapshot_bytes) break;
        node->truncate_to = -1;
        node->rewrite_ms = model_later(node->model);
        break;
    }
}

static void finish_rewrite(struct model_node *node)
{
    struct model_disk *disk = &node->disk;
    node->rewrite_ms = node->sync_ms = NOT_DUE;
    quorum_truncated(node->quorum, MAX(node->truncate_to, 0));
    if (node->truncate_to >= 0) {
        model_require(node, node->truncate_to >= node->applied, "an applied batch was truncated");
        disk->end = disk->durable = node->truncate_to;
        node->model->counts.truncations++;
        return;
    }
    disk->snapshot = node->download;
    disk->end = disk->durable = model_log_start(disk);
    load_snapshot(node);
    node->model->counts.snapshots_fetched++;
}

/* ---- starting and crashing ------------------------------------------------------------------- */

static struct quorum_options options_of(struct model_node *node, struct quorum_endpoint *endpoint)
{
    *endpoint = (struct quorum_endpoint){VIEW("C"), VIEW("h"), node->port};
    return (struct quorum_options){
        .self = {node->id, node->disk.directory, endpoint, 1, 0, 1},
        .cluster_id = node->foreign ? VIEW("b") : VIEW("a"),
        .is_voter = node->id <= node->model->options.voters,
        .config = {.election_timeout_ms = MODEL_TIMEOUT_MS / 2,
                 .election_backoff_max_ms = MODEL_TIMEOUT_MS / 2,
                 .fetch_timeout_ms = MODEL_TIMEOUT_MS,
                 .request_timeout_ms = MODEL_TIMEOUT_MS,
                 .retry_backoff_ms = 4,
                 .fetch_max_bytes = (int32_t)sizeof(void *)
                                      << chance_below(&node->model->chance, 4),
                 .fetch_snapshot_max_bytes = 3,
                 .auto_join = node->model->options.auto_join},
        .seed = chance_next(&node->model->chance),
    };
}

void model_start(struct model_node *node)
{
    struct model *model = node->model;
    struct model_disk *disk = &node->disk;
    struct quorum_endpoint own, endpoints[MODEL_NODES];
    struct quorum_voter voters[MODEL_NODES], servers[MODEL_NODES];
    struct quorum_options options = options_of(node, &own);
    uint32_t count = (uint32_t)model->options.voters;
    for (int32_t i = 0; i < MODEL_NODES; i++) {
        endpoints[i] = (struct quorum_endpoint){own.name, own.host, (uint16_t)i};
        servers[i] =
            (struct quorum_voter){.id = -1, .endpoints = &endpoints[i], .endpoint_count = 1};
        voters[i] = servers[i];
        voters[i].id = i;
        if (model->options.dynamic)
            voters[i] = (struct quorum_voter){i, {{1}}, &endpoints[i], 1, 0, 1};
    }
    options.bootstrap_servers = servers;
    options.bootstrap_server_count = count + 1;
    options.voters = voters;
    options.voter_count = model->options.dynamic ? 0 : count;
    node->sync_ms = node->persist_ms = node->rewrite_ms = node->restart_ms = NOT_DUE;
    node->quorum = quorum_new(&model->mem, &options, disk->has_stored ? &disk->stored : NULL,
                              model_event(node)->log);
    assert(node->quorum != NULL);
    if (model->options.dynamic && node->id < model->options.voters && !disk->wiped) {
        struct step step;
        step_begin(&step, &model->scratch, 0, 0);
        model_require(node, quorum_format_head(&step, 0, voters, count) == STEP_DONE, "no memory");
        read_control(node, batch_of(model, &step, -1));
    }
    load_snapshot(node);
    for (int64_t offset = node->applied; offset < disk->end; offset++)
        read_control(node, disk->log[offset]);
    model_turn(node);
}

void model_crash(struct model_node *node, int64_t down_ms)
{
    struct model *model = node->model;
    struct model_disk *disk = &node->disk;
    if (model->options.trace) printf("%lld: node %d crashes\n", (long long)model->now_ms, node->id);
    if (node->persist_ms != NOT_DUE && chance_percent(&model->chance, 30)) {
        disk->stored = node->persisting;
        disk->has_stored = true;
    }
    disk->durable += chance_below(&model->chance, (uint32_t)(disk->end - disk->durable + 1));
    disk->end = disk->durable = MAX(disk->durable, model_log_start(disk));
    node->quorum = quorum_free(node->quorum);
    node->stopping = false;
    node->applied = 0;
    node->bypassed = NULL;
    node->paused_ms = 0;
    node->wake_ms = node->restart_ms = model->now_ms + down_ms;
    model_disconnect(node);
    model->counts.crashes++;
}

/* ---- one iteration --------------------------------------------------------------------------- */

static void finish_disk_work(struct model_node *node)
{
    struct model *model = node->model;
    int64_t *ends[] = {&node->rewrite_ms, &node->sync_ms, &node->persist_ms};
    for (size_t i = 0; i < ARRAY_SIZE(ends) && node->condition == DISK_HUNG; i++)
        if (*ends[i] <= model->now_ms) *ends[i] = model->now_ms + MODEL_TIMEOUT_MS / 4;
    if (node->rewrite_ms <= model->now_ms) finish_rewrite(node);
    if (node->sync_ms <= model->now_ms) {
        node->disk.durable = node->sync_end;
        node->sync_ms = NOT_DUE;
    }
    if (node->persist_ms > model->now_ms) return;
    node->disk.stored = node->persisting;
    node->disk.has_stored = true;
    node->persist_ms = NOT_DUE;
    quorum_persisted(node->quorum);
}

static void take_effects(struct model_node *node)
{
    struct model *model = node->model;
    struct quorum_effect effect;
    quorum_tick(node->quorum, model_event(node));
    while (quorum_effect(node->quorum, &effect)) {
        if (effect.kind == QUORUM_PERSIST) {
            node->persisting = effect.stored;
            node->persist_ms = model_later(model);
        } else if (effect.kind == QUORUM_LEAD) {
            model_check_elected(node);
            append_own(node, quorum_begin_records);
            if (chance_percent(&model->chance, model->ambush_percent))
                node->restart_ms = model->now_ms + chance_below(&model->chance, 12);
        } else if (effect.kind == QUORUM_COMMIT) {
            model_check_commit(node, effect.high_watermark);
            for (; node->applied < MIN(effect.high_watermark, node->disk.end); node->applied++)
                node->state = chance_mixed(node->state ^ node->disk.log[node->applied]->value);
        }
    }
}

static void trace(const struct model_node *node)
{
    const struct quorum *quorum = node->quorum;
    printf("%lld: node %d role %c epoch %d leader %d voters %x end %lld/%d applied %lld\n",
           (long long)node->model->now_ms, node->id, "UPCLFR"[quorum_role(quorum)],
           quorum_epoch(quorum), quorum_leader(quorum), model_voters(node),
           (long long)node->disk.end, node->log.last_epoch, (long long)node->applied);
}

void model_turn(struct model_node *node)
{
    struct model *model = node->model;
    finish_disk_work(node);
    take_effects(node);
    if (quorum_change_due(node->quorum)) {
        model_check_voter_change(node);
        append_own(node, quorum_change_records);
        take_effects(node);
    }
    if (node->sync_ms == NOT_DUE && node->disk.durable < node->disk.end) {
        node->sync_end = node->disk.end;
        node->sync_ms = model_later(model);
    }
    int64_t next_ms = model_network_turn(node);
    next_ms = sooner_ms(next_ms, sooner_ms(quorum_deadline(node->quorum), node->restart_ms));
    node->wake_ms =
        sooner_ms(sooner_ms(next_ms, node->sync_ms), sooner_ms(node->persist_ms, node->rewrite_ms));
    model_check_node(node);
    if (model->options.trace) trace(node);
    if (node->restart_ms <= model->now_ms || (node->stopping && quorum_handed_over(node->quorum)))
        model_crash(node, chance_percent(&model->chance, 50) ? 0 : 3 * MODEL_TIMEOUT_MS);
}
