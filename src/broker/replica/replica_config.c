/* replica_config.c - applies topic configs to the replicas' logs. */
#include "broker/broker.h"
#include "broker/replica/replica_inside.h"
#include "core/restore.h"
#include "core/tier/remote_record.h"
#include "log/log_remote.h"

#define CONFIG_LOOKUP_UNITS 15U /* See net/slice.h. */

const struct replica_config *replica_config_of(struct node *node, struct uuid id, struct view name)
{
    struct replica_config *config = &node->replicas->config;
    if (config->config_changes == node->config_changes && uuid_equal(config->topic_id, id))
        return config;
    config->topic_id = id;
    config->config_changes = node->config_changes;
    config->replica_lag_ms = broker_setting_number(node, "replica.lag.time.max.ms");
    topic_log_config(node, name, &config->log);
    slice_spend(node->shard, CONFIG_LOOKUP_UNITS);
    return config;
}

/* At startup, tiered_topics_check() refuses such a replica. */
void replica_check_tiering(struct replica *replica)
{
    struct view topic = log_topic(replica->log);
    if (replica->node->options.tier != NULL || !log_is_tiered(replica->log) || replica->tier_logged)
        return;
    replica->tier_logged = true;
    say(replica->node->say, SAY_ERROR, SAY_IN_LOG,
        "partition %.*s-%d has remote.storage.enable=true, but " REPLICA_NO_TIER, (int)topic.size,
        (const char *)topic.data, replica->partition);
}

static void replica_configure(struct replica *replica)
{
    struct node *node = replica->node;
    replica->config_epoch = node->replicas->config_epoch;
    if (replica->repair.offline_ms != 0) replica_review_soon(replica); /* Unclean elections. */
    if (replica->log == NULL) return;
    log_configure(replica->log,
                  &replica_config_of(node, replica->topic_id, log_topic(replica->log))->log);
    replica_check_tiering(replica);
    if (replica->replicated) log_nudge(replica->log); /* min.insync.replicas may be lower. */
}

void replica_configure_if_stale(struct replica *replica)
{
    if (replica->config_epoch != replica->node->replicas->config_epoch) replica_configure(replica);
}

void replicas_configure_topic(struct node *node, struct view name)
{
    const struct image_topic *topic = image_topic(node->image, name);
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        struct replica *replica = replica_find(node, topic->id, i);
        if (replica != NULL) replica_configure(replica);
    }
}

void replicas_configure_all(struct node *node)
{
    node->replicas->config_epoch++;
    node->replicas->configure_next = node->replicas->all.next;
}

bool replicas_configure_some(struct node *node)
{
    struct replicas *replicas = node->replicas;
    while (replicas->configure_next != &replicas->all) {
        replica_configure_if_stale(container_of(replicas->configure_next, struct replica, link));
        replicas->configure_next = replicas->configure_next->next;
        slice_spend(node->shard, 1);
        if (slice_exhausted(node->shard)) return true;
    }
    return false;
}

bool replica_is_restoring(struct replica *replica)
{
    const struct node *node = replica->node;
    if (replica->unrestricted_seen == node->config_changes) return false;
    struct view topic = log_topic(replica->log);
    const struct image_configs *own = image_configs(node->image, IMAGE_RESOURCE_TOPIC, topic);
    if (own != NULL && image_config(own, VIEW(RESTORE_CONFIG)).size > 0 &&
        !topic_is_internal(topic) && !view_is(topic, REMOTE_METADATA_TOPIC))
        return true;
    replica->unrestricted_seen = node->config_changes;
    return false;
}

int32_t replica_min_insync(struct replica *replica)
{
    const struct node *node = replica->node;
    assert(replica->log != NULL);
    if (replica->min_insync_seen != node->config_changes) {
        replica->min_insync =
            (int32_t)topic_setting_number(node, log_topic(replica->log), "min.insync.replicas");
        replica->min_insync_seen = node->config_changes;
    }
    return replica->min_insync;
}
