/* copies_test.c - the checker of the last copy, on disks that no server runs on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/repair_plan.h"
#include "core/tier/remote_record.h"
#include "io/sim/sim_files.h"
#include "io/sim/sim_object.h"
#include "record/batch_build.h"
#include "sim/cluster/world.h"

#define DIRECTORY "/data/topic-0"
#define SEGMENT   DIRECTORY "/00000000000000000000.log"
#define OBJECT    "topic-id/0/00000000000000000000-id.log"

struct rig {
    struct world *world;
    struct server *first, *second;
    struct io *io; /* Of the first. */
    struct sink sink;
    struct view batch;
};

static void put_directory(struct server *server, const char *path)
{
    sim_files_put(server->base.machine, &(struct sim_entry){.path = path, .is_directory = true});
}

static void put_replica(struct rig *rig, struct server *server)
{
    put_directory(server, "/data");
    put_directory(server, DIRECTORY);
    sim_files_put(server->base.machine,
                  &(struct sim_entry){.path = SEGMENT, .content = rig->batch});
}

/* One broker has the only copy of an acknowledged batch. */
static int set_up(void **state)
{
    struct rig *rig = test_calloc(1, sizeof(*rig));
    struct world *world = world_new(&(struct run_options){.seed = 1, .no_clients = true});
    *rig = (struct rig){.world = world,
                        .first = &world->servers[world->first_broker],
                        .second = &world->servers[world->first_broker + 1]};
    rig->io = sim_node_start(rig->first->base.machine);
    uint8_t key = copies_key(0, 0), bytes[HISTORY_VALUE_MAX];
    struct record_input record = {
        .key = view_of(&key, 1),
        .value = view_of(bytes, history_value_bytes((struct history_value){0}, bytes))};
    struct batch_build build;
    sink_init(&rig->sink, io_mem(rig->io), 4096);
    batch_build_begin(&build, NULL, &rig->sink, &batch_build_plain);
    batch_build_add(&build, &record);
    assert_int_equal(batch_build_finish(&build, -1, &rig->batch), RECORD_OK);
    put_replica(rig, rig->first);
    copies_acknowledged(world, &(struct copies_batch){.count = 1});
    *state = rig;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    sink_free(&rig->sink);
    world_free(rig->world);
    test_free(rig);
    return 0;
}

/* "": there is no violation. */
static void expect(struct rig *rig, const char *words)
{
    char *violation = rig->world->history.violation;
    if (words[0] == '\0' || strstr(violation, words) == NULL) assert_string_equal(violation, words);
    violation[0] = '\0';
}

static struct io_file *open_file(struct rig *rig, const char *path, int flags)
{
    struct io_file *file = NULL;
    assert_int_equal(io_disk_open(rig->io, path, IO_OPEN_WRITE | flags, &file), 0);
    return file;
}

static void each_destructive_call_is_found(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    expect(rig, "unlinks");
    put_replica(rig, rig->first);
    assert_int_equal(io_disk_truncate(rig->io, open_file(rig, SEGMENT, 0), rig->batch.size - 1), 0);
    expect(rig, "truncates");
    put_replica(rig, rig->first);
    (void)open_file(rig, SEGMENT, IO_OPEN_TRUNCATE);
    expect(rig, "truncates");
    put_replica(rig, rig->first);
    assert_int_equal(io_disk_write(rig->io, open_file(rig, SEGMENT, 0), "other", 5, 30), 5);
    expect(rig, "overwrites");
    put_replica(rig, rig->first);
    (void)open_file(rig, "/data/other", IO_OPEN_CREATE);
    assert_int_equal(io_disk_rename(rig->io, "/data/other", SEGMENT), 0);
    expect(rig, "renames a file over");
}

static void a_copy_elsewhere_counts_until_it_is_the_last(void **state)
{
    struct rig *rig = *state;
    put_replica(rig, rig->second);
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    sim_object_write(rig->world->sim, OBJECT, rig->batch);
    assert_true(sim_files_remove(rig->second->base.machine, DIRECTORY));
    copies_audit(rig->world);
    expect(rig, "");
    copies_delete_object(rig->world, OBJECT);
    expect(rig, "deletes the object");
}

static void put_done(struct io_object_op *op)
{
    assert_true(op->result >= 0);
}

static void a_mount_point_counts_only_in_place_of_an_unused_store(void **state)
{
    struct rig *rig = *state;
    struct sim_node *machine = rig->first->base.machine;
    struct io_object_store *store = NULL;
    struct io_object_op op = {.done = put_done};
    char error[IO_OBJECT_ERROR_BYTES];
    sim_object_mount(machine, false);
    assert_int_equal(io_object_open(rig->io, &(struct io_object_config){0}, &store, error), 0);
    io_object_put(store, &op, OBJECT, rig->batch.data, rig->batch.size);
    while (op.in_flight) {
        struct io *turn_of = NULL;
        assert_int_equal(sim_step(rig->world->sim, INT64_MAX, &turn_of), SIM_TURN);
        io_turn(turn_of, INT64_MAX);
    }
    io_object_close(store);
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    copies_audit(rig->world);
    expect(rig, "");
    sim_object_mount(machine, true);
    copies_audit(rig->world);
    expect(rig, "is not served");
    sim_object_mount(machine, false);
    sim_object_write(rig->world->sim, "marker", VIEW("text"));
    copies_audit(rig->world);
    expect(rig, "is not served");
}

static void put_remote_record(struct rig *rig,
                              struct server *server,
                              const struct remote_record *record)
{
    struct arena arena;
    struct sink sink;
    struct batch_build build;
    struct sim_entry file = {.path = "/data/" REMOTE_METADATA_TOPIC "-0/00000000000000000000.log"};
    arena_init(&arena, io_mem(rig->io), 0);
    sink_init(&sink, io_mem(rig->io), 4096);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    batch_build_add(&build, &(struct record_input){.key = VIEW_NULL,
                                                   .value = remote_record_encode(record, &arena)});
    assert_int_equal(batch_build_finish(&build, -1, &file.content), RECORD_OK);
    put_directory(server, "/data");
    put_directory(server, "/data/" REMOTE_METADATA_TOPIC "-0");
    sim_files_put(server->base.machine, &file);
    sink_free(&sink);
    arena_free(&arena);
}

static void a_store_with_only_an_unfinished_copy_is_unused(void **state)
{
    struct rig *rig = *state;
    struct tier_format *format = &rig->world->tiered.options.format;
    *format = (struct tier_format){.layout = TIER_LAYOUT_AIVEN, .prefix = ""};
    struct remote_epoch epoch = {0};
    struct remote_record record = {.partition.topic = VIEW("topic")};
    record.segment = (struct remote_segment){.id = {{1}},
                                             .state = REMOTE_COPY_STARTED,
                                             .custom_metadata = VIEW_NULL,
                                             .epochs = &epoch,
                                             .epoch_count = 1,
                                             .offset_end = 1};
    char key[IO_OBJECT_KEY_BYTES];
    tier_format_key(format, &record.partition, &record.segment, TIER_OBJECT_LOG, key);
    sim_object_write(rig->world->sim, key, rig->batch);
    assert_false(tiered_store_is_unused(rig->world));
    put_remote_record(rig, rig->first, &record);
    assert_true(tiered_store_is_unused(rig->world));
    record.segment.state = REMOTE_COPY_FINISHED;
    put_remote_record(rig, rig->second, &record);
    assert_false(tiered_store_is_unused(rig->world));
}

static void a_stray_copy_is_kept_but_not_served(void **state)
{
    struct rig *rig = *state;
    put_replica(rig, rig->second);
    assert_true(sim_files_move(rig->second->base.machine, DIRECTORY, DIRECTORY ".id-stray"));
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    expect(rig, "");
    copies_audit(rig->world);
    expect(rig, "is not served");
}

static void deleted_records_may_be_unlinked_but_not_overwritten(void **state)
{
    struct rig *rig = *state;
    history_delete_asked(&rig->world->history, 0, 1);
    assert_int_equal(io_disk_write(rig->io, open_file(rig, SEGMENT, 0), "other", 5, 30), 5);
    expect(rig, "overwrites");
    put_replica(rig, rig->first);
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    copies_audit(rig->world);
    expect(rig, "");
}

static void an_operator_excuses_only_the_last_copy(void **state)
{
    struct rig *rig = *state;
    put_replica(rig, rig->second);
    assert_true(sim_files_remove(rig->second->base.machine, DIRECTORY));
    copies_changed_by_hand(rig->world);
    assert_int_equal(io_disk_unlink(rig->io, SEGMENT), 0);
    expect(rig, "unlinks");
    copies_changed_by_hand(rig->world);
    copies_audit(rig->world);
    expect(rig, "");
}

static void an_empty_log_does_not_keep_the_batch_around_its_start(void **state)
{
    struct rig *rig = *state;
    struct copies_batch *batch = &rig->world->copies.batches[0];
    batch->count = 2;
    copies_give_up(rig->world, 0, &(struct replica_copy){.start = 1, .local_start = 1, .end = 2});
    assert_int_equal(batch->duty, COPIES_SERVE);
    copies_give_up(rig->world, 0, &(struct replica_copy){.start = 1, .local_start = 1, .end = 1});
    assert_int_equal(batch->duty, COPIES_DELETED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_destructive_call_is_found),
        TEST(a_copy_elsewhere_counts_until_it_is_the_last),
        TEST(a_mount_point_counts_only_in_place_of_an_unused_store),
        TEST(a_store_with_only_an_unfinished_copy_is_unused),
        TEST(a_stray_copy_is_kept_but_not_served),
        TEST(deleted_records_may_be_unlinked_but_not_overwritten),
        TEST(an_operator_excuses_only_the_last_copy),
        TEST(an_empty_log_does_not_keep_the_batch_around_its_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
