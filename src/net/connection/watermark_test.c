/* watermark_test.c - waiting input holds back the watermark of its own connection, on all shards.
 */
#include "test/rig/net.h"

enum { PRODUCE = 0, JOIN_GROUP = 11, HEARTBEAT = 12, PARKS = 13 };

static void send_request(int fd, int16_t key)
{
    uint8_t frame[256];
    client_send(fd, frame, frame_make(frame, key, 4, 1));
}

static void pass_time(struct rig *rig)
{
    turns(rig, 3);
    usleep(3000 * WATERMARK_SHARED_MS);
    turns(rig, 3);
}

/* A request with `key` waits behind a parked one. `member`: a heartbeat came before both. */
static void check_backlog(bool member, int16_t key, bool holds_own, bool holds_others)
{
    for (uint32_t shards = 1; shards <= RIG_SHARDS; shards++) {
        struct rig rig;
        rig_open_shards(&rig, default_settings(), shards);
        struct shard *coordinator = rig.peers[shards - 1];
        int fd = client_open(&rig);
        uint64_t id = newest_connection(rig.shard)->id;
        if (member) send_request(fd, HEARTBEAT);
        send_request(fd, PARKS);
        send_request(fd, key);
        int64_t sent_ms = io_now_us(rig.io) / 1000;
        pass_time(&rig);
        assert_true(watermark_of_node(coordinator) > sent_ms);
        assert_int_equal(watermark_of_connection(coordinator, id, VIEW_EMPTY) <= sent_ms,
                         holds_own);
        assert_int_equal(watermark_of_connection(coordinator, 0, VIEW_EMPTY) <= sent_ms,
                         holds_others);
        if (shards == 2)
            connection_close(newest_connection(rig.shard), NULL);
        else
            answer(rig.parked[0]);
        pass_time(&rig);
        assert_true(watermark_of_connection(coordinator, id, VIEW_EMPTY) > sent_ms);
        close(fd);
        rig_close(&rig);
    }
}

static void member_holds_only_its_own(void **state)
{
    (void)state;
    check_backlog(true, HEARTBEAT, true, false);
    check_backlog(true, PRODUCE, true, false); /* A heartbeat may be unread behind it. */
}

static void producer_holds_nothing(void **state)
{
    (void)state;
    check_backlog(false, PRODUCE, false, false);
}

static void first_heartbeat_after_a_reconnect_counts(void **state)
{
    (void)state;
    check_backlog(false, HEARTBEAT, true, true);
}

static void first_heartbeat_holds_only_its_group(void **state)
{
    /* Heartbeat v0 and v4 of client "c" for group "g". */
    const struct view frames[] = {
        VIEW("\0\0\0\24\0\14\0\0\0\0\0\1\0\1c\0\1g\0\0\0\1\0\0"),
        VIEW("\0\0\0\25\0\14\0\4\0\0\0\1\0\1c\0\2g\0\0\0\1\1\0\0"),
    };
    for (size_t i = 0; i < ARRAY_SIZE(frames); i++) {
        struct rig rig;
        rig_open_shards(&rig, default_settings(), 2);
        int fd = client_open(&rig);
        send_request(fd, PARKS);
        client_send(fd, frames[i].data, frames[i].size);
        int64_t sent_ms = io_now_us(rig.io) / 1000;
        pass_time(&rig);
        assert_true(watermark_of_connection(rig.peers[1], 0, VIEW("g")) <= sent_ms);
        assert_true(watermark_of_connection(rig.peers[1], 0, VIEW("other")) > sent_ms);
        assert_true(watermark_of_connection(rig.peers[1], 0, VIEW_NULL) > sent_ms);
        answer(rig.parked[0]);
        pass_time(&rig);
        close(fd);
        rig_close(&rig);
    }
}

struct expiry {
    struct shard_timer timer;
    struct rig *rig;
    int64_t deadline_ms;
    bool has_fired;
};

static void expire(struct shard *shard, struct shard_timer *timer)
{
    struct expiry *expiry = container_of(timer, struct expiry, timer);
    expiry->has_fired = true;
    assert_true(expiry->rig->handled == 1 ||
                watermark_of_connection(shard, 0, VIEW_EMPTY) < expiry->deadline_ms);
}

/* The shard does not run from before the throttle's end until after it. Session timers fire before
 * the connection resumes, and must not overtake its heartbeat. */
static void first_heartbeat_counts_once_its_throttle_has_ended(void **state)
{
    struct rig *rig = *state;
    int fd = client_open(rig);
    struct connection *connection = newest_connection(rig->shard);
    connection_mute(connection, io_now_ms(rig->io) + 200);
    send_request(fd, HEARTBEAT);
    int64_t sent_ms = io_now_us(rig->io) / 1000;
    pass_time(rig);
    assert_true(watermark_of_connection(rig->shard, 0, VIEW_EMPTY) > sent_ms);

    struct expiry expiry = {.rig = rig, .deadline_ms = connection->muted_until_ms + 10};
    shard_timer_init(&expiry.timer, expire);
    shard_session_set(rig->shard, &expiry.timer, expiry.deadline_ms);
    usleep(250000);
    while (!expiry.has_fired)
        shard_turn(rig->shard, INT64_MAX);
    close(fd);
}

static void reading_resumes_behind_a_long_poll(void **state)
{
    struct rig *rig = *state;
    int fd = client_open(rig);
    send_request(fd, JOIN_GROUP);
    turns(rig, 3);
    shard_hold(rig->shard, true);
    send_request(fd, HEARTBEAT);
    turns(rig, 3);
    shard_hold(rig->shard, false);
    answer(rig->parked[0]);
    turns(rig, 3);
    assert_int_equal(rig->handled, 2);
    close(fd);
}

/* Broker sessions do not wait for what holds back the input of clients. */
static void controller_ignores_the_data_path(void **state)
{
    (void)state;
    struct rig rig;
    rig_open_shards(&rig, default_settings(), RIG_SHARDS);
    shard_hold(rig.shard, true);
    shard_hold(rig.peers[1], true);
    int64_t held_ms = io_now_us(rig.io) / 1000;
    pass_time(&rig);
    assert_true(watermark_of_connection(rig.shard, 0, VIEW_EMPTY) <= held_ms);
    assert_true(watermark_controller_callback(rig.shard, 0, VIEW_NULL) > held_ms);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(member_holds_only_its_own),
        cmocka_unit_test(producer_holds_nothing),
        cmocka_unit_test(first_heartbeat_after_a_reconnect_counts),
        cmocka_unit_test(first_heartbeat_holds_only_its_group),
        cmocka_unit_test(controller_ignores_the_data_path),
        RIG_TEST(first_heartbeat_counts_once_its_throttle_has_ended),
        RIG_TEST(reading_resumes_behind_a_long_poll),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
