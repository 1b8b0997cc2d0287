/* checkpointer.c - see checkpointer.h. */
#include "log/directory/checkpointer.h"

#include <errno.h>
#include <stdio.h>

#include "log/directory/commit.h"
#include "log/directory/shards.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/failure.h"
#include "log/partition/stored_start.h"

#define RETRY_MS     250
#define RESEND_MS    1000
#define POLL_MS      5 /* Of a shard that waits for the first shard's write. */
#define HEADER_BYTES 16u

const char *log_checkpoint_name(enum checkpoint_kind kind)
{
    static const char *const names[] = {CHECKPOINT_RECOVERY, CHECKPOINT_START, CHECKPOINT_WATERMARK,
                                        CHECKPOINT_CLEANER};
    return names[kind];
}

static struct rounds *rounds_of(const struct log_directory *directory)
{
    return logs_rounds(directory->logs, BACKGROUND_CHECKPOINT);
}

void log_checkpoint_init(struct log_directory *directory)
{
    list_init(&directory->checkpoints.unstored_starts);
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++)
        directory->checkpointer->files[kind] =
            (struct checkpointer_file){.directory = directory, .kind = (enum checkpoint_kind)kind};
    if (!logs_is_first_shard(directory->logs)) return;
    struct checkpointer_file *files = directory->checkpointer->files;
    rounds_join(rounds_of(directory), &files[CHECKPOINT_OF_RECOVERY].member);
    rounds_join(rounds_of(directory), &files[CHECKPOINT_OF_STARTS].member);
}

void log_checkpoint_free(struct log_directory *directory)
{
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++)
        sink_free(&directory->checkpointer->files[kind].text);
}

/* ---- lines ----------------------------------------------------------------------------------- */

/* Returns whether the log has a line. `out` may be NULL. */
static bool line_add(const struct checkpointer_file *file, struct map_node *node, struct sink *out)
{
    const struct log *log = container_of(node, struct log, node);
    int64_t value = log->directory == file->directory ? log_checkpoint_value(log, file->kind) : -1;
    if (value >= 0 && out != NULL)
        checkpoint_add(out, &(struct checkpoint_entry){log->topic, log->partition, value});
    return value >= 0;
}

uint32_t log_checkpoint_lines(struct log_directory *directory,
                              enum checkpoint_kind kind,
                              struct sink *out)
{
    uint32_t count = log_missing_lines(directory, kind, out);
    map_foreach (node, &directory->logs->map)
        count += line_add(&directory->checkpointer->files[kind], node, out);
    return count;
}

void log_checkpoint_text(struct log_directory *directory,
                         enum checkpoint_kind kind,
                         struct sink *out)
{
    checkpoint_begin(out, shards_count_lines(directory, kind) +
                              log_checkpoint_lines(directory, kind, NULL));
    (void)log_checkpoint_lines(directory, kind, out);
    shards_add_lines(directory, kind, out);
}

int log_checkpoint_write(struct log_directory *directory, enum checkpoint_kind kind)
{
    struct logs *logs = directory->logs;
    struct sink out;
    sink_init(&out, logs->mem, CHECKPOINT_BYTES_MAX);
    log_checkpoint_text(directory, kind, &out);
    int error = out.fault == SINK_OK ? 0 : -ENOMEM;
    if (error == 0)
        error = disk_replace(logs->io, directory->path, log_checkpoint_name(kind), sink_view(&out));
    sink_free(&out);
    return error;
}

/* ---- background passes ----------------------------------------------------------------------- */

static void pass_end(struct checkpointer_file *file, int64_t error)
{
    struct log_directory *directory = file->directory;
    file->busy = false;
    sink_free(&file->text);
    if (error == 0) return;
    file->directory->checkpoints.due[file->kind] = true;
    file->retry_ms = io_now_ms(directory->logs->io) + RETRY_MS;
    log_directory_error(directory, error, "write",
                        disk_join(directory->path, log_checkpoint_name(file->kind)).text);
}

static int64_t write_run(struct io *io, void *argument)
{
    struct checkpointer_file *file = argument;
    char header[HEADER_BYTES];
    uint32_t size = (uint32_t)snprintf(header, sizeof(header), "0\n%u\n", file->count);
    uint32_t unused = HEADER_BYTES - size;
    memcpy(file->text.data + unused, header, size);
    return disk_replace(io, file->directory->path, log_checkpoint_name(file->kind),
                        view_of(file->text.data + unused, file->text.size_bytes - unused));
}

static void write_done(struct io_op *op)
{
    struct checkpointer_file *file = container_of(op, struct checkpointer_file, op);
    struct logs *logs = file->directory->logs;
    logs->in_flight--;
    pass_end(file, op->result);
    if (op->result < 0) return;
    struct rounds *rounds = rounds_of(file->directory);
    if (file->round == rounds_current(rounds)) rounds_end_pass(rounds, &file->member);
    file->durable = file->barrier;
    for (uint32_t part = 1; part <= logs_other_shards(logs); part++) {
        struct shard_lines *lines = shards_lines_of(file->directory, file->kind, part);
        lines->durable = lines->writing;
    }
}

static void pass_send(struct checkpointer_file *file)
{
    struct logs *logs = file->directory->logs;
    const struct logs_part *part = logs->options.part;
    struct logs_lines lines = {
        .part = part->index,
        .directory = file->directory->index,
        .kind = file->kind,
        .count = file->count,
        .barrier = file->barrier,
        .round = file->round,
        .text = view_of(file->text.data + HEADER_BYTES, file->text.size_bytes - HEADER_BYTES),
    };
    part->tell(part->context, &lines);
    file->resend_ms = io_now_ms(logs->io) + RESEND_MS;
    pass_end(file, 0);
}

static void pass_publish(struct checkpointer_file *file)
{
    struct log_directory *directory = file->directory;
    struct logs *logs = directory->logs;
    file->count += log_missing_lines(directory, file->kind, &file->text) +
                   shards_count_lines(directory, file->kind);
    shards_add_lines(directory, file->kind, &file->text);
    if (file->text.fault != SINK_OK) {
        pass_end(file, -ENOMEM);
    } else if (!logs_is_first_shard(logs)) {
        pass_send(file);
    } else {
        for (uint32_t part = 1; part <= logs_other_shards(logs); part++) {
            struct shard_lines *lines = shards_lines_of(directory, file->kind, part);
            lines->writing = lines->barrier;
            file->round = MIN(file->round, lines->round);
        }
        file->op.done = write_done;
        logs->in_flight++;
        log_directory_job(directory, &file->op, write_run, file);
    }
}

static void pass_begin(struct checkpointer_file *file)
{
    static const uint8_t header[HEADER_BYTES] = {0};
    struct log_directory *directory = file->directory;
    file->directory->checkpoints.due[file->kind] = false;
    file->busy = true;
    file->sweep = LOG_SWEEP_START;
    file->buckets = directory->logs->map.bucket_count;
    file->barrier = directory->checkpoints.barrier;
    file->restarts = directory->checkpoints.restarts;
    file->round = rounds_current(rounds_of(directory));
    if (file->member.joined) rounds_begin_pass(rounds_of(directory), &file->member);
    file->count = 0;
    sink_free(&file->text);
    sink_init(&file->text, directory->logs->mem, CHECKPOINT_BYTES_MAX);
    sink_put(&file->text, header, sizeof(header));
    if (file->kind == CHECKPOINT_OF_RECOVERY) directory->commit->unmarked_bytes = 0;
}

static void pass_visit(void *context, struct map_node *node)
{
    struct checkpointer_file *file = context;
    file->count += line_add(file, node, &file->text);
}

/* A file written before every shard has opened its logs would lose their offsets. */
static bool has_all_shards(const struct checkpointer_file *file)
{
    const struct logs *logs = file->directory->logs;
    for (uint32_t part = 1; logs_is_first_shard(logs) && part <= logs_other_shards(logs); part++)
        if (!shards_lines_of(file->directory, file->kind, part)->received) return false;
    return true;
}

static uint64_t file_durable(const struct checkpointer_file *file)
{
    const struct logs *logs = file->directory->logs;
    if (logs_is_first_shard(logs)) return file->durable;
    return shards_lines_of(log_directory_shared(file->directory), file->kind,
                           logs->options.part->index)
        ->durable;
}

static int64_t file_turn(struct checkpointer_file *file, int64_t now_ms)
{
    struct logs *logs = file->directory->logs;
    if (!file->busy && file->directory->checkpoints.due[file->kind] && !logs->stopping &&
        has_all_shards(file)) {
        if (now_ms < file->retry_ms) return file->retry_ms;
        pass_begin(file);
    }
    if (!file->sweep.active) return INT64_MAX;
    /* A log could otherwise be listed twice or be missed. */
    if (file->buckets != logs->map.bucket_count ||
        file->restarts != file->directory->checkpoints.restarts)
        pass_begin(file);
    if (!log_sweep_step(&file->sweep, &logs->map, pass_visit, file)) pass_publish(file);
    return now_ms;
}

uint64_t log_checkpoint_cleaner_barrier(struct log_directory *directory)
{
    (void)log_checkpoint_barrier(directory);
    return log_checkpoint_file_barrier(directory, CHECKPOINT_OF_CLEANER);
}

/* Note which barriers have passed. Another shard's write does not wake this one, so it polls. */
static int64_t barrier_turn(struct log_directory *directory, int64_t now_ms)
{
    struct checkpoint_requests *requests = &directory->checkpoints;
    uint64_t passed = requests->barrier;
    if (requests->passed == passed) return INT64_MAX;
    bool polls = !logs_is_first_shard(directory->logs);
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++) {
        struct checkpointer_file *file = &directory->checkpointer->files[kind];
        uint64_t durable = file_durable(file);
        if (durable >= requests->included[kind]) continue;
        /* Earlier barriers may have passed without this file. */
        passed = MIN(passed, MAX(durable, requests->passed));
        if (polls && !file->busy && now_ms >= file->resend_ms)
            file->directory->checkpoints.due[file->kind] = true;
    }
    assert(passed >= requests->passed);
    if (passed == requests->passed) return polls ? now_ms + POLL_MS : INT64_MAX;
    requests->passed = passed;
    return now_ms;
}

__attribute__((noinline)) static int64_t busy_turn(struct log_directory *directory, int64_t now_ms)
{
    if (directory->error != 0) {
        for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++)
            rounds_leave(rounds_of(directory), &directory->checkpointer->files[kind].member);
        return INT64_MAX;
    }
    int64_t next_ms = barrier_turn(directory, now_ms);
    log_starts_turn(directory);
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++) {
        struct checkpointer_file *file = &directory->checkpointer->files[kind];
        if (directory->checkpoints.due[kind] || file->sweep.active)
            next_ms = sooner_ms(next_ms, file_turn(file, now_ms));
    }
    return next_ms;
}

/* Nearly every iteration of the event loop has nothing to do here. */
int64_t log_checkpoint_turn(struct log_directory *directory, int64_t now_ms)
{
    const struct checkpoint_requests *requests = &directory->checkpoints;
    bool busy = directory->error != 0 || requests->passed != requests->barrier ||
                !list_empty(&requests->unstored_starts);
#pragma GCC unroll 8
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++)
        busy |= requests->due[kind] | directory->checkpointer->files[kind].sweep.active;
    return busy ? busy_turn(directory, now_ms) : INT64_MAX;
}
