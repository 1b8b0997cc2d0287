/* share_config.c - the effective settings of a share group. */
#include <stdio.h>

#include "broker/share/share_inside.h"
#include "core/config.h"

struct view share_config(const struct node *node, struct view group, const char *name)
{
    struct view value =
        image_config(image_configs(node->image, IMAGE_RESOURCE_GROUP, group), view_of_string(name));
    return value.null ? value
                      : config_normalize(config_find(CONFIG_GROUP, view_of_string(name)), value);
}

/* The broker's group.share.[min.|max.]X for the group's share.X. */
static int32_t broker_value(const struct node *node, const char *bound, const char *name)
{
    char full[64];
    (void)snprintf(full, sizeof(full), "group.share.%s%s", bound, name + strlen("share."));
    return (int32_t)broker_setting_number(node, full);
}

/* The broker's bounds may have changed since the override was validated. */
static int32_t effective(const struct node *node, struct view group, const char *name)
{
    struct view text = share_config(node, group, name);
    int64_t value;
    if (text.null || !config_parse_int64(text, &value)) return broker_value(node, "", name);
    int32_t low = broker_value(node, "min.", name), high = broker_value(node, "max.", name);
    return (int32_t)MIN(MAX(value, low), high);
}

struct share_limits share_config_limits(struct node *node, struct view group)
{
    struct share_shard *share = share_shard(node);
    const struct image_configs *overrides = image_configs(node->image, IMAGE_RESOURCE_GROUP, group);
    if (share->limits_of == overrides && share->limits_seen == node->config_changes)
        return share->limits;
    share->limits_of = overrides;
    share->limits_seen = node->config_changes;
    share->limits = (struct share_limits){
        .lock_ms = effective(node, group, "share.record.lock.duration.ms"),
        .locks_max = effective(node, group, "share.partition.max.record.locks"),
        .deliveries_max = effective(node, group, "share.delivery.count.limit"),
        .renewable = !view_is(share_config(node, group, "share.renew.acknowledge.enable"), "false"),
        .dead_letters = share_config(node, group, "errors.deadletterqueue.topic.name").size > 0,
    };
    return share->limits;
}

int64_t share_config_duration_ms(struct view reset)
{
    double total_ms = 0, number = 0, divisor = 0;
    for (uint32_t i = 0; i < reset.size; i++) {
        uint8_t c = reset.data[i];
        if (c >= '0' && c <= '9') {
            number = number * 10 + (c - '0');
            divisor *= 10;
            continue;
        }
        switch (c | ('a' - 'A')) {
        case '.': divisor = 1; continue;
        case 'd': total_ms += number * 86400000; break;
        case 'h': total_ms += number * 3600000; break;
        case 'm': total_ms += number * 60000; break;
        case 's': total_ms += number * 1000 / MAX(divisor, 1); break;
        default: break;
        }
        number = 0;
    }
    return (int64_t)MIN(total_ms, 1e18);
}
