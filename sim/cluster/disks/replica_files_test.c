/* replica_files_test.c - which leader epochs a flipped bit explains. */
#include "sim/cluster/disks/replica_files.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void only_one_bit_of_the_same_batch_is_undone(void **state)
{
    (void)state;
    struct ledger_entry entry = {.base_offset = 25, .leader_epoch = 4, .crc = 99};
    struct ledger ledger = {.entries = &entry, .count = 1};
    struct batch_header flipped = {.base_offset = 25, .leader_epoch = 5, .crc = 99};
    struct batch_header other_epoch = {.base_offset = 25, .leader_epoch = 7, .crc = 99};
    struct batch_header other_records = {.base_offset = 25, .leader_epoch = 5, .crc = 98};
    struct batch_header other_offset = {.base_offset = 26, .leader_epoch = 5, .crc = 99};
    assert_int_equal(replica_files_unflipped_epoch(&ledger, &flipped), 4);
    assert_int_equal(replica_files_unflipped_epoch(&ledger, &other_epoch), 7);
    assert_int_equal(replica_files_unflipped_epoch(&ledger, &other_records), 5);
    assert_int_equal(replica_files_unflipped_epoch(&ledger, &other_offset), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_one_bit_of_the_same_batch_is_undone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
