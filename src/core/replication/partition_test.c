/* partition_test.c - the high watermark and the ISR of a leader, told as traces. */
#include <stdarg.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>

#include "core/replication/partition.h"
#include "gen/errors.h"
#include "gen/register_broker_record.h"
#include "sys/memory.h"

/* A partition's state of replicas 1..n, all in the ISR, led by 1. */
static struct image_partition *state_of(int32_t replicas,
                                        int32_t isr,
                                        int32_t leader_epoch,
                                        int32_t partition_epoch)
{
    struct image_partition *state = calloc(1, sizeof(*state) + 32 * sizeof(int32_t));
    state->leader = 1;
    state->leader_epoch = leader_epoch;
    state->partition_epoch = partition_epoch;
    state->counts[IMAGE_REPLICAS] = (uint16_t)replicas;
    state->counts[IMAGE_ISR] = (uint16_t)isr;
    for (int32_t i = 0; i < replicas; i++)
        state->ids[i] = i + 1;
    for (int32_t i = 0; i < isr; i++)
        state->ids[replicas + i] = i + 1;
    return state;
}

struct rig {
    struct mem mem;
    struct partition *partition;
    struct partition_ends ends;
    struct image *image;
};

/* Broker 1 is in rack a, the others in rack b. */
static void set_broker(struct rig *rig, int32_t id, int64_t epoch, bool fenced)
{
    struct arena arena;
    struct step step;
    struct register_broker_record_broker_endpoint endpoint = {.name = VIEW("L"), .host = VIEW("h")};
    arena_init(&arena, &rig->mem, 0);
    step_begin(&step, &arena, 0, 0);
    struct register_broker_record *record = step_add(&step, &wire_register_broker_record, 3);
    record->broker_id = id;
    record->broker_epoch = epoch;
    record->fenced = fenced;
    record->rack = id == 1 ? VIEW("a") : VIEW("b");
    record->end_points.items = &endpoint;
    record->end_points.count = 1;
    assert_int_equal(image_apply(rig->image, &step.records[0], 0, 0), IMAGE_OK);
    arena_free(&arena);
}

static void rig_open(struct rig *rig, int32_t replicas, int32_t isr, bool written)
{
    *rig = (struct rig){0};
    memory_init(&rig->mem, 0);
    rig->image = image_new(&rig->mem, 1);
    for (int32_t id = 1; id <= replicas; id++)
        set_broker(rig, id, 50, false);
    rig->partition = partition_new(
        &rig->mem, &(struct partition_options){
                       .node_id = 1, .replica_lag_ms = 30000, .count_written = written});
    struct image_partition *state = state_of(replicas, isr, 3, 7);
    assert_int_equal(partition_follow(rig->partition, state, &rig->ends, 0, 1000),
                     PARTITION_NEW_EPOCH);
    assert_int_equal(partition_follow(rig->partition, state, &rig->ends, 0, 1000), PARTITION_SAME);
    free(state);
}

static void rig_close(struct rig *rig)
{
    partition_free(rig->partition);
    image_free(rig->image);
    assert_int_equal(rig->mem.used_bytes, 0);
}

/* One replica: the high watermark is what is durable, not what is written. */
static void test_alone_durable(void **unused)
{
    struct rig rig;
    rig_open(&rig, 1, 1, false);
    rig.ends = (struct partition_ends){0, 10, 8, 5};
    assert_true(partition_local_end(rig.partition, &rig.ends, 1, 1000));
    assert_int_equal(partition_high_watermark(rig.partition), 5);
    assert_false(partition_local_end(rig.partition, &rig.ends, 1, 1000));
    assert_true(
        partition_enough_in_sync(rig.partition, 3)); /* Never more than there are replicas. */
    rig_close(&rig);
}

static void test_alone_written(void **unused)
{
    struct rig rig;
    rig_open(&rig, 1, 1, true);
    rig.ends = (struct partition_ends){0, 10, 8, 5};
    assert_true(partition_local_end(rig.partition, &rig.ends, 1, 1000));
    assert_int_equal(partition_high_watermark(rig.partition), 8);
    rig_close(&rig);
}

static enum partition_fetched fetch(struct rig *rig,
                                    int32_t replica,
                                    int64_t offset,
                                    int64_t now_ms)
{
    struct partition_fetch told = {.replica = replica,
                                   .epoch = image_broker(rig->image, MIN(replica, 3))->epoch,
                                   .image = rig->image,
                                   .fetch_offset = offset,
                                   .log_start = -1,
                                   .now_ms = now_ms};
    return partition_fetched(rig->partition, &told, &rig->ends, 1);
}

static void test_followers_count(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 3, false);
    rig.ends = (struct partition_ends){0, 10, 10, 10};
    assert_false(
        partition_local_end(rig.partition, &rig.ends, 1, 1000)); /* Nobody has fetched yet. */
    assert_int_equal(fetch(&rig, 2, 10, 1100), PARTITION_FETCHED);
    assert_int_equal(fetch(&rig, 3, 6, 1100), PARTITION_HW_ROSE);
    assert_int_equal(partition_high_watermark(rig.partition), 6);
    assert_int_equal(fetch(&rig, 4, 6, 1100), PARTITION_E_REPLICA);
    struct partition_fetch stale = {.replica = 3, .epoch = 49, .fetch_offset = 10, .now_ms = 1200};
    assert_int_equal(partition_fetched(rig.partition, &stale, &rig.ends, 1), PARTITION_E_STALE);
    struct partition_fetch unregistered = {
        .replica = 3, .epoch = 51, .fetch_offset = 10, .now_ms = 1200, .image = rig.image};
    assert_int_equal(partition_fetched(rig.partition, &unregistered, &rig.ends, 1),
                     PARTITION_E_STALE);
    assert_int_equal(partition_high_watermark(rig.partition), 6);
    assert_int_equal(fetch(&rig, 3, 7, 1300), PARTITION_HW_ROSE);
    set_broker(&rig, 3, 51, false);
    assert_int_equal(partition_fetched(rig.partition, &unregistered, &rig.ends, 1),
                     PARTITION_HW_ROSE);
    rig_close(&rig);
}

static void test_lost_replica_joins_only_with_its_directory(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 1, false);
    assert_int_equal(fetch(&rig, 2, 0, 1100), PARTITION_FETCHED);
    struct image_partition *state = state_of(3, 1, 3, 8);
    state->has_directories = true;
    ((struct uuid *)&state->ids[4])[1] = image_directory_lost;
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 0, 1200),
                     PARTITION_NEW_MEMBERS);
    assert_false(partition_propose(rig.partition, rig.image, 1200));
    assert_int_equal(fetch(&rig, 2, 0, 1300), PARTITION_FETCHED);
    assert_false(partition_propose(rig.partition, rig.image, 1300));
    state->partition_epoch++;
    ((struct uuid *)&state->ids[4])[1] = image_directory_unassigned;
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 0, 1400),
                     PARTITION_NEW_MEMBERS);
    assert_false(partition_propose(rig.partition, rig.image, 1400));
    assert_int_equal(fetch(&rig, 2, 0, 1500), PARTITION_FETCHED);
    assert_true(partition_propose(rig.partition, rig.image, 1500));
    free(state);
    rig_close(&rig);
}

static void set_isr(struct rig *rig, int32_t replicas, int32_t isr, int64_t now_ms)
{
    struct image_partition *state = state_of(replicas, isr, 3, partition_epoch(rig->partition) + 1);
    assert_int_equal(partition_follow(rig->partition, state, &rig->ends, 0, now_ms),
                     PARTITION_NEW_MEMBERS);
    free(state);
}

/* A member that lags leaves; until the metadata says so it still counts. */
static void test_lagging_member_leaves(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 2, false);
    rig.ends = (struct partition_ends){0, 10, 10, 10};
    assert_int_equal(fetch(&rig, 2, 4, 2000), PARTITION_HW_ROSE);
    assert_int_equal(partition_deadline(rig.partition, 2000), 31001);
    assert_false(partition_propose(rig.partition, NULL, 31000));
    assert_true(partition_propose(rig.partition, NULL, 31001));
    assert_true(partition_replica(rig.partition, 1)->proposed);
    assert_false(partition_replica(rig.partition, 2)->proposed);
    partition_altered(rig.partition, 7, KAFKA_NONE, 8);
    assert_false(partition_propose(rig.partition, NULL, 31001));
    assert_false(partition_local_end(rig.partition, &rig.ends, 1, 31001));
    set_isr(&rig, 2, 1, 31002);
    assert_false(partition_enough_in_sync(rig.partition, 2));
    assert_false(partition_local_end(rig.partition, &rig.ends, 2, 31002));
    assert_true(partition_local_end(rig.partition, &rig.ends, 1, 31002));
    assert_int_equal(partition_high_watermark(rig.partition), 10);
    rig_close(&rig);
}

/* Returns the high watermark. */
static int64_t append_to(struct rig *rig, int64_t end, int64_t now_ms)
{
    rig->ends = (struct partition_ends){0, end, end, end};
    (void)partition_local_end(rig->partition, &rig->ends, 1, now_ms);
    return partition_high_watermark(rig->partition);
}

static void test_followers_cannot_commit_what_the_leader_has_not_synced(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 2, false);
    rig.ends = (struct partition_ends){0, 10, 10, 4};
    (void)fetch(&rig, 2, 10, 1000);
    assert_int_equal(partition_high_watermark(rig.partition), 4);
    rig_close(&rig);
}

static void test_idle_follower_lags_from_the_next_append(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 2, false);
    (void)fetch(&rig, 2, 0, 1000);
    assert_int_equal(partition_deadline(rig.partition, 900000), INT64_MAX);
    (void)append_to(&rig, 1, 900000);
    (void)append_to(&rig, 2, 920000);
    assert_int_equal(partition_deadline(rig.partition, 920000), 930001);
    rig_close(&rig);
}

/* The leader is always one append ahead, so the follower reaches only a high watermark that waits.
 */
static void test_follower_joins_under_load(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 1, false);
    (void)append_to(&rig, 10, 1000);
    (void)fetch(&rig, 2, 0, 1000);
    assert_int_equal(append_to(&rig, 20, 1000), 20);
    (void)fetch(&rig, 2, 10, 1000);
    assert_false(partition_propose(rig.partition, rig.image, 1000));
    assert_int_equal(append_to(&rig, 30, 1000), 20);
    (void)fetch(&rig, 2, 20, 1000);
    assert_int_equal(partition_deadline(rig.partition, 1000), 0);
    assert_true(partition_propose(rig.partition, rig.image, 1000));
    rig_close(&rig);
}

static void test_only_the_registered_active_broker_joins(void **unused)
{
    for (int fenced = 0; fenced < 2; fenced++) {
        struct rig rig;
        rig_open(&rig, 2, 1, false);
        (void)fetch(&rig, 2, 0, 1000);
        set_broker(&rig, 2, fenced ? 50 : 51, fenced);
        assert_false(partition_propose(rig.partition, rig.image, 1000));
        assert_int_equal(append_to(&rig, 10, 1000), 10);
        rig_close(&rig);
    }
}

/* KAFKA-7128: the previous leader may have committed more than this high watermark. */
static void test_follower_joins_only_from_the_epoch_start(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 2, false);
    struct image_partition *state = state_of(3, 2, 4, 8);
    rig.ends = (struct partition_ends){0, 10, 10, 10};
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 5, 1000),
                     PARTITION_NEW_EPOCH);
    (void)fetch(&rig, 3, 9, 1000);
    assert_false(partition_propose(rig.partition, rig.image, 1000));
    (void)fetch(&rig, 3, 10, 1000);
    assert_true(partition_propose(rig.partition, rig.image, 1000));
    free(state);
    rig_close(&rig);
}

/* A leader on a full disk can step aside only after a follower has joined. */
static void test_follower_joins_without_what_a_new_leader_cannot_write(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 1, false);
    struct image_partition *state = state_of(3, 1, 4, 8);
    rig.ends = (struct partition_ends){.durable = 8, .written = 10, .assigned = 13};
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 5, 1000),
                     PARTITION_NEW_EPOCH);
    (void)fetch(&rig, 3, 9, 1000);
    assert_false(partition_propose(rig.partition, rig.image, 1000));
    (void)fetch(&rig, 3, 10, 1000);
    assert_true(partition_propose(rig.partition, rig.image, 1000));
    free(state);
    rig_close(&rig);
}

/* The follower is wiped and registers again while its proposal is open. */
static void test_proposed_member_counts_unless_refused(void **unused)
{
    static const struct {
        int16_t error;
        bool resent;
        int64_t high_watermark;
    } cases[] = {
        {KAFKA_NONE,                   false, 10},
        {KAFKA_REQUEST_TIMED_OUT,      true,  10},
        {KAFKA_INVALID_UPDATE_VERSION, false, 10},
        {KAFKA_INELIGIBLE_REPLICA,     false, 20},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct rig rig;
        rig_open(&rig, 2, 1, false);
        (void)append_to(&rig, 10, 1000);
        (void)fetch(&rig, 2, 10, 1000);
        assert_true(partition_propose(rig.partition, rig.image, 1000));
        set_broker(&rig, 2, 51, false);
        (void)fetch(&rig, 2, 0, 1000);
        partition_altered(rig.partition, 6, KAFKA_INELIGIBLE_REPLICA, 0); /* An older proposal. */
        partition_altered(rig.partition, 7, cases[i].error, 8);
        assert_int_equal(partition_propose(rig.partition, rig.image, 1000), cases[i].resent);
        assert_int_equal(partition_replica(rig.partition, 2)->proposed_epoch, 50);
        assert_int_equal(append_to(&rig, 20, 1000), cases[i].high_watermark);
        rig_close(&rig);
    }
}

static void test_low_watermark_ignores_fenced_brokers(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 3, false);
    struct partition_fetch position = {
        .replica = 2, .epoch = 50, .fetch_offset = 9, .log_start = 3, .image = rig.image};
    (void)append_to(&rig, 9, 1000);
    assert_int_equal(partition_fetched(rig.partition, &position, &rig.ends, 1), PARTITION_MOVED);
    assert_int_equal(partition_low_watermark(rig.partition, rig.image, 5), -1);
    set_broker(&rig, 3, 50, true);
    assert_int_equal(partition_low_watermark(rig.partition, rig.image, 5), 3);
    rig_close(&rig);
}

static int32_t read_replica(const struct rig *rig, const char *rack, int64_t offset)
{
    return partition_read_replica(rig->partition, rig->image, view_of_string(rack), VIEW("L"),
                                  offset);
}

static void test_read_replica_is_the_longest_in_the_rack(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 3, false);
    (void)append_to(&rig, 10, 1000);
    (void)fetch(&rig, 2, 5, 1000);
    (void)fetch(&rig, 3, 7, 1000);
    assert_int_equal(read_replica(&rig, "b", 0), 3);
    assert_int_equal(read_replica(&rig, "b", 8), -1);
    assert_int_equal(read_replica(&rig, "a", 0), -1);
    set_isr(&rig, 3, 2, 1000);
    assert_int_equal(read_replica(&rig, "b", 0), 2);
    rig_close(&rig);
}

static void test_handover_needs_all_acknowledged_records_committed(void **unused)
{
    for (int64_t acknowledged = 5; acknowledged <= 6; acknowledged++) {
        struct rig rig;
        rig_open(&rig, 3, 3, false);
        (void)append_to(&rig, 10, 1000);
        partition_acknowledge_early(rig.partition, acknowledged);
        partition_acknowledge_early(rig.partition, 1); /* A duplicate. */
        (void)fetch(&rig, 2, 5, 1000);
        (void)fetch(&rig, 3, 7, 1000);
        assert_true(partition_propose(rig.partition, rig.image, 100000));
        assert_int_equal(partition_may_hand_over(rig.partition, 2), acknowledged == 5);
        assert_false(partition_may_hand_over(rig.partition, 1));

        struct image_partition *next = state_of(3, 3, 4, 100);
        assert_int_equal(partition_follow(rig.partition, next, &rig.ends, 9, 100000),
                         PARTITION_NEW_EPOCH);
        assert_true(partition_propose(rig.partition, rig.image, 200000));
        assert_false(partition_may_hand_over(rig.partition, 2));
        free(next);
        rig_close(&rig);
    }
}

static void test_an_offered_handover_lasts_until_its_outcome_is_known(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 3, false);
    (void)append_to(&rig, 10, 1000);
    int32_t epoch = partition_epoch(rig.partition);
    assert_true(partition_propose(rig.partition, rig.image, 100000));
    partition_offer_handover(rig.partition);
    partition_altered(rig.partition, epoch, KAFKA_REQUEST_TIMED_OUT, epoch);
    assert_true(partition_has_offered_handover(rig.partition));
    partition_altered(rig.partition, epoch, KAFKA_OPERATION_NOT_ATTEMPTED, epoch);
    assert_true(partition_propose(rig.partition, rig.image, 100000));
    assert_false(partition_has_offered_handover(rig.partition));
    partition_offer_handover(rig.partition);
    partition_altered(rig.partition, epoch, KAFKA_NEW_LEADER_ELECTED, epoch + 1);
    assert_true(partition_has_offered_handover(rig.partition));
    rig_close(&rig);
}

static void test_epoch_checks(void **unused)
{
    struct rig rig;
    rig_open(&rig, 1, 1, false);
    assert_int_equal(partition_check_leader(rig.partition, -1), KAFKA_NONE);
    assert_int_equal(partition_check_leader(rig.partition, 3), KAFKA_NONE);
    assert_int_equal(partition_check_leader(rig.partition, 2), KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(partition_check_leader(rig.partition, 4), KAFKA_UNKNOWN_LEADER_EPOCH);
    rig_close(&rig);
}

/* PARTITION_MOVED wakes both requests again, for example while a throttle keeps them waiting. */
static void test_two_waiting_fetches_of_a_follower_do_not_wake_each_other(void **unused)
{
    const int64_t abandoned[][2] = {
        {4, 0},
        {6, 0},
        {8, 0},
        {8, 3}
    }; /* Offset and log start. */
    for (size_t i = 0; i < ARRAY_SIZE(abandoned); i++) {
        struct rig rig;
        rig_open(&rig, 3, 2, false);
        rig.ends = (struct partition_ends){0, 10, 10, 10};
        struct partition_fetch both[2] = {
            {.replica = 3,
             .epoch = -1,
             .image = rig.image,
             .fetch_offset = abandoned[i][0],
             .log_start = abandoned[i][1]                                                    },
            {.replica = 3, .epoch = -1, .image = rig.image, .fetch_offset = 6, .log_start = 2}
        };
        for (int read = 0; read < 8; read++) {
            both[read % 2].repeated = read >= 2;
            enum partition_fetched result =
                partition_fetched(rig.partition, &both[read % 2], &rig.ends, 1);
            if (read >= 4) assert_int_equal(result, PARTITION_FETCHED);
        }
        rig_close(&rig);
    }
}

/* A read of broker 2's request. Returns the status of the barrier. */
static enum partition_barrier read_request(struct rig *rig,
                                           uint64_t barrier,
                                           uint64_t connection_id,
                                           int32_t correlation_id)
{
    struct partition_fetch request = {.replica = 2,
                                      .epoch = 50,
                                      .image = rig->image,
                                      .now_ms = 2000,
                                      .connection_id = connection_id,
                                      .correlation_id = correlation_id};
    assert_in_range(partition_fetched(rig->partition, &request, &rig->ends, 1), PARTITION_FETCHED,
                    PARTITION_MOVED);
    return partition_barrier_status(rig->partition, barrier);
}

/* The log is empty, so the first request would suffice otherwise. */
static void test_a_replica_joins_only_after_a_response_that_it_needs(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 1, false);
    struct partition_fetch request = {.replica = 2,
                                      .epoch = 50,
                                      .image = rig.image,
                                      .now_ms = 2000,
                                      .connection_id = 1,
                                      .needs_response = true};
    for (request.correlation_id = 1; request.correlation_id <= 2; request.correlation_id++) {
        (void)partition_fetched(rig.partition, &request, &rig.ends, 1);
        assert_int_equal(partition_propose(rig.partition, rig.image, 2000),
                         request.correlation_id == 2);
    }
    rig_close(&rig);
}

static void test_barrier_needs_a_request_that_follows_a_response(void **unused)
{
    struct rig rig;
    rig_open(&rig, 3, 2, false);
    (void)read_request(&rig, 0, 1, 1);
    uint64_t first = partition_barrier_begin(rig.partition, 2000);
    assert_int_equal(read_request(&rig, first, 1, 2), PARTITION_BARRIER_PENDING); /* Buffered. */
    assert_int_equal(read_request(&rig, first, 1, 2), PARTITION_BARRIER_PENDING); /* Read again. */
    assert_int_equal(read_request(&rig, first, 2, 3), PARTITION_BARRIER_PENDING); /* Buffered. */
    uint64_t second = partition_barrier_begin(rig.partition, 2000);
    assert_int_equal(read_request(&rig, first, 2, 4), PARTITION_BARRIER_PASSED);
    assert_int_equal(partition_barrier_status(rig.partition, second), PARTITION_BARRIER_PENDING);
    assert_true(partition_barrier_awaits(rig.partition, 2));
    assert_int_equal(read_request(&rig, second, 2, 5), PARTITION_BARRIER_PASSED);
    assert_false(partition_barrier_awaits(rig.partition, 2));
    assert_int_equal(partition_barrier_since_ms(rig.partition), INT64_MAX);
    rig_close(&rig);
}

static void test_barrier_waits_for_every_possible_successor(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 1, false);
    uint64_t barrier = partition_barrier_begin(rig.partition, 2000);
    assert_int_equal(read_request(&rig, barrier, 1, 1), PARTITION_BARRIER_PASSED);
    assert_true(partition_propose(rig.partition, rig.image, 2000));
    barrier = partition_barrier_begin(rig.partition, 2000);
    assert_int_equal(partition_barrier_status(rig.partition, barrier), PARTITION_BARRIER_PENDING);
    struct image_partition *state = state_of(2, 1, 3, 8);
    state->counts[IMAGE_ELR] = 1;
    state->ids[3] = 2;
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 0, 2000),
                     PARTITION_NEW_MEMBERS);
    assert_int_equal(partition_barrier_status(rig.partition, barrier), PARTITION_BARRIER_PENDING);
    state->leader_epoch = 5;
    state->partition_epoch++;
    assert_int_equal(partition_follow(rig.partition, state, &rig.ends, 0, 2000),
                     PARTITION_NEW_EPOCH);
    assert_int_equal(partition_barrier_status(rig.partition, barrier), PARTITION_BARRIER_FAILED);
    free(state);
    rig_close(&rig);
}

/* Broker 1 is alone in the ISR, and broker 2 is in the ELR. */
static void rig_open_with_elr(struct rig *rig)
{
    rig_open(rig, 2, 1, false);
    struct image_partition *state = state_of(2, 1, 3, 8);
    state->counts[IMAGE_ELR] = 1;
    state->ids[3] = 2;
    assert_int_equal(partition_follow(rig->partition, state, &rig->ends, 0, 2000),
                     PARTITION_NEW_MEMBERS);
    free(state);
}

static void test_controller_confirms_earlier_barriers_for_the_elr(void **unused)
{
    struct rig rig;
    rig_open_with_elr(&rig);
    assert_false(partition_propose(rig.partition, rig.image, 2000));
    uint64_t first = partition_barrier_begin(rig.partition, 2000);
    assert_int_equal(partition_deadline(rig.partition, 2000), 0);
    assert_true(partition_propose(rig.partition, rig.image, 2000));
    assert_false(partition_may_hand_over(rig.partition, 2));
    uint64_t second = partition_barrier_begin(rig.partition, 3000);
    partition_altered(rig.partition, 8, KAFKA_NONE, 8);
    assert_int_equal(partition_barrier_status(rig.partition, first), PARTITION_BARRIER_PASSED);
    assert_int_equal(partition_barrier_since_ms(rig.partition), 3000);
    assert_true(partition_propose(rig.partition, rig.image, 3000));
    partition_altered(rig.partition, 8, KAFKA_FENCED_LEADER_EPOCH, 0);
    assert_int_equal(partition_barrier_status(rig.partition, second), PARTITION_BARRIER_PENDING);
    rig_close(&rig);
}

static void test_replica_joins_after_a_proposal_for_a_barrier(void **unused)
{
    struct rig rig;
    rig_open_with_elr(&rig);
    uint64_t barrier = partition_barrier_begin(rig.partition, 2000);
    assert_true(partition_propose(rig.partition, rig.image, 2000));
    assert_int_equal(read_request(&rig, barrier, 1, 1), PARTITION_BARRIER_PENDING);
    partition_altered(rig.partition, 8, KAFKA_NONE, 8);
    assert_true(partition_propose(rig.partition, rig.image, 2000));
    assert_true(partition_replica(rig.partition, 2)->proposed);
    rig_close(&rig);
}

static void test_follower_lags_from_an_unconfirmed_barrier(void **unused)
{
    struct rig rig;
    rig_open(&rig, 2, 2, false);
    assert_int_equal(fetch(&rig, 2, 0, 1000), PARTITION_FETCHED);
    uint64_t barrier = partition_barrier_begin(rig.partition, 100000);
    assert_true(partition_barrier_begin(rig.partition, 120000) > barrier);
    assert_int_equal(partition_deadline(rig.partition, 120000), 130001);
    assert_true(partition_propose(rig.partition, NULL, 130001));
    assert_int_equal(partition_barrier_status(rig.partition, barrier), PARTITION_BARRIER_PENDING);
    set_isr(&rig, 2, 1, 130002);
    assert_int_equal(partition_barrier_status(rig.partition, barrier), PARTITION_BARRIER_PASSED);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_alone_durable),
        cmocka_unit_test(test_alone_written),
        cmocka_unit_test(test_followers_count),
        cmocka_unit_test(test_lagging_member_leaves),
        cmocka_unit_test(test_followers_cannot_commit_what_the_leader_has_not_synced),
        cmocka_unit_test(test_idle_follower_lags_from_the_next_append),
        cmocka_unit_test(test_follower_joins_under_load),
        cmocka_unit_test(test_only_the_registered_active_broker_joins),
        cmocka_unit_test(test_follower_joins_only_from_the_epoch_start),
        cmocka_unit_test(test_follower_joins_without_what_a_new_leader_cannot_write),
        cmocka_unit_test(test_proposed_member_counts_unless_refused),
        cmocka_unit_test(test_low_watermark_ignores_fenced_brokers),
        cmocka_unit_test(test_read_replica_is_the_longest_in_the_rack),
        cmocka_unit_test(test_lost_replica_joins_only_with_its_directory),
        cmocka_unit_test(test_handover_needs_all_acknowledged_records_committed),
        cmocka_unit_test(test_an_offered_handover_lasts_until_its_outcome_is_known),
        cmocka_unit_test(test_epoch_checks),
        cmocka_unit_test(test_two_waiting_fetches_of_a_follower_do_not_wake_each_other),
        cmocka_unit_test(test_a_replica_joins_only_after_a_response_that_it_needs),
        cmocka_unit_test(test_barrier_needs_a_request_that_follows_a_response),
        cmocka_unit_test(test_barrier_waits_for_every_possible_successor),
        cmocka_unit_test(test_controller_confirms_earlier_barriers_for_the_elr),
        cmocka_unit_test(test_replica_joins_after_a_proposal_for_a_barrier),
        cmocka_unit_test(test_follower_lags_from_an_unconfirmed_barrier),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
