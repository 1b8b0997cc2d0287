/* fetch_wait_test.c - when a Fetch or ShareFetch request responds. */
#include "test/rig/core.h"

#include "core/fetch_wait.h"

#define NOW    1000
#define UNTIL  1500
#define DISK   6000
#define REMOTE 3000

static const struct fetch_wait for_100 = {100, UNTIL, DISK, REMOTE};

static void each_finding_has_its_deadline(void **state)
{
    static const struct {
        struct fetch_findings findings;
        int64_t at_ms;
    } rows[] = {
        {{0},                                                                                      UNTIL },
        {{.has_records = true, .available_bytes = 99},                                             UNTIL },
        {{.has_records = true, .available_bytes = 100},                                            NOW   },
        {{.has_records = true, .available_bytes = 1, .backlog = true},                             NOW   },
        {{.available_bytes = 100},                                                                 UNTIL },
        {{.urgent = true},                                                                         NOW   },
        {{.opening = true},                                                                        DISK  },
        {{.downloading = true},                                                                    REMOTE},
        {{.has_records = true, .available_bytes = 100, .opening = true, .downloading = true},      NOW   },
        {{.has_records = true, .available_bytes = 100, .urgent = true, .unsynced_directories = 1},
         DISK                                                                                            },
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        assert_int_equal(fetch_respond_at_ms(&for_100, &rows[i].findings, NOW), rows[i].at_ms);
    assert_int_equal(
        fetch_respond_at_ms(&(struct fetch_wait){.until_ms = UNTIL}, &rows[0].findings, NOW), NOW);
}

static void a_slow_sync_delays_only_its_own_directory(void **state)
{
    static const struct {
        uint32_t readable, unsynced;
        uint64_t bytes;
        int64_t started_ms, at_ms;
    } rows[] = {
        {1, 1, 100, 0,                        DISK                    },
        {3, 3, 100, 0,                        DISK                    },
        {1, 2, 100, NOW,                      NOW + FETCH_SLOW_SYNC_MS},
        {1, 2, 100, NOW - FETCH_SLOW_SYNC_MS, NOW                     },
        {3, 2, 100, 0,                        NOW                     },
        {1, 2, 99,  0,                        UNTIL                   },
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct fetch_findings sum = {.has_records = true,
                                     .available_bytes = rows[i].bytes,
                                     .readable_directories = rows[i].readable};
        struct fetch_findings other = {.unsynced_directories = rows[i].unsynced,
                                       .sync_started_ms = rows[i].started_ms};
        fetch_findings_add(&sum, &other);
        assert_int_equal(fetch_respond_at_ms(&for_100, &sum, NOW), rows[i].at_ms);
    }
}

static void a_slow_barrier_delays_only_its_own_partition(void **state)
{
    struct fetch_findings barrier = {.confirming = true, .barrier_since_ms = NOW};
    struct fetch_findings sum = {.has_records = true, .available_bytes = 100};
    int64_t slow_ms = NOW + FETCH_SLOW_BARRIER_MS;
    fetch_findings_add(&sum, &barrier);
    assert_int_equal(fetch_respond_at_ms(&for_100, &sum, NOW), slow_ms);
    assert_int_equal(fetch_respond_at_ms(&for_100, &sum, slow_ms), slow_ms);
    assert_int_equal(fetch_respond_at_ms(&for_100, &barrier, slow_ms), DISK);
}

static struct fetch_findings findings_of(uint32_t bits)
{
    return (struct fetch_findings){
        .available_bytes = bits & 1 ? 60 : 0,
        .has_records = bits & 2,
        .backlog = bits & 4,
        .urgent = bits & 8,
        .opening = bits & 16,
        .downloading = bits & 32,
        .unsynced_directories = bits & 64 ? 1 : 0,
        .readable_directories = bits >> 7,
        .sync_started_ms = NOW,
    };
}

/* Otherwise a request would wait for ever, or wake again and again without a change. */
static void every_wait_ends_after_at_most_two_timers(void **state)
{
    for (uint32_t bits = 0; bits < 512 * 512; bits++) {
        struct fetch_findings sum = findings_of(bits % 512), other = findings_of(bits / 512);
        fetch_findings_add(&sum, &other);
        int64_t now_ms = NOW;
        for (int timer = 0; timer < 2; timer++) {
            int64_t at_ms = fetch_respond_at_ms(&for_100, &sum, now_ms);
            now_ms = MAX(now_ms, at_ms);
        }
        assert_true(now_ms <= DISK && fetch_respond_at_ms(&for_100, &sum, now_ms) <= now_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_finding_has_its_deadline),
        cmocka_unit_test(a_slow_sync_delays_only_its_own_directory),
        cmocka_unit_test(a_slow_barrier_delays_only_its_own_partition),
        cmocka_unit_test(every_wait_ends_after_at_most_two_timers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
