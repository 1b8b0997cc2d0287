/* lookup.h - the effective values of topic and broker configs. Thread: the shard's.
 *
 * `name` must be in schema/configs.json. Values are normalized (config_normalize). A returned view
 * is borrowed, and valid until the metadata image changes. */
#pragma once

#include "base/view.h"
#include "log/log_config.h"

struct node;

/* What one shard caches. Starts zeroed. */
struct config_state {
    struct log_config log_defaults; /* Of a topic without overrides; see topic_defaults_refresh. */
    bool log_defaults_valid;
};

/* A cached numeric broker config, for hot paths. Initialize as {.name = "..."}. */
struct setting_number {
    const char *name;
    uint32_t seen; /* The node's config_changes when `value` was read. */
    int64_t value;
};

/* The topic's override, else the broker's value. */
struct view topic_setting(const struct node *node, struct view topic, struct view name);
int64_t topic_setting_number(const struct node *node, struct view topic, const char *name);

/* The dynamic value, else the static value, else the default, which may be null. */
struct view broker_setting(const struct node *node, struct view name);
int64_t broker_setting_number(const struct node *node, const char *name);

/* The memory of which a buffer may take a fraction: dohle.memory.max. Without that setting, it is
 * the container's or machine's if the buffer's size `is_default`. INT64_MAX: no limit. */
int64_t broker_memory_bytes(const struct node *node, bool is_default);

/* The current value. O(1) while no config changes. */
int64_t broker_setting_kept(const struct node *node, struct setting_number *setting);

/* The configuration of a topic's logs. O(the topic's overrides). */
void topic_log_config(const struct node *node, struct view topic, struct log_config *out);

/* Recompute the defaults that topic_log_config() starts from, after a broker config changed. */
void topic_defaults_refresh(struct node *node);

/* A setting that may be given for one listener alone, by its name: "listener.name.x.NAME" as set
 * at run time or in the file. False: it is not. `listener` as in struct listener. */
MUST_USE bool broker_listener_number(const struct node *node,
                                     const char *listener,
                                     const char *name,
                                     int64_t *out);
