/* orphans.c - `dohle tier check --delete-orphans`; see operator_tools.h.
 *
 * The decision is the command's own. Its input comes from the memory of each partition's leader,
 * where the command reads __remote_log_metadata. */
#include <stdio.h>

#include "broker/tier/tier_inside.h"
#include "core/tier/remote_orphan.h"
#include "io/sim/sim_object.h"
#include "sim/cluster/operator/operator_tools.h"

#define COPIES_MAX 256U

struct candidate {
    struct world *world;
    const struct remote_partition *name;
    struct view batches;
};

static struct view batches_of(const struct candidate *candidate,
                              const struct remote_segment *segment)
{
    char key[IO_OBJECT_KEY_BYTES];
    tier_format_key(&candidate->world->tiered.options.format, candidate->name, segment,
                    TIER_OBJECT_LOG, key);
    return sim_object_peek(candidate->world->sim, key);
}

static int64_t compare(void *context, const struct remote_segment *copy, int64_t offset)
{
    const struct candidate *candidate = context;
    struct view other = batches_of(candidate, copy);
    struct batch_scan scan = batch_scan_of(candidate->batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch))
        if (batch_last_offset(&header) >= offset &&
            memmem(other.data, other.size, batch.data, batch.size) == NULL)
            return MAX(offset, header.base_offset);
    return REMOTE_ORPHAN_NONE;
}

static const struct replica *leader_of(const struct world *world,
                                       const struct remote_partition *name)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct replica *replica =
            operator_replica(&world->servers[i], name->topic_id, name->partition);
        if (replica != NULL && replica->log != NULL && replica_leads(replica)) return replica;
    }
    return NULL;
}

static bool is_orphan(struct world *world, const char *key)
{
    struct tier_parsed_key parsed;
    if (!tier_format_parse_key(&world->tiered.options.format, key, &parsed) ||
        parsed.object != TIER_OBJECT_LOG)
        return false;
    const struct replica *leader = leader_of(world, &parsed.partition);
    const struct tier_partition *partition =
        leader == NULL || leader->node->tier == NULL
            ? NULL
            : tier_partition_find(leader->node->tier, leader->topic_id, leader->partition);
    if (partition == NULL || remote_index_get(&partition->index, parsed.segment_id) != NULL)
        return false;
    struct candidate candidate = {world, &parsed.partition, sim_object_peek(world->sim, key)};
    const struct remote_segment *copies[COPIES_MAX];
    struct remote_segment segment = {.offset_first = parsed.offset_first};
    struct remote_orphan_query query = {.segment = &segment,
                                        .kind = REMOTE_ORPHAN_UNRECORDED,
                                        .log_start = log_start(leader->log),
                                        .copies = copies,
                                        .compare = compare,
                                        .context = &candidate};
    for (uint32_t i = 0; i < MIN(remote_index_count(&partition->index), COPIES_MAX); i++) {
        const struct remote_segment *copy = remote_index_at(&partition->index, i);
        if (remote_index_readable(copy) && !batches_of(&candidate, copy).null)
            copies[query.copy_count++] = copy;
    }
    return remote_orphan_needed_offset(&query) == REMOTE_ORPHAN_NONE;
}

void operator_delete_orphans(struct world *world)
{
    world_trace(world, "operator: tier check --delete-orphans");
    for (uint32_t i = sim_object_count(world->sim); i-- > 0;) {
        char key[IO_OBJECT_KEY_BYTES];
        (void)snprintf(key, sizeof(key), "%s", sim_object_key(world->sim, i));
        if (!is_orphan(world, key)) continue;
        world_trace(world, "operator: %s is an orphan", key);
        copies_delete_object(world, key);
    }
}
