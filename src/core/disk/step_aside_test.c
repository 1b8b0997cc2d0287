/* step_aside_test.c - when a replica steps aside, and the report that brokers judge each other by.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/disk/step_aside.h"

enum disk {
    FINE,
    IDLE,
    NEARLY_SLOW,
    HOLD,
    SLOW,
    LIMIT,
    FULL,
    HANGING,
    HUNG,
    KAFKA,
    ASKED,
    GONE,
    DISKS
};

static struct step_aside_peer peer_with(enum disk disk)
{
    static const struct {
        enum disk_condition condition, symptom;
        int32_t latency_ms;
    } disks[DISKS] = {
        [FINE] = {DISK_HEALTHY, DISK_HEALTHY, 5                   },
        [IDLE] = {DISK_HEALTHY, DISK_HEALTHY, DISK_LATENCY_UNKNOWN},
        [NEARLY_SLOW] = {DISK_HEALTHY, DISK_HEALTHY, 1001                },
        [HOLD] = {DISK_HUNG,    DISK_HEALTHY, 5                   },
        [SLOW] = {DISK_SLOW,    DISK_SLOW,    2000                },
        [LIMIT] = {DISK_FULL,    DISK_FULL,    5                   },
        [FULL] = {DISK_FULL,    DISK_FULL,    5                   },
        [HANGING] = {DISK_HEALTHY, DISK_HEALTHY, 400                 },
        [HUNG] = {DISK_HUNG,    DISK_HUNG,    15000               },
    };
    struct disk_report report = {.condition = disks[disk].condition,
                                 .symptom = disks[disk].symptom,
                                 .latency_ms = disks[disk].latency_ms,
                                 .at_limit = disk == LIMIT,
                                 .untested = disk == IDLE || disk == HANGING};
    enum step_aside_knowledge knowledge = disk == KAFKA ? PEER_DISK_SILENT : PEER_DISK_REPORTED;
    if (disk >= ASKED) knowledge = disk == ASKED ? PEER_DISK_PENDING : PEER_DISK_UNREACHABLE;
    return (struct step_aside_peer){.knowledge = knowledge,
                                    .fresh = disk < ASKED,
                                    .report = report,
                                    .lowest_latency_ms = report.latency_ms};
}

static struct step_aside_facts facts_with(enum disk disk, uint32_t min_insync, bool aside)
{
    return (struct step_aside_facts){.own = peer_with(disk).report,
                                     .slow_ms = 500,
                                     .acks_wait = true,
                                     .aside = aside,
                                     .has_leader = true,
                                     .min_insync = min_insync};
}

static bool decide(struct step_aside_facts facts, enum disk first, enum disk second)
{
    struct step_aside_peer peers[] = {peer_with(first), peer_with(second)};
    for (size_t i = 0; i < ARRAY_SIZE(peers); i++)
        facts.better_count += step_aside_is_better(&facts, &peers[i]);
    return step_aside_decide(&facts);
}

static const struct {
    enum disk own, first, second; /* GONE also stands for a smaller ISR. */
    uint32_t min_insync;
    bool leaves, stays_aside;
} rows[] = {
    {FINE,  FINE,        FINE,    1, false, false},
    {SLOW,  FINE,        FINE,    2, true,  true },
    {SLOW,  FINE,        GONE,    2, false, false},
    {SLOW,  FINE,        GONE,    1, true,  true },
    {SLOW,  FINE,        SLOW,    2, false, false},
    {SLOW,  FINE,        HUNG,    2, false, false},
    {SLOW,  HUNG,        FULL,    1, false, false},
    {SLOW,  NEARLY_SLOW, GONE,    1, false, false},
    {SLOW,  KAFKA,       KAFKA,   2, true,  true },
    {SLOW,  ASKED,       ASKED,   2, false, true },
    {SLOW,  GONE,        GONE,    1, false, false},
    {LIMIT, FINE,        SLOW,    2, true,  true },
    {LIMIT, FINE,        LIMIT,   2, false, false},
    {FULL,  SLOW,        GONE,    2, true,  true },
    {FULL,  FULL,        HUNG,    1, false, false},
    {FULL,  IDLE,        HANGING, 1, false, true },
    {HUNG,  FINE,        GONE,    2, true,  true },
    {HUNG,  SLOW,        HUNG,    2, true,  true },
    {HUNG,  HOLD,        GONE,    1, true,  true },
    {HUNG,  IDLE,        HANGING, 1, false, true },
    {HUNG,  FULL,        LIMIT,   1, false, false},
    {HOLD,  FINE,        FINE,    2, false, true },
    {HOLD,  FINE,        GONE,    2, false, false},
    {HOLD,  HOLD,        SLOW,    1, false, false},
};

static void a_replica_is_aside_only_while_better_ones_carry_the_partition(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        for (int aside = 0; aside <= 1; aside++) {
            struct step_aside_facts facts = facts_with(rows[i].own, rows[i].min_insync, aside);
            if (decide(facts, rows[i].first, rows[i].second) !=
                (aside ? rows[i].stays_aside : rows[i].leaves))
                fail_msg("row %zu, aside %d", i, aside);
            facts.has_leader = false;
            assert_false(decide(facts, rows[i].first, rows[i].second));
        }
}

static void equal_disks_keep_no_replica_aside(void **state)
{
    for (enum disk disk = FINE; disk <= HUNG; disk++)
        for (int aside = 0; aside <= 1; aside++)
            assert_false(decide(facts_with(disk, 1, aside), disk, disk));
}

static void unchanged_facts_never_bring_back_a_replica_that_has_left(void **state)
{
    for (enum disk own = FINE; own <= HUNG; own++)
        for (enum disk first = FINE; first < DISKS; first++)
            for (enum disk second = FINE; second < DISKS; second++)
                for (uint32_t min_insync = 1; min_insync <= 3; min_insync++)
                    if (decide(facts_with(own, min_insync, false), first, second))
                        assert_true(decide(facts_with(own, min_insync, true), first, second));
}

static void leaving_takes_more_evidence_than_staying_aside(void **state)
{
    struct step_aside_facts leaving = facts_with(SLOW, 1, false),
                            staying = facts_with(SLOW, 1, true);
    struct step_aside_peer peer = peer_with(FINE);
    peer.report.latency_ms = 500;
    assert_true(step_aside_is_better(&leaving, &peer));
    peer.fresh = false;
    assert_false(step_aside_is_better(&leaving, &peer));
    peer.fresh = true;
    peer.report.latency_ms = 501;
    assert_false(step_aside_is_better(&leaving, &peer));
    peer.report.latency_ms = 3000; /* One slow sync. */
    peer.lowest_latency_ms = 1000;
    assert_true(step_aside_is_better(&staying, &peer));
    leaving.own.latency_ms = leaving.slow_ms; /* Its latest syncs were fast. */
    assert_false(decide(leaving, KAFKA, KAFKA));
}

static void without_waiting_for_syncs_a_replica_leaves_only_if_it_can_be_spared(void **state)
{
    for (int aside = 0; aside <= 1; aside++) {
        struct step_aside_facts slow = facts_with(SLOW, 1, aside),
                                hung = facts_with(HUNG, 2, aside);
        slow.acks_wait = hung.acks_wait = false;
        assert_false(decide(slow, FINE, FINE));
        assert_true(decide(hung, FINE, FINE));
        assert_false(decide(hung, FINE, HUNG));
    }
}

static void test_directory_ids(void **state)
{
    for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++) {
        struct uuid real =
                        {
                            {[8] = 0x80, [15] = 1}
        },
                    wiped = {{[8] = 0x80, [15] = 2}};
        struct uuid id = step_aside_directory(condition, real);
        assert_true(step_aside_is_from(id, real));
        assert_false(step_aside_is_from(id, wiped) || step_aside_is_from(real, real));
        assert_int_equal(step_aside_condition(id), condition);
        assert_int_not_equal(id.bytes[8] >> 6, 2); /* The variant of every generated id. */
    }
    assert_int_equal(step_aside_condition((struct uuid){{0}}), DISK_HEALTHY);
}

static void test_report(void **state)
{
    static const char long_path[200] = "/a";
    struct disk_report reports[2];
    reports[0] = (struct disk_report){.id = {{1}},
                                      .path = VIEW("/data"),
                                      .condition = DISK_HUNG,
                                      .symptom = DISK_FULL,
                                      .latency_ms = 7,
                                      .at_limit = true,
                                      .has_replicas = true};
    reports[1] = (struct disk_report){.id = {{2}},
                                      .path = view_of(long_path, 200),
                                      .condition = DISK_SLOW,
                                      .latency_ms = -1,
                                      .probing = true,
                                      .has_metadata = true,
                                      .untested = true};
    uint8_t tags[300] = {5, 1, 0}; /* Another tagged field comes first. */
    uint8_t bytes[sizeof(tags)];
    struct view list = disk_report_put(&reports[0], bytes, sizeof(bytes));
    list.size += disk_report_put(&reports[1], bytes + list.size, sizeof(bytes) - list.size).size;
    uint32_t size =
        3 + wire_private_write(&wire_private_disk_report, &list, tags + 3, sizeof(tags) - 3).size;
    struct reader entries;
    struct disk_report read;
    assert_true(disk_report_find(view_of(tags, size), &entries));
    for (size_t i = 0; i < ARRAY_SIZE(reports); i++) {
        assert_true(disk_report_next(&entries, &read));
        assert_true(uuid_equal(read.id, reports[i].id) && view_equal(read.path, reports[i].path));
        assert_true(read.condition == reports[i].condition && read.symptom == reports[i].symptom);
        assert_int_equal(read.latency_ms, reports[i].latency_ms);
        assert_true(read.at_limit == (i == 0) && read.has_replicas == (i == 0));
        assert_true(read.has_metadata == (i == 1) && read.probing == (i == 1));
        assert_true(read.untested == (i == 1));
    }
    assert_false(disk_report_next(&entries, &read));
    for (uint32_t cut = 0; cut < size; cut++)
        assert_false(disk_report_find(view_of(tags, cut), &entries));
    for (uint32_t cut = 0; cut < 30; cut++) {
        entries = reader_of(view_of(tags + 7, cut));
        assert_false(disk_report_next(&entries, &read));
    }
    assert_true(disk_report_find(DISK_REPORT_REQUEST, &entries));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_is_aside_only_while_better_ones_carry_the_partition),
        cmocka_unit_test(equal_disks_keep_no_replica_aside),
        cmocka_unit_test(unchanged_facts_never_bring_back_a_replica_that_has_left),
        cmocka_unit_test(leaving_takes_more_evidence_than_staying_aside),
        cmocka_unit_test(without_waiting_for_syncs_a_replica_leaves_only_if_it_can_be_spared),
        cmocka_unit_test(test_directory_ids),
        cmocka_unit_test(test_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
