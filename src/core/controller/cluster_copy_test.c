/* cluster_copy_test.c - the leader epochs of copies, with large topics and offline partitions. */
#include "test/rig/controller.h"

#include "base/copy_ranges.h"
#include "core/metadata/copies.h"
#include "core/replication/least_epoch.h"
#include "core/restore.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

#define LARGE_PARTITIONS 6000

/* Without rig_append()'s text, which has no room for so many records. */
static void apply(struct cluster_rig *rig)
{
    for (uint32_t i = 0; i < rig->step.record_count; i++)
        assert_int_equal(
            image_apply(rig->follower, &rig->step.records[i], rig->offset + i, rig->offset),
            IMAGE_OK);
    assert_int_equal(cluster_apply(rig->cluster, &rig->step, rig->offset), IMAGE_OK);
    rig->offset += rig->step.record_count;
    cluster_commit(rig->cluster, rig->offset);
}

/* Sets or deletes the id of the topics "a" and "b". Returns the number of steps. */
static uint32_t set_ids(struct cluster_rig *rig, const char *id)
{
    struct incremental_alter_configs_request_alterable_config config = {
        VIEW(RESTORE_CONFIG), (int8_t)(id == NULL), .value = view_of_string(id)};
    struct incremental_alter_configs_request_alter_configs_resource resources[] = {
        {IMAGE_RESOURCE_TOPIC, VIEW("a"), .configs = {&config, 1}},
        {IMAGE_RESOURCE_TOPIC, VIEW("b"), .configs = {&config, 1}},
    };
    struct incremental_alter_configs_request in = {
        .resources = {resources, 2}
    };
    struct incremental_alter_configs_response out;
    enum step_result result;
    uint32_t step_count = 0;
    rig->version = 1;
    do {
        result = cluster_incremental_alter_configs(rig->cluster, rig_step(rig), &in, &out);
        assert_int_not_equal(result, STEP_E_MEMORY);
        apply(rig);
        step_count++;
    } while (result == STEP_MORE);
    for (int32_t i = 0; i < 2; i++)
        assert_int_equal(out.responses.items[i].error_code, KAFKA_NONE);
    return step_count;
}

static const struct image_partition *partition_of(struct cluster_rig *rig,
                                                  const char *topic,
                                                  int32_t index)
{
    return image_partition(image_topic(cluster_image(rig->cluster), view_of_string(topic)), index);
}

static void test_a_change_of_many_partitions_takes_several_steps(void **state)
{
    static const char *const names[] = {"a", "b"};
    struct cluster_rig *rig = *state;
    rig_up(rig, 1);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct create_topics_request_creatable_topic topic = {
            view_of_string(names[i]), LARGE_PARTITIONS, .replication_factor = 1};
        struct create_topics_request in = {
            .topics = {&topic, 1},
              .timeout_ms = 1000
        };
        struct create_topics_response out;
        assert_int_equal(cluster_create_topics(rig->cluster, rig_step(rig), &in, &out), STEP_DONE);
        apply(rig);
    }
    assert_false(copies_have_existed(rig->follower));
    assert_int_equal(set_ids(rig, "mirror/x/y"), 2);
    assert_true(copies_have_existed(rig->follower));
    assert_int_equal(set_ids(rig, RESTORE_PROMOTING_ID), 1);
    assert_int_equal(set_ids(rig, NULL), 2);
    assert_int_equal(set_ids(rig, NULL), 1);
    for (int32_t i = 0; i < 2 * LARGE_PARTITIONS; i++)
        assert_int_equal(partition_of(rig, names[i % 2], i / 2)->leader_epoch,
                         4 * COPY_RANGE_EPOCHS);
}

static void test_a_new_range_is_no_election(void **state)
{
    struct cluster_rig *rig = *state;
    rig_up(rig, 1);
    rig_up(rig, 2);
    TOPIC(rig, "a", 1, 2);
    TOPIC(rig, "b", 2);
    BEAT(rig, 2, INT64_MAX, .want_fence = true);
    set_ids(rig, "mirror/x/y");
    assert_string_equal(rig_state(rig, "a", 0), "L=1/3000000 isr=[1] pe=2");
    assert_string_equal(rig_state(rig, "b", 0), "L=-1/3000000 isr=[] elr=[2] pe=2");
    assert_int_equal(partition_of(rig, "a", 0)->unclean_epoch_max, 0);
}

static void test_a_flipped_bit_is_not_taken_for_a_lost_promotion(void **state)
{
    assert_true(least_epoch_is_in_later_range(2 * COPY_RANGE_EPOCHS + 5, COPY_RANGE_EPOCHS));
    for (int32_t epoch = 5; epoch < 9 * COPY_RANGE_EPOCHS; epoch += COPY_RANGE_EPOCHS)
        for (int bit = 0; bit < 31; bit++)
            assert_false(least_epoch_is_in_later_range(epoch ^ (1 << bit), epoch));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup_33, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_change_of_many_partitions_takes_several_steps),
        TEST(test_a_new_range_is_no_election),
        TEST(test_a_flipped_bit_is_not_taken_for_a_lost_promotion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
