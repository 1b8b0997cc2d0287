/* balance_batch_test.c - the check of a batch, and the estimate of a partition's growth. */
#include "test/rig/core.h"

#include "core/balance/balance_batch.h"
#include "core/balance/balance_growth.h"

static const int32_t ids[] = {3, 1, 2};
static const struct balance_ids from = {ids + 1, 2}, to = {ids, 2}, both = {ids, 3};

/* Two partitions of 1,000 bytes move from broker 2 to broker 3, which has two disks. */
struct fixture {
    struct balance_disk disks[2];
    struct balance_host hosts[3];
    struct balance_copy copies[2];
    struct balance_move moves[2];
    struct balance_batch batch;
};

static void set_up(struct fixture *f, enum balance_phase second, int64_t free_bytes)
{
    *f = (struct fixture){0};
    f->batch = (struct balance_batch){f->hosts, 3, f->moves, 2};
    for (int32_t i = 0; i < 3; i++)
        f->hosts[i] = (struct balance_host){.id = i + 1, .limit_room_bytes = BALANCE_NO_LIMIT};
    f->disks[0].room_bytes = 500;
    f->disks[1].room_bytes = free_bytes;
    f->hosts[2].disks = f->disks;
    f->hosts[2].disk_count = f->hosts[2].open_count = 2;
    for (int32_t i = 0; i < 2; i++) {
        f->copies[i] = (struct balance_copy){.broker = 3, .disk = BALANCE_DISK_ANY};
        f->moves[i] = (struct balance_move){.from = from,
                                            .to = to,
                                            .copies = &f->copies[i],
                                            .copy_count = 1,
                                            .replicas = from,
                                            .isr = from,
                                            .leader = 1,
                                            .bytes = 1000};
    }
    f->moves[1].phase = second;
    if (second == BALANCE_PLANNED) return;
    f->moves[1].replicas = both;
    f->moves[1].target = to;
}

static void expect(struct fixture *f, enum balance_verdict first, enum balance_verdict second)
{
    balance_batch_check(&f->batch);
    assert_int_equal(f->moves[0].verdict, first);
    assert_int_equal(f->moves[1].verdict, second);
}

static void planned_moves_share_the_room(void **state)
{
    struct fixture f;
    set_up(&f, BALANCE_PLANNED, 2100);
    expect(&f, BALANCE_PROCEED, BALANCE_DISK_FULL);
    assert_int_equal(f.copies[0].disk, 1);
    set_up(&f, BALANCE_PLANNED, 9000);
    f.hosts[2].limit_room_bytes = 2100;
    expect(&f, BALANCE_PROCEED, BALANCE_OVER_LIMIT);
    set_up(&f, BALANCE_PLANNED, 9000);
    f.hosts[2].open_count = 0;
    expect(&f, BALANCE_DISK_FULL, BALANCE_DISK_FULL);
}

static void the_moves_of_others_come_first_and_are_never_refused(void **state)
{
    struct fixture f;
    set_up(&f, BALANCE_FOREIGN, 2000);
    expect(&f, BALANCE_DISK_FULL, BALANCE_PROCEED);
    set_up(&f, BALANCE_FOREIGN, 0);
    expect(&f, BALANCE_DISK_FULL, BALANCE_PROCEED);
}

static void a_running_move_needs_room_for_the_rest_and_for_growth(void **state)
{
    struct fixture f;
    for (int64_t growth = 0; growth <= 100; growth += 100) {
        set_up(&f, BALANCE_RUNNING, 9000);
        f.copies[1] = (struct balance_copy){.broker = 3, .bytes = 600, .disk = 0};
        f.moves[1].growth_per_s = growth;
        expect(&f, BALANCE_PROCEED, growth == 0 ? BALANCE_PROCEED : BALANCE_DISK_FULL);
        assert_int_equal(f.hosts[0].traffic.sent_per_s, 2 * growth);
        assert_int_equal(f.hosts[1].traffic.received_per_s, 0);
        assert_int_equal(f.hosts[2].traffic.received_per_s, growth);
    }
}

static void unknown_room_cancels_nothing_and_a_dead_broker_is_named(void **state)
{
    struct fixture f;
    set_up(&f, BALANCE_RUNNING, 0);
    f.hosts[2].disk_count = f.hosts[2].open_count = 0;
    expect(&f, BALANCE_PROCEED, BALANCE_PROCEED);
    assert_int_equal(f.moves[1].blocker, BALANCE_NO_BROKER);
    f.batch.host_count = 2;
    expect(&f, BALANCE_PROCEED, BALANCE_PROCEED);
    assert_int_equal(f.moves[1].blocker, 3);
}

static void a_partition_that_others_have_changed_is_left_alone(void **state)
{
    struct fixture f;
    set_up(&f, BALANCE_RUNNING, 9000);
    f.moves[0].replicas = f.moves[1].target = both;
    expect(&f, BALANCE_CHANGED, BALANCE_TAKEN);
    set_up(&f, BALANCE_RUNNING, 9000);
    f.moves[0].target = both;
    f.moves[1].target.count = 0;
    expect(&f, BALANCE_TAKEN, BALANCE_UNLISTED);
}

static void a_running_replica_is_not_dropped_for_a_damaged_one(void **state)
{
    const struct balance_ids leader = {ids + 1, 1}, follower = {ids + 2, 1};
    struct fixture f;
    set_up(&f, BALANCE_RUNNING, 9000);
    f.moves[0].to = f.moves[0].damaged = f.moves[1].damaged = leader;
    f.moves[0].copy_count = 0;
    expect(&f, BALANCE_DAMAGED, BALANCE_PROCEED);
    assert_true(f.moves[1].source_damaged);
    f.moves[0].offline = f.moves[1].damaged = follower;
    expect(&f, BALANCE_PROCEED, BALANCE_PROCEED);
    assert_false(f.moves[1].source_damaged);
}

static void retention_and_a_new_leader_do_not_distort_the_growth(void **state)
{
    struct balance_growth growth = {0};
    balance_growth_add(&growth, (struct balance_size){1, 5000, 1000});
    balance_growth_add(&growth, (struct balance_size){1, 5100, 2000});
    balance_growth_add(&growth, (struct balance_size){1, 200, 3000});
    balance_growth_add(&growth, (struct balance_size){2, 9000, 4000});
    assert_int_equal(growth.bytes_per_s, 0);
    balance_growth_add(&growth, (struct balance_size){2, 9100, 5000});
    assert_int_equal(growth.bytes_per_s, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(planned_moves_share_the_room),
        cmocka_unit_test(the_moves_of_others_come_first_and_are_never_refused),
        cmocka_unit_test(a_running_move_needs_room_for_the_rest_and_for_growth),
        cmocka_unit_test(unknown_room_cancels_nothing_and_a_dead_broker_is_named),
        cmocka_unit_test(a_partition_that_others_have_changed_is_left_alone),
        cmocka_unit_test(a_running_replica_is_not_dropped_for_a_damaged_one),
        cmocka_unit_test(retention_and_a_new_leader_do_not_distort_the_growth),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
