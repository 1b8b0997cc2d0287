/* truncation.h - carries out log_truncate() and log_restart(). Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

struct log_truncations {
    struct list waiting; /* Logs whose truncation job has not started. */
};

/* Start the truncations that no longer have to wait. */
void logs_truncation_turn(struct logs *logs);
