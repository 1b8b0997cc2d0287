/* preview_brokers.c - the broker configs of preview.h. It compares one broker of each cluster. */
#include "copy/mirror/preview/preview_parts.h"
#include "core/config.h"
#include "text/view_text.h"

#define SOURCE_DEFAULT 5

/* Those that applications notice. Listeners, files and threads belong to each cluster. */
static const char *const compared[] = {
    "alter.config.policy.class.name",
    "auto.create.topics.enable",
    "compression.type",
    "create.topic.policy.class.name",
    "default.replication.factor",
    "delete.topic.enable",
    "group.max.session.timeout.ms",
    "group.max.size",
    "group.min.session.timeout.ms",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleanup.policy",
    "log.message.timestamp.type",
    "log.retention.bytes",
    "log.roll.hours",
    "log.roll.ms",
    "log.segment.bytes",
    "message.max.bytes",
    "min.insync.replicas",
    "num.partitions",
    "offset.metadata.max.bytes",
    "offsets.retention.minutes",
    "principal.builder.class",
    "quota.consumer.default",
    "quota.producer.default",
    "sasl.enabled.mechanisms",
    "sasl.kerberos.principal.to.local.rules",
    "ssl.principal.mapping.rules",
    "transaction.max.timeout.ms",
    "transactional.id.expiration.ms",
    "unclean.leader.election.enable",
};

static bool is_set(const topic_configs *configs, const char *name)
{
    backup_foreach (config, configs->configs)
        if (view_is(config->name, name))
            return config->config_source != SOURCE_DEFAULT && !config->value.null;
    return false;
}

/* The first of three configs that has a value counts. -1: no limit. */
static int64_t retention_ms_of(const topic_configs *configs)
{
    static const struct {
        const char *name;
        int64_t unit_ms;
    } units[] = {
        {"log.retention.ms",      1      },
        {"log.retention.minutes", 60000  },
        {"log.retention.hours",   3600000}
    };
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        int64_t value = 0;
        if (config_parse_int64(brokers_config(configs, view_of_string(units[i].name)), &value))
            return value < 0 || value > INT64_MAX / units[i].unit_ms ? -1
                                                                     : value * units[i].unit_ms;
    }
    return -1;
}

/* Not for a value that Dohle refuses or ignores, nor for those of listeners, which need other
 * lines.
 */
static bool is_worth_setting(const struct mirror *mirror, struct backup_pair config)
{
    const struct config_def *def = config_find(CONFIG_BROKER, config.name);
    const char *reason = NULL;
    int64_t count = 0;
    if ((view_is(config.name, "default.replication.factor") ||
         view_is(config.name, "min.insync.replicas")) &&
        config_parse_int64(config.value, &count) && count > mirror->to.talk.metadata->brokers.count)
        return false;
    return def != NULL && !def->per_listener && config_check(def, config.value) == CONFIG_OK &&
           config_effect(def, config.name, config.value, &reason) == CONFIG_EFFECT_NORMAL;
}

static void compare(struct preview *preview, const topic_configs *source, const topic_configs *here)
{
    struct arena *arena = &preview->mirror->arena;
    backup_pairs lines = {0};
    if (retention_ms_of(source) != retention_ms_of(here)) {
        preview_add(
            preview,
            "broker config log.retention.ms: %lld in the source, %lld here; the copies keep their retention, but new topics get this cluster's",
            (long long)retention_ms_of(source), (long long)retention_ms_of(here));
        backup_set(arena, &lines, VIEW("log.retention.ms"),
                   view_format(arena, "%lld", (long long)retention_ms_of(source)));
    }
    for (size_t i = 0; i < ARRAY_SIZE(compared); i++) {
        struct view name = view_of_string(compared[i]);
        struct view wanted = brokers_config(source, name);
        struct view found = brokers_config(here, name);
        if (wanted.null || view_equal(wanted, found) ||
            !(is_set(source, compared[i]) || is_set(here, compared[i])))
            continue;
        preview_add(preview, "broker config %s: %.*s in the source, %.*s here", compared[i],
                    VIEW_ARG(wanted), VIEW_ARG(found.null ? VIEW("none") : found));
        if (is_worth_setting(preview->mirror, (struct backup_pair){name, wanted}))
            backup_set(arena, &lines, name, wanted);
    }
    if (lines.count > 0)
        preview_add(
            preview,
            "broker configs: for the source's values, put these lines into server.properties of each node, and restart it:");
    backup_foreach (line, lines)
        preview_add(preview, "  %.*s=%.*s", VIEW_ARG(line->name), VIEW_ARG(line->value));
}

enum copy_result preview_broker_configs(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    const topic_configs *source = NULL;
    const topic_configs *here = NULL;
    enum copy_result result =
        mirror_of_source(mirror, brokers_describe_broker(&mirror->from, &source));
    if (result == COPY_OK) result = brokers_describe_broker(&mirror->to, &here);
    if (result != COPY_OK) return result;
    if (source != NULL)
        preview->zookeeper =
            backup_copy(&mirror->arena, brokers_config(source, VIEW("zookeeper.connect")));
    if (here != NULL && !config_parse_int64(brokers_config(here, VIEW("min.insync.replicas")),
                                            &preview->default_min_isr))
        preview->default_min_isr = 0;
    if (source != NULL && here != NULL)
        compare(preview, source, here);
    else
        preview_add(preview, "broker configs: not visible to this user in %s",
                    source == NULL ? "the source" : "this cluster");
    return COPY_OK;
}
