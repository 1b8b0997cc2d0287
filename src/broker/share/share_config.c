/* share_config.c - the effective settings of a share group. */
#include "broker/share/share_inside.h"
#include "core/config.h"

struct view share_config(const struct node *node, struct view group, const char *name)
{
    struct view value =
        image_config(image_configs(node->image, IMAGE_RESOURCE_GROUP, group), view_of_string(name));
    return value.null ? value
                      : config_normalize(config_find(CONFIG_GROUP, view_of_string(name)), value);
}

/* A group config, and the broker settings for its default and bounds. */
struct bounded {
    const char *name, *fallback, *min, *max;
};

static const struct bounded lock_duration = {
    "share.record.lock.duration.ms", "group.share.record.lock.duration.ms",
    "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"};
static const struct bounded record_locks = {
    "share.partition.max.record.locks", "group.share.partition.max.record.locks",
    "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks"};
static const struct bounded deliveries = {
    "share.delivery.count.limit", "group.share.delivery.count.limit",
    "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"};

/* The broker's bounds may have changed since the override was validated. */
static int32_t effective(const struct node *node, struct view group, const struct bounded *config)
{
    struct view text = share_config(node, group, config->name);
    int64_t value;
    if (text.null || !config_parse_int64(text, &value))
        return (int32_t)broker_setting_number(node, config->fallback);
    int64_t low = broker_setting_number(node, config->min);
    int64_t high = broker_setting_number(node, config->max);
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
        .lock_ms = effective(node, group, &lock_duration),
        .locks_max = effective(node, group, &record_locks),
        .deliveries_max = effective(node, group, &deliveries),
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
