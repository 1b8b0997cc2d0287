/* replica_status_test.c - the properties of the transition table that the broker relies on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/replica_status.h"

static void only_a_waiting_replica_begins_to_lead(void **state)
{
    for (enum replica_status from = 0; from < REPLICA_STATUSES; from++)
        assert_int_equal(replica_status_may_change(from, REPLICA_LEADING), from == REPLICA_WAITING);
}

static void a_damaged_or_offline_replica_can_only_be_deleted(void **state)
{
    for (enum replica_status to = 0; to < REPLICA_STATUSES; to++) {
        assert_int_equal(replica_status_may_change(REPLICA_DAMAGED, to), to == REPLICA_DELETED);
        assert_int_equal(replica_status_may_change(REPLICA_OFFLINE, to), to == REPLICA_DELETED);
        assert_false(replica_status_may_change(REPLICA_DELETED, to));
    }
}

static void an_opened_replica_stays_opened_until_it_is_deleted(void **state)
{
    for (enum replica_status from = 0; from < REPLICA_STATUSES; from++)
        for (enum replica_status to = 0; to < REPLICA_DELETED; to++)
            if (replica_status_is_opened(from) && replica_status_may_change(from, to))
                assert_true(replica_status_is_opened(to));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_waiting_replica_begins_to_lead),
        cmocka_unit_test(a_damaged_or_offline_replica_can_only_be_deleted),
        cmocka_unit_test(an_opened_replica_stays_opened_until_it_is_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
