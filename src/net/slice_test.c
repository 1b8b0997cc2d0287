/* slice_test.c - sliced and offloaded work: fairness, order, close and shutdown. */
#define RIG_HANDLERS 4
#include "test/rig/net.h"

#include "net/subrequest.h"

enum { PRODUCE = 0, HEARTBEAT = 12, SLICED = 13, SLICED_REMOTELY = 14, ITEMS = 20 * SLICE_UNITS };

/* Counts its items in rig->released. */
static void count_items(struct request *request)
{
    for (struct rig *rig = rig_of(request->shard); rig->released < ITEMS; rig->released++) {
        if (request_yield_if_due(request, count_items)) return;
        slice_spend(request->shard, 1);
    }
    request_reply_owned(request, request_response(request));
}

static void handle_sliced(struct shard *shard, struct request *request)
{
    rig_of(shard)->parked[0] = request;
    count_items(request);
}

static void subrequest_done(struct subrequest *subrequest)
{
    subrequest_keep(subrequest);
    request_reply_owned(subrequest->parent, subrequest->response);
}

static void handle_remotely(struct shard *shard, struct request *request)
{
    struct subrequest *subrequest = subrequest_new(request, shard->peers[1]);
    subrequest->handle = handle_sliced;
    subrequest->done = subrequest_done;
    subrequest_send(subrequest);
}

/* Uses a whole slice; expects correlation ids in order. */
static void handle_costly(struct shard *shard, struct request *request)
{
    assert_int_equal(request->correlation_id, rig_of(shard)->handled++);
    slice_spend(shard, SLICE_UNITS);
    answer(request);
}

static const struct net_handler handlers[RIG_HANDLERS] = {
    {PRODUCE,         3, 13, 0, WIRE_BROKER, handle_costly,   NET_API_PIPELINED},
    {HEARTBEAT,       0, 4,  0, WIRE_BROKER, heartbeat,
     NET_API_RENEWS_SESSION | NET_API_PIPELINED_WITHOUT_QUOTAS                 },
    {SLICED,          0, 5,  0, WIRE_BROKER, handle_sliced,   0                },
    {SLICED_REMOTELY, 0, 5,  0, WIRE_BROKER, handle_remotely,
     NET_API_LONG_POLL | NET_API_RENEWS_SESSION                                },
};

static int start_sliced(struct rig *rig, int16_t key)
{
    uint8_t frame[256];
    int fd = client_open(rig);
    client_send(fd, frame, frame_make(frame, key, 4, 1));
    while (rig->released == 0)
        rig_turn(rig);
    return fd;
}

static void others_are_served_between_slices(void **state)
{
    struct rig *rig = *state;
    uint8_t frame[256];
    int other = client_open(rig), fd = start_sliced(rig, SLICED);
    uint32_t before = rig->released;
    shard_turn(rig->shard, INT64_MAX); /* Must not sleep. */
    assert_int_equal(rig->released - before, SLICE_UNITS);
    client_send(other, frame, frame_make(frame, HEARTBEAT, 4, 2));
    assert_int_equal(next_id(rig, other), 2);
    assert_true(rig->released < ITEMS);
    assert_int_equal(next_id(rig, fd), 1);
    assert_int_equal(io_counts(rig->io).jobs, 1); /* The encoding. */
    close(fd);
    close(other);
}

static void ending_a_request_cancels_its_slice(void **state)
{
    struct rig *rig = *state;
    int fd = start_sliced(rig, SLICED);
    uint32_t before = rig->released;
    rig->parked[0]->gone = request_finish;
    connection_close(newest_connection(rig->shard), NULL);
    turns(rig, 2);
    assert_int_equal(rig->released, before);
    assert_true(shard_quiet(rig->shard));
    close(fd);
}

static void shutdown_in_any_iteration(void **state)
{
    (void)state;
    for (int i = 0; i < 50; i++) {
        struct rig rig;
        rig_open_shards(&rig, default_settings(), 2);
        int fd = start_sliced(&rig, i % 2 == 0 ? SLICED : SLICED_REMOTELY);
        assert_false(shard_quiet(rig.peers[i % 2]));
        turns(&rig, i / 2);
        rig_close(&rig);
        assert_int_equal(rig.released, ITEMS);
        close(fd);
    }
}

static void pipelined_requests_share_the_loop(void **state)
{
    struct rig *rig = *state;
    uint8_t frames[2048];
    size_t size = 0;
    for (int i = 0; i < 20; i++)
        size += frame_make(frames + size, PRODUCE, 9, i);
    int fd = client_open(rig);
    client_send(fd, frames, size);
    while (rig->handled < 20) {
        uint32_t before = rig->handled;
        shard_turn(rig->shard, INT64_MAX);
        assert_true(rig->handled - before <= 2);
    }
    close(fd);
}

/* Sends a large and a small Produce request. The server closes the connection during job number
 * `close_at`: growing the buffer, decoding, freeing. Returns how many jobs ran. */
static uint64_t large_frame_until(uint64_t close_at)
{
    enum { LARGE = OFFLOAD_MEMORY_BYTES + 1024 };
    struct rig rig;
    struct shard_settings settings = default_settings();
    settings.request_max_bytes = LARGE;
    rig_open(&rig, settings);
    uint8_t *frames = calloc(1, LARGE + 256);
    frame_make(frames, PRODUCE, 9, 0);
    store_be32(frames, LARGE - 4);
    size_t size = LARGE + frame_make(frames + LARGE, PRODUCE, 9, 1), sent = 0;
    int fd = client_open(&rig);
    while (rig.handled < 2 && io_counts(rig.io).jobs + rig.shard->runtime->job_count < close_at) {
        ssize_t put = send(fd, frames + sent, size - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (put > 0) sent += (size_t)put;
        rig_turn(&rig);
    }
    connection_close(newest_connection(rig.shard), NULL);
    while (!shard_quiet(rig.shard))
        rig_turn(&rig);
    assert_int_equal(rig.shard->budget->bytes.used, 0);
    uint64_t jobs = io_counts(rig.io).jobs;
    rig_close(&rig);
    close(fd);
    free(frames);
    return jobs;
}

static void large_frames_are_offloaded_in_order(void **state)
{
    (void)state;
    assert_true(large_frame_until(UINT64_MAX) >= 3);
    for (uint64_t job = 1; job <= 3; job++)
        assert_true(large_frame_until(job) >= job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(others_are_served_between_slices),
        RIG_TEST(ending_a_request_cancels_its_slice),
        cmocka_unit_test(shutdown_in_any_iteration),
        RIG_TEST(pipelined_requests_share_the_loop),
        cmocka_unit_test(large_frames_are_offloaded_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
