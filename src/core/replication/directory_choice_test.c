/* directory_choice_test.c - a table of cases, and rules that hold for every combination of facts.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/directory_choice.h"

enum {
    ALONE = 1 << 0,
    UNREGISTERED = 1 << 1,
    OTHER_LEADER = 1 << 2,
    SUCCESSOR = 1 << 3,
    ISR = 1 << 4,
    ELR = 1 << 5,
    FILES = 1 << 6,
    CAUGHT_UP = 1 << 7,
    ASIDE = 1 << 8,
    MOVED = 1 << 9,
    SWAPPING = 1 << 10,
    MARKS = 1 << 11,
    ACCEPTED = 1 << 12,
    OLD_EPOCH = 1 << 13,
    FLAGS_END = 1 << 14,
};

static struct directory_facts facts_of(enum directory_log log,
                                       enum directory_recorded recorded,
                                       int flags)
{
    return (struct directory_facts){
        .log = log,
        .recorded = recorded,
        .replicated = !(flags & ALONE),
        .registered = !(flags & UNREGISTERED),
        .has_other_leader = flags & OTHER_LEADER,
        .replacement = flags & MARKS ? REPLACEMENT_MARKING_LOST : REPLACEMENT_NONE,
        .accepted = flags & ACCEPTED,
        .needs_new_epoch = flags & OLD_EPOCH,
        .has_successor = flags & SUCCESSOR,
        .in_isr = flags & ISR,
        .in_elr = flags & ELR,
        .had_files = flags & FILES,
        .caught_up = flags & CAUGHT_UP,
        .aside = flags & ASIDE,
        .move_ready = flags & MOVED,
        .move_swapping = flags & SWAPPING,
    };
}

static const struct row {
    enum directory_log log;
    enum directory_recorded recorded;
    int flags;
    enum directory_choice choice;
} rows[] = {
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      ISR,                     DIRECTORY_REAL    },
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      UNREGISTERED,            DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      ASIDE,                   DIRECTORY_ASIDE   },
    {LOCAL_LOG_OPENED,   RECORDED_ASIDE,       ASIDE | MOVED,           DIRECTORY_FUTURE  },
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      ISR | SWAPPING,          DIRECTORY_FUTURE  },
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      ASIDE | SWAPPING,        DIRECTORY_ASIDE   },
    {LOCAL_LOG_UNOPENED, RECORDED_ASIDE,       ELR,                     DIRECTORY_REAL    },
    {LOCAL_LOG_FAILED,   RECORDED_ONLINE,      ISR | SUCCESSOR,         DIRECTORY_RESIGNED},
    {LOCAL_LOG_FAILED,   RECORDED_ONLINE,      ISR,                     DIRECTORY_RECORDED},
    {LOCAL_LOG_FAILED,   RECORDED_LOST,        SUCCESSOR,               DIRECTORY_RECORDED},
    {LOCAL_LOG_DAMAGED,  RECORDED_ONLINE,      ISR | SUCCESSOR,         DIRECTORY_RESIGNED},
    {LOCAL_LOG_DAMAGED,  RECORDED_ONLINE,      ISR,                     DIRECTORY_RESIGNED},
    {LOCAL_LOG_DAMAGED,  RECORDED_OFFLINE,     OTHER_LEADER,            DIRECTORY_RESIGNED},
    {LOCAL_LOG_DAMAGED,  RECORDED_OFFLINE,     OTHER_LEADER | MARKS,    DIRECTORY_LOST    },
    {LOCAL_LOG_OPENED,   RECORDED_LOST,        ACCEPTED,                DIRECTORY_REAL    },
    {LOCAL_LOG_OPENED,   RECORDED_LOST,        ACCEPTED | OTHER_LEADER, DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_ONLINE,      ACCEPTED | OLD_EPOCH,    DIRECTORY_RESIGNED},
    {LOCAL_LOG_DAMAGED,  RECORDED_ONLINE,      ALONE,                   DIRECTORY_REAL    },
    {LOCAL_LOG_ABSENT,   RECORDED_ONLINE,      SUCCESSOR,               DIRECTORY_RECORDED},
    {LOCAL_LOG_ABSENT,   RECORDED_ONLINE,      ALONE,                   DIRECTORY_NONE    },
    {LOCAL_LOG_UNOPENED, RECORDED_OFFLINE,     FILES,                   DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_OFFLINE,     FILES | ELR,             DIRECTORY_REAL    },
    {LOCAL_LOG_OPENED,   RECORDED_OFFLINE,     0,                       DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_OFFLINE,     OTHER_LEADER,            DIRECTORY_REAL    },
    {LOCAL_LOG_OPENED,   RECORDED_OFFLINE,     OTHER_LEADER | ISR,      DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_ASIDE_WIPED, OTHER_LEADER | ELR,      DIRECTORY_RESIGNED},
    {LOCAL_LOG_OPENED,   RECORDED_LOST,        OTHER_LEADER | FILES,    DIRECTORY_RECORDED},
    {LOCAL_LOG_OPENED,   RECORDED_LOST,        CAUGHT_UP,               DIRECTORY_REAL    },
    {LOCAL_LOG_OPENED,   RECORDED_LOST,        CAUGHT_UP | ELR,         DIRECTORY_RECORDED},
};

static void each_case_names_its_directory(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct directory_facts facts = facts_of(rows[i].log, rows[i].recorded, rows[i].flags);
        enum directory_choice choice = directory_choice_of(&facts);
        if (choice != rows[i].choice) fail_msg("row %zu gives %d", i, choice);
    }
}

static void a_log_that_is_damaged_while_it_leaves_lost_resigns_first(void **state)
{
    struct directory_facts facts =
        facts_of(LOCAL_LOG_DAMAGED, RECORDED_LOST, OTHER_LEADER | MARKS | CAUGHT_UP);
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_LOST);
    facts.leaves_lost = true;
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_RESIGNED);
}

static void a_replacement_that_is_taken_back_restores_the_directory(void **state)
{
    struct directory_facts facts = facts_of(LOCAL_LOG_OPENED, RECORDED_ONLINE, ISR);
    facts.replacement = REPLACEMENT_RESIGNING;
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_RESIGNED);
    facts = facts_of(LOCAL_LOG_OPENED, RECORDED_LOST, ELR);
    facts.replacement = REPLACEMENT_WAITING;
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_RECORDED);
    facts.was_intact = true;
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_REAL);
    facts.log = LOCAL_LOG_DAMAGED;
    assert_int_equal(directory_choice_of(&facts), DIRECTORY_RECORDED);
}

static void check_rules(const struct directory_facts *facts)
{
    enum directory_choice choice = directory_choice_of(facts);
    bool claims_records =
        choice == DIRECTORY_REAL || choice == DIRECTORY_FUTURE || choice == DIRECTORY_ASIDE;
    bool wiped = !facts->had_files && !facts->caught_up &&
                 (facts->recorded == RECORDED_OFFLINE || facts->recorded == RECORDED_ASIDE_WIPED);
    /* LOST lets the broker replace the files, so another replica must have the records. */
    if (choice == DIRECTORY_LOST)
        assert_true(facts->has_other_leader && facts->replacement == REPLACEMENT_MARKING_LOST);
    /* Under RESIGNED a partial copy would be trusted after a restart. */
    if (choice == DIRECTORY_RESIGNED) assert_int_not_equal(facts->recorded, RECORDED_LOST);
    if (!facts->replicated || !claims_records) return;
    assert_true(facts->registered && facts->log <= LOCAL_LOG_OPENED);
    if (facts->accepted && !facts->has_other_leader) return;
    assert_false(facts->recorded == RECORDED_LOST && (!facts->caught_up || facts->in_elr));
    assert_false(wiped && (facts->in_isr || facts->in_elr));
}

static void a_replica_that_may_lack_records_is_never_made_electable(void **state)
{
    for (enum directory_log log = 0; log <= LOCAL_LOG_ABSENT; log++)
        for (enum directory_recorded recorded = 0; recorded <= RECORDED_LOST; recorded++)
            for (int flags = 0; flags < FLAGS_END; flags++) {
                struct directory_facts facts = facts_of(log, recorded, flags);
                check_rules(&facts);
            }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case_names_its_directory),
        cmocka_unit_test(a_log_that_is_damaged_while_it_leaves_lost_resigns_first),
        cmocka_unit_test(a_replacement_that_is_taken_back_restores_the_directory),
        cmocka_unit_test(a_replica_that_may_lack_records_is_never_made_electable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
