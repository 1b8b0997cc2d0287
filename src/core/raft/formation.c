/* formation.c - see formation.h. */
#include "core/raft/formation.h"

#include "base/reader.h"

#define MEMBER_TAG 10009U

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

struct view formation_member_write(int32_t node_id, uint8_t out[FORMATION_MEMBER_TAGS_BYTES])
{
    static const uint8_t head[] = {0x80 | (MEMBER_TAG & 0x7f), MEMBER_TAG >> 7, sizeof(node_id)};
    memcpy(out, head, sizeof(head));
    store_be32(out + sizeof(head), (uint32_t)node_id);
    return view_of(out, FORMATION_MEMBER_TAGS_BYTES);
}

int32_t formation_member_read(struct view tags)
{
    struct reader value;
    if (!reader_find_tag(tags, MEMBER_TAG, &value)) return -1;
    int32_t node_id = (int32_t)reader_be32(&value);
    return value.fault == READER_OK ? node_id : -1;
}
