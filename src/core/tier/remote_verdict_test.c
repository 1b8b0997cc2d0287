/* remote_verdict_test.c - the verdicts as a table, and the rules that hold for all evidence. */
#include "core/tier/remote_verdict.h"

#include "test/rig/core.h"

enum {
    COPIED = 1U << REMOTE_USE_COUNT_AS_COPIED,
    COMPARE = 1U << REMOTE_USE_COMPARE,
    RETENTION = 1U << REMOTE_USE_DECIDE_RETENTION,
    LOCAL = 1U << REMOTE_USE_DELETE_LOCAL,
    REPLACE = 1U << REMOTE_USE_REPLACE_COPY,
    DELETE = 1U << REMOTE_USE_DELETE_COPY,
    EVIDENCE_COUNT = 3 * 5 * 4 * 2 * 2,
};

#define COPY(from, found, compared, ...)                                                           \
    {.origin = REMOTE_ORIGIN_##from,                                                               \
     .objects = REMOTE_OBJECTS_##found,                                                            \
     .records = REMOTE_RECORDS_##compared,                                                         \
     __VA_ARGS__}
#define UNFINISHED                   .unfinished = true
#define PERMITS(copy, verdict, uses) {copy, REMOTE_VERDICT_##verdict, uses}
#define METHODS(copy, a, b, c, d)                                                                  \
    {copy, REMOTE_METHOD_##a, REMOTE_METHOD_##b, REMOTE_METHOD_##c, REMOTE_METHOD_##d}

static uint32_t uses_of(struct remote_evidence copy)
{
    uint32_t uses = 0;
    for (enum remote_use use = 0; use < REMOTE_USES; use++)
        uses |= (uint32_t)remote_verdict_permits(copy, use) << use;
    return uses;
}

static struct remote_evidence evidence_number(uint32_t n)
{
    return (struct remote_evidence){n % 3, n / 3 % 5, n / 15 % 4, n / 60 % 2, n / 120 % 2};
}

static void verdicts_match_the_table(void **state)
{
    (void)state;
    static const struct {
        struct remote_evidence copy;
        enum remote_verdict verdict;
        uint32_t uses;
    } rows[] = {
        PERMITS(COPY(UNKNOWN, UNCHECKED, NOT_COMPARED), UNCHECKED, COPIED),
        PERMITS(COPY(RECENT, FOUND, NOT_COMPARED), UNCHECKED, COPIED | COMPARE | REPLACE),
        PERMITS(COPY(UNKNOWN, FOUND, UNREADABLE), UNCHECKED, COPIED | COMPARE | REPLACE),
        PERMITS(COPY(OWN, UNCHECKED, NOT_COMPARED), SAME, COPIED | RETENTION | LOCAL),
        PERMITS(COPY(UNKNOWN, FOUND, EQUAL), SAME, COPIED | COMPARE | RETENTION | LOCAL | REPLACE),
        PERMITS(COPY(UNKNOWN, FOUND, UNEQUAL), DIFFERENT, COPIED | COMPARE),
        PERMITS(COPY(OWN, FOUND, UNEQUAL), DIFFERENT, COPIED | COMPARE),
        PERMITS(COPY(UNKNOWN, GONE, NOT_COMPARED), BROKEN, LOCAL | DELETE),
        PERMITS(COPY(UNKNOWN, INCOMPLETE, NOT_COMPARED), BROKEN, 0),
        PERMITS(COPY(UNKNOWN, INCOMPLETE, NOT_COMPARED, .repeated = true), BROKEN, 0),
        PERMITS(COPY(UNKNOWN, INCOMPLETE, EQUAL), BROKEN, LOCAL | DELETE),
        PERMITS(COPY(OWN, CORRUPT, NOT_COMPARED), BROKEN, LOCAL | DELETE),
        PERMITS(COPY(RECENT, CORRUPT, UNEQUAL), BROKEN, 0),
        PERMITS(COPY(UNKNOWN, UNCHECKED, NOT_COMPARED, UNFINISHED), BROKEN, LOCAL),
        PERMITS(COPY(UNKNOWN, GONE, NOT_COMPARED, UNFINISHED), BROKEN, LOCAL | DELETE),
        PERMITS(COPY(UNKNOWN, INCOMPLETE, NOT_COMPARED, UNFINISHED, .repeated = true), BROKEN,
                LOCAL | DELETE),
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (remote_verdict_of(rows[i].copy) != rows[i].verdict ||
            uses_of(rows[i].copy) != rows[i].uses)
            fail_msg("row %zu: verdict %d, uses %#x", i, remote_verdict_of(rows[i].copy),
                     uses_of(rows[i].copy));
}

static void methods_match_the_table(void **state)
{
    (void)state;
    static const struct {
        struct remote_evidence copy;
        enum remote_method follower, leader, leader_of_copy, without_crc;
    } rows[] = {
        METHODS(COPY(UNKNOWN, FOUND, NOT_COMPARED), DOWNLOAD, DOWNLOAD, DOWNLOAD, DOWNLOAD),
        METHODS(COPY(RECENT, FOUND, NOT_COMPARED), CRC, DOWNLOAD, DOWNLOAD, DOWNLOAD),
        METHODS(COPY(RECENT, FOUND, UNREADABLE), DOWNLOAD, DOWNLOAD, DOWNLOAD, DOWNLOAD),
        METHODS(COPY(OWN, FOUND, NOT_COMPARED), CRC, DOWNLOAD, NONE, DOWNLOAD),
        METHODS(COPY(RECENT, INCOMPLETE, NOT_COMPARED), CRC, CRC, CRC, NONE),
        METHODS(COPY(UNKNOWN, INCOMPLETE, NOT_COMPARED), NONE, NONE, NONE, NONE),
        METHODS(COPY(UNKNOWN, CORRUPT, NOT_COMPARED), DOWNLOAD, DOWNLOAD, DOWNLOAD, DOWNLOAD),
        METHODS(COPY(RECENT, GONE, NOT_COMPARED), NONE, NONE, NONE, NONE),
        METHODS(COPY(RECENT, UNCHECKED, NOT_COMPARED, UNFINISHED), CRC, CRC, CRC, NONE),
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (remote_verdict_method(rows[i].copy, REMOTE_ROLE_FOLLOWER, true) != rows[i].follower ||
            remote_verdict_method(rows[i].copy, REMOTE_ROLE_LEADER, true) != rows[i].leader ||
            remote_verdict_method(rows[i].copy, REMOTE_ROLE_LEADER_OF_COPY, true) !=
                rows[i].leader_of_copy ||
            remote_verdict_method(rows[i].copy, REMOTE_ROLE_FOLLOWER, false) != rows[i].without_crc)
            fail_msg("row %zu", i);
}

static void no_evidence_lets_records_go_without_proof(void **state)
{
    (void)state;
    for (uint32_t n = 0; n < EVIDENCE_COUNT; n++) {
        struct remote_evidence copy = evidence_number(n);
        uint32_t uses = uses_of(copy);
        bool gone = copy.objects == REMOTE_OBJECTS_GONE;
        bool proven = copy.records == REMOTE_RECORDS_EQUAL ||
                      (copy.origin == REMOTE_ORIGIN_OWN && copy.records != REMOTE_RECORDS_UNEQUAL);
        if (uses & (COMPARE | REPLACE))
            assert_true(copy.objects == REMOTE_OBJECTS_FOUND && !copy.unfinished);
        if (uses & RETENTION) assert_true(proven);
        if (uses & LOCAL) assert_true(proven || gone || copy.unfinished);
        if (uses & DELETE)
            assert_true((proven || gone || copy.repeated) && (uses & ~LOCAL) == DELETE);
    }
}

static void reads_prefer_the_better_verdict(void **state)
{
    (void)state;
    static const struct remote_evidence ascending[] = {
        COPY(UNKNOWN, INCOMPLETE, NOT_COMPARED),
        COPY(OWN, CORRUPT, NOT_COMPARED),
        COPY(OWN, FOUND, UNEQUAL),
        COPY(UNKNOWN, UNCHECKED, NOT_COMPARED),
        COPY(UNKNOWN, UNCHECKED, EQUAL),
    };
    for (size_t i = 1; i < ARRAY_SIZE(ascending); i++)
        assert_true(remote_verdict_read_rank(ascending[i - 1]) <
                    remote_verdict_read_rank(ascending[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdicts_match_the_table),
        cmocka_unit_test(methods_match_the_table),
        cmocka_unit_test(no_evidence_lets_records_go_without_proof),
        cmocka_unit_test(reads_prefer_the_better_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
