/* migration_limits.c - see migration_limits.h. */
#include "cli/diagnose/migration_limits.h"

#include <stdio.h>

#include "broker/peer_limits.h"

static void warn_if_low(const struct node *node,
                        const struct peer_limit_setting *limit,
                        int64_t shard_count)
{
    int64_t fitting = shard_count;
    while (fitting > 0 && peer_limits_needed(node, fitting) * limit->brokers > limit->connections)
        fitting--;
    if (fitting == shard_count) return;
    long long needed = peer_limits_needed(node, shard_count) * limit->brokers;
    char alternative[96] = "";
    if (fitting > 0)
        (void)snprintf(alternative, sizeof(alternative),
                       ", or set dohle.shards=%lld until all run Dohle", (long long)fitting);
    say(node->say, SAY_WARN, SAY_IN_NODE,
        "%s allows %lld connections, but a broker that still runs Kafka may get %lld from Dohle; "
        "raise the limit to at least %lld on all brokers%s",
        limit->name, (long long)limit->connections, needed, needed, alternative);
}

void migration_limits_check(const struct node *node, int64_t shard_count)
{
    assert(shard_count > 0);
    struct peer_limit_setting limits[PEER_LIMIT_SETTINGS_MAX];
    uint32_t count = peer_limits_settings(node, limits);
    for (uint32_t i = 0; i < count; i++)
        warn_if_low(node, &limits[i], shard_count);
}
