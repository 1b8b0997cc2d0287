/* sim_op.c - submitted operations: late, in drawn order across files, in order within one.
 *
 * What the caller lends is checked: written bytes are copied at the submission and compared when
 * the completion is delivered; a read buffer is full of garbage until then, and must still be. */
#include "io/sim/sim_inside.h"

#include <stdlib.h>

#define GARBAGE      0xdb
#define STALL_MAX_US 2000000u

struct sim_op {
    struct list link; /* On its shard's ops or done. */
    struct io_op *op;
    struct iovec *iov; /* As submitted. */
    uint8_t *bytes;    /* To write; or as read. */
    uint64_t size;
    struct io_file **files;
    uint64_t *sequences; /* Of each file when the commit was asked for. */
    int64_t hung_us;     /* Since when it waits for its disk; 0: it does not. */
    bool ran;
};

static uint32_t file_count(const struct io_op *op)
{
    return op->kind == IO_DURABLE ? op->durable.file_count : 0;
}

static bool on_one_file(const struct io_op *op)
{
    return op->kind == IO_WRITE || op->kind == IO_READ;
}

static void op_free(struct sim_op *held)
{
    free(held->iov);
    free(held->bytes);
    free(held->files);
    free(held->sequences);
    free(held);
}

static void file_hold(struct io_file *file)
{
    assert(!file->closing);
    file->in_flight++;
}

static void file_release(struct io_file *file)
{
    assert(file->in_flight > 0);
    if (--file->in_flight == 0 && file->closing) sim_file_put(file);
}

static void release(struct sim_op *held)
{
    if (on_one_file(held->op)) file_release(held->op->rw.file);
    for (uint32_t i = 0; i < file_count(held->op); i++)
        file_release(held->files[i]);
}

/* ---- submission ------------------------------------------------------------------------------ */

static void lend_bytes(struct sim_op *held)
{
    const struct io_op *op = held->op;
    size_t iov_bytes = op->rw.iov_count * sizeof(struct iovec);
    held->iov = sim_heap(iov_bytes);
    memcpy(held->iov, op->rw.iov, iov_bytes);
    for (uint32_t i = 0; i < op->rw.iov_count; i++)
        held->size += held->iov[i].iov_len;
    held->bytes = sim_heap(held->size);
    uint8_t *at = held->bytes;
    for (uint32_t i = 0; i < op->rw.iov_count; i++) {
        const struct iovec *piece = &held->iov[i];
        if (piece->iov_len == 0) continue;
        if (op->kind == IO_WRITE)
            memcpy(at, piece->iov_base, piece->iov_len);
        else
            memset(piece->iov_base, GARBAGE, piece->iov_len);
        at += piece->iov_len;
    }
}

static void lend_files(struct sim_op *held)
{
    const struct io_op *op = held->op;
    held->files = sim_heap(op->durable.file_count * sizeof(*held->files));
    held->sequences = sim_heap(op->durable.file_count * sizeof(*held->sequences));
    for (uint32_t i = 0; i < op->durable.file_count; i++) {
        held->files[i] = op->durable.files[i];
        held->sequences[i] = op->durable.files[i]->inode->sequence;
        file_hold(held->files[i]);
    }
}

static uint32_t disk_delay_ms(const struct sim_node *node, const struct io_op *op)
{
    bool syncs = op->kind == IO_DURABLE || (io_is_disk_job(op) && op->job.lane != IO_COMPUTE_READ);
    return syncs ? node->disk_delays_ms[op->disk] : 0;
}

static int64_t delay_us(struct sim_node *node, const struct io_op *op)
{
    const struct sim_options *options = &node->world->options;
    int64_t delay = sim_draw_delay(node, SIM_SITE_DISK_DELAY, &options->disk_delay);
    if (sim_draw_below(node, SIM_SITE_DISK_STALL, 1000000) < options->disk_stall_per_million)
        delay += (int64_t)sim_draw_below(node, SIM_SITE_DISK_STALL, STALL_MAX_US);
    if (on_one_file(op)) {
        enum sim_call call = op->kind == IO_WRITE ? SIM_CALL_WRITE : SIM_CALL_READ;
        delay += (int64_t)sim_stall_ms(node, call, op->rw.file->path) * 1000;
    } else if (op->kind == IO_DURABLE) {
        delay += (int64_t)sim_stall_ms(node, SIM_CALL_SYNC, op->durable.files[0]->path) * 1000;
    }
    uint32_t slow_ms = disk_delay_ms(node, op);
    return slow_ms == SIM_DISK_HANGS ? delay : delay + (int64_t)slow_ms * 1000;
}

void sim_submit(struct io *io, struct io_op *op)
{
    struct sim_shard *shard = sim_shard_of(io);
    struct sim_node *node = shard->node;
    struct sim_op *held = sim_heap(sizeof(*held));
    held->op = op;
    list_append(&shard->ops, &held->link);
    if (on_one_file(op)) {
        file_hold(op->rw.file);
        lend_bytes(held);
    } else if (op->kind == IO_DURABLE) {
        lend_files(held);
    }
    if (node->crashed) return; /* It will never complete. */

    op->took_us = delay_us(node, op);
    int64_t at_us = node->world->now_us + op->took_us;
    if (op->kind == IO_WRITE) {
        struct sim_inode *inode = op->rw.file->inode;
        at_us = MAX(at_us, inode->last_write_us + 1);
        inode->last_write_us = at_us;
    } else if (op->kind == IO_JOB && op->job.lane != IO_COMPUTE_READ) {
        at_us = MAX(at_us, shard->lane_us[op->disk][op->job.lane] + 1);
        shard->lane_us[op->disk][op->job.lane] = at_us;
    }
    sim_schedule(node->world, at_us,
                 (struct sim_event){.kind = SIM_EVENT_OP, .shard = shard, .op = held});
}

/* ---- effect ---------------------------------------------------------------------------------- */

static int64_t run_durable(struct sim_shard *shard, struct sim_op *held)
{
    int64_t result = 0;
    for (uint32_t i = 0; i < file_count(held->op); i++) {
        int error = sim_sync_up_to(&shard->io, held->files[i], held->sequences[i]);
        if (result == 0) result = error;
    }
    return result;
}

static int64_t run_job(struct sim_shard *shard, struct io_op *op)
{
    assert(!shard->in_job);
    shard->in_job = true;
    int64_t result = op->job.run(&shard->io, op->job.argument);
    shard->in_job = false;
    return result;
}

void sim_op_run(struct sim_shard *shard, struct sim_op *held)
{
    struct io_op *op = held->op;
    struct sim_node *node = shard->node;
    if (node->crashed) return;
    switch ((enum io_kind)op->kind) {
    case IO_WRITE:
        op->result = sim_write(&shard->io, op->rw.file, held->bytes, held->size, op->rw.offset);
        break;
    case IO_READ:
        op->result = sim_read(&shard->io, op->rw.file, held->bytes, held->size, op->rw.offset);
        break;
    case IO_DURABLE: op->result = run_durable(shard, held); break;
    case IO_JOB: op->result = run_job(shard, op); break;
    }
    held->ran = true;
    if (node->crashed) return;
    if (op->kind != IO_JOB) {
        sim_op_done(shard, held);
        return;
    }
    const struct sim_range *range = &node->world->options.disk_delay;
    int64_t at_us = node->world->now_us + sim_draw_delay(node, SIM_SITE_DISK_DELAY, range);
    int64_t *lane_us = &shard->lane_us[op->disk][op->job.lane];
    *lane_us = MAX(*lane_us, at_us);
    sim_schedule(node->world, at_us,
                 (struct sim_event){.kind = SIM_EVENT_OP_DONE, .shard = shard, .op = held});
}

void sim_op_due(struct sim_shard *shard, struct sim_op *held)
{
    if (disk_delay_ms(shard->node, held->op) == SIM_DISK_HANGS)
        held->hung_us = shard->node->world->now_us;
    else
        sim_op_run(shard, held);
}

/* They run at once, in the order of their submission, and so before those that are not due yet. */
static void resume_disk(struct sim_shard *shard, uint32_t disk)
{
    list_foreach (link, &shard->ops) {
        struct sim_op *held = container_of(link, struct sim_op, link);
        if (held->hung_us == 0 || held->op->disk != disk) continue;
        held->op->took_us += shard->node->world->now_us - held->hung_us;
        held->hung_us = 0;
        sim_op_run(shard, held);
    }
}

void sim_node_slow_disk(struct sim_node *node, uint32_t disk, uint32_t delay_ms)
{
    assert(disk < IO_DISKS_MAX);
    bool resumes = node->disk_delays_ms[disk] == SIM_DISK_HANGS && delay_ms != SIM_DISK_HANGS;
    node->disk_delays_ms[disk] = delay_ms;
    if (!resumes) return;
    list_foreach (link, &node->shards)
        resume_disk(container_of(link, struct sim_shard, link), disk);
}

void sim_op_done(struct sim_shard *shard, struct sim_op *held)
{
    list_remove(&held->link);
    list_append(&shard->done, &held->link);
    shard->ready = true;
}

void sim_op_complete(struct sim_shard *shard, struct io_op *op)
{
    struct sim_op *held = sim_heap(sizeof(*held));
    *held = (struct sim_op){.op = op, .ran = true};
    list_init(&held->link);
    op->kind = IO_JOB;
    op->job.lane = IO_COMPUTE_NETWORK;
    sim_op_done(shard, held);
}

/* ---- completion ------------------------------------------------------------------------------ */

static bool is_garbage(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (bytes[i] != GARBAGE) return false;
    return true;
}

/* What was lent has not been touched; what was read goes into its place. */
static void give_back(struct sim_op *held)
{
    const struct io_op *op = held->op;
    if (op->kind == IO_DURABLE)
        assert(memcmp(held->files, op->durable.files, file_count(op) * sizeof(*held->files)) == 0);
    if (!on_one_file(op)) return;
    assert(memcmp(held->iov, op->rw.iov, op->rw.iov_count * sizeof(struct iovec)) == 0);
    const uint8_t *at = held->bytes;
    uint64_t left = op->kind == IO_READ && op->result > 0 ? (uint64_t)op->result : 0;
    for (uint32_t i = 0; i < op->rw.iov_count; i++) {
        const struct iovec *piece = &held->iov[i];
        if (piece->iov_len == 0) continue;
        if (op->kind == IO_WRITE) {
            assert(memcmp(at, piece->iov_base, piece->iov_len) == 0);
        } else {
            assert(is_garbage(piece->iov_base, piece->iov_len));
            size_t part = (size_t)MIN(left, piece->iov_len);
            if (part > 0) memcpy(piece->iov_base, at, part);
            left -= part;
        }
        at += piece->iov_len;
    }
}

/* Only what is there now: what a callback submits completes in a later turn. */
uint32_t sim_ops_deliver(struct sim_shard *shard)
{
    struct list batch;
    list_init(&batch);
    struct list *node;
    while ((node = list_pop(&shard->done)) != NULL)
        list_append(&batch, node);
    uint32_t count = 0;
    while (!shard->node->crashed && (node = list_pop(&batch)) != NULL) {
        struct sim_op *held = container_of(node, struct sim_op, link);
        struct io_op *op = held->op;
        give_back(held);
        release(held);
        op_free(held);
        op->in_flight = false;
        io_count_done(&shard->io, op);
        count++;
        op->done(op);
    }
    while ((node = list_pop(&batch)) != NULL)
        list_append(&shard->done, node);
    return count;
}

static void drop_all(struct list *head)
{
    struct list *node;
    while ((node = list_pop(head)) != NULL)
        op_free(container_of(node, struct sim_op, link));
}

void sim_ops_drop(struct sim_shard *shard)
{
    drop_all(&shard->ops);
    drop_all(&shard->done);
}

void sim_ops_finish(struct sim_shard *shard)
{
    list_foreach (node, &shard->ops) {
        struct sim_op *held = container_of(node, struct sim_op, link);
        if (!held->ran) sim_op_run(shard, held);
    }
    sim_forget_shard(shard->node->world, shard);
    struct list *lists[] = {&shard->ops, &shard->done};
    for (uint32_t i = 0; i < ARRAY_SIZE(lists); i++) {
        list_foreach (node, lists[i])
            release(container_of(node, struct sim_op, link));
        drop_all(lists[i]);
    }
}
