/* shard.c - see shard.h. */
#include "log/shard/shard.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#define WARNING_INTERVAL_MS 10000

struct view log_key(uint8_t *key, struct view topic, int32_t partition)
{
    assert(topic.size <= TOPIC_NAME_MAX);
    memcpy(key, topic.data, topic.size);
    store_be32(key + topic.size, (uint32_t)partition);
    return view_of(key, topic.size + 4);
}

void logs_say(struct logs *logs, const char *format, ...)
{
    if (logs->options.say == NULL) return;
    char text[2 * DISK_PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    logs->options.say(logs->options.context, text);
}

void log_warn(struct logs *logs, int64_t error, const char *action, const char *path)
{
    int64_t now_ms = io_now_ms(logs->io);
    if (now_ms < logs->next_warning_ms) return;
    logs->next_warning_ms = now_ms + WARNING_INTERVAL_MS;
    const char *advice = io_is_shortage(error) ? "; retrying" : "";
    if (error == -EMFILE) advice = "; retrying (raise the open file limit if this repeats)";
    if (error == -ENOENT) advice = "; if it was removed, restart the node and run `dohle repair`";
    logs_say(logs, "could not %s \"%s\": %s%s", action, path, say_errno((int)error), advice);
}

void log_directory_job(struct log_directory *directory,
                       struct io_op *op,
                       int64_t (*run)(struct io *io, void *argument),
                       void *argument)
{
    op->disk = (uint8_t)directory->index;
    io_job(directory->logs->io, op, run, argument);
}

uint64_t log_checkpoint_file_barrier(struct log_directory *directory, enum checkpoint_kind kind)
{
    struct checkpoint_requests *requests = &directory->checkpoints;
    requests->due[kind] = true;
    return requests->included[kind] = ++requests->barrier;
}

uint64_t log_checkpoint_barrier(struct log_directory *directory)
{
    (void)log_checkpoint_file_barrier(directory, CHECKPOINT_OF_RECOVERY);
    (void)log_checkpoint_file_barrier(directory, CHECKPOINT_OF_STARTS);
    return log_checkpoint_file_barrier(directory, CHECKPOINT_OF_WATERMARKS);
}

bool log_checkpoint_passed(const struct log_directory *directory, uint64_t barrier)
{
    return directory->checkpoints.passed >= barrier;
}

bool logs_is_first_shard(const struct logs *logs)
{
    return logs->options.part == NULL || logs->options.part->index == 0;
}

uint32_t logs_other_shards(const struct logs *logs)
{
    return logs->options.part == NULL ? 0 : logs->options.part->count - 1;
}

struct budget_account logs_account(const struct logs *logs, struct budget *budget, uint64_t limit)
{
    const struct logs_part *part = logs->options.part;
    return budget_open(budget, logs->io, part == NULL ? 0 : part->index, limit);
}

bool logs_owns(const struct logs *logs, struct view topic, int32_t partition)
{
    const struct logs_part *part = logs->options.part;
    return part == NULL || part->owns(part->context, topic, partition);
}

struct log_directory *log_directory_shared(const struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    return &(logs_is_first_shard(logs) ? logs : logs->options.part->first)
                ->directories[directory->index];
}

void log_directory_count(struct log_directory *directory, int change)
{
    directory->partitions += (uint32_t)change;
    log_directory_shared(directory)->node_partitions += (uint32_t)change;
}

uint64_t log_unsynced_limit(const struct log_directory *directory)
{
    uint64_t share = directory->unsynced_max;
    uint32_t other_shards = logs_other_shards(directory->logs);
    if (other_shards == 0 || directory->unsynced_bytes <= directory->unwritten_bytes) return share;
    uint64_t others = log_directory_shared(directory)->unsynced_total - directory->unsynced_told;
    uint64_t unused = share * other_shards - MIN(others, share * other_shards);
    return share + MIN(unused, directory->unsynced_bytes - directory->unwritten_bytes);
}

void log_unsynced_publish(struct log_directory *directory)
{
    /* In steps, so that small appends do not make the shards contend for the counter. */
    uint64_t step = directory->unsynced_max / 8 + 1;
    uint64_t bytes = directory->unsynced_bytes / step * step;
    if (bytes == directory->unsynced_told) return;
    log_directory_shared(directory)->unsynced_total += bytes - directory->unsynced_told;
    directory->unsynced_told = bytes;
}

uint32_t logs_dir_count(const struct logs *logs)
{
    return logs->directory_count - logs->options.last_is_metadata;
}

void log_checkpoint_restart(struct log_directory *directory)
{
    directory->checkpoints.restarts++;
}
