/* acknowledged_file_test.c - damaged, torn and outdated contents of dohle-acknowledged. */
#include "broker/raft/acknowledged_file.h"
#include "test/storage/rig/rig.h"

#define FILE_BYTES 72U

static void encode(const struct rig *rig, int64_t end, uint8_t *out)
{
    struct disk_bytes bytes;
    struct acknowledged file = {.end = end, .epoch = 3, .node_id = 1, .directory_id = {{9}}};
    assert_int_equal(acknowledged_file_write(rig->io, rig->dir, &file), 0);
    assert_int_equal(disk_read_whole(rig->io, io_mem(rig->io),
                                     disk_join(rig->dir, ACKNOWLEDGED_FILE).text, FILE_BYTES,
                                     &bytes),
                     0);
    memcpy(out, bytes.data, FILE_BYTES);
    disk_free(io_mem(rig->io), &bytes);
}

static int64_t end_of(const struct rig *rig, struct view bytes)
{
    struct acknowledged file;
    assert_int_equal(disk_write_synced(rig->io, disk_join(rig->dir, ACKNOWLEDGED_FILE).text, bytes),
                     0);
    assert_int_equal(acknowledged_file_read(rig->io, rig->dir, &file), 0);
    return file.end;
}

static void a_changed_byte_loses_nothing(void **state)
{
    uint8_t bytes[FILE_BYTES];
    encode(*state, 48, bytes);
    for (uint32_t at = 0; at < FILE_BYTES; at++) {
        bytes[at] ^= 0x10U;
        assert_int_equal(end_of(*state, view_of(bytes, FILE_BYTES)), 48);
        bytes[at] ^= 0x10U;
    }
}

static void a_torn_write_leaves_the_old_or_the_new_offset(void **state)
{
    uint8_t old[FILE_BYTES];
    uint8_t next[FILE_BYTES];
    encode(*state, 48, old);
    encode(*state, 50, next);
    for (uint32_t size = 0; size <= FILE_BYTES; size++) {
        bool has_copy = size >= FILE_BYTES / 2;
        memcpy(old, next, size);
        assert_int_equal(end_of(*state, view_of(old, FILE_BYTES)), has_copy ? 50 : 48);
        assert_int_equal(end_of(*state, view_of(next, size)), has_copy ? 50 : 0);
    }
}

#define STATE(leader, epoch)                                                                       \
    "{\"leaderId\":" #leader ",\"leaderEpoch\":" #epoch ",\"votedId\":-1,\"data_version\":0}"

static int64_t required_end(const char *quorum_state, int32_t last_epoch, bool has_invalid_tail)
{
    const struct acknowledged file = {.end = 48, .epoch = 3, .node_id = 1};
    struct acknowledged_evidence seen = {view_of_string(quorum_state), last_epoch, has_invalid_tail,
                                         true};
    return acknowledged_file_required_end(&file, &seen);
}

static void another_program_may_have_truncated_for_a_later_leader(void **state)
{
    assert_int_equal(required_end("", 4, false), 0);
    assert_int_equal(required_end(STATE(2, 4), 3, true), 0);
    assert_int_equal(required_end(STATE(-1, 5), 2, false), 0);
    assert_int_equal(required_end(STATE(2, 4) "\n", 3, false), 0);
}

static void nothing_else_excuses_a_shorter_log(void **state)
{
    assert_int_equal(required_end("", 2, false), 48);
    assert_int_equal(required_end("", 3, false), 48);
    assert_int_equal(required_end(STATE(2, 3), 3, false), 48);
    assert_int_equal(required_end(STATE(-1, 4) "\n", 3, false), 48);
    assert_int_equal(required_end(STATE(1, 4) "\n", 3, false), 48);
    assert_int_equal(required_end(STATE(2, 4) "\n", 3, true), 48);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_changed_byte_loses_nothing, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_torn_write_leaves_the_old_or_the_new_offset, rig_open,
                                        rig_close),
        cmocka_unit_test(another_program_may_have_truncated_for_a_later_leader),
        cmocka_unit_test(nothing_else_excuses_a_shorter_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
