/* figures.c - the replica counts that operators alert on. */
#include "broker/broker.h"
#include "broker/replica/replica.h"

static bool is_offline(const struct replica *replica)
{
    struct log_dir_info directory;
    if (replica->log == NULL || log_failure(replica->log) != LOG_OK) return true;
    logs_dir_info(replica->node->logs, log_directory(replica->log), &directory);
    return directory.error != 0;
}

static void count_leader(struct replica *replica,
                         const uint16_t *counts,
                         struct replicas_figures *out)
{
    int32_t min_isr =
        replica->replicated ? MIN(replica_min_insync(replica), counts[IMAGE_REPLICAS]) : 1;
    out->leaders++;
    out->under_replicated += counts[IMAGE_ISR] < counts[IMAGE_REPLICAS] - counts[IMAGE_ADDING];
    out->at_min_isr += counts[IMAGE_ISR] == min_isr;
    out->under_min_isr += counts[IMAGE_ISR] < min_isr;
    out->reassigning += counts[IMAGE_ADDING] + counts[IMAGE_REMOVING] > 0;
}

void replica_figures_add(struct replica *replica, struct replicas_figures *figures)
{
    const struct image_partition *state = replica_metadata(replica);
    figures->replicas++;
    figures->aside += replica->aside != DISK_HEALTHY;
    if (is_offline(replica))
        figures->offline++;
    else if (state->leader == replica->node->options.node_id)
        count_leader(replica, state->counts, figures);
}
