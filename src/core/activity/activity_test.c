/* activity_test.c - the table of clients, the report's encoding, and rates from two reports. */
#include <stdio.h>
#include <stdlib.h>

#include "test/rig/core.h"

#include "core/activity/activity_clients.h"
#include "core/activity/activity_rates.h"

static struct activity_client *count(struct activity_clients *clients,
                                     uint64_t *serial,
                                     const char *id,
                                     uint64_t bytes)
{
    struct activity_identity identity = {VIEW("User"), VIEW("alice"), view_of_string(id),
                                         VIEW("10.0.0.1")};
    struct activity_client *client = activity_clients_get(clients, &identity, serial);
    client->counts.values[ACTIVITY_BYTES_IN] += bytes;
    client->counts.values[ACTIVITY_REQUESTS]++;
    client->score += bytes + ACTIVITY_REQUEST_SCORE;
    return client;
}

static void test_busy_clients_stay_among_a_million(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct activity_clients *clients = calloc(1, sizeof(*clients));
        uint64_t serial = 1;
        char id[32];
        assert_non_null(clients);
        clients->seed = seed;
        for (int i = 0; i < 1000000; i++) {
            if (i % 100000 == 0) activity_clients_age(clients);
            if (i % 5000 == 0) count(clients, &serial, "large", 1 << 20);
            if (i % 100 == 0) count(clients, &serial, "frequent", 10);
            (void)snprintf(id, sizeof(id), "once-%d", i);
            count(clients, &serial, id, 100);
        }
        assert_int_equal(count(clients, &serial, "large", 0)->counts.values[ACTIVITY_BYTES_IN],
                         200 << 20);
        assert_int_equal(count(clients, &serial, "frequent", 0)->counts.values[ACTIVITY_REQUESTS],
                         10001);
        free(clients);
    }
}

static void test_long_ids_stay_distinct(void **state)
{
    (void)state;
    struct activity_clients *clients = calloc(1, sizeof(*clients));
    uint64_t serial = 1;
    char id[402] = "";
    assert_non_null(clients);
    for (size_t i = 0; i < 400; i += 2)
        memcpy(id + i, "\xc3\xa9", 3);
    struct activity_row one = activity_client_row(count(clients, &serial, id, 1));
    id[400] = 'x';
    struct activity_row two = activity_client_row(count(clients, &serial, id, 1));
    assert_false(view_equal(one.texts[ACTIVITY_CLIENT_ID], two.texts[ACTIVITY_CLIENT_ID]));
    assert_int_equal(one.texts[ACTIVITY_CLIENT_ID].size, 119);
    assert_memory_equal(one.texts[ACTIVITY_CLIENT_ID].data + 108, "\xc3\xa9~", 3);
    free(clients);
}

static void test_a_delay_counts_as_it_passes(void **state)
{
    (void)state;
    struct activity_counts counts = {0};
    activity_counts_throttle(&counts, 1000, 5000);
    assert_int_equal(activity_counts_at(counts, 1000).values[ACTIVITY_THROTTLE_MS], 0);
    activity_counts_throttle(&counts, 2000, 1000); /* Of another connection, within the first. */
    assert_int_equal(activity_counts_at(counts, 3000).values[ACTIVITY_THROTTLE_MS], 2000);
    activity_counts_throttle(&counts, 4000, 3000);
    assert_int_equal(activity_counts_at(counts, 9000).values[ACTIVITY_THROTTLE_MS], 6000);
    activity_counts_throttle(&counts, 10000, 500);
    assert_int_equal(activity_counts_at(counts, 10100).values[ACTIVITY_THROTTLE_MS], 6100);
}

struct report {
    uint8_t bytes[4096];
    uint32_t size;
};

static void put(struct report *report, struct activity_row row)
{
    uint8_t bytes[ACTIVITY_ROW_BYTES_MAX];
    struct view written = activity_row_write(&row, bytes);
    memcpy(report->bytes + report->size, written.data, written.size);
    report->size += written.size;
}

static void put_shard(struct report *report, const char *id, uint64_t next_serial, uint64_t ms)
{
    put(report,
        (struct activity_row){ACTIVITY_SHARD, next_serial, ms, .texts = {view_of_string(id)}});
}

static void put_client(struct report *report, const char *name, uint64_t serial, uint64_t bytes)
{
    put(report, (struct activity_row){ACTIVITY_CLIENT, serial, .counts = {{bytes}},
                                      .texts = {view_of_string(name)}});
}

enum { SEEN_BYTES = 200 };

static void note(void *context, const struct activity_row *row, const struct activity_rates *rates)
{
    char *seen = context;
    size_t size = strlen(seen);
    (void)snprintf(seen + size, SEEN_BYTES - size, "%.*s=%g ", (int)row->texts[0].size,
                   (const char *)row->texts[0].data, rates->per_s[ACTIVITY_BYTES_IN]);
}

static enum activity_comparison compare(const struct report *before,
                                        const struct report *after,
                                        char seen[SEEN_BYTES])
{
    struct rig_mem heap;
    struct arena arena;
    rig_mem_init(&heap);
    arena_init(&arena, &heap.mem, 0);
    seen[0] = '\0';
    struct activity_reports reports = {view_of(before->bytes, before->size),
                                       view_of(after->bytes, after->size)};
    enum activity_comparison result = activity_rates_compare(reports, &arena, note, seen);
    arena_free(&arena);
    return result;
}

static void test_rates_follow_each_shard_and_row(void **state)
{
    (void)state;
    struct report before = {0};
    struct report after = {0};
    char seen[SEEN_BYTES];
    put_shard(&before, "a", 10, 1000);
    put_client(&before, "idle", 2, 7);
    put_client(&before, "busy", 1, 100);
    put_client(&before, "evicted", 3, 50);
    put_shard(&before, "b", 1, 0);
    put_shard(&after, "a", 11, 3000);
    put_client(&after, "new", 10, 40);
    put_client(&after, "busy", 1, 300);
    put(&after, (struct activity_row){.kind = ACTIVITY_KINDS}); /* Of a later release. */
    put_client(&after, "busy", 1, 300);
    put_client(&after, "idle", 2, 7);
    put_client(&after, "newly allowed", 4, 9000);
    put_shard(&after, "b", 2, 500);
    put_client(&after, "busy", 1, 5);
    assert_int_equal(compare(&before, &after, seen), ACTIVITY_COMPARED);
    assert_string_equal(seen, "busy=100 new=20 busy=10 ");

    for (struct report cut = after; cut.size-- > 0;)
        if (compare(&before, &cut, seen) != ACTIVITY_COMPARED) assert_string_equal(seen, "");
    after.size--;
    assert_int_equal(compare(&before, &after, seen), ACTIVITY_MALFORMED);
}

static void test_a_restart_gives_no_rates(void **state)
{
    (void)state;
    struct report before = {0};
    struct report after = {0};
    char seen[SEEN_BYTES];
    put_shard(&before, "a", 1, 0);
    put_shard(&after, "b", 2, 1000);
    put_client(&after, "busy", 1, 300);
    assert_int_equal(compare(&before, &after, seen), ACTIVITY_RESTARTED);
    assert_string_equal(seen, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_busy_clients_stay_among_a_million),
        cmocka_unit_test(test_long_ids_stay_distinct),
        cmocka_unit_test(test_a_delay_counts_as_it_passes),
        cmocka_unit_test(test_rates_follow_each_shard_and_row),
        cmocka_unit_test(test_a_restart_gives_no_rates),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
