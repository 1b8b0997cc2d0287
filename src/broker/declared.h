/* declared.h - what a node does differently until its start has created the declared resources: it
 * is not ready, clients cannot auto-create those topics, and they see no leaders for a topic that
 * awaits its first records. It serves in all other respects, because its peers may need it for the
 * same work.
 *
 * The caller of node_start() owns the struct, and sets `process->declared` before the first
 * event-loop iteration. Thread: the first shard's. */
#pragma once

#include "base/view.h"
#include "broker/process.h"

struct declared {
    bool (*has_topic)(struct declared *declared, struct view name);
    bool (*awaits_records)(struct declared *declared, struct view name); /* Any shard. */
    char waiting_for[160]; /* The reason that the readiness check gives. */
    /* Set by the caller if it knows of no other broker; the node clears it if it knows of one.
     * Otherwise the caller must call listening_start(), so that an open port means "ready" too. */
    bool standalone;
};

/* Any shard. */
static inline bool declared_awaits_records(struct process *process, struct view topic)
{
    struct declared *declared = __atomic_load_n(&process->declared, __ATOMIC_ACQUIRE);
    return declared != NULL && declared->awaits_records(declared, topic);
}

static inline void declared_end(struct process *process)
{
    __atomic_store_n(&process->declared, NULL, __ATOMIC_RELEASE);
}
