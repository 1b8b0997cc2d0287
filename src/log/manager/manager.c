/* manager.c - creates and frees the logs of a shard, and runs their part of the event loop.
 *
 * A turn delivers events, submits writes, starts commits, and then runs the tasks that are due. */
#include "log/manager/manager.h"

#include <errno.h>
#include <stdio.h>

#include "log/directory/removal.h"
#include "log/partition/failure.h"
#include "log/partition/file_slots.h"
#include "log/partition/jobs.h"
#include "log/partition/write.h"
#include "log/replica/inventory.h"
#include "log/replica/move.h"
#include "log/replica/strays.h"

/* After a shortage of memory or descriptors: when to retry, and how long a shutdown waits. */
#define RETRY_MS      10
#define STOP_RETRY_MS 10000

static void apply_defaults(struct logs_options *options)
{
    uint32_t parts = options->part == NULL ? 1 : options->part->count;
    if (options->unsynced_max_bytes == 0) options->unsynced_max_bytes = LOG_UNSYNCED_MAX / parts;
    if (options->retention_interval_ms == 0) options->retention_interval_ms = 300000;
    if (options->initial_delay_ms == 0) options->initial_delay_ms = 30000;
    if (options->expiry_interval_ms == 0) options->expiry_interval_ms = 600000;
    if (options->checkpoint_interval_ms == 0) options->checkpoint_interval_ms = 60000;
    if (options->resume_bytes == 0) options->resume_bytes = LOG_RESUME_BYTES;
    if (options->high_watermark_interval_ms == 0) options->high_watermark_interval_ms = 5000;
    if (options->cleaner_backoff_ms == 0) options->cleaner_backoff_ms = 15000;
    if (options->cleaner_map_bytes == 0) options->cleaner_map_bytes = LOG_CLEANER_MAP_BYTES;
    options->paths = NULL;
}

static void init_directory(struct log_manager *manager, uint32_t index, const char *path)
{
    struct log_directory *directory = &manager->logs.directories[index];
    struct managed_directory *managed = &manager->directories[index];
    directory->logs = &manager->logs;
    directory->index = index;
    directory->device = io_device_of(manager->logs.io, path);
    directory->previous_epoch = -1;
    directory->commit = &managed->commit;
    directory->background = &managed->background;
    directory->ballast = &managed->ballast;
    managed->ballast.reserve.lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    directory->reserve = &log_directory_shared(directory)->ballast->reserve;
    directory->activity = &managed->activity;
    directory->checkpointer = &managed->checkpointer;
    directory->shards = &managed->shards;
    directory->presence = &managed->presence;
    managed->presence.directory = directory;
    managed->ballast.directory = managed->activity.directory = directory;
    log_commit_init(directory);
    journal_ring_init(&managed->journal_ring, directory->path);
    log_checkpoint_init(directory);
    log_missing_init(directory);
    struct list *const lists[] = {&directory->dirty,
                                  &directory->covered,
                                  &directory->unjournaled,
                                  &directory->names,
                                  &directory->parked,
                                  &directory->strays,
                                  &directory->removals.delayed,
                                  &directory->removals.emptied};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    int length = snprintf(directory->path, sizeof(directory->path), "%s", path);
    if (length < 0 || (size_t)length >= sizeof(directory->path))
        log_directory_fail(directory, -ENAMETOOLONG, "open", path);
}

static void init_layers(struct log_manager *manager)
{
    struct logs *logs = &manager->logs;
    manager->limits.placement_lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    for (enum background_task task = 0; task < BACKGROUND_TASKS; task++)
        rounds_init(&manager->limits.rounds[task]);
    logs->limits = logs_is_first_shard(logs) ? &manager->limits : logs->options.part->first->limits;
    logs->load = log_load_start;
    logs->disk_full = log_directory_full;
    logs->files = &manager->files;
    logs->indexes = &manager->indexes;
    logs->queues = &manager->queues;
    logs->retention = &manager->retention;
    logs->disk_limit = &manager->disk_limit;
    logs->expiry = &manager->expiry;
    logs->recoveries = &manager->recoveries;
    logs->cleaner = &manager->cleaner;
    logs->healing = &manager->healing;
    logs->replicas = &manager->replicas;
    logs->truncations = &manager->truncations;
    logs->flusher = &manager->flusher;
    logs->sync_stats = &manager->sync_stats;
    struct list *const lists[] = {&manager->files.lru,
                                  &manager->indexes.segments,
                                  &manager->recoveries.pending,
                                  &manager->replicas.deleted,
                                  &manager->replicas.moves,
                                  &manager->truncations.waiting,
                                  &manager->watches,
                                  &logs->feeds};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    log_files_resize(logs);
    index_cache_init(logs);
    log_queues_init(logs->queues, logs->mem);
    log_retention_init(logs);
    disk_limit_init(logs);
    producer_expiry_init(logs);
    logs_clean_init(logs);
    logs_healing_init(logs);
    logs_flush_init(logs);
}

/* Both arrays of directories are one allocation. */
static size_t directories_bytes(uint32_t count)
{
    return count * (sizeof(struct log_directory) + sizeof(struct managed_directory));
}

struct logs *logs_new(struct io *io, const struct logs_options *options)
{
    struct mem *mem = io_mem(io);
    struct log_manager *manager = mem_get(mem, sizeof(*manager));
    if (manager == NULL) return NULL;
    struct logs *logs = &manager->logs;
    logs->io = io;
    logs->mem = mem;
    logs->options = *options;
    logs->started_ms = io_now_ms(io);
    apply_defaults(&logs->options);
    init_layers(manager);
    map_init(&logs->map, mem, io_random(io, IO_RANDOM_HASH));
    map_init(&logs->deleted, mem, io_random(io, IO_RANDOM_HASH));
    logs->directories = mem_get(mem, directories_bytes(options->path_count));
    if (logs->directories == NULL) return mem_put(mem, manager, sizeof(*manager));
    logs->directory_count = options->path_count;
    manager->directories = (struct managed_directory *)(logs->directories + options->path_count);
    for (uint32_t i = 0; i < options->path_count; i++)
        init_directory(manager, i, options->paths[i]);
    if (shards_init(logs)) return logs;
    logs_abandon(logs);
    return NULL;
}

void logs_abandon(struct logs *logs)
{
    if (logs == NULL) return;
    assert(logs->in_flight == 0);
    struct log_manager *manager = log_manager_of(logs);
    while (!list_empty(&logs->feeds))
        list_remove(logs->feeds.next);
    for (uint32_t i = 0; i < logs->directory_count; i++)
        log_writes_abandon(&logs->directories[i]);
    logs_clean_abandon(logs);
    logs_healing_abandon(logs);
    logs_moves_abandon(logs);
    logs_inventory_free(logs);
    shards_free(logs);
    logs_free_replicas(logs);
    log_queues_free(logs->queues, logs->mem);
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        struct io_file *lock = manager->directories[i].lock;
        log_removal_free(directory);
        log_strays_free(directory);
        log_missing_free(directory);
        log_checkpoint_free(directory);
        log_commit_free(directory);
        if (directory->journal != NULL) log_journal_detach(directory);
        journal_ring_free(&manager->directories[i].journal_ring, logs->io);
        if (lock != NULL) io_disk_close(logs->io, lock);
    }
    assert(logs->space.used == logs->disk_limit->ballast_bytes);
    assert(logs->space.incoming == 0);
    map_free(&logs->map);
    map_free(&logs->deleted);
    mem_put(logs->mem, logs->directories, directories_bytes(logs->directory_count));
    mem_put(logs->mem, manager, sizeof(*manager));
}

/* ---- the turn -------------------------------------------------------------------------------- */

static void turn_offline(struct log_directory *directory)
{
    if (directory->error == 0) return;
    struct log_manager *manager = log_manager_of(directory->logs);
    struct managed_directory *managed = &manager->directories[directory->index];
    if (managed->offline_reported) return;
    managed->offline_reported = true;
    list_foreach (node, &manager->watches) {
        struct logs_watch *watch = container_of(node, struct logs_watch, link);
        watch->offline(watch, directory->index);
    }
}

/* Shutdown waits only so long for descriptors and memory. What could not be written was not
 * acknowledged, and the next start recovers the logs. */
static void limit_shutdown_wait(struct logs *logs, int64_t now_ms)
{
    if (!logs->stopping || !logs->retry) return;
    int64_t *until_ms = &log_manager_of(logs)->stop_retry_ms;
    if (*until_ms == 0) *until_ms = now_ms + STOP_RETRY_MS;
    if (now_ms < *until_ms) return;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        log_directory_fail(&logs->directories[i], -EAGAIN, "finish writing to",
                           logs->directories[i].path);
}

/* The sync that they wait for may be another shard's. Only one of its own shows this shard that the
 * disk is stalled, which ends the wait. */
static int64_t turn_waiting_writes(struct log_directory *directory, int64_t now_ms)
{
    log_journal_observe_backlog(directory);
    if (log_writes_resume(directory)) return now_ms;
    if (log_writes_want_probe(directory, now_ms) &&
        logs_dir_sync_started_ms(directory->logs, directory->index) == INT64_MAX)
        logs_dir_probe(directory->logs, directory->index);
    return now_ms + RETRY_MS;
}

static int64_t turn_directory(struct log_directory *directory, int64_t now_ms)
{
    int64_t next_ms = INT64_MAX;
    turn_offline(directory);
    if (directory->journal != NULL) {
        next_ms = log_journal_turn(directory, now_ms);
        log_journal_drop_displaced(
            directory,
            &log_manager_of(directory->logs)->directories[directory->index].journal_creator);
    }
    if (!list_empty(&directory->unjournaled))
        next_ms = sooner_ms(next_ms, turn_waiting_writes(directory, now_ms));
    if (directory->journal_creator != NULL) log_journal_watch(directory);
    if (!list_empty(&directory->dirty) || !list_empty(&directory->names) ||
        directory->commit_postponed)
        next_ms = sooner_ms(next_ms, log_commit_turn(directory, now_ms));
    if (directory->unsynced_bytes > directory->unsynced_max / 4)
        next_ms = sooner_ms(next_ms, backpressure_retry_ms(&directory->backpressure,
                                                           log_unsynced_limit(directory),
                                                           directory->unsynced_bytes, now_ms));
    if (!list_empty(&directory->covered))
        next_ms = sooner_ms(next_ms, log_commit_background_turn(directory, now_ms));
    if (directory->logs->options.part != NULL) log_unsynced_publish(directory);
    if (directory->claimed_bytes > 0) log_claims_settle(directory);
    if (log_directory_is_full(directory))
        next_ms = sooner_ms(next_ms, log_ballast_turn(directory, now_ms));
    if (log_removal_has_work(&directory->removals))
        next_ms = sooner_ms(next_ms, log_removal_turn(directory, now_ms));
    if (!list_empty(&directory->missing.removed_order)) log_missing_turn(directory);
    return next_ms;
}

/* Checkpoint files and journal checkpoints come last, because every other step can ask for them. */
static int64_t turn_checkpoints(struct log_directory *directory, int64_t now_ms)
{
    int64_t next_ms = log_checkpoint_turn(directory, now_ms);
    if (log_presence_has_work(directory->presence))
        next_ms = sooner_ms(next_ms, log_presence_turn(directory->presence, now_ms));
    return directory->journal != NULL && log_journal_needs_turn(directory) ? now_ms : next_ms;
}

/* The periodic tasks. Returns their next deadline. */
static int64_t turn_tasks(struct logs *logs, int64_t now_ms)
{
    const struct log_manager *manager = log_manager_of(logs);
    int64_t next_ms = logs_clean_turn(logs, now_ms);
    int64_t healing_ms = logs_healing_is_due(logs, now_ms) ? logs_healing_turn(logs, now_ms)
                                                           : manager->healing.scrub.sweep_ms;
    if (logs->stopping) return logs->healing->rewrite != NULL ? healing_ms : INT64_MAX;
    next_ms = sooner_ms(next_ms, healing_ms);
    if (index_cache_is_over(&manager->indexes)) index_cache_trim(logs);
    if (logs_flush_turn(logs, now_ms)) next_ms = MIN(next_ms, now_ms);
    bool due = log_retention_is_due(&manager->retention, now_ms);
    next_ms =
        sooner_ms(next_ms, due ? logs_retention_turn(logs, now_ms) : manager->retention.next_ms);
    if (logs_counts_space(logs)) next_ms = sooner_ms(next_ms, disk_limit_turn(logs, now_ms));
    due = producer_expiry_is_due(&manager->expiry, now_ms);
    next_ms =
        sooner_ms(next_ms, due ? producer_expiry_turn(logs, now_ms) : manager->expiry.next_ms);
    next_ms = sooner_ms(next_ms, logs_flush_deadline(logs));
    if (list_empty(&manager->recoveries.pending)) return next_ms;
    return sooner_ms(next_ms, logs_background_recovery_turn(logs, now_ms));
}

/* Runs in every event-loop iteration, so a step whose queue is empty is not called. */
int64_t logs_turn(struct logs *logs)
{
    const struct log_manager *manager = log_manager_of(logs);
    const struct log_queues *queues = &manager->queues;
    int64_t now_ms = io_now_ms(logs->io);
    int64_t next_ms = INT64_MAX;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].journal != NULL) log_journal_update(&logs->directories[i]);
    if (!list_empty(&queues->notifying)) logs_deliver_events(logs);
    limit_shutdown_wait(logs, now_ms);
    logs->retry = false;
    bool gathered = !list_empty(&queues->ready);
    if (!list_empty(&queues->write_queue) || !list_empty(&queues->read_queue) ||
        manager->files.count + manager->files.metadata > manager->files.max)
        log_files_turn(logs);
    if (!list_empty(&queues->ready)) logs_submit_writes(logs);
    if (gathered && io_writes_now(logs->io) > 0) { /* Answer waiting requests in this turn. */
        logs_deliver_events(logs);
        logs_submit_writes(logs);
    }
    for (uint32_t i = 0; i < logs->directory_count; i++)
        next_ms = sooner_ms(next_ms, turn_directory(&logs->directories[i], now_ms));
    if (!list_empty(&manager->truncations.waiting)) logs_truncation_turn(logs);
    if (!list_empty(&manager->replicas.deleted) && logs_deletion_turn(logs)) next_ms = now_ms;
    if (!list_empty(&manager->replicas.moves))
        next_ms = sooner_ms(next_ms, logs_moves_turn(logs, now_ms));
    next_ms = sooner_ms(next_ms, turn_tasks(logs, now_ms));
    for (uint32_t i = 0; i < logs->directory_count; i++)
        next_ms = sooner_ms(next_ms, turn_checkpoints(&logs->directories[i], now_ms));
    if (!list_empty(&queues->deferred)) next_ms = sooner_ms(next_ms, log_works_turn(logs, now_ms));
    if (!list_empty(&queues->grouped)) logs_recovery_group_turn(logs);
    if (!list_empty(&queues->write_queue) || !list_empty(&queues->read_queue))
        next_ms = MIN(next_ms, now_ms + RETRY_MS);
    if (!list_empty(&queues->notifying)) next_ms = now_ms;
    return logs->retry ? MIN(next_ms, now_ms + RETRY_MS) : next_ms;
}

bool logs_idle(const struct logs *logs)
{
    if (logs->cleaner->pass != NULL && logs->cleaner->retrying == NULL) return false;
    if (logs->in_flight > 0 || !list_empty(&logs->queues->notifying) ||
        !list_empty(&logs->replicas->deleted) || !list_empty(&logs->truncations->waiting))
        return false;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0) continue;
        if (!list_empty(&directory->dirty) || !list_empty(&directory->covered) ||
            !list_empty(&directory->names))
            return false;
        if (directory->journal != NULL && !log_journal_idle(directory)) return false;
    }
    map_foreach (node, &logs->map) {
        const struct log *log = container_of(node, struct log, node);
        if (log->directory->error == 0 && !log_job_may_start(log, LOG_JOB_SHUTDOWN)) return false;
    }
    return true;
}

/* ---- directories ----------------------------------------------------------------------------- */

void logs_dir_info(const struct logs *logs, uint32_t index, struct log_dir_info *out)
{
    assert(index < logs->directory_count);
    const struct log_directory *directory = &logs->directories[index];
    uint64_t journal_commits = directory->journal != NULL ? log_journal_commits(directory) : 0;
    *out = (struct log_dir_info){
        .path = directory->path,
        .directory_id = directory->id,
        .error = directory->error,
        .full = log_directory_is_full(directory),
        .clean = directory->clean,
        .cordoned = directory->cordoned,
        .partitions = directory->partitions,
        .unrecovered = directory->unrecovered,
        .unsynced_bytes = directory->unsynced_bytes,
        .commits = directory->commit->total_commits + journal_commits,
        .commit_files = directory->commit->total_files + journal_commits,
        .journal_commits = journal_commits,
        .bypassed_commits = directory->journal != NULL ? directory->journal->bypassed_commits : 0,
        .journal_bytes = directory->journal_bytes,
    };
}

void logs_dir_cordon(struct logs *logs, uint32_t index, bool cordoned)
{
    assert(index < logs->directory_count);
    logs->directories[index].cordoned = cordoned;
}

bool logs_dir_full(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    return log_directory_is_full(&logs->directories[index]);
}

bool logs_dir_busy(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    const struct log_directory *directory = &logs->directories[index];
    if (logs->space.wanted_bytes > 0) return true;
    /* An offline directory never syncs its backlog, and rejects appends anyway. */
    return directory->unsynced_bytes >= log_unsynced_limit(directory) && directory->error == 0 &&
           !directory->stalled;
}

int64_t logs_previous_broker_epoch(const struct logs *logs)
{
    int64_t epoch = logs->directories[0].previous_epoch;
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        const struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0 || !directory->clean || directory->previous_epoch != epoch)
            return -1;
    }
    return epoch;
}

void logs_watch_add(struct logs *logs, struct logs_watch *watch)
{
    list_init(&watch->link);
    list_append(&log_manager_of(logs)->watches, &watch->link);
}
