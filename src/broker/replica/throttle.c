/* throttle.c - see throttle.h. */
#include "broker/replica/throttle.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"

#define WINDOWS_MAX 1000 /* Keeps the arithmetic in range. */

void throttle_init(struct throttles *throttles)
{
    throttles->rates[THROTTLE_LEADER].name = "leader.replication.throttled.rate";
    throttles->rates[THROTTLE_FOLLOWER].name = "follower.replication.throttled.rate";
    throttles->window_count.name = "replication.quota.window.num";
    throttles->window_seconds.name = "replication.quota.window.size.seconds";
}

static bool is_listed(const struct replica *replica, struct view setting)
{
    struct view list = topic_setting(replica->node, log_topic(replica->log), setting);
    char entry[sizeof("2147483647:2147483647")];
    (void)snprintf(entry, sizeof(entry), "%u:%u", (unsigned)replica->partition,
                   (unsigned)replica->node->options.node_id);
    return view_is(list, "*") || config_list_has(list, view_of_string(entry));
}

int64_t throttle_rate(struct replica *replica, enum throttle_side side)
{
    struct node *node = replica->node;
    int64_t rate = broker_setting_kept(node, &node->replicas->throttles.rates[side]);
    if (rate == INT64_MAX) return rate;
    if (replica->throttled_seen != node->config_changes) {
        replica->throttled_seen = node->config_changes;
        replica->throttled[THROTTLE_LEADER] =
            is_listed(replica, VIEW("leader.replication.throttled.replicas"));
        replica->throttled[THROTTLE_FOLLOWER] =
            is_listed(replica, VIEW("follower.replication.throttled.replicas"));
    }
    return replica->throttled[side] ? MAX(rate, 1) : INT64_MAX;
}

static struct replication_rates *rates_of(const struct node *node, enum throttle_side side)
{
    return side == THROTTLE_LEADER ? &node->process->leader_rates : &node->process->follower_rates;
}

int64_t throttle_wait_ms(struct replica *replica, enum throttle_side side)
{
    int64_t rate = throttle_rate(replica, side);
    if (rate == INT64_MAX) return 0;
    struct rate_terms terms = {.bytes_per_second = rate, .now_ms = io_now_ms(replica->node->io)};
    struct replication_rates *rates = rates_of(replica->node, side);
    int64_t wait_ms = budget_rate_wait_ms(&rates->all, terms);
    if (partition_enough_in_sync(replica->state, replica_min_insync(replica))) return wait_ms;
    int64_t out_of_sync_ms = budget_rate_wait_ms(&rates->out_of_sync, terms);
    return MIN(wait_ms, out_of_sync_ms);
}

/* Unused time is kept for one window. In-sync traffic can exceed the rate for ever, so its debt is
 * limited to all windows. */
void throttle_record(struct replica *replica, enum throttle_side side, uint32_t bytes, bool in_sync)
{
    int64_t rate = throttle_rate(replica, side);
    if (rate == INT64_MAX) return;
    struct node *node = replica->node;
    struct throttles *throttles = &node->replicas->throttles;
    int64_t window_ms = broker_setting_kept(node, &throttles->window_seconds) * 1000;
    int64_t windows = MIN(broker_setting_kept(node, &throttles->window_count), WINDOWS_MAX);
    struct rate_terms terms = {.bytes_per_second = rate,
                               .now_ms = io_now_ms(node->io),
                               .credit_ms = window_ms,
                               .debt_max_ms = in_sync ? windows * window_ms : 0};
    budget_rate_charge(&rates_of(node, side)->all, terms, bytes);
    if (!in_sync) budget_rate_charge(&rates_of(node, side)->out_of_sync, terms, bytes);
}
