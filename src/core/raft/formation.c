/* formation.c - see formation.h. */
#include "core/raft/formation.h"

static uint32_t count_voters(const struct formation_facts *facts, enum formation_voter state)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < facts->voter_count; i++)
        count += facts->voters[i] == state;
    return count;
}

enum formation_decision formation_decide(const struct formation_facts *facts)
{
    for (uint32_t i = 0; i < facts->directory_count; i++)
        if (facts->directory_used[i]) return FORMATION_NOT_EMPTY;
    if (count_voters(facts, FORMATION_FOREIGN) > 0) return FORMATION_MISCONFIGURED;
    /* This voter has seen that one empty, so it runs the cluster that both have agreed to. */
    if (count_voters(facts, FORMATION_RUNNING) > 0)
        return facts->agreed ? FORMATION_FORMAT : FORMATION_CLUSTER_EXISTS;
    if (count_voters(facts, FORMATION_SILENT) > 0 || !facts->listened) return FORMATION_WAIT;
    if (facts->callers != FORMATION_CALLERS_EMPTY || facts->silent_brokers > 0)
        return FORMATION_WAIT;
    if (facts->voter_count > 0 && !facts->agreed) return FORMATION_AGREE;
    return count_voters(facts, FORMATION_EMPTY) > 0 ? FORMATION_WAIT : FORMATION_FORMAT;
}
