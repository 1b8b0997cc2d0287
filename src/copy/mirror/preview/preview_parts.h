/* preview_parts.h - the parts of preview.h. Each is a part of a step, after a survey. */
#pragma once

#include "copy/mirror/mirror.h"

struct preview {
    struct mirror *mirror;
    BACKUP_LIST(const char *)
    lines;                   /* In the survey's arena, so a repeated step prints none twice. */
    bool has_obstacle;       /* The mirror would fail. */
    struct view zookeeper;   /* The source's zookeeper.connect, or empty. */
    int64_t default_min_isr; /* This cluster's min.insync.replicas; 0: not visible. */
};

PRINTF(2, 3) void preview_add(struct preview *preview, const char *format, ...);

/* Also sets `zookeeper` and `default_min_isr`. */
MUST_USE enum copy_result preview_broker_configs(struct preview *preview);

/* After that. */
void preview_replicas(struct preview *preview);

/* ACLs, users and quotas. It takes the mirror's own steps, which only validate. */
MUST_USE enum copy_result preview_access(struct preview *preview);
