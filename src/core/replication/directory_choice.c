/* directory_choice.c - see directory_choice.h. */
#include "core/replication/directory_choice.h"

const struct uuid directory_choice_resigned = {
    {'d', 'o', 'h', 'l', 'e', '-', 'r', 'e', 's', 'i', 'g', 'n', 'e', 'd'}
};

/* Whether a usable log has every record that the controller credits it with. */
static bool is_trusted(const struct directory_facts *facts)
{
    /* Only a trusted replica steps aside, so it is intact even if it has no files. */
    if (facts->recorded == RECORDED_ONLINE || facts->recorded == RECORDED_ASIDE) return true;
    if (facts->was_intact) return true;
    /* A new leader's high watermark can be stale. An ELR member must first rejoin the ISR. */
    if (facts->caught_up && !facts->in_elr) return true;
    if (facts->log == LOCAL_LOG_UNOPENED) return false;
    if (facts->accepted && !facts->has_other_leader) return true;
    if (facts->recorded == RECORDED_LOST) return false;
    return facts->had_files || (facts->has_other_leader && !facts->in_isr && !facts->in_elr);
}

enum copy_condition directory_choice_condition(const struct directory_facts *facts)
{
    if (facts->log == LOCAL_LOG_DAMAGED) return COPY_DAMAGED;
    if (facts->log == LOCAL_LOG_FAILED || facts->log == LOCAL_LOG_ABSENT) return COPY_FAILED;
    if (!facts->replicated || (facts->registered && is_trusted(facts))) return COPY_INTACT;
    return facts->registered && facts->log == LOCAL_LOG_OPENED ? COPY_PARTIAL : COPY_OPENING;
}

bool directory_choice_is_in_doubt(const struct directory_facts *facts)
{
    return facts->replicated && directory_choice_condition(facts) != COPY_INTACT;
}

static enum directory_choice choose_in_doubt(const struct directory_facts *facts)
{
    if (!facts->registered) return DIRECTORY_RECORDED;
    if (facts->recorded == RECORDED_LOST) return DIRECTORY_RECORDED;
    /* A leader that serves nothing would keep an unclean election from choosing a better copy. */
    if (facts->log == LOCAL_LOG_DAMAGED) return DIRECTORY_RESIGNED;
    /* The only complete copy stays the leader, so that repairing its disk is enough. */
    if (facts->log == LOCAL_LOG_FAILED)
        return facts->has_successor ? DIRECTORY_RESIGNED : DIRECTORY_RECORDED;
    /* It may have to rejoin the ISR, and no leader adds a replica that has stepped aside. */
    if (facts->log == LOCAL_LOG_OPENED && facts->recorded == RECORDED_ASIDE_WIPED)
        return DIRECTORY_RESIGNED;
    return DIRECTORY_RECORDED;
}

static enum directory_choice choose_for_replacement(const struct directory_facts *facts)
{
    /* Only a change in the metadata shows that the earlier request can have no further effect. */
    if (facts->leaves_lost) return DIRECTORY_RESIGNED;
    if (facts->replacement == REPLACEMENT_MARKING_LOST && facts->has_other_leader)
        return DIRECTORY_LOST;
    return facts->recorded == RECORDED_LOST ? DIRECTORY_RECORDED : DIRECTORY_RESIGNED;
}

enum directory_choice directory_choice_of(const struct directory_facts *facts)
{
    if (facts->replacement == REPLACEMENT_RESIGNING ||
        facts->replacement == REPLACEMENT_MARKING_LOST)
        return choose_for_replacement(facts);
    if (facts->needs_new_epoch && facts->recorded != RECORDED_LOST) return DIRECTORY_RESIGNED;
    if (directory_choice_is_in_doubt(facts)) return choose_in_doubt(facts);
    if (facts->log == LOCAL_LOG_ABSENT) return DIRECTORY_NONE;
    /* A move is a way out of a bad directory, and needs its destination recorded. */
    if (facts->move_ready) return DIRECTORY_FUTURE;
    if (facts->aside) return DIRECTORY_ASIDE;
    /* After a crash between the renames, the copy is used only if the metadata names it. */
    return facts->move_swapping ? DIRECTORY_FUTURE : DIRECTORY_REAL;
}
