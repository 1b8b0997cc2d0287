/* probe.h - fetches one batch from each of many partitions, or the batches of one in turn. */
#pragma once

#include "copy/cluster/brokers.h"
#include "record/batch.h"

enum probe_state { PROBE_UNUSED, PROBE_WANTED, PROBE_FOUND, PROBE_FAILED, PROBE_SKIPPED };

struct probe {
    enum probe_state state;
    struct view topic;
    int32_t partition;
    int64_t offset;      /* Inside the log. */
    bool may_be_deleted; /* If the log no longer has the offset, it is skipped and does not fail. */
    /* With PROBE_FOUND: the first batch that ends at or after the offset. A source's message of
     * magic 0 or 1 is given as the batch that a copy has for it. */
    struct batch_header header;
    bool was_wrapper; /* It was a compressed message, whose offset range compaction may shrink. */
    uint32_t records_crc; /* Of the bytes after a header of magic 2. */
    struct view rest;     /* The batches after it; valid until the next request to its cluster. */
};
typedef BACKUP_LIST(struct probe) probe_list;

/* Each wanted probe is found, is skipped or fails. None has a `rest`. */
MUST_USE enum copy_result probe_all(struct brokers *brokers, const probe_list *probes);

/* Finds the batch at `offset`, which must be above the last one found. If the cluster has had
 * another request since, `rest` must be empty. */
MUST_USE enum copy_result probe_advance(struct brokers *brokers,
                                        struct probe *probe,
                                        int64_t offset);

/* Lowers `*first` to the first offset of each aborted transaction whose marker is at
 * `probe->offset` or later. It does not change the probe. */
MUST_USE enum copy_result probe_aborted(struct brokers *brokers,
                                        const struct probe *probe,
                                        int64_t *first);
