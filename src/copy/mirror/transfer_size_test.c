/* transfer_size_test.c - fetch sizes follow a link. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "copy/mirror/transfer_size.h"

enum { BATCH_BYTES = 16000, EXCHANGES = 10 };

struct link {
    int64_t bytes_per_ms, round_trip_ms;
};

/* Returns the last exchange. */
static struct transfer settle(struct transfer_size *size, struct link link)
{
    struct transfer transfer = {0, link.round_trip_ms};
    for (int i = 0; i < EXCHANGES; i++) {
        transfer_size_update(size, transfer);
        transfer.bytes = size->bytes / BATCH_BYTES * BATCH_BYTES;
        transfer.duration_ms = link.round_trip_ms + transfer.bytes / link.bytes_per_ms;
    }
    return transfer;
}

static void follows_a_link_that_slows_down_and_recovers(void **state)
{
    struct transfer_size size = TRANSFER_SIZE_INITIAL;
    for (int i = 0; i < 2; i++) {
        (void)settle(&size, (struct link){100000, 60});
        assert_int_equal(size.bytes, TRANSFER_BYTES_MAX);
        assert_in_range(settle(&size, (struct link){300, 60}).duration_ms, 250, 400);
    }
}

static void keeps_a_distant_link_busy(void **state)
{
    struct transfer_size size = TRANSFER_SIZE_INITIAL;
    assert_in_range(settle(&size, (struct link){1000, 600}).duration_ms, 1200, 1500);
}

static void a_limit_cuts_no_batch_of_the_usual_size(void **state)
{
    assert_int_equal(transfer_size_limit(100000, 30000), 300000);
    assert_int_equal(transfer_size_limit(400000, 30000), 390000);
    assert_int_equal(transfer_size_limit(TRANSFER_BYTES_MAX, 1000000), 4000000);
    assert_int_equal(transfer_size_limit(100000, 60000), 1);
    assert_int_equal(transfer_size_limit(100000, 0), 100000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follows_a_link_that_slows_down_and_recovers),
        cmocka_unit_test(keeps_a_distant_link_busy),
        cmocka_unit_test(a_limit_cuts_no_batch_of_the_usual_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
