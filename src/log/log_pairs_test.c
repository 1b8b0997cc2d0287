/* log_pairs_test.c - background jobs do not disturb each other.
 *
 * For every ordered pair of jobs, in both durability modes and with two cleanup policies, the
 * second starts at each of several moments of the first. Both must finish. The log must then equal
 * its model and what a restart would load, take appends and shut down. PAIRS_DELAYS=N tries every
 * delay below N event-loop iterations. */
#include "log/compaction/cleaner.h"
#include "log/directory/flush.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"
#include "log/segment/index_cache.h"
#include "test/storage/rig/jobs.h"

#define STALL_MS 300

struct pair_run {
    struct jobs *jobs;
    uint32_t target;
    bool deleted;
    struct log_task deletion;
};

struct job {
    const char *name;
    void (*begin)(struct pair_run *run);
    bool (*done)(struct pair_run *run);
};

static bool takes_changes(const struct pair_run *run)
{
    return log_is_ready(run->jobs->log) && !log_is_frozen(run->jobs->log);
}

/* ---- the jobs -------------------------------------------------------------------------------- */

/* A segment is rolled while its sync is slow, and more records wait for that sync. */
static void sync_begin(struct pair_run *run)
{
    struct jobs *jobs = run->jobs;
    jobs_fill(jobs, 3);
    jobs_await(jobs, jobs->log->written == jobs->log->end);
    sim_node_fault(
        jobs->node,
        &(struct sim_fault){.kind = SIM_FAULT_STALL, .calls = SIM_CALL_SYNC, .stall_ms = STALL_MS});
    jobs->log->directory->commit_wanted = true;
    jobs_turns(jobs, 1);
    if (takes_changes(run)) jobs_acknowledge(jobs);
    jobs_roll(jobs);
}

static void append_begin(struct pair_run *run)
{
    sync_begin(run);
    jobs_fill(run->jobs, 2);
}

static bool sync_done(struct pair_run *run)
{
    return run->jobs->log->durable == run->jobs->log->end;
}

static void compaction_begin(struct pair_run *run)
{
    jobs_compact(run->jobs, true);
    run->jobs->rig->logs->cleaner->next_ms = 0;
}

static bool compaction_done(struct pair_run *run)
{
    const struct log *log = run->jobs->log;
    bool nothing = !log->config.cleanup_compact || log->size_bytes == log_active(log)->size_bytes;
    return !log_job_is_running(log, LOG_JOB_COMPACTION) &&
           (nothing || log->logs->cleaner->passes > 0);
}

static void retention_begin(struct pair_run *run)
{
    jobs_retain(run->jobs, 1500);
}

static bool retention_done(struct pair_run *run)
{
    const struct log *log = run->jobs->log;
    return log->size_bytes < 1500 + log->segments[0]->size_bytes;
}

static void expiry_begin(struct pair_run *run)
{
    run->jobs->rig->config.retention_ms = 1;
    log_configure(run->jobs->log, &run->jobs->rig->config);
}

static bool expiry_done(struct pair_run *run)
{
    return run->jobs->log->size_bytes == 0;
}

static void delete_records_begin(struct pair_run *run)
{
    jobs_delete_records(run->jobs, 25);
}

static bool delete_records_done(struct pair_run *run)
{
    const struct log *log = run->jobs->log;
    return log->start >= MIN(25, log->end) &&
           (log->segment_count == 1 || log->segments[1]->base > log->start);
}

static void move_begin(struct pair_run *run)
{
    run->target = 1 - log_directory(run->jobs->log);
    jobs_move_begin(run->jobs);
}

static bool move_done(struct pair_run *run)
{
    return log_directory(run->jobs->log) == run->target && run->jobs->log->move == NULL;
}

static void truncation_begin(struct pair_run *run)
{
    jobs_await(run->jobs, takes_changes(run));
    jobs_change_begin(run->jobs, log_truncate, MAX(run->jobs->log->end - 9, 30));
}

static void restart_begin(struct pair_run *run)
{
    jobs_change_begin(run->jobs, log_restart, 500);
}

static bool change_done(struct pair_run *run)
{
    return run->jobs->task.result == LOG_OK;
}

static void flush_begin(struct pair_run *run)
{
    run->jobs->rig->logs->flusher->next_checkpoint_ms = 0;
}

static bool flush_done(struct pair_run *run)
{
    return run->jobs->rig->logs->flusher->next_checkpoint_ms > 0 &&
           list_empty(&run->jobs->log->works);
}

/* A read that has to load a closed segment's indexes first. */
static void lookup_begin(struct pair_run *run)
{
    struct log *log = run->jobs->log;
    jobs_await(run->jobs, takes_changes(run) && !log_job_is_running(log, LOG_JOB_LOOKUP));
    struct segment *segment = log->segments[0];
    if (!segment->sealed) return;
    index_cache_evict(log->logs, segment);
    struct log_range range;
    struct log_read in = {log->start + 1, INT64_MAX, 1, true};
    if (log_read(log, &in, &range) == LOG_OK) log_range_release(&range);
}

static bool lookup_done(struct pair_run *run)
{
    return !log_job_is_running(run->jobs->log, LOG_JOB_LOOKUP);
}

static void deletion_begin(struct pair_run *run)
{
    run->deleted = true;
    run->deletion = (struct log_task){.done = task_over, .result = LOG_LATER};
    logs_remove(run->jobs->rig->logs, run->jobs->log, LOG_REMOVAL_TOPIC_DELETED, &run->deletion);
}

static const struct job table[] = {
    {"sync",                    sync_begin,           sync_done          },
    {"append behind a sync",    append_begin,         sync_done          },
    {"compaction",              compaction_begin,     compaction_done    },
    {"retention",               retention_begin,      retention_done     },
    {"retention of everything", expiry_begin,         expiry_done        },
    {"DeleteRecords",           delete_records_begin, delete_records_done},
    {"move",                    move_begin,           move_done          },
    {"truncation",              truncation_begin,     change_done        },
    {"restart",                 restart_begin,        change_done        },
    {"checkpoint",              flush_begin,          flush_done         },
    {"index lookup",            lookup_begin,         lookup_done        },
    {"deletion",                deletion_begin,       NULL               },
};

/* ---- one pair -------------------------------------------------------------------------------- */

/* Several segments with overwritten keys, tombstones, and transactions that span segments. */
static void fill(struct jobs *jobs)
{
    for (int round = 0; round < 4; round++) {
        struct entry txn = {.kind = TRANSACTIONAL, .producer_id = 20 + round % 2, .key = 1};
        jobs_append(jobs, txn);
        jobs_append(jobs, (struct entry){.kind = round % 2 == 0 ? PLAIN : TOMBSTONE});
        jobs_append(jobs, (struct entry){.kind = IDEMPOTENT, .producer_id = 10 + round, .key = 2});
        jobs_fill(jobs, 6);
        txn.kind = round % 2 == 0 ? ABORT : COMMIT;
        jobs_append(jobs, txn);
        assert_int_equal(log_epoch_begin(jobs->log, ++jobs->epoch), LOG_OK);
    }
    jobs_await(jobs, jobs->log->written == jobs->log->end);
    jobs->log->directory->commit_wanted = true;
    jobs_commit(jobs);
}

static bool note_replica(void *context, const char *name)
{
    *(bool *)context |= strncmp(name, "t-0", 3) == 0 && strstr(name, "-stray") == NULL;
    return true;
}

static bool has_files(struct jobs *jobs)
{
    bool found = false;
    assert_int_equal(io_disk_list(jobs->rig->io, jobs->rig->dir, note_replica, &found), 0);
    assert_int_equal(io_disk_list(jobs->rig->io, jobs->rig->other, note_replica, &found), 0);
    return found;
}

/* Only what a truncation has set aside is left of the partition, and its name can be used again. */
static void finish_deletion(struct pair_run *run)
{
    struct jobs *jobs = run->jobs;
    jobs_await(jobs, run->deletion.result == LOG_OK && !has_files(jobs));
    jobs_require(jobs, jobs->task.result != LOG_LATER);
    jobs_stop(jobs);
    jobs->count = 0;
    jobs_start(jobs);
    jobs_require(jobs, jobs->log->end == 0);
}

static bool both_done(struct pair_run *run, const struct job *first, const struct job *second)
{
    if (!takes_changes(run)) return false;
    jobs_acknowledge(run->jobs);
    return first->done(run) && second->done(run);
}

static void run_pair(const struct job *first,
                     const struct job *second,
                     int variant,
                     int delay,
                     uint64_t seed)
{
    bool journal = variant >= 4;
    variant %= 4;
    enum log_ack ack = variant % 2 == 0 ? LOG_ACK_SYNC : LOG_ACK_REPLICATED;
    struct jobs *jobs = jobs_new(seed, ack, variant >= 2);
    struct pair_run run = {.jobs = jobs};
    jobs->journal = journal;
    (void)snprintf(jobs->context, sizeof(jobs->context),
                   "%s, then %s after %d iterations; %s, %s%s", first->name, second->name, delay,
                   ack == LOG_ACK_SYNC ? "sync" : "replicated",
                   variant >= 2 ? "compact,delete" : "delete", jobs->journal ? ", journal" : "");
    if (jobs->journal) jobs_stop_and_start(jobs);
    jobs->rig->logs->options.resume_bytes = 1;
    fill(jobs);
    first->begin(&run);
    jobs_turns(jobs, delay);
    second->begin(&run);
    if (run.deleted)
        finish_deletion(&run);
    else
        jobs_await(jobs, both_done(&run, first, second));
    jobs_check(jobs);
    jobs_require(jobs, jobs->log->directory->unsynced_bytes == 0);

    jobs->rig->config.retention_ms = LOG_RETENTION_UNLIMITED;
    jobs_retain(jobs, LOG_RETENTION_UNLIMITED);
    jobs_fill(jobs, 2);
    jobs_stop_and_start(jobs);
    jobs_check_model(jobs);
    jobs_stop(jobs);
    jobs_require(jobs, io_mem(jobs->rig->io)->used_bytes == 0);
    jobs_free(jobs);
}

static void test_pairs(void **state)
{
    (void)state;
    static const int sampled[] = {0, 3, 9, 27};
    const char *text = getenv("PAIRS_DELAYS");
    int delays = text == NULL ? (int)ARRAY_SIZE(sampled) : (int)strtol(text, NULL, 10);
    for (const struct job *first = table; first->done != NULL; first++)
        for (const struct job *second = table; second < table + ARRAY_SIZE(table); second++) {
            bool compacts = first->begin == compaction_begin || second->begin == compaction_begin;
            for (int i = 0; i < 2 * delays; i++)
                run_pair(first, second, i % 2 + 2 * (compacts || i / 2 % 2 == 1),
                         text == NULL ? sampled[i / 2] : i / 2, (uint64_t)i);
            for (int i = 0; i < delays; i += text == NULL ? 2 : 1) /* With a journal. */
                run_pair(first, second, compacts ? 6 : 4, text == NULL ? sampled[i] : i,
                         (uint64_t)i);
        }
}

/* The lookup must be in flight just when the cleaner replaces its segment. */
static void test_lookup_during_compaction(void **state)
{
    (void)state;
    static const struct job compaction = {"compaction", compaction_begin, compaction_done};
    static const struct job lookup = {"index lookup", lookup_begin, lookup_done};
    for (int i = 0; i < 160; i++)
        run_pair(&compaction, &lookup, 2, i % 8, (uint64_t)i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_pairs),
                                       cmocka_unit_test(test_lookup_during_compaction)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
