/* partition.c - see partition.h. */
#include "log/partition/partition.h"

#include <stdarg.h>
#include <stdio.h>

#include "log/partition/failure.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/loss.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/time_query.h"
#include "log/partition/update.h"
#include "log/partition/write.h"

/* ---- state and lifetime ---------------------------------------------------------------------- */

#define TO(state) (1u << (state))
#define TO_END    (TO(LOG_OFFLINE) | TO(LOG_DELETED))

/* The states that may follow each state. */
static const uint32_t transitions[LOG_STATES] = {
    [LOG_CLOSED] = TO(LOG_LOADING) | TO(LOG_READY) | TO_END,
    [LOG_LOADING] = TO(LOG_READY) | TO(LOG_CLOSED) | TO_END,
    [LOG_READY] = TO(LOG_FROZEN) | TO(LOG_TRUNCATING) | TO(LOG_CLOSED) | TO_END,
    [LOG_FROZEN] = TO(LOG_READY) | TO(LOG_SWAPPING) | TO_END,
    [LOG_SWAPPING] = TO(LOG_READY) | TO_END,
    [LOG_TRUNCATING] = TO(LOG_READY) | TO(LOG_CLOSED) | TO_END,
    [LOG_OFFLINE] = TO(LOG_CLOSED) | TO_END, /* Closed: only by a repair. */
    [LOG_DELETED] = 0,
};

void log_set_state(struct log *log, enum log_state state)
{
    assert((transitions[log->state] & TO(state)) != 0);
    log->state = state;
}

void log_init(struct log *log, struct log_directory *directory)
{
    log->logs = directory->logs;
    log->directory = directory;
    log->config = log->logs->options.config;
    log->state = LOG_CLOSED;
    log->checkpoint.start = log->checkpoint.cleaner = log->scrub.offset = -1;
    log->truncation.recovery_cap = INT64_MAX;
    struct list *const lists[] = {&log->writes,         &log->ready,
                                  &log->names,          &log->read_queue,
                                  &log->queries,        &log->watches,
                                  &log->notifying,      &log->works,
                                  &log->recovering,     &log->truncation.link,
                                  &log->retention.link, &log->retention.expiring,
                                  &log->scrub.link,     &log->unstored_start.link};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    log_update_begin_load(log, 0);
    log->suffix_id = io_random_uuid(log->logs->io);
}

int64_t log_oldest_file_ms(const struct log *log)
{
    if (!log_is_loaded(log)) return log->scrub.oldest_wall_ms;
    return log->size_bytes == 0 ? 0 : MAX(log->segments[0]->created_wall_ms, 1);
}

void log_close(struct log *log)
{
    struct mem *mem = log->logs->mem;
    log->scrub.oldest_wall_ms = log_oldest_file_ms(log);
    for (uint32_t i = 0; i < log->segment_count; i++)
        log_segment_free(mem, log->segments[i]);
    log->segments = mem_put(mem, log->segments, log->segment_capacity * sizeof(log->segments[0]));
    log->segment_count = log->segment_capacity = 0;
    log_update_unload(log);
    log_forget_positions(log);
    log->positions_epoch++;
    if (log->state == LOG_LOADING || log_is_loaded(log)) log_set_state(log, LOG_CLOSED);
}

void log_forget_torn_tail(struct log *log)
{
    struct log_recovery *found = &log->recovery;
    found->torn_tail = mem_put(log->logs->mem, found->torn_tail, sizeof(*found->torn_tail));
}

void log_destroy(struct log *log)
{
    log_writes_drop(log);
    assert(list_empty(&log->writes));
    struct list *const links[] = {&log->ready,          &log->names,
                                  &log->read_queue,     &log->notifying,
                                  &log->recovering,     &log->truncation.link,
                                  &log->retention.link, &log->retention.expiring,
                                  &log->scrub.link,     &log->unstored_start.link};
    for (size_t i = 0; i < ARRAY_SIZE(links); i++)
        list_remove(links[i]);
    while (list_pop(&log->watches) != NULL)
        continue;
    log_metadata_close(log);
    if (log->state != LOG_DELETED) log_set_state(log, LOG_DELETED);
    log_losses_free(log);
    log_forget_torn_tail(log);
    log_close(log);
    log_set_size(log, 0);
    log_set_unloaded_size(log, 0);
}

int log_open(struct log *log)
{
    log->background = false;
    if (log->state == LOG_DELETED) return LOG_E_DELETED;
    if (log->directory->error != 0) return log->directory->error;
    if (log_is_readable(log)) return LOG_OK;
    if (log->state == LOG_OFFLINE) return log->error;
    if (log->state != LOG_CLOSED) return LOG_LATER;
    int error = log->open_error;
    log->open_error = 0;
    return error != 0 ? error : log->logs->load(log);
}

int log_open_for_change(struct log *log)
{
    int result = log_open(log);
    return result == LOG_OK && log_is_frozen(log) ? LOG_LATER : result;
}

bool log_is_ready(const struct log *log)
{
    return log_is_readable(log) && log->directory->error == 0;
}

int log_failure(const struct log *log)
{
    return log->state == LOG_OFFLINE && log->directory->error == 0 ? log->error : LOG_OK;
}

void log_truncation_done(struct log *log, int result)
{
    struct log_task *task = log->truncation.task;
    log->truncation.task = NULL;
    if (task == NULL) return;
    if (task->barrier != 0) log->truncation.recovery_cap = INT64_MAX; /* It never started. */
    log->logs->changed.start_offsets = true; /* It was lowered, even after a failure. */
    log->directory->records_removed = true;
    log_notify(log, LOG_EVENT_READY);
    task->result = result == LOG_OK ? task->error : result;
    task->done(task);
}

/* ---- offsets --------------------------------------------------------------------------------- */

int64_t log_start(const struct log *log)
{
    return log->start;
}

int64_t log_end_assigned(const struct log *log)
{
    return log->end;
}

int64_t log_end_written(const struct log *log)
{
    return log->written;
}

int64_t log_end_durable(const struct log *log)
{
    return log->durable;
}

int64_t log_high_watermark(const struct log *log)
{
    return log->watermark;
}

int64_t log_last_stable(const struct log *log)
{
    if (log->watermark < log->unstable_end) return log->start;
    int64_t unstable = producers_first_unstable(&log->producers);
    if (unstable < 0) return log->watermark;
    return MIN(MAX(unstable, log->start), log->watermark);
}

const struct log_recovery *log_recovered(const struct log *log)
{
    return &log->recovery;
}

/* ---- events ---------------------------------------------------------------------------------- */

void log_watch_add(struct log *log, struct log_watch *watch)
{
    list_init(&watch->link);
    list_append(&log->watches, &watch->link);
}

void log_watch_remove(struct log_watch *watch)
{
    list_remove(&watch->link);
}

void log_notify(struct log *log, int events)
{
    log->events |= events;
    if (list_empty(&log->notifying)) list_append(&log->logs->queues->notifying, &log->notifying);
}

void log_nudge(struct log *log)
{
    log_notify(log, 0);
}

/* A callback may add and remove watches, also others than its own. */
static void deliver(struct log *log)
{
    int events = log->events;
    log->events = 0;
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&log->watches)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL) {
        list_append(&log->watches, node);
        struct log_watch *watch = container_of(node, struct log_watch, link);
        watch->moved(watch, log, events);
    }
    log_queries_turn(log);
}

void logs_deliver_events(struct logs *logs)
{
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&logs->queues->notifying)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL)
        deliver(container_of(node, struct log, notifying));
}

void log_queues_init(struct log_queues *queues, struct mem *mem)
{
    struct list *const lists[] = {&queues->notifying,    &queues->ready,    &queues->write_queue,
                                  &queues->read_queue,   &queues->deferred, &queues->grouped,
                                  &queues->spare_writes, &queues->damaged};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    compress_work_init(&queues->compress, mem);
}

void log_queues_free(struct log_queues *queues, struct mem *mem)
{
    for (struct list *node; (node = list_pop(&queues->spare_writes)) != NULL;)
        mem_put(mem, container_of(node, struct log_write, link), sizeof(struct log_write));
    compress_work_free(&queues->compress);
}

void logs_each(struct logs *logs, bool (*each)(void *context, struct log *log), void *context)
{
    struct map_node *next;
    for (struct map_node *node = map_next(&logs->map, NULL); node != NULL; node = next) {
        next = map_next(&logs->map, node);
        if (!each(context, container_of(node, struct log, node))) return;
    }
}

/* ---- properties ------------------------------------------------------------------------------ */

struct view log_topic(const struct log *log)
{
    return log->topic;
}

int32_t log_partition(const struct log *log)
{
    return log->partition;
}

uint32_t log_directory(const struct log *log)
{
    return log->directory->index;
}

bool log_is_future(const struct log *log)
{
    return log->kind == LOG_KIND_FUTURE;
}

bool log_has_files(const struct log *log)
{
    return log->has_dir;
}

uint64_t log_size_bytes(const struct log *log)
{
    return log->state == LOG_LOADING ? 0 : log->size_bytes;
}

uint32_t log_segments(const struct log *log)
{
    return log->state == LOG_LOADING ? 0 : log->segment_count;
}

/* See log_holds_remote(). Any retention would give up the remote records with the first segment. */
static void hold_remote(struct log *log)
{
    struct log_config *config = &log->config;
    if (!config->remote_protected || !log_is_loaded(log) || log->start == log->local_start ||
        log_loss_at(log, LOG_LOSS_EPOCHS) != NULL)
        return;
    config->remote_storage = config->remote_copy_disabled = config->remote_held = true;
    config->retention_ms = config->retention_bytes = -1;
    config->cleanup_compact = false;
}

void log_configure(struct log *log, const struct log_config *config)
{
    bool was_tiered = log->config.remote_storage;
    log->logs->changed.start_offsets |= config->remote_storage && !was_tiered;
    log->config = *config;
    log->configured = true;
    if (was_tiered) hold_remote(log);
    log_apply_tiering(log);
}

void log_apply_tiering(struct log *log)
{
    if (log->checkpoint.start >= 0) hold_remote(log); /* It lists every tiered log. */
    if (!log->config.remote_storage) log->remote_end = 0;
    if (!log->configured) log_missing_head_store(log);
    if (!log_is_loaded(log) || !log->configured) return;
    if (!log->config.remote_storage) log_raise_start(log, log->local_start);
    log_missing_head_store(log);
    log_confirm_losses(log);
}

/* ---- leader epochs --------------------------------------------------------------------------- */

struct log_epoch_end log_epoch_end(const struct log *log, int32_t epoch)
{
    struct epoch_entry out;
    epochs_end(&log->epochs, (struct epoch_entry){log->end, epoch}, &out);
    return (struct log_epoch_end){out.epoch, out.start};
}

int32_t log_epoch_at(const struct log *log, int64_t offset)
{
    return epochs_at(&log->epochs, offset);
}

int32_t log_epoch_latest(const struct log *log)
{
    return epochs_latest(&log->epochs);
}

/* ---- messages -------------------------------------------------------------------------------- */

void log_report(const struct log *log, const char *format, ...)
{
    char text[2 * DISK_PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    logs_say(log->logs, "partition %.*s-%d %s", (int)log->topic.size, (const char *)log->topic.data,
             log->partition, text);
}

void log_report_removal(const struct log *log,
                        enum log_removal_reason reason,
                        int64_t offset_first,
                        int64_t offset_end,
                        const char *kept_as)
{
    if (offset_end >= 0 && offset_end <= offset_first) return;
    logs_report_removal(log->logs, &(struct log_removal){reason, log->topic, log->partition,
                                                         offset_first, offset_end, kept_as});
}

void log_debug(const struct log *log, const char *format, ...)
{
    const struct say *to = log->logs->options.tell;
    if (to == NULL || !say_on(to, SAY_DEBUG, SAY_IN_LOG)) return;
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    say(to, SAY_DEBUG, SAY_IN_LOG, "partition %.*s-%d: %s", (int)log->topic.size,
        (const char *)log->topic.data, log->partition, text);
}
