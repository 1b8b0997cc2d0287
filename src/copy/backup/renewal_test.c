/* renewal_test.c - the rules bound both a chain and the extra uploads, over many backups. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "copy/backup/renewal.h"

#define POINTS 100000LL

static void a_chain_follows_its_bytes(void **unused)
{
    for (int64_t added = 1; added <= RENEWAL_LINK_BYTES * 2LL; added *= 8) {
        struct backup_partition partition = {0};
        struct backup_topic topic = {.partitions.items = &partition, .partitions.count = 1};
        struct backup_state state = {.topics.items = &topic, .topics.count = 1};
        struct backup_chain *chain = &partition.chain;
        int64_t extra_bytes = 0;
        for (; partition.end < POINTS; partition.end++) {
            renewal_check_links(&state);
            extra_bytes += partition.source.is_due ? chain->size_bytes : 0;
            chain->links = partition.source.is_due ? 1 : chain->links + 1;
            chain->size_bytes += added;
            partition.source.is_due = false;
            assert_true(chain->links <=
                        MAX(RENEWAL_LINKS, chain->size_bytes / RENEWAL_LINK_BYTES + 1));
        }
        assert_true(extra_bytes <= (added < RENEWAL_LINK_BYTES ? POINTS * RENEWAL_LINK_BYTES : 0));
    }
}

static void a_table_stays_small_whether_or_not_its_source_tells_its_size(void **unused)
{
    const int64_t table_bytes = 1 << 20;
    const int64_t added = 1000;
    for (int64_t told_bytes = 0; told_bytes <= table_bytes; told_bytes += table_bytes) {
        struct backup_partition partition = {.end = 1, .source.size_bytes = told_bytes};
        int64_t extra_bytes = 0;
        partition.chain.size_bytes = partition.chain.first_bytes = table_bytes;
        for (; partition.end < POINTS; partition.end++) {
            if (renewal_outgrows_source(&partition)) {
                partition.chain.size_bytes = table_bytes;
                extra_bytes += table_bytes;
            }
            partition.chain.size_bytes += added;
            assert_true(partition.chain.size_bytes < 3 * table_bytes);
        }
        assert_true(extra_bytes <= 2 * POINTS * added);
    }
}

static void a_renewal_that_saved_nothing_is_not_repeated_at_once(void **unused)
{
    struct backup_partition old = {.end = 1};
    struct backup_partition partition = {.end = 1,
                                         .copied_end = 1,
                                         .chain.size_bytes = 1 << 20,
                                         .source.size_bytes = 1000,
                                         .previous.items = &old,
                                         .previous.count = 1};
    struct backup_topic topic = {.partitions.items = &partition, .partitions.count = 1};
    struct backup_state state = {.topics.items = &topic, .topics.count = 1};
    assert_int_equal(renewal_finish(&state, 1), 1);
    partition.source.is_due = true;
    renewal_restrict(&state, 1000);
    assert_true(partition.source.is_due);
    renewal_restrict(&state, RENEWAL_LINKS);
    assert_false(partition.source.is_due);
}

static void new_records_end_the_delay_after_a_failed_renewal(void **unused)
{
    const int64_t wasted_bytes = 1 << 30;
    struct backup_partition old = {.end = 2, .chain.size_bytes = 8 * wasted_bytes};
    struct backup_partition partition = {.end = 1,
                                         .copied_end = 2,
                                         .chain.size_bytes = wasted_bytes,
                                         .previous.items = &old,
                                         .previous.count = 1};
    struct backup_topic topic = {.partitions.items = &partition, .partitions.count = 1};
    struct backup_state state = {.topics.items = &topic, .topics.count = 1};
    assert_true(renewal_abandon(&partition, 1));
    for (int64_t sequence = 2; sequence <= 4; sequence++) {
        renewal_correct_bytes(&partition, 2 * wasted_bytes);
        partition.chain.size_bytes += wasted_bytes / 2;
        partition.source.is_due = true;
        renewal_restrict(&state, sequence);
        assert_int_equal(partition.source.is_due, sequence == 4);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chain_follows_its_bytes),
        cmocka_unit_test(a_table_stays_small_whether_or_not_its_source_tells_its_size),
        cmocka_unit_test(new_records_end_the_delay_after_a_failed_renewal),
        cmocka_unit_test(a_renewal_that_saved_nothing_is_not_repeated_at_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
