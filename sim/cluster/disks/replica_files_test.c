/* replica_files_test.c - flipped base offsets and leader epochs. */
#include "sim/cluster/disks/replica_files.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "record/batch_build.h"
#include "sys/memory.h"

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

static void a_flipped_header_is_recognized_in_every_file_of_batches(void **state)
{
    (void)state;
    static const char *const paths[] = {"/data/__cluster_metadata-0/0.log",
                                        "/data/__cluster_metadata-0/0-0.checkpoint",
                                        "/data/topic-0/0.log.swap"};
    struct mem mem;
    struct sink sink;
    struct batch_build build;
    struct view batch;
    memory_init(&mem, 0);
    sink_init(&sink, &mem, 1024);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    batch_build_add(&build, &(struct record_input){.key = VIEW("k"), .value = VIEW("v")});
    assert_int_equal(batch_build_finish(&build, -1, &batch), RECORD_OK);
    for (uint32_t at = 0; at < batch.size; at++) {
        struct sim_flaw bit = sim_flaw_of_bit(at, 0);
        struct sim_flaw sector = sim_flaw_of_sector(at, batch.size);
        for (uint32_t i = 0; i < ARRAY_SIZE(paths); i++) {
            assert_int_equal(replica_files_flips_header(paths[i], batch, &bit),
                             at < 8 || (at >= 12 && at < 16));
            assert_false(replica_files_flips_header(paths[i], batch, &sector));
        }
        assert_false(replica_files_flips_header("/data/topic-0/0.index", batch, &bit));
    }
    sink_free(&sink);
}

static void headers_are_flipped_only_on_request(void **state)
{
    (void)state;
    bool features[FEATURES];
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct run_options options = {.seed = seed, .may_draw_mistakes = true, .with = "bit-rot"};
        features_draw(features, &options);
        assert_false(features[FEATURE_ROT_HEADERS]);
        options.with = "rot-headers";
        features_draw(features, &options);
        assert_true(features[FEATURE_ROT_HEADERS] && features[FEATURE_BIT_ROT] &&
                    features[FEATURE_ROT_SEGMENTS]);
        options.with = "mistakes,rot-headers";
        features_draw(features, &options);
        assert_true(features[FEATURE_ROT_HEADERS] && !features[FEATURE_BIT_ROT]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_one_bit_of_the_same_batch_is_undone),
        cmocka_unit_test(a_flipped_header_is_recognized_in_every_file_of_batches),
        cmocka_unit_test(headers_are_flipped_only_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
