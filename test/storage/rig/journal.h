/* journal.h - a log with a journal on a simulated disk, and copies of that disk after a crash. */
#pragma once

#include "log/partition/partition.h"
#include "test/storage/rig/script.h"

#define JOURNAL "/tmp/d/.dohle-journal.0"
#define GUARD   "/tmp/d/.dohle-journal-0.00000000000000000000000000000000-delete"
#define NOTICE  "/tmp/d/dohle-journal.0.in-use"
#define SEGMENT "/tmp/d/t-0/00000000000000000000.log"

#define SMALL_BYTES 100U
#define LARGE_BYTES 100000U /* Too large for the journal. */

struct fixture {
    struct sim_world *world;
    struct crash_run run;
    struct model model;
};

static inline void fixture_attach(struct fixture *f, struct sim_node *node)
{
    f->run = (struct crash_run){.rig = rig_on(node), .node = node, .model = &f->model};
    f->run.rig->config.segment_bytes = 1U << 20;
}

static inline void append_settled(struct fixture *f, int count, uint32_t value_bytes)
{
    for (int i = 0; i < count; i++)
        assert_true(append_next(&f->run, 1, value_bytes));
}

/* The first batch is flushed, and the next three are only in the journal. */
static inline struct fixture *fixture_new(bool two_directories)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    f->model.journal = true;
    f->model.two = two_directories;
    fixture_attach(f, sim_node_new(f->world, "n"));
    if (two_directories) assert_int_equal(io_disk_mkdir(f->run.rig->io, f->run.rig->other), 0);
    format(f->run.rig);
    assert_true(start(&f->run) && open_log(&f->run, true));
    append_settled(f, 4, SMALL_BYTES);
    assert_int_equal(f->run.log->flushed, 1);
    return f;
}

/* Empty the journal. Otherwise the next commit fills half of it, which starts a checkpoint. */
static inline void checkpoint(struct fixture *f)
{
    f->run.log->directory->commit_wanted = true;
    settle(&f->run);
    assert_int_equal(f->run.log->journaled_segments, 0);
}

static inline void fixture_free(struct fixture *f)
{
    sim_world_free(f->world);
    free(f->run.rig);
    free(f);
}

/* A copy of the disk as a crash leaves it, on which nothing runs yet. */
static inline struct fixture *crash_as(const struct fixture *of,
                                       enum sim_crash kind,
                                       uint64_t choice)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(2);
    f->model = of->model;
    f->model.journal = f->model.automatic = false;
    fixture_attach(f, sim_node_fork(f->world, of->run.node, kind, choice));
    return f;
}

/* Nothing is left that was not synced. */
static inline struct fixture *power_cut(const struct fixture *of)
{
    return crash_as(of, SIM_CRASH_WORST, 0);
}

static inline void expect_all_records(struct fixture *f)
{
    struct verdict verdict = {0};
    if (!judge(&f->run, &verdict)) fail_msg("%s", verdict.text);
}

static inline void expect_survival(struct fixture *f)
{
    struct fixture *cut = power_cut(f);
    expect_all_records(cut);
    fixture_free(cut);
    fixture_free(f);
}

static inline void expect_survival_of_any_crash(const struct fixture *of, uint64_t choice)
{
    const enum sim_crash kinds[] = {SIM_CRASH_KILL, SIM_CRASH_WORST, SIM_CRASH_NAMES,
                                    SIM_CRASH_SECTORS, SIM_CRASH_RANDOM};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct fixture *cut = crash_as(of, kinds[i], choice);
        expect_all_records(cut);
        assert_null(strstr(cut->run.rig->said, "stale"));
        fixture_free(cut);
    }
}

static inline void expect_said(const struct fixture *f, const char *text)
{
    if (strstr(f->run.rig->said, text) == NULL)
        fail_msg("no \"%s\" in: %s", text, f->run.rig->said);
}

static inline int64_t size_of(const struct fixture *f, const char *path)
{
    struct io_stat stat;
    return io_disk_stat(f->run.rig->io, path, &stat) == 0 ? (int64_t)stat.size_bytes : -1;
}

static inline uint64_t journal_commits(const struct fixture *f)
{
    struct log_dir_info info;
    logs_dir_info(f->run.rig->logs, 0, &info);
    return info.journal_commits;
}
