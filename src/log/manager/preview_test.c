/* preview_test.c - the preview equals a start and a scrub, whichever file of a log is damaged, and
 * after each kind of stop. log_damage_test.c checks the same for flipped bits. */
#include "test/storage/rig/preview.h"

#include "log/format/names.h"

enum topic { PLAIN, TRANSACTIONAL, COMPACTED, TIERED };
enum ending {
    CLEAN,
    CRASH_AFTER_CHECKPOINT,
    CRASH_WITHOUT_RECOVERY_POINT,
    CRASH_WITHOUT_CHECKPOINTS,
    ENDINGS
};
enum damage { REMOVED, EMPTIED, HALVED, FLIPPED, EXTENDED, SWAPPING, SEGMENT_REMOVED, DAMAGES };

struct matrix {
    struct crash_run run;
    enum ending ending;
    uint32_t differences;
    uint32_t actions[LOG_ACTION_OFFLINE + 1];
};

/* Four segments of four batches, and a clean shutdown. */
static void write_log(struct crash_run *run, enum topic topic)
{
    struct log_config *config = &run->rig->config;
    config->index_interval_bytes = 1;
    config->remote_storage = topic == TIERED;
    config->cleanup_compact = topic == COMPACTED;
    format(run->rig);
    assert_true(start(run) && open_log(run, true));
    assert_int_equal(log_epoch_begin(run->log, 1), LOG_OK);
    for (int32_t i = 0; i < 16; i++) {
        if (i > 0 && i % 4 == 0) assert_int_equal(log_roll(run->log), LOG_OK);
        assert_true(
            append(run, &(struct rig_batch){.count = 1,
                                            .value_bytes = 100,
                                            .timestamp_ms = 1000 + i,
                                            .producer_id = 5,
                                            .sequence = i,
                                            .transactional = topic == TRANSACTIONAL && i >= 6,
                                            .key_from = i % 2 * i}));
        settle(run);
    }
    uint64_t size_bytes = log_size_bytes(run->log);
    log_set_high_watermark(run->log, 16);
    for (int i = 0; i < 10000 && topic == COMPACTED && log_size_bytes(run->log) == size_bytes; i++)
        rig_turn(run->rig);
    assert_true((topic == COMPACTED) == (log_size_bytes(run->log) < size_bytes));
    settle(run);
    stop(run);
    config->min_compaction_lag_ms = INT64_MAX / 2; /* No compaction runs beside a scrub. */
}

/* Each ending builds on the previous one. */
static void set_ending(struct rig *rig, enum ending ending)
{
    static const char *const removed[] = {NULL, ".kafka_cleanshutdown", CHECKPOINT_RECOVERY,
                                          CHECKPOINT_WATERMARK};
    if (ending == CLEAN) return;
    assert_int_equal(io_disk_unlink(rig->io, disk_join(rig->dir, removed[ending]).text), 0);
    assert_int_equal(disk_replace(rig->io, rig->dir, "dohle-sync-durability", VIEW_EMPTY), 0);
}

/* False: this damage does not apply to the file. */
static bool damage_file(struct sim_node *node,
                        const char *folder,
                        const char *name,
                        enum damage damage)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".snapshot"};
    struct io *io = sim_node_start(node);
    struct disk_path path = disk_join(folder, name);
    uint64_t size = sim_node_peek(node, path.text).size;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (damage >= SWAPPING && (suffix == NULL || strcmp(suffix, ".log") != 0)) return false;
    if (damage == FLIPPED) return sim_node_rot(node, path.text, size * 3);
    if (damage == REMOVED) return io_disk_unlink(io, path.text) == 0;
    if (damage == SWAPPING)
        return io_disk_rename(io, path.text,
                              disk_join(folder, names_segment_file(base, ".log.swap").text).text) ==
               0;
    if (damage == SEGMENT_REMOVED) {
        for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++)
            assert_int_equal(
                disk_unlink_if_there(
                    io, disk_join(folder, names_segment_file(base, suffixes[i]).text).text),
                0);
        return true;
    }
    struct io_file *file = NULL;
    const uint64_t sizes[] = {[EMPTIED] = 0, [HALVED] = size / 2, [EXTENDED] = size + 100};
    assert_int_equal(io_disk_open(io, path.text, IO_OPEN_WRITE, &file), 0);
    assert_int_equal(io_disk_truncate(io, file, sizes[damage]), 0);
    io_disk_close(io, file);
    return true;
}

static bool try_file(void *context, const char *name)
{
    struct matrix *matrix = context;
    const struct rig *rig = matrix->run.rig;
    for (enum damage damage = REMOVED; damage < DAMAGES; damage++) {
        struct sim_world *world = rig_world(5);
        struct sim_node *node = sim_node_fork(world, matrix->run.node, SIM_CRASH_KILL, 0);
        bool applies = damage_file(node, disk_join(rig->dir, "t-0").text, name, damage);
        for (int replicas = 1; replicas <= 2 && applies; replicas++) {
            enum log_action action = LOG_ACTION_KEEP;
            const char *difference = preview_difference(node, &rig->config, replicas > 1, &action);
            matrix->actions[action]++;
            if (difference == NULL) continue;
            matrix->differences++;
            print_message("%s, ending %d, damage %d, %d replicas: %s\n", name, matrix->ending,
                          damage, replicas, difference);
        }
        sim_world_free(world);
    }
    return true;
}

static void try_topic(enum topic topic)
{
    static struct model model;
    memset(&model, 0, sizeof(model));
    struct sim_world *world = rig_world(3);
    struct sim_node *node = sim_node_new(world, "n");
    struct rig *rig = rig_on(node);
    struct matrix matrix = {
        .run = {.rig = rig, .node = node, .model = &model}
    };
    write_log(&matrix.run, topic);
    for (; matrix.ending < ENDINGS; matrix.ending++) {
        set_ending(rig, matrix.ending);
        assert_int_equal(io_disk_list(rig->io, disk_join(rig->dir, "t-0").text, try_file, &matrix),
                         0);
    }
    sim_world_free(world);
    free(rig);
    assert_int_equal(matrix.differences, 0);
    assert_true(matrix.actions[LOG_ACTION_KEEP] > 0 && matrix.actions[LOG_ACTION_TRUNCATE] > 0);
    assert_true(topic != TRANSACTIONAL || matrix.actions[LOG_ACTION_OFFLINE] > 0);
}

static void a_plain_log(void **state)
{
    (void)state;
    try_topic(PLAIN);
}

static void a_transactional_log(void **state)
{
    (void)state;
    try_topic(TRANSACTIONAL);
}

static void a_compacted_log(void **state)
{
    (void)state;
    try_topic(COMPACTED);
}

static void a_tiered_log(void **state)
{
    (void)state;
    try_topic(TIERED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plain_log),
        cmocka_unit_test(a_transactional_log),
        cmocka_unit_test(a_compacted_log),
        cmocka_unit_test(a_tiered_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
