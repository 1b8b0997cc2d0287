/* site.h - one cluster of a drill, and what the checkers know about it. */
#pragma once

#include "core/metadata/image.h"
#include "sim/cluster/world.h"

#define SITE_DISK_LIMIT_BYTES (1U << 20)
#define SITE_COMMITS_MAX      64U

/* The partitions that the applications use. Those of one topic are adjacent. */
enum site_log {
    SITE_ORDERS_0,
    SITE_ORDERS_1,
    SITE_TABLE,   /* Compacted. */
    SITE_PURGED,  /* Loses its oldest records by DeleteRecords. */
    SITE_SCRATCH, /* Is created late, and recreated. */
    SITE_LOCAL,   /* Is never copied. */
    SITE_LOGS
};

extern const struct site_log_name {
    const char *topic;
    int32_t index, partition_count;
} site_logs[SITE_LOGS];

struct site {
    struct world_plan plan;
    struct world *world;
    char bootstrap[96];
    bool writable[SITE_LOGS]; /* The applications may use these. */
    /* The commits of the applications' group. Their offsets rise. 0: none. */
    struct site_commits {
        int64_t acknowledged, sent;
        int64_t unanswered[SITE_COMMITS_MAX]; /* These may take effect after a later one. */
        uint32_t unanswered_count;
    } commits[SITE_LOGS];
};

/* Makes the machines of `site->plan`, and draws their settings. They are switched off. */
void site_init(struct site *site, struct sim_world *sim, const struct run_options *options);

void site_switch_on(struct site *site);
void site_switch_off(struct site *site); /* Kills all nodes. */

static inline bool site_is_on(const struct site *site)
{
    return site->world != NULL && !site->world->closing;
}

/* Replaces a node's setting. Call it while the node is down. `name` is a literal. */
void site_set(struct server *server, const char *name, uint32_t value);

/* The partition in the newest topic whose name is `prefix` and the log's; or NULL. */
struct world_partition *site_partition(const struct site *site,
                                       const char *prefix,
                                       enum site_log log);

/* The committed metadata, borrowed until a node runs. NULL: no running node has all of it. */
const struct image *site_image(const struct site *site);

/* Whether every node is ready, and has the committed metadata. */
bool site_is_ready(const struct site *site);

enum site_topic { SITE_TOPIC_MISSING, SITE_TOPIC_READ_ONLY, SITE_TOPIC_WRITABLE };
enum site_topic site_topic_state(const struct image *image, const char *prefix, enum site_log log);
