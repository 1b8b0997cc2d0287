/* log_comparison_test.c - which replica leads after all eligible ones have crashed. */
#include "core/replication/log_comparison.h"

#include "test/rig/core.h"

enum { LAST_LEADER = 1, WAITS = -1, UNDECIDED = -2, GRACE_MS = 9000 };

#define POSITION(epoch, end_offset, watermark)                                                     \
    ((struct log_position){                                                                        \
        .last_epoch = (epoch), .end = (end_offset), .high_watermark = (watermark)})

/* The last leader has 10 records, the last of them in epoch 2, and knows of 8 committed ones. Its
 * disk shows that it was in sync in epoch 4. */
static struct log_comparison with_peers(const struct log_peer *peers, uint32_t count)
{
    return (struct log_comparison){.id = LAST_LEADER,
                                   .own = POSITION(2, 10, 8),
                                   .own_latest_epoch = 2,
                                   .disk_leader_epoch = 4,
                                   .disk_in_sync = true,
                                   .min_insync = 2,
                                   .silent_wait_ms = GRACE_MS,
                                   .peers = peers,
                                   .peer_count = count};
}

/* `epoch_end` is where epoch 2 ends in its log. */
static struct log_peer answered(int32_t id, struct log_position position, int64_t epoch_end)
{
    return (struct log_peer){id, LOG_PEER_ANSWERED, true, position, 2, epoch_end, true, false};
}

static int32_t choose(struct log_comparison comparison)
{
    struct log_choice choice = log_comparison_choose(&comparison);
    if (choice.kind == LOG_CHOICE_DIVERGED) return UNDECIDED;
    return choice.kind == LOG_CHOICE_AWAIT ? WAITS : choice.broker;
}

static void test_one_peer(void **state)
{
    const struct {
        struct log_position position;
        int64_t epoch_end;
        int32_t leader;
    } rows[] = {
        {POSITION(2,  10, 10), 10, LAST_LEADER}, /* Equal. */
        {POSITION(2,  7,  7),  7,  LAST_LEADER}, /* Behind. */
        {POSITION(2,  25, 0),  25, 2          }, /* Longer, although its high watermark is stale. */
        {POSITION(4,  25, 0),  12, 2          }, /* Continued by later leaders. */
        {POSITION(3,  12, 9),  9,  LAST_LEADER}, /* A later epoch that was overruled. */
        {POSITION(3,  10, 10), 9,  2          }, /* A later epoch that was committed. */
        {POSITION(-1, 40, 40), -1, 2          }, /* Emptied by retention at a later offset. */
        {POSITION(1,  30, 30), -1, LAST_LEADER}, /* From before an unclean election. */
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct log_peer peer = answered(2, rows[i].position, rows[i].epoch_end);
        assert_int_equal(choose(with_peers(&peer, 1)), rows[i].leader);
    }
}

static void test_a_longer_log_wins_only_if_it_has_synced_the_last_leaders_records(void **state)
{
    struct log_peer peer = answered(2, (struct log_position){2, 12, 8, .unsynced_offsets = 3}, 12);
    assert_int_equal(choose(with_peers(&peer, 1)), LAST_LEADER);
    peer.position.unsynced_offsets = 2;
    assert_int_equal(choose(with_peers(&peer, 1)), 2);
}

static void test_an_unidentified_log_neither_wins_nor_is_given_up(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(2, 25, 25), 25),
                               answered(3, POSITION(2, 25, 25), 25)};
    peers[0].state = LOG_PEER_UNIDENTIFIED;
    assert_int_equal(choose(with_peers(peers, 1)), UNDECIDED);
    assert_int_equal(choose(with_peers(peers, 2)), 3);
    peers[0].position = POSITION(2, 10, 10);
    assert_int_equal(choose(with_peers(peers, 1)), LAST_LEADER);
    peers[1].state = LOG_PEER_SILENT;
    struct log_comparison comparison = with_peers(peers, 2);
    comparison.waited_ms = GRACE_MS;
    assert_int_equal(choose(comparison), WAITS);
}

static void test_an_equal_log_wins_if_the_oldest_segments_may_be_missing(void **state)
{
    struct log_peer peer = answered(2, POSITION(2, 10, 0), 10);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.may_lack_head = true;
    assert_int_equal(choose(comparison), 2);
    peer = answered(2, POSITION(2, 9, 9), 9);
    assert_int_equal(choose(comparison), LAST_LEADER);
    peer = answered(2, POSITION(1, 10, 0), 10);
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_a_tail_that_the_last_leader_has_overruled_does_not_win(void **state)
{
    struct log_peer peer = answered(2, POSITION(2, 12, 8), 12);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.own_latest_epoch = 3;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_the_metadata_on_the_disk_decides_between_diverged_tails(void **state)
{
    struct log_peer peer = answered(2, POSITION(3, 10, 0), 8);
    struct log_comparison comparison = with_peers(&peer, 1);
    assert_int_equal(choose(comparison), LAST_LEADER);
    comparison.disk_in_sync = false;
    assert_int_equal(choose(comparison), UNDECIDED);
    comparison.disk_leader_epoch = 3;
    assert_int_equal(choose(comparison), 2);
    comparison.disk_in_sync = true;
    assert_int_equal(choose(comparison), 2);
    comparison.own.high_watermark = 9;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_a_tail_that_may_have_been_committed_alone_is_kept(void **state)
{
    struct log_peer peer = answered(2, POSITION(3, 10, 0), 8);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.min_insync = 1;
    assert_int_equal(choose(comparison), LAST_LEADER);
    comparison.disk_leader_epoch = 3;
    assert_int_equal(choose(comparison), UNDECIDED);
    peer.position.high_watermark = 9;
    assert_int_equal(choose(comparison), 2);
}

static void test_other_peers_decide_between_diverged_tails(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(3, 12, 0), 8),
                               answered(3, POSITION(2, 11, 0), 11)};
    struct log_comparison comparison = with_peers(peers, 2);
    comparison.disk_in_sync = peers[0].witness = false;
    assert_int_equal(choose(comparison), 3);
    peers[1].witness = false;
    assert_int_equal(choose(comparison), UNDECIDED);
    peers[1] = answered(3, POSITION(3, 10, 9), 8);
    assert_int_equal(choose(comparison), 2);
}

static void test_an_uncommitted_tail_does_not_replace_deleted_records(void **state)
{
    struct log_peer peer = answered(2, POSITION(2, 12, 8), -1);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.own = POSITION(-1, 10, 10);
    comparison.own_latest_epoch = -1;
    assert_int_equal(choose(comparison), LAST_LEADER);
    peer.position.high_watermark = 12;
    assert_int_equal(choose(comparison), 2);
    peer.position.high_watermark = 0;
    comparison.own = POSITION(-1, 0, 0);
    assert_int_equal(choose(comparison), 2);
}

static void test_an_emptied_log_is_continued_only_from_committed_records(void **state)
{
    struct log_peer peer = answered(2, POSITION(2, 18, 9), 18);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.own = POSITION(-1, 10, 10);
    assert_int_equal(choose(comparison), LAST_LEADER);
    peer.position.high_watermark = 10;
    assert_int_equal(choose(comparison), 2);
    comparison.own_latest_epoch = -1; /* Recovery has cut the log at a corrupt first batch. */
    assert_int_equal(choose(comparison), 2);
    peer.witness = false;
    assert_int_equal(choose(comparison), 2);
}

static void test_the_most_complete_peer_wins(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(2, 30, 0), 30),
                               answered(3, POSITION(3, 25, 0), 20),
                               answered(4, POSITION(3, 24, 0), 20)};
    assert_int_equal(choose(with_peers(peers, 3)), 3);
}

static void test_a_log_that_has_lost_records_is_not_one_of_two(void **state)
{
    struct log_peer peers[] = {
        {.id = 2, .state = LOG_PEER_SILENT, .witness = true},
        answered(3, POSITION(2, 12, 0), 12)
    };
    peers[1].is_synced = true;
    struct log_comparison truncated = with_peers(peers, 2), emptied = truncated;
    truncated.may_lack_tail = true;
    emptied.own = POSITION(-1, 0, 0);
    emptied.own_latest_epoch = -1;
    assert_int_equal(choose(truncated), WAITS);
    assert_int_equal(choose(emptied), WAITS);
    truncated.waited_ms = emptied.waited_ms = GRACE_MS;
    assert_int_equal(choose(truncated), 3);
    assert_int_equal(choose(emptied), 3);
}

static void test_two_synced_logs_need_no_third(void **state)
{
    struct log_peer peers[] = {
        {.id = 2, .state = LOG_PEER_SILENT, .witness = true},
        answered(3, POSITION(2, 9, 8), 9)
    };
    assert_int_equal(choose(with_peers(peers, 2)), WAITS);
    peers[1].is_synced = true;
    assert_int_equal(choose(with_peers(peers, 2)), LAST_LEADER);
    peers[1].position = POSITION(2, 12, 9);
    peers[1].epoch_end = 12;
    assert_int_equal(choose(with_peers(peers, 2)), 3);

    /* One of the two lacks committed records, so it was restored. */
    struct log_comparison comparison = with_peers(peers, 2);
    comparison.waited_ms = INT32_MAX;
    peers[1].position = POSITION(2, 12, 11);
    assert_int_equal(choose(comparison), WAITS);
    peers[1].position = POSITION(2, 7, 7);
    peers[1].epoch_end = 7;
    assert_int_equal(choose(comparison), WAITS);
}

static void test_silent_peers_are_awaited_until_one_vouches(void **state)
{
    struct log_peer peers[] = {
        {.id = 2, .state = LOG_PEER_SILENT},
        answered(3, POSITION(2, 5, 5), 5)
    };
    struct log_comparison comparison = with_peers(peers, 2);
    comparison.waited_ms = INT32_MAX;
    assert_int_equal(choose(comparison), WAITS);
    assert_int_equal(log_comparison_choose(&comparison).broker, 2);
    peers[1] = answered(3, POSITION(2, 10, 5), 10);
    peers[1].witness = false;
    assert_int_equal(choose(comparison), WAITS);
    peers[1].witness = true;
    comparison.waited_ms = GRACE_MS - 1;
    assert_int_equal(choose(comparison), WAITS);
    comparison.waited_ms = GRACE_MS;
    assert_int_equal(choose(comparison), LAST_LEADER);
    peers[0].state = LOG_PEER_STARTING;
    assert_int_equal(choose(comparison), WAITS);
}

static void test_nobody_is_awaited_in_vain(void **state)
{
    struct log_peer peer = {.id = 2, .state = LOG_PEER_UNUSABLE};
    struct log_comparison comparison = with_peers(&peer, 1);
    assert_int_equal(choose(comparison), LAST_LEADER);
    peer.state = LOG_PEER_SILENT;
    comparison.trusted = true;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_a_peer_that_cannot_lead_blocks_only_with_committed_records(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(2, 25, 10), 25),
                               answered(3, POSITION(2, 25, 0), 25)};
    peers[0].electable = false;
    assert_int_equal(choose(with_peers(peers, 1)), LAST_LEADER);
    peers[0].position.high_watermark = 11;
    assert_int_equal(choose(with_peers(peers, 1)), WAITS);
    assert_int_equal(choose(with_peers(peers, 2)), 3);
}

static void test_tagged_fields(void **state)
{
    uint8_t bytes[LOG_POSITION_TAGS_BYTES];
    struct log_position position = POSITION(-1, INT64_C(1) << 40, 7), read = {0};
    struct view tags = log_position_write(&position, bytes);
    assert_true(log_position_read(tags, &read));
    assert_true(read.last_epoch == -1 && read.end == position.end && read.high_watermark == 7);
    for (uint32_t size = 0; size < tags.size; size++)
        assert_false(log_position_read(view_of(bytes, size), &read));
    assert_true(log_position_request_present(LOG_POSITION_REQUEST));
    assert_false(log_position_request_present(VIEW("\x90\x4e\x00")));
    int32_t broker = -1;
    assert_false(designated_leader_read(LOG_POSITION_REQUEST, &broker));
    assert_true(designated_leader_read(designated_leader_write(5, bytes), &broker));
    assert_int_equal(broker, 5);
}

static void test_a_log_that_recovery_has_cut_does_not_replace_a_damaged_witness(void **state)
{
    struct log_peer peers[] = {
        {.id = 2, .state = LOG_PEER_DAMAGED, .witness = true},
        answered(3, POSITION(2, 10, 8), 10)
    };
    struct log_comparison comparison = with_peers(peers, 1);
    assert_int_equal(choose(comparison), LAST_LEADER);
    comparison.may_lack_tail = true;
    assert_int_equal(choose(comparison), UNDECIDED);
    comparison.peer_count = 2;
    assert_int_equal(choose(comparison), LAST_LEADER);
    peers[1] = answered(3, POSITION(2, 25, 0), 25);
    peers[1].witness = false;
    assert_int_equal(choose(comparison), 3);
}

static void test_a_longer_log_wins_if_recovery_has_emptied_the_last_leaders(void **state)
{
    struct log_peer peer = answered(2, POSITION(0, 50, 0), -1);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.own = POSITION(-1, 39, 39);
    comparison.own_latest_epoch = -1;
    assert_int_equal(choose(comparison), LAST_LEADER);
    comparison.may_lack_tail = true;
    assert_int_equal(choose(comparison), 2);
}

/* Broker 2 went on writing in epoch 0, after the last leader had taken over at offset 38. */
static void test_an_older_epoch_does_not_continue_an_emptied_log(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(0, 50, 38), -1),
                               answered(3, POSITION(-1, 39, 39), -1)};
    peers[0].witness = false;
    struct log_comparison comparison = with_peers(peers, 2);
    comparison.own = POSITION(-1, 39, 39);
    comparison.own_latest_epoch = -1;
    comparison.emptied_epoch = 1;
    comparison.offline_epoch = 4;
    comparison.may_lack_tail = true;
    for (int restarts = 0; restarts < 2; restarts++) {
        comparison.was_truncated = restarts == 0;
        peers[0].position = POSITION(0, 50, 38);
        assert_int_equal(choose(comparison), LAST_LEADER);
        comparison.peer_count = 1;
        assert_int_equal(choose(comparison), UNDECIDED);
        comparison.peer_count = 2;
        peers[0].position = POSITION(1, 50, 38);
        assert_int_equal(choose(comparison), 2);
        peers[0].position = POSITION(0, 50, 40);
        assert_int_equal(choose(comparison), 2);
    }
}

/* The last leader has rolled for a batch at offset 39, and recovery has truncated that batch. */
static void test_a_longer_log_wins_if_the_last_leader_has_only_a_gap(void **state)
{
    struct log_peer peer = answered(2, POSITION(0, 40, 0), -1);
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.own = POSITION(-1, 39, 0);
    comparison.own_latest_epoch = -1;
    assert_int_equal(choose(comparison), 2);
}

static void a_shorter_witness_does_not_vouch_for_a_log_that_met_corruption(void **state)
{
    (void)state;
    struct log_peer peers[] = {
        {.id = 2, .state = LOG_PEER_STARTING},
        {.id = 3, .state = LOG_PEER_ANSWERED, .witness = true, .electable = true},
    };
    peers[1].position.end = peers[1].epoch_end = 1;
    struct log_comparison comparison = {
        .id = 1, .own.end = 6, .peers = peers, .peer_count = 2, .waited_ms = INT32_MAX};
    assert_int_equal(log_comparison_choose(&comparison).broker, 1);
    comparison.may_lack_tail = true;
    assert_int_equal(log_comparison_choose(&comparison).broker, 2); /* It is awaited. */
}

static void test_a_truncated_log_waits_for_a_witness(void **state)
{
    struct log_peer peer = {.id = 2, .state = LOG_PEER_SILENT};
    struct log_comparison comparison = with_peers(&peer, 1);
    comparison.trusted = comparison.was_truncated = true;
    assert_int_equal(choose(comparison), LAST_LEADER);
    peer.witness = true;
    assert_int_equal(choose(comparison), WAITS);
    comparison.waited_ms = GRACE_MS;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_a_corrupt_only_batch_does_not_win_as_a_torn_write(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(2, 11, 0), -1),
                               answered(3, POSITION(3, 10, 0), -1)};
    struct log_comparison comparison = with_peers(peers, 1);
    comparison.own = POSITION(-1, 10, 10);
    comparison.own_latest_epoch = -1;
    comparison.offline_epoch = 3;
    assert_int_equal(choose(comparison), 2);
    comparison.offline_epoch = 4;
    assert_int_equal(choose(comparison), LAST_LEADER);
    comparison.was_truncated = true;
    assert_int_equal(choose(comparison), 2);
    comparison.min_insync = 1;
    assert_int_equal(choose(comparison), UNDECIDED);
    comparison.peer_count = 2;
    assert_int_equal(choose(comparison), LAST_LEADER);
    peers[0].state = peers[1].state = LOG_PEER_SILENT;
    comparison.trusted = true;
    assert_int_equal(choose(comparison), WAITS);
    comparison.waited_ms = GRACE_MS;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

static void test_an_epoch_that_had_no_leader_does_not_defeat_a_longer_log(void **state)
{
    struct log_peer peers[] = {answered(2, POSITION(66, 7, 7), 6),
                               answered(3, POSITION(2, 25, 25), 25)};
    struct log_comparison comparison = with_peers(peers, 1);
    comparison.offline_epoch = 5;
    assert_int_equal(choose(comparison), UNDECIDED);

    peers[0] = answered(2, POSITION(66, 12, 12), 11);
    assert_int_equal(choose(comparison), 2);
    comparison.peer_count = 2;
    assert_int_equal(choose(comparison), UNDECIDED);

    peers[0] = answered(2, POSITION(2, 10, 10), -1);
    comparison.own.last_epoch = comparison.own_latest_epoch = 66;
    assert_int_equal(choose(comparison), UNDECIDED);
    comparison.peer_count = 1;
    assert_int_equal(choose(comparison), LAST_LEADER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shorter_witness_does_not_vouch_for_a_log_that_met_corruption),
        cmocka_unit_test(test_a_corrupt_only_batch_does_not_win_as_a_torn_write),
        cmocka_unit_test(test_one_peer),
        cmocka_unit_test(test_a_longer_log_wins_only_if_it_has_synced_the_last_leaders_records),
        cmocka_unit_test(test_an_unidentified_log_neither_wins_nor_is_given_up),
        cmocka_unit_test(test_a_longer_log_wins_if_recovery_has_emptied_the_last_leaders),
        cmocka_unit_test(test_an_older_epoch_does_not_continue_an_emptied_log),
        cmocka_unit_test(test_an_equal_log_wins_if_the_oldest_segments_may_be_missing),
        cmocka_unit_test(test_a_tail_that_the_last_leader_has_overruled_does_not_win),
        cmocka_unit_test(test_the_metadata_on_the_disk_decides_between_diverged_tails),
        cmocka_unit_test(test_a_tail_that_may_have_been_committed_alone_is_kept),
        cmocka_unit_test(test_other_peers_decide_between_diverged_tails),
        cmocka_unit_test(test_an_uncommitted_tail_does_not_replace_deleted_records),
        cmocka_unit_test(test_an_emptied_log_is_continued_only_from_committed_records),
        cmocka_unit_test(test_the_most_complete_peer_wins),
        cmocka_unit_test(test_silent_peers_are_awaited_until_one_vouches),
        cmocka_unit_test(test_two_synced_logs_need_no_third),
        cmocka_unit_test(test_a_log_that_has_lost_records_is_not_one_of_two),
        cmocka_unit_test(test_nobody_is_awaited_in_vain),
        cmocka_unit_test(test_a_peer_that_cannot_lead_blocks_only_with_committed_records),
        cmocka_unit_test(test_a_longer_log_wins_if_the_last_leader_has_only_a_gap),
        cmocka_unit_test(test_a_truncated_log_waits_for_a_witness),
        cmocka_unit_test(test_tagged_fields),
        cmocka_unit_test(test_a_log_that_recovery_has_cut_does_not_replace_a_damaged_witness),
        cmocka_unit_test(test_an_epoch_that_had_no_leader_does_not_defeat_a_longer_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
