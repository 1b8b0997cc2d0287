/* meta_properties_test.c - a damaged meta.properties file. */
#include "log/format/meta_properties.h"

#include "test/storage/rig/damage.h"

#define UP_TO_CLUSTER_ID "#\ncluster.id=MkU3OEVBNTcwNTJENDM2QT"
#define WHOLE_FILE UP_TO_CLUSTER_ID "\ndirectory.id=7SQ5t7YoRWyCFjgJAL1gzg\nnode.id=1\nversion=1\n"

static void write_valid_file(struct rig *rig, struct view text)
{
    struct log_meta meta;
    assert_int_equal(disk_replace(rig->io, rig->dir, "meta.properties", text), 0);
    assert_int_equal(log_meta_read(rig->io, rig->dir, &meta), LOG_META_OK);
}

static void flip_bit(struct rig *rig, uint32_t bit)
{
    flip_in(rig, disk_join(rig->dir, "meta.properties"), bit / 8, (uint8_t)(1U << bit % 8));
}

/* Otherwise a node would give the directory a new ID, and overwrite the file. */
static void assert_no_bit_hides_the_directory_id(struct rig *rig)
{
    struct log_meta meta;
    for (uint32_t bit = 0; bit < strlen(WHOLE_FILE) * 8; bit++) {
        flip_bit(rig, bit);
        if (log_meta_read(rig->io, rig->dir, &meta) == LOG_META_OK)
            assert_false(uuid_is_zero(meta.directory_id));
        flip_bit(rig, bit);
    }
}

static void no_flipped_bit_hides_the_directory_id(void **state)
{
    write_valid_file(*state, VIEW(WHOLE_FILE));
    assert_no_bit_hides_the_directory_id(*state);
}

static void no_flipped_bit_hides_a_damaged_line_break(void **state)
{
    for (uint32_t bit = 0; bit < 8; bit++) {
        write_valid_file(*state, VIEW(WHOLE_FILE));
        flip_bit(*state, VIEW(UP_TO_CLUSTER_ID).size * 8 + bit);
        assert_no_bit_hides_the_directory_id(*state);
    }
}

static void no_flipped_bit_hides_the_directory_id_in_version_0(void **state)
{
    write_valid_file(*state, VIEW(WHOLE_FILE));
    flip_bit(*state, (VIEW(WHOLE_FILE).size - 2) * 8);
    assert_no_bit_hides_the_directory_id(*state);
}

static void older_files_and_long_cluster_ids_are_valid(void **state)
{
    write_valid_file(*state, VIEW(UP_TO_CLUSTER_ID "\nnode.id=1\nversion=1\n"));
    write_valid_file(*state, VIEW(UP_TO_CLUSTER_ID "\nbroker.id=1\nversion=0\n"));
    write_valid_file(*state, VIEW("cluster.id=123e4567-e89b-12d3-a456-426614174000\n"
                                  "node.id=1\nversion=1\n"));
    write_valid_file(*state, VIEW("cluster.id=production-123e4567-e89b-12d3-a456-426614174000\n"
                                  "directory.id=7SQ5t7YoRWyCFjgJAL1gzg\nnode.id=1\nversion=1\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_flipped_bit_hides_the_directory_id, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(no_flipped_bit_hides_a_damaged_line_break, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(no_flipped_bit_hides_the_directory_id_in_version_0,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(older_files_and_long_cluster_ids_are_valid, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
