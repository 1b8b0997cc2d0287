/* transactions_test.c - restore points are taken while producers write and commit at random. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "copy/rebuild.h"
#include "copy/transactions.h"
#include "log/partition/producers.h"
#include "record/control.h"
#include "sys/memory.h"

enum { PARTITIONS = 3, PRODUCERS = 2, POINTS = 8, EPOCHS_MAX = 256, SEEDS = 300 };

/* Each transaction writes a record to every partition, and then its markers. Every third aborts. */
struct world {
    uint64_t random;
    struct mem mem;
    struct arena arena;
    struct backup_state state;
    struct sink logs[PARTITIONS];
    int64_t ends[PARTITIONS];
    int steps[PRODUCERS];
};

static uint32_t draw(struct world *world, uint32_t count)
{
    world->random = world->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)(world->random >> 33) % count;
}

static bool commits(int epoch)
{
    return epoch % 3 != 2;
}

static void run_producers(struct world *world)
{
    for (uint32_t count = draw(world, 8); count > 0; count--) {
        uint32_t id = draw(world, PRODUCERS);
        int step = world->steps[id]++;
        int16_t epoch = (int16_t)(step / (2 * PARTITIONS));
        int index = (step + epoch / 2) % PARTITIONS;
        uint8_t batch[CONTROL_MARKER_BYTES];
        struct batch_header header;
        control_marker_store(&(struct control_marker_batch){world->ends[index]++, 0, id, epoch + 1,
                                                            .marker.commit = commits(epoch)},
                             batch);
        if (step % (2 * PARTITIONS) < PARTITIONS) { /* A data batch of the same size. */
            assert_int_equal(batch_header_load(view_of(batch, sizeof(batch)), &header), RECORD_OK);
            header.attributes = BATCH_TRANSACTIONAL;
            header.producer_epoch = epoch;
            batch_header_store(&header, batch);
        }
        sink_put(&world->logs[index], batch, sizeof(batch));
    }
}

static void take_point(struct world *world, struct backup_partition *partitions)
{
    for (int i = 0; i < 2 * PARTITIONS; i++) {
        run_producers(world);
        *(i < PARTITIONS ? &partitions[i].source.cut : &partitions[i - PARTITIONS].source.goal) =
            world->ends[i % PARTITIONS];
    }
    transactions_begin(&world->state);
    for (int i = 0; i < PARTITIONS; i++)
        for (; partitions[i].end < partitions[i].source.goal; partitions[i].end++) {
            struct view batch =
                view_of(world->logs[i].data + partitions[i].end * CONTROL_MARKER_BYTES,
                        CONTROL_MARKER_BYTES);
            struct batch_header header;
            assert_int_equal(batch_header_load(batch, &header), RECORD_OK);
            transactions_note(&world->state, &world->arena, &partitions[i], &header, batch);
        }
    transactions_decide(&world->state, &world->arena);
}

static void count_restored_commits(struct world *world,
                                   struct backup_partition partition,
                                   const uint8_t *log,
                                   int counts[PRODUCERS][EPOCHS_MAX])
{
    struct sink restored;
    struct batch_header header;
    struct view batch;
    int open[PRODUCERS] = {-1, -1};
    sink_init(&restored, &world->mem, INT32_MAX);
    assert_int_equal(
        rebuild_batches(&partition, view_of(log, partition.end * CONTROL_MARKER_BYTES), &restored),
        REBUILD_DONE);
    assert_int_equal(rebuild_end(&partition, 1, &restored), REBUILD_DONE);
    for (struct batch_scan scan = batch_scan_of(sink_view(&restored));
         batch_next(&scan, &header, &batch);) {
        struct producer_marker marker;
        uint8_t id = (uint8_t)header.producer_id;
        assert_true(producers_marker(&header, batch, &marker));
        if (marker.commit) counts[id][open[id]]++;
        open[id] = marker.is_marker ? -1 : header.producer_epoch;
    }
    assert_true(open[0] < 0 && open[1] < 0);
    sink_free(&restored);
}

static void check_point(struct world *world, struct backup_partition *partitions)
{
    int counts[PRODUCERS][EPOCHS_MAX] = {0};
    int steps_before[PRODUCERS];
    memcpy(steps_before, world->steps, sizeof(steps_before));
    take_point(world, partitions);
    for (int i = 0; i < PARTITIONS; i++)
        if (partitions[i].end > 0)
            count_restored_commits(world, partitions[i], world->logs[i].data, counts);
    for (int id = 0; id < PRODUCERS; id++)
        for (int epoch = 0; epoch < EPOCHS_MAX; epoch++) {
            bool had_marker = steps_before[id] > epoch * 2 * PARTITIONS + PARTITIONS;
            if (had_marker || counts[id][epoch] > 0)
                assert_int_equal(counts[id][epoch], commits(epoch) ? PARTITIONS : 0);
        }
}

static void a_transaction_is_restored_in_all_partitions_or_in_none(void **unused)
{
    uint32_t revoked = 0;
    uint32_t completed = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.random = seed};
        memory_init(&world.mem, 0);
        arena_init(&world.arena, &world.mem, 0);
        struct backup_topic *topic = BACKUP_ADD(&world.arena, world.state.topics);
        for (int i = 0; i < PARTITIONS; i++) {
            (void)BACKUP_ADD(&world.arena, topic->partitions);
            sink_init(&world.logs[i], &world.mem, INT32_MAX);
        }
        for (int point = 0; point < POINTS; point++) {
            check_point(&world, topic->partitions.items);
            backup_foreach (partition, topic->partitions) {
                revoked += partition->revoked.count;
                completed += partition->open.count > 0 && partition->open.items[0].commit;
            }
        }
        for (int i = 0; i < PARTITIONS; i++)
            sink_free(&world.logs[i]);
        arena_free(&world.arena);
    }
    assert_true(revoked > 0);
    assert_true(completed > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_transaction_is_restored_in_all_partitions_or_in_none)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
