/* topic.c - topic names, and the effective settings of topics and of the broker. */
#include <stdio.h>

#include "broker/broker.h"
#include "core/config.h"

bool topic_is_internal(struct view name)
{
    return view_is(name, "__consumer_offsets") || view_is(name, "__transaction_state") ||
           view_is(name, "__share_group_state");
}

bool topic_name_valid(struct view name)
{
    if (name.null || name.size == 0 || name.size > TOPIC_NAME_MAX || view_is(name, ".") ||
        view_is(name, ".."))
        return false;
    for (uint32_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool legal = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     c == '.' || c == '_' || c == '-';
        if (!legal) return false;
    }
    return true;
}

static struct cluster_config_value setting_of(const struct node *node,
                                              enum config_scope scope,
                                              struct view topic,
                                              struct view name)
{
    const struct config_def *def = config_find(scope, name);
    assert(def != NULL); /* Only names that the program itself asks for. */
    struct cluster_config_context context = {
        .image = node->image,
        .node_id = node->options.node_id,
        .static_config = node->options.setting,
        .static_context = node->options.setting_context,
    };
    return cluster_config_value(&context, topic, def);
}

struct view topic_setting(const struct node *node, struct view topic, struct view name)
{
    return setting_of(node, CONFIG_TOPIC, topic, name).value;
}

struct view broker_setting(const struct node *node, struct view name)
{
    return setting_of(node, CONFIG_BROKER, VIEW_NULL, name).value;
}

int64_t topic_setting_number(const struct node *node, struct view topic, const char *name)
{
    struct cluster_config_value value = setting_of(node, CONFIG_TOPIC, topic, view_of_string(name));
    return cluster_config_number(&value);
}

int64_t broker_setting_number(const struct node *node, const char *name)
{
    struct cluster_config_value value =
        setting_of(node, CONFIG_BROKER, VIEW_NULL, view_of_string(name));
    return cluster_config_number(&value);
}

int64_t broker_setting_kept(const struct node *node, struct setting_number *setting)
{
    assert(node->config_changes > 0);
    if (setting->seen != node->config_changes) {
        setting->value = broker_setting_number(node, setting->name);
        setting->seen = node->config_changes;
    }
    return setting->value;
}

bool broker_listener_number(const struct node *node,
                            const char *listener,
                            const char *name,
                            int64_t *out)
{
    char full[256];
    int size = snprintf(full, sizeof(full), "listener.name.%s.%s", listener, name);
    if (size < 0 || (size_t)size >= sizeof(full)) return false;
    for (char *c = full; *c != '\0'; c++)
        if (*c >= 'A' && *c <= 'Z') *c = (char)(*c - 'A' + 'a');
    const struct config_def def = {
        .name = full, .name_size = (uint8_t)size, .scope = CONFIG_BROKER};
    struct cluster_config_context context = {
        .image = node->image,
        .node_id = node->options.node_id,
        .static_config = node->options.setting,
        .static_context = node->options.setting_context,
    };
    struct cluster_config_value value = cluster_config_value(&context, VIEW_NULL, &def);
    return !value.value.null && config_parse_int64(value.value, out);
}

static int16_t compression_of(struct view name)
{
    static const char *const codecs[] = {"uncompressed", "gzip", "snappy", "lz4", "zstd"};
    for (size_t i = 0; i < ARRAY_SIZE(codecs); i++)
        if (view_is(name, codecs[i])) return (int16_t)i;
    return LOG_COMPRESSION_PRODUCER;
}

static void apply_number(struct log_config *out, struct view name, int64_t n)
{
    if (view_equal(name, VIEW("segment.ms"))) out->segment_ms = n;
    if (view_equal(name, VIEW("segment.jitter.ms"))) out->segment_jitter_ms = n;
    if (view_equal(name, VIEW("retention.ms"))) out->retention_ms = n;
    if (view_equal(name, VIEW("retention.bytes"))) out->retention_bytes = n;
    if (view_equal(name, VIEW("local.retention.ms"))) out->local_retention_ms = n;
    if (view_equal(name, VIEW("local.retention.bytes"))) out->local_retention_bytes = n;
    if (view_equal(name, VIEW("remote.copy.lag.ms"))) out->remote_copy_lag_ms = n;
    if (view_equal(name, VIEW("remote.copy.lag.bytes"))) out->remote_copy_lag_bytes = n;
    if (view_equal(name, VIEW("delete.retention.ms"))) out->delete_retention_ms = n;
    if (view_equal(name, VIEW("file.delete.delay.ms"))) out->file_delete_delay_ms = n;
    if (view_equal(name, VIEW("min.compaction.lag.ms"))) out->min_compaction_lag_ms = n;
    if (view_equal(name, VIEW("max.compaction.lag.ms"))) out->max_compaction_lag_ms = n;
    if (view_equal(name, VIEW("message.timestamp.before.max.ms"))) out->timestamp_before_max_ms = n;
    if (view_equal(name, VIEW("message.timestamp.after.max.ms"))) out->timestamp_after_max_ms = n;
    if (view_equal(name, VIEW("segment.bytes"))) out->segment_bytes = (uint32_t)n;
    if (view_equal(name, VIEW("segment.index.bytes"))) out->segment_index_bytes = (uint32_t)n;
    if (view_equal(name, VIEW("index.interval.bytes"))) out->index_interval_bytes = (uint32_t)n;
    if (view_equal(name, VIEW("max.message.bytes"))) out->max_message_bytes = (uint32_t)n;
    if (view_equal(name, VIEW("max.decompressed.message.bytes")))
        out->max_decompressed_bytes = (uint32_t)n;
    if (view_equal(name, VIEW("compression.gzip.level"))) out->compression_gzip_level = (int8_t)n;
    if (view_equal(name, VIEW("compression.lz4.level"))) out->compression_lz4_level = (int8_t)n;
    if (view_equal(name, VIEW("compression.zstd.level"))) out->compression_zstd_level = (int32_t)n;
}

/* Copy one normalized topic config into its field, if logs use it. */
static void apply_config(struct log_config *out,
                         const struct config_def *def,
                         const struct cluster_config_value *value)
{
    struct view name = config_name(def), text = value->value;
    double ratio;
    if (text.null || def->honoured == CONFIG_IGNORED) return;
    if (def->type == CONFIG_INT || def->type == CONFIG_LONG) {
        apply_number(out, name, cluster_config_number(value));
    } else if (view_is(name, "cleanup.policy")) {
        out->cleanup_compact = config_list_has(text, VIEW("compact"));
        out->cleanup_delete = config_list_has(text, VIEW("delete"));
    } else if (view_is(name, "compression.type")) {
        out->compression = compression_of(text);
    } else if (view_is(name, "message.timestamp.type")) {
        out->log_append_time = view_is(text, "LogAppendTime");
    } else if (view_is(name, "preallocate")) {
        out->preallocate = view_is(text, "true");
    } else if (view_is(name, "remote.storage.enable")) {
        out->remote_storage = view_is(text, "true");
    } else if (view_is(name, "remote.log.copy.disable")) {
        out->remote_copy_disabled = view_is(text, "true");
    } else if (view_is(name, "min.cleanable.dirty.ratio") && config_parse_double(text, &ratio)) {
        out->min_cleanable_dirty_permil = (uint32_t)(ratio * 1000 + 0.5);
    }
}

static struct log_config log_defaults(const struct node *node)
{
    struct log_config out = LOG_CONFIG_DEFAULT;
    uint32_t count;
    const struct config_def *defs = config_all(CONFIG_TOPIC, &count);
    for (uint32_t i = 0; i < count; i++) {
        struct cluster_config_value value =
            setting_of(node, CONFIG_TOPIC, VIEW_NULL, config_name(&defs[i]));
        apply_config(&out, &defs[i], &value);
    }
    out.producer_id_expiration_ms = broker_setting_number(node, "producer.id.expiration.ms");
    out.header_only = view_is(broker_setting(node, VIEW("dohle.produce.validation")), "header");
    return out;
}

void topic_defaults_refresh(struct node *node)
{
    node->config.log_defaults = log_defaults(node);
    node->config.log_defaults_valid = true;
}

/* The controller checks a topic's own configs, but the broker's defaults may change later. Only
 * copied segments expire, so a longer local retention or copy lag would extend the total. */
static void cap_tiered_limits(int64_t total, int64_t *local, int64_t *copy_lag)
{
    if (total >= 0 && (*local == -1 || *local > total)) *local = total;
    int64_t kept = log_local_retention(*local, total);
    if (kept >= 0) *copy_lag = MIN(*copy_lag, kept);
}

static bool is_true(const struct image_configs *own, struct view name)
{
    struct view value = own == NULL ? VIEW_NULL : image_config(own, name);
    return !value.null && view_is(config_normalize(config_find(CONFIG_TOPIC, name), value), "true");
}

/* Without the metadata topic, no remote segment can be found. `own` may be NULL. */
static bool protects_remote(const struct node *node, const struct image_configs *own)
{
    return node->options.tier != NULL &&
           image_topic(node->image, VIEW("__remote_log_metadata")) != NULL &&
           !is_true(own, VIEW("remote.storage.enable"));
}

void topic_log_config(const struct node *node, struct view topic, struct log_config *out)
{
    *out = node->config.log_defaults_valid ? node->config.log_defaults : log_defaults(node);
    const struct image_configs *own = image_configs(node->image, IMAGE_RESOURCE_TOPIC, topic);
    out->remote_protected = protects_remote(node, own);
    if (own == NULL) return;
    for (uint32_t i = 0; i < own->count; i++) {
        const struct config_def *def = config_find(CONFIG_TOPIC, own->items[i].name);
        if (def == NULL) continue; /* Stored by another version of Kafka. */
        struct cluster_config_value value = {.value = config_normalize(def, own->items[i].value),
                                             .source = CLUSTER_SOURCE_TOPIC,
                                             .factor = 1};
        apply_config(out, def, &value);
    }
    if (out->remote_storage &&
        (topic_is_internal(topic) || view_is(topic, "__remote_log_metadata")))
        out->remote_storage = false;
    /* The controller refuses this pair, so the broker's default policy has changed since. Ending
     * the tiering instead would delete the remote records. */
    if (out->remote_storage) {
        out->cleanup_compact = false;
        cap_tiered_limits(out->retention_ms, &out->local_retention_ms, &out->remote_copy_lag_ms);
        cap_tiered_limits(out->retention_bytes, &out->local_retention_bytes,
                          &out->remote_copy_lag_bytes);
    }
    int64_t bytes;
    if (config_parse_int64(image_config(own, VIEW("internal.segment.bytes")), &bytes))
        out->segment_bytes = (uint32_t)MAX(bytes, 1);
}

int64_t broker_memory_bytes(const struct node *node, bool is_default)
{
    int64_t bytes = broker_setting_number(node, "dohle.memory.max");
    if (bytes == 0 && is_default) bytes = node->options.usable_memory_bytes;
    return bytes > 0 ? bytes : INT64_MAX;
}
