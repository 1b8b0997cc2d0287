/* metadata_loss_test.c - reading dohle-synced. */
#include "broker/raft/metadata_loss.h"
#include "test/storage/rig/rig.h"

static void a_flipped_bit_leaves_a_lower_bound(void **state)
{
    struct rig *rig = *state;
    const uint64_t end = 48;
    for (uint32_t bit = 0; bit < 128; bit++) {
        uint8_t bytes[16];
        uint64_t flip = UINT64_C(1) << bit % 64;
        store_be64(bytes, bit < 64 ? end ^ flip : end);
        store_be64(bytes + 8, bit < 64 ? ~end : ~end ^ flip);
        assert_int_equal(disk_write_synced(rig->io, disk_join(rig->dir, "dohle-synced").text,
                                           view_of(bytes, sizeof(bytes))),
                         0);
        assert_int_equal(metadata_loss_read_synced_end(rig->io, rig->dir), end & ~flip);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flipped_bit_leaves_a_lower_bound, rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
