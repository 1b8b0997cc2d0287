/* hangup_test.c - requests that arrived before the client closed or reset its connection. */
#include "test/rig/net.h"

enum { JOIN_GROUP = 11, HEARTBEAT = 12, PARKS = 13, QUEUED = 200 };

static void reset(int fd)
{
    struct linger at_once = {.l_onoff = 1};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    close(fd);
}

/* A parked request, then heartbeats: one staged, the others in the socket, the last incomplete. */
static int open_with_backlog(struct rig *rig, int16_t key)
{
    uint8_t frames[QUEUED * 64];
    int fd = client_open(rig);
    client_send(fd, frames, frame_make(frames, key, 4, 0));
    client_send(fd, frames, frame_make(frames, HEARTBEAT, 4, 1));
    turns(rig, 3);
    size_t size = 0;
    for (int i = 0; i < QUEUED; i++)
        size += frame_make(frames + size, HEARTBEAT, 4, 2 + i);
    client_send(fd, frames, size - 1);
    assert_int_equal(rig->handled, 1);
    return fd;
}

static void expect_all_handled(struct rig *rig)
{
    while (shard_connection_count(rig->shard) > 0)
        shard_turn(rig->shard, INT64_MAX);
    assert_int_equal(rig->handled, 1 + QUEUED);
}

static void close_before_the_first_response(void **state)
{
    struct rig *rig = *state;
    close(open_with_backlog(rig, PARKS));
    answer(rig->parked[0]);
    expect_all_handled(rig);
}

static void reset_keeps_the_throttle_and_does_not_spin(void **state)
{
    struct rig *rig = *state;
    reset(open_with_backlog(rig, PARKS));
    turns(rig, 3);
    assert_int_equal(shard_turn(rig->shard, INT64_MIN), 0);
    int64_t start_ms = io_now_ms(rig->io);
    request_throttle(rig->parked[0], 30);
    answer(rig->parked[0]);
    expect_all_handled(rig);
    assert_true(io_now_ms(rig->io) >= start_ms + 30);
}

static void reset_abandons_a_long_poll(void **state)
{
    struct rig *rig = *state;
    reset(open_with_backlog(rig, JOIN_GROUP));
    expect_all_handled(rig);
    assert_int_equal(rig->gone, 1);
}

static void half_close_gets_its_response(void **state)
{
    struct rig *rig = *state;
    uint8_t frame[256];
    int fd = client_open(rig);
    client_send(fd, frame, frame_make(frame, PARKS, 4, 7));
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_true(client_silent(rig, fd));
    answer(rig->parked[0]);
    assert_int_equal(next_id(rig, fd), 7);
    assert_true(client_closed(rig, fd));
    close(fd);
}

static void gauges_are_current_within_an_iteration(void **state)
{
    struct rig *rig = *state;
    int fd = client_open(rig);
    assert_int_equal(shard_metrics(rig->shard)->values[METRIC_CONNECTIONS], 1);
    connection_close(newest_connection(rig->shard), "a reason");
    assert_int_equal(shard_metrics(rig->shard)->values[METRIC_CONNECTIONS], 0);
    assert_non_null(strstr(rig->said, "closed: a reason\n"));
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(gauges_are_current_within_an_iteration),
        RIG_TEST(close_before_the_first_response),
        RIG_TEST(reset_keeps_the_throttle_and_does_not_spin),
        RIG_TEST(reset_abandons_a_long_poll),
        RIG_TEST(half_close_gets_its_response),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
