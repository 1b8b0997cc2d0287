/* meta_properties_test.c - a damaged meta.properties file. */
#include "log/format/meta_properties.h"

#include "test/storage/rig/damage.h"

/* A node would give the directory a new ID, and overwrite the file. */
static void no_flipped_bit_hides_the_directory_id(void **state)
{
    struct rig *rig = *state;
    struct disk_path path = disk_join(rig->dir, "meta.properties");
    struct view text = VIEW("#\ncluster.id=MkU3OEVBNTcwNTJENDM2QT\n"
                            "directory.id=7SQ5t7YoRWyCFjgJAL1gzg\nnode.id=1\nversion=1\n");
    struct log_meta meta;
    assert_int_equal(disk_replace(rig->io, rig->dir, "meta.properties", text), 0);
    assert_int_equal(log_meta_read(rig->io, rig->dir, &meta), LOG_META_OK);
    for (uint32_t bit = 0; bit < text.size * 8; bit++) {
        flip_in(rig, path, bit / 8, (uint8_t)(1U << bit % 8));
        if (log_meta_read(rig->io, rig->dir, &meta) == LOG_META_OK)
            assert_false(uuid_is_zero(meta.directory_id));
        flip_in(rig, path, bit / 8, (uint8_t)(1U << bit % 8));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_flipped_bit_hides_the_directory_id, rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
