/* stalled_clients_test.c - when a stalled client is closed, and the remedy that the log names. */
#include "test/rig/net.h"

static void assert_advises_raising(const struct rig *rig, const char *setting)
{
    const char *named = strstr(rig->said, setting);
    assert_true(named != NULL && strstr(named, "raise that setting") != NULL);
}

/* Make the newest connection seem silent for a minute, and let the shard check it. */
static void check_after_silence(struct rig *rig)
{
    struct connection *connection = newest_connection(rig->shard);
    struct shard_timer *check = &rig->shard->connections->stall_check;
    connection->read_ms = connection->active_ms = connection->wait.watched_ms =
        rig->shard->watermark->read_ms - 60000;
    assert_true(wheel_armed(&check->entry));
    shard_timer_cancel(check);
    check->fire(rig->shard, check);
}

static void an_unfinished_request_is_closed_only_when_the_budget_is_used_up(void **state)
{
    struct rig *rig = *state;
    static const uint8_t start[20000] = {0, 1};
    int fd = client_open(rig);
    client_send(fd, start, sizeof(start));
    while (rig->shard->metrics.values[METRIC_RECEIVED_BYTES] < sizeof(start))
        turns(rig, 1);
    check_after_silence(rig);
    assert_int_equal(shard_connection_count(rig->shard), 1);
    rig->shard->budget->bytes.limit = sizeof(start);
    check_after_silence(rig);
    assert_int_equal(shard_connection_count(rig->shard), 0);
    assert_advises_raising(rig, "queued.max.request.bytes");
    close(fd);
}

static void a_slow_request_is_closed_only_when_others_wait_for_it(void **state)
{
    struct rig *rig = *state;
    struct shard *shard = rig->shard;
    static const uint8_t start[20000] = {0, 1};
    int fds[2];
    struct connection *slow = NULL;
    for (uint32_t i = 0; i < 2; i++) {
        shard->budget->bytes.limit = 1U << 30;
        fds[i] = client_open(rig);
        if (i == 0) slow = newest_connection(shard);
        slow->pausable = false; /* As before the first request on the inter-broker listener. */
        client_send(fds[i], start, sizeof(start));
        while (shard->metrics.values[METRIC_RECEIVED_BYTES] < (i + 1) * sizeof(start))
            turns(rig, 1);
        shard->budget->bytes.limit = sizeof(start);
        struct receive_budget_reader reader = {slow, .has_input = true, .frame_bytes = 1U << 30};
        assert_int_equal(receive_budget_allowance(shard, &reader), UINT32_MAX);
        slow->frame_start_ms = slow->wait.watched_ms = shard->watermark->read_ms - 60000;
        shard->connections->stall_check.fire(shard, &shard->connections->stall_check);
        assert_int_equal(shard_connection_count(shard), 1);
        if (i == 0) slow->frame_start_ms = slow->read_ms;
    }
    assert_ptr_not_equal(newest_connection(shard), slow);
    assert_advises_raising(rig, "queued.max.request.bytes");
    close(fds[0]);
    close(fds[1]);
}

/* The rig's only large response is that of Fetch. */
static void unread_responses_give_way_when_memory_is_short(void **state)
{
    enum { LIMIT = 1 << 30, PART = 20000 };
    struct rig *rig = *state;
    uint8_t frame[256];
    make_file(rig, PART + 1);
    rig->file_part = PART;
    rig->mem.limit_bytes = LIMIT;
    rig->mem.used_bytes += LIMIT / 2;
    int fd = client_open(rig);
    struct connection *connection = newest_connection(rig->shard);
    while (!connection->write_blocked) {
        for (int i = 0; i < 3; i++)
            client_send(fd, frame, frame_make(frame, 1, 12, 3));
        turns(rig, 3);
    }
    for (int i = 0; i < 20; i++)
        client_send(fd, frame, frame_make(frame, 1, 12, 3));
    do
        turns(rig, 3);
    while (!connection->write_blocked && send(fd, frame, frame_make(frame, 1, 12, 3), 0) > 0);
    assert_in_range(connection->output_bytes, 1, 3 * PART);
    connection->fetches = false;
    check_after_silence(rig);
    rig->mem.used_bytes += LIMIT / 8 * 3;
    connection->fetches = true;
    check_after_silence(rig);
    assert_int_equal(shard_connection_count(rig->shard), 1);
    connection->fetches = false;
    rig->mem.limit_bytes = 2 * (uint64_t)LIMIT;
    check_after_silence(rig);
    assert_int_equal(shard_connection_count(rig->shard), 1);
    rig->mem.limit_bytes = LIMIT;
    check_after_silence(rig);
    assert_int_equal(shard_connection_count(rig->shard), 0);
    assert_advises_raising(rig, "dohle.memory.max");
    rig->mem.used_bytes -= LIMIT / 8 * 7;
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(an_unfinished_request_is_closed_only_when_the_budget_is_used_up),
        RIG_TEST(a_slow_request_is_closed_only_when_others_wait_for_it),
        RIG_TEST(unread_responses_give_way_when_memory_is_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
