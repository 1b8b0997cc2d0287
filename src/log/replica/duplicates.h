/* duplicates.h - a partition name that several log directories have at startup.
 *
 * A log directory that was offline can return with a topic that was deleted and created again
 * meanwhile. Only the metadata tells which copy is current, so the first copy gets an offline log,
 * and the others are recorded in shard/missing.h. Once the topic ID is known, the copies with
 * another ID are set aside. If several remain, the partition stays offline until the operator
 * removes one.
 *
 * Thread: the shard's. */
#pragma once

#include "log/log_manager.h"

struct log_directory;

/* At startup: `directory` has the partition of `first` too, as `name`. False: no memory or
 * descriptors. Blocks. */
MUST_USE bool log_duplicates_add(struct log *first,
                                 struct log_directory *directory,
                                 const char *name);

/* Choose among the copies of the partition, if it has duplicates. `*log` is its log or NULL, before
 * and after. LOG_OK, or LOG_E_MEMORY, after which the call can be repeated. */
MUST_USE int log_duplicates_resolve(struct logs *logs,
                                    const struct logs_replica *in,
                                    struct log **log);
