/* cluster_elr_test.c - changes of configs and features keep the knowledge of who may lead. */
#include "test/rig/controller.h"

#include "core/replication/directory_choice.h"
#include "core/replication/repair_report.h"
#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/assign_replicas_to_dirs_request.h"
#include "gen/assign_replicas_to_dirs_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/update_features_request.h"
#include "gen/update_features_response.h"

#define CLUSTER ""

struct setting {
    const char *topic; /* Or CLUSTER. */
    const char *value; /* NULL deletes it. */
};

/* Set min.insync.replicas in one request. Returns the records. */
static const char *set_all(struct cluster_rig *rig, const struct setting *settings, int32_t count)
{
    struct incremental_alter_configs_request_alterable_config configs[2] = {0};
    struct incremental_alter_configs_request_alter_configs_resource resources[2] = {0};
    for (int32_t i = 0; i < count; i++) {
        configs[i].name = VIEW("min.insync.replicas");
        configs[i].config_operation = (int8_t)(settings[i].value == NULL);
        configs[i].value = view_of_string(settings[i].value);
        resources[i].resource_type =
            settings[i].topic[0] == '\0' ? IMAGE_RESOURCE_BROKER : IMAGE_RESOURCE_TOPIC;
        resources[i].resource_name = view_of_string(settings[i].topic);
        resources[i].configs.items = &configs[i];
        resources[i].configs.count = 1;
    }
    struct incremental_alter_configs_request in = {
        .resources = {resources, count}
    };
    struct incremental_alter_configs_response out;
    assert_int_equal(cluster_incremental_alter_configs(rig->cluster, rig_step(rig), &in, &out),
                     STEP_DONE);
    for (int32_t i = 0; i < count; i++)
        assert_int_equal(out.responses.items[i].error_code, KAFKA_NONE);
    rig_append(rig);
    return rig->text;
}

static const char *set(struct cluster_rig *rig, const char *topic, const char *value)
{
    return set_all(rig, &(struct setting){topic, value}, 1);
}

static void fence(struct cluster_rig *rig, int32_t id)
{
    BEAT(rig, id, INT64_MAX, .want_fence = true);
}

static const struct image_partition *partition_of(struct cluster_rig *rig, const char *topic)
{
    return image_partition(image_topic(cluster_image(rig->cluster), view_of_string(topic)), 0);
}

/* "led" has leader 1 and ELR [2]; "offline" has no leader and ELR [2,3]. */
static int setup(void **state)
{
    rig_setup_33(state);
    struct cluster_rig *rig = *state;
    for (int32_t id = 1; id <= 3; id++)
        rig_up(rig, id);
    set(rig, CLUSTER, "2");
    TOPIC(rig, "led", 1, 2);
    TOPIC(rig, "offline", 3, 2);
    fence(rig, 2);
    fence(rig, 3);
    assert_string_equal(rig_state(rig, "led", 0), "L=1/0 isr=[1] elr=[2] pe=1");
    assert_string_equal(rig_state(rig, "offline", 0), "L=-1/1 isr=[] elr=[2,3] pe=2");
    return 0;
}

static int16_t assign(struct cluster_rig *rig,
                      const char *name,
                      int32_t broker,
                      struct uuid directory,
                      bool conditional)
{
    const struct image *image = cluster_image(rig->cluster);
    uint8_t tags[ASSIGNMENT_CONDITION_TAGS_BYTES];
    struct assign_replicas_to_dirs_request_partition_data partition = {0};
    if (conditional) partition.tags = assignment_condition_write(true, tags);
    struct assign_replicas_to_dirs_request_topic_data topic = {
        .topic_id = image_topic(image, view_of_string(name))->id, .partitions = {&partition, 1}
    };
    struct assign_replicas_to_dirs_request_directory_data item = {
        .id = directory, .topics = {&topic, 1}
    };
    struct assign_replicas_to_dirs_request in = {
        .broker_id = broker,
        .broker_epoch = image_broker(image, broker)->epoch,
        .directories = {&item, 1}
    };
    struct assign_replicas_to_dirs_response out;
    assert_int_equal(cluster_assign_directories(rig->cluster, rig_step(rig), &in, &out), STEP_DONE);
    int16_t error = out.directories.items[0].topics.items[0].partitions.items[0].error_code;
    rig_append(rig);
    return error;
}

static void test_lost_replica_leaves_the_elr(void **state)
{
    struct cluster_rig *rig = *state;
    assert_int_equal(assign(rig, "led", 2, directory_choice_resigned, false), KAFKA_NONE);
    assert_int_equal(assign(rig, "led", 2, image_directory_lost, true), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(partition_of(rig, "led")->counts[IMAGE_ELR], 1);
    assert_int_equal(assign(rig, "led", 2, image_directory_lost, false), KAFKA_NONE);
    assert_int_equal(partition_of(rig, "led")->counts[IMAGE_ELR], 0);
}

static void test_replicas_resign_only_while_the_isr_can_spare_them(void **state)
{
    struct cluster_rig *rig = *state;
    BEAT(rig, 2, INT64_MAX);
    BEAT(rig, 3, INT64_MAX);
    TOPIC(rig, "t", 1, 2, 3);
    for (int repeat = 0; repeat < 2; repeat++)
        for (int32_t id = 1; id <= 3; id++)
            assert_int_equal(assign(rig, "t", id, directory_choice_resigned, true),
                             id == 1 ? KAFKA_NONE : KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(partition_of(rig, "t")->counts[IMAGE_ISR], 2);
    assert_int_equal(partition_of(rig, "t")->leader, 2);
}

static void test_two_replicas_stay_even_if_min_insync_replicas_is_one(void **state)
{
    struct cluster_rig *rig = *state;
    set(rig, CLUSTER, "1");
    test_replicas_resign_only_while_the_isr_can_spare_them(state);
    TOPIC(rig, "pair", 1, 2);
    assert_int_equal(assign(rig, "pair", 1, directory_choice_resigned, true), KAFKA_NONE);
    assert_int_equal(assign(rig, "pair", 2, directory_choice_resigned, true),
                     KAFKA_NOT_ENOUGH_REPLICAS);
}

static void test_same_or_higher_value_keeps_all(void **state)
{
    struct cluster_rig *rig = *state;
    set(rig, CLUSTER, "2");
    set(rig, "led", "3");
    set(rig, "led", NULL);
    set(rig, "offline", "3");
    assert_string_equal(rig_state(rig, "led", 0), "L=1/0 isr=[1] elr=[2] pe=1");
    assert_string_equal(rig_state(rig, "offline", 0), "L=-1/1 isr=[] elr=[2,3] pe=2");
}

static void test_lower_value_clears_only_under_a_leader(void **state)
{
    struct cluster_rig *rig = *state;
    assert_string_equal(set(rig, CLUSTER, "1"),
                        "config 4: min.insync.replicas=1; PC led-0 elr=[] last=[]");
    assert_int_equal(partition_of(rig, "offline")->counts[IMAGE_LAST_KNOWN_ELR], 1);
    BEAT(rig, 2, INT64_MAX);
    /* Broker 2 now commits alone, so broker 3 is no longer eligible. */
    assert_string_equal(rig_state(rig, "offline", 0), "L=2/2 isr=[2] pe=3");
}

static void test_topic_override_decides(void **state)
{
    struct cluster_rig *rig = *state;
    set(rig, "led", "2");
    set(rig, CLUSTER, "1");
    assert_int_equal(partition_of(rig, "led")->counts[IMAGE_ELR], 1);
    set(rig, "led", NULL);
    assert_int_equal(partition_of(rig, "led")->counts[IMAGE_ELR], 0);
}

static void test_resources_of_one_request_combine(void **state)
{
    struct cluster_rig *rig = *state;
    const struct setting both[] = {
        {CLUSTER, "1" },
        {"led",   NULL}
    };
    set(rig, "led", "2");
    set_all(rig, both, 2);
    assert_int_equal(partition_of(rig, "led")->counts[IMAGE_ELR], 0);
}

/* A topic whose partitions have leader 1 and ELR [2], in batches too large for rig_append(). */
static void add_large_topic(struct cluster_rig *rig, const char *name, uint32_t number)
{
    static int32_t replicas[] = {1, 2};
    struct step *step = rig_step(rig);
    struct topic_record *topic = step_add(step, &wire_topic_record, 0);
    topic->name = view_of_string(name);
    topic->topic_id = rig_uuid(number);
    for (int32_t i = 0; i <= (int32_t)STEP_RECORDS_MAX / 2; i++) {
        struct partition_record *record = step_add(step, &wire_partition_record, 2);
        record->topic_id = rig_uuid(number);
        record->partition_id = i;
        record->leader = 1;
        record->replicas.items = record->isr.items = replicas;
        record->replicas.count = 2;
        record->eligible_leader_replicas.items = &replicas[1];
        record->isr.count = record->eligible_leader_replicas.count = 1;
    }
    assert_int_equal(cluster_apply(rig->cluster, step, rig->offset), IMAGE_OK);
    for (uint32_t i = 0; i < step->record_count; i++)
        assert_int_equal(image_apply(rig->follower, &step->records[i], 0, 0), IMAGE_OK);
    rig->offset += step->record_count;
}

/* With more stale ELRs than one batch can clear, all are cleared and the valid ones set again. */
static void test_many_stale_partitions(void **state)
{
    struct cluster_rig *rig = *state;
    add_large_topic(rig, "a", 200);
    add_large_topic(rig, "b", 201);
    assert_non_null(strstr(set(rig, CLUSTER, "1"), "; PC offline-0 elr=[2,3] last=[3]"));
    assert_int_equal(partition_of(rig, "a")->counts[IMAGE_ELR], 0);
    assert_int_equal(partition_of(rig, "b")->counts[IMAGE_ELR], 0);
    assert_int_equal(partition_of(rig, "offline")->counts[IMAGE_ELR], 2);
}

static void test_disabled_feature_keeps_offline_partitions(void **state)
{
    struct cluster_rig *rig = *state;
    struct update_features_request_feature_update_key update = {
        .feature = VIEW("eligible.leader.replicas.version"), .upgrade_type = 2};
    struct update_features_request in = {
        .feature_updates = {&update, 1}
    };
    struct update_features_response out;
    assert_int_equal(cluster_update_features(rig->cluster, rig_step(rig), &in, &out), STEP_DONE);
    assert_int_equal(out.error_code, KAFKA_NONE);
    rig_append(rig);
    rig_pass(rig, 10000);
    rig_up(rig, 4); /* Its unfencing visits every offline partition. */
    assert_int_equal(rig_register(rig, 3, 2, NULL), KAFKA_NONE); /* After a crash. */
    assert_string_equal(rig_state(rig, "offline", 0), "L=-1/1 isr=[] elr=[2] pe=3");
    BEAT(rig, 2, INT64_MAX);
    assert_string_equal(rig_state(rig, "offline", 0), "L=2/2 isr=[2] pe=4");
}

/* As Kafka's controller or an earlier release leaves it. */
static void test_only_replica_leads_after_a_clear(void **state)
{
    struct cluster_rig *rig = *state;
    TOPIC(rig, "single", 1);
    fence(rig, 1);
    struct clear_elr_record *clear = step_add(rig_step(rig), &wire_clear_elr_record, 0);
    clear->topic_name = VIEW_EMPTY;
    rig_append(rig);
    BEAT(rig, 1, INT64_MAX);
    assert_int_equal(partition_of(rig, "single")->leader, 1);
    assert_int_equal(partition_of(rig, "led")->leader, IMAGE_NO_LEADER);
}

/* Followers then set aside what they truncate. */
static void test_without_the_elr_a_returning_leader_may_lack_records(void **state)
{
    struct cluster_rig *rig = *state;
    rig_up(rig, 1);
    rig_up(rig, 2);
    TOPIC(rig, "a", 1, 2);
    BEAT(rig, 1, INT64_MAX, .want_fence = true);
    BEAT(rig, 2, INT64_MAX, .want_fence = true);
    assert_int_equal(image_partition(image_topic(rig->follower, VIEW("a")), 0)->unclean_epoch_max,
                     0);

    BEAT(rig, 2, INT64_MAX, .want_fence = false);
    const struct image_partition *now = image_partition(image_topic(rig->follower, VIEW("a")), 0);
    assert_int_equal(now->leader, 2);
    assert_int_equal(now->unclean_epoch_max, now->leader_epoch);
}

static void reassign(struct cluster_rig *rig, const char *name, int32_t index, int32_t broker)
{
    struct alter_partition_reassignments_request_reassignable_partition partition = {
        .partition_index = index, .replicas = {&broker, 1}
    };
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = view_of_string(name), .partitions = {&partition, 1}
    };
    struct alter_partition_reassignments_request in = {
        .timeout_ms = 10000, .allow_replication_factor_change = true, .topics = {&topic, 1}
    };
    struct alter_partition_reassignments_response out;
    assert_int_equal(cluster_alter_reassignments(rig->cluster, rig_step(rig), &in, &out),
                     STEP_DONE);
    rig_append(rig);
}

/* KAFKA-21266. */
static void test_each_partition_has_its_own_effective_minimum(void **state)
{
    struct cluster_rig *rig = *state;
    for (int32_t id = 1; id <= 3; id++)
        rig_up(rig, id);
    set(rig, CLUSTER, "2");
    TOPIC(rig, "t", 1, 2, -1, 2, 3);
    reassign(rig, "t", 0, 1);
    assert_string_equal(rig_state(rig, "t", 0), "L=1/1 isr=[1] pe=1");
    fence(rig, 3);
    fence(rig, 2);
    assert_string_equal(rig_state(rig, "t", 1), "L=-1/1 isr=[] elr=[3,2] pe=2");
    BEAT(rig, 3, INT64_MAX);
    assert_string_equal(rig_state(rig, "t", 1), "L=3/2 isr=[3] elr=[2] pe=3");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_without_the_elr_a_returning_leader_may_lack_records,
                                        rig_setup_22, rig_teardown),
        cmocka_unit_test_setup_teardown(test_each_partition_has_its_own_effective_minimum,
                                        rig_setup_33, rig_teardown),
        TEST(test_lost_replica_leaves_the_elr),
        TEST(test_replicas_resign_only_while_the_isr_can_spare_them),
        TEST(test_two_replicas_stay_even_if_min_insync_replicas_is_one),
        TEST(test_same_or_higher_value_keeps_all),
        TEST(test_lower_value_clears_only_under_a_leader),
        TEST(test_topic_override_decides),
        TEST(test_resources_of_one_request_combine),
        TEST(test_many_stale_partitions),
        TEST(test_disabled_feature_keeps_offline_partitions),
        TEST(test_only_replica_leads_after_a_clear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
