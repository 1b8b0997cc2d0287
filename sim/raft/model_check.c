/* model_check.c - the safety properties of Raft, judged from outside the nodes. */
#include <stdio.h>

#include "sim/raft/model.h"

void model_require(struct model_node *node, bool holds, const char *violation)
{
    struct model *model = node->model;
    if (holds || model->violation != NULL) return;
    model->violation = violation;
    printf("seed %llu, %lld ms, node %d: %s\n", (unsigned long long)model->options.seed,
           (long long)model->now_ms, node->id, violation);
}

static bool has_batch(const struct model_disk *disk, const struct model_batch *batch, int64_t end)
{
    return batch->offset < model_log_start(disk) ||
           (batch->offset < end && disk->log[batch->offset] == batch);
}

void model_check_elected(struct model_node *node)
{
    struct model *model = node->model;
    int32_t epoch = quorum_epoch(node->quorum);
    assert(epoch < MODEL_EPOCHS);
    model_require(node, model->leaders[epoch] == 0, "two leaders in one epoch");
    model->leaders[epoch] = (int8_t)(node->id + 1);
    model->counts.elections++;
    uint32_t voters = model_voters(node), votes = 0;
    for (int32_t i = 0; i < model->node_count; i++)
        votes += (voters >> i & 1) && (i == node->id || model->votes[i][epoch] == node->id + 1 ||
                                       model->nodes[i].disk.wiped);
    model_require(node, 2 * votes > (uint32_t)__builtin_popcount(voters),
                  "a leader without a majority of votes");
    for (int64_t i = 0; i < model->committed_end && model->committed_in[i] < epoch; i++)
        model_require(node, has_batch(&node->disk, model->committed[i], node->disk.end),
                      "a leader lacks a committed batch");
}

void model_check_vote(struct model_node *node, int32_t epoch, int32_t candidate)
{
    assert(epoch < MODEL_EPOCHS);
    int8_t *vote = &node->model->votes[node->id][epoch];
    model_require(node, *vote == 0 || *vote == candidate + 1, "two votes in one epoch");
    *vote = (int8_t)(candidate + 1);
}

void model_check_commit(struct model_node *node, int64_t high_watermark)
{
    struct model *model = node->model;
    model_require(node, high_watermark <= node->disk.end, "a commit beyond the log");
    if (high_watermark <= model->committed_end || model->violation != NULL) return;
    const struct model_batch *last = node->disk.log[high_watermark - 1];
    uint32_t voters = model_voters(node), copies = 0;
    for (int32_t i = 0; i < model->node_count; i++) {
        const struct model_disk *disk = &model->nodes[i].disk;
        copies += (voters >> i & 1) && (disk->wiped || has_batch(disk, last, disk->durable));
    }
    model_require(node,
                  model->leaders[last->epoch] == node->id + 1 &&
                      last->epoch == quorum_epoch(node->quorum),
                  "a commit without a batch of the leader's own epoch");
    model_require(node, 2 * copies > (uint32_t)__builtin_popcount(voters),
                  "a commit that is not durable on a majority");
    for (int64_t i = model->committed_end; i < high_watermark; i++) {
        model->committed[i] = node->disk.log[i];
        model->committed_in[i] = last->epoch;
        model->states[i] =
            chance_mixed((i == 0 ? 0 : model->states[i - 1]) ^ node->disk.log[i]->value);
        model->counts.commits++;
    }
    model->committed_end = high_watermark;
}

void model_check_voter_change(struct model_node *leader)
{
    struct model *model = leader->model;
    for (int64_t i = model->committed_end; i < leader->disk.end; i++)
        model_require(leader, leader->disk.log[i]->control_count == 0,
                      "a voter change before the last one, or the election, is committed");
    model->counts.voter_changes++;
}

void model_check_node(struct model_node *node)
{
    const struct model *model = node->model;
    const struct model_batch *last = model_last(&node->disk);
    model_require(node, node->foreign || quorum_failure(node->quorum) == NULL,
                  quorum_failure(node->quorum));
    model_require(node, quorum_refusal(node->quorum).leader_id < 0,
                  "a leader lacks committed records");
    model_require(node, node->applied <= model->committed_end, "an uncommitted batch was applied");
    model_require(node, node->applied == 0 || node->state == model->states[node->applied - 1],
                  "the state differs from that of the committed log");
    model_require(node, last == NULL || last->voters == model_voters(node),
                  "the voter set differs from that of the log");
}
