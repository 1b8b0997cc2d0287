/* log_reload_random_test.c - random operations, crashes and disk errors. After each, the log holds
 * in memory what a restart would load.
 *
 * RELOAD_SEEDS sets the number of sequences, and RELOAD_FIRST the first seed. */
#include "log/directory/flush.h"
#include "test/storage/rig/jobs.h"

#define FAR INT64_C(3000000000) /* Beyond what a segment's relative offsets can hold. */

static uint64_t draw(uint64_t *random, uint64_t bound)
{
    *random = *random * 6364136223846793005U + 1442695040888963407U;
    return (*random >> 24) % bound;
}

static int64_t draw_offset(uint64_t *random, const struct jobs *jobs, int64_t least)
{
    if (jobs->count == 0) return least;
    int64_t offset = jobs->entries[jobs->count - 1 - draw(random, MIN(jobs->count, 20U))].offset;
    return MAX(least, offset + (int64_t)draw(random, 2));
}

static void random_append(struct jobs *jobs, uint64_t *random)
{
    struct entry entry = {.kind = (enum entry_kind)draw(random, ABORT + 1),
                          .key = (int32_t)draw(random, JOBS_KEYS)};
    if (entry.kind >= IDEMPOTENT)
        entry.producer_id = (entry.kind == IDEMPOTENT ? 10 : 20) + (int64_t)draw(random, 3);
    if (entry.kind == PLAIN && draw(random, 2) == 0) entry.count = 3;
    bool gaps = jobs->log->config.cleanup_compact || list_empty(&jobs->log->producers.open);
    if (draw(random, 30) == 0 && gaps) entry.gap = draw(random, 2) == 0 ? FAR : 5;
    jobs_append(jobs, entry);
}

static void random_crash(struct jobs *jobs, uint64_t *random)
{
    if (draw(random, 2) == 0) {
        jobs_change_begin(jobs, log_truncate, draw_offset(random, jobs, jobs->committed));
        jobs_turns(jobs, (int)draw(random, 12));
    }
    jobs_crash_and_start(jobs, (enum sim_crash)draw(random, SIM_CRASH_KINDS), *random);
    jobs->epoch++;
}

static void random_step(struct jobs *jobs, uint64_t *random)
{
    jobs_await(jobs, jobs_writable(jobs));
    struct log *log = jobs->log;
    uint64_t step = draw(random, 44);
    if (getenv("RELOAD_TRACE") != NULL)
        print_message("step %d: offsets %lld..%lld, directory %u\n", (int)step,
                      (long long)log->start, (long long)log->end, log_directory(log));
    switch (step) {
    case 0: assert_int_equal(log_epoch_begin(log, ++jobs->epoch), LOG_OK); break;
    case 1: jobs_roll(jobs); break;
    case 2: jobs_delete_records(jobs, draw_offset(random, jobs, 0)); break;
    case 3: jobs_retain(jobs, draw(random, 3) == 0 ? (int64_t)draw(random, 3) * 1500 : -1); break;
    case 4: jobs_compact(jobs, draw(random, 4) > 0); break;
    case 5: jobs_move_begin(jobs); break;
    case 6: jobs->move_rate = draw(random, 2) == 0 ? 3000 : INT64_MAX; break;
    case 7:
        jobs_change(jobs, log_truncate,
                    draw_offset(random, jobs, draw(random, 4) == 0 ? 0 : jobs->committed));
        break;
    case 8:
        if (draw(random, 6) == 0)
            jobs_change(jobs, log_restart,
                        draw_offset(random, jobs, 0) + (int64_t)draw(random, 50));
        break;
    case 9: jobs_stop_and_start(jobs); break;
    case 10: random_crash(jobs, random); break;
    case 11: log->logs->flusher->next_checkpoint_ms = 0; break;
    case 12:
    case 13: jobs_check(jobs); break;
    case 14:
    case 15:
    case 16: jobs_acknowledge(jobs); break;
    case 17:
        sim_node_fault(jobs->node,
                       &(struct sim_fault){.calls = SIM_CALL_OPEN | SIM_CALL_RENAME,
                                           .nth = draw(random, 12),
                                           .error = draw(random, 2) == 0 ? -ENOSPC : -ENOMEM});
        break;
    default: random_append(jobs, random); break;
    }
    jobs_turns(jobs, (int)draw(random, 4));
}

static uint64_t setting(const char *name, uint64_t usual)
{
    const char *text = getenv(name);
    return text == NULL ? usual : strtoull(text, NULL, 10);
}

static void run_sequences(bool journal, uint64_t count)
{
    uint64_t first = setting("RELOAD_FIRST", 1);
    for (uint64_t seed = first; seed < first + setting("RELOAD_SEEDS", count); seed++) {
        enum log_ack ack = journal ? LOG_ACK_SYNC : (enum log_ack)(seed % 2);
        struct jobs *jobs = jobs_new(seed, ack, seed % 4 >= 2);
        uint64_t random = seed;
        (void)snprintf(jobs->context, sizeof(jobs->context), "RELOAD_FIRST=%llu",
                       (unsigned long long)seed);
        jobs->journal = journal;
        jobs->resume_bytes = seed % 3 == 0;
        if (journal || seed % 3 == 0) jobs_stop_and_start(jobs);
        for (int i = 0; i < 250; i++)
            random_step(jobs, &random);
        jobs_check(jobs);
        jobs_free(jobs);
    }
}

static void test_random_sequences(void **state)
{
    (void)state;
    run_sequences(false, 60);
}

static void test_random_sequences_with_a_journal(void **state)
{
    (void)state;
    run_sequences(true, 16);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_sequences),
                                       cmocka_unit_test(test_random_sequences_with_a_journal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
