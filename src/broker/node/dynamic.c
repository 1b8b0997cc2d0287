/* dynamic.c - see dynamic.h. */
#include "broker/node/dynamic.h"

#include <stdio.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/node/ignored_configs.h"
#include "broker/node/lifecycle.h"
#include "broker/node/listeners.h"
#include "broker/node/listening.h"
#include "broker/node/node_inside.h"
#include "broker/quota/admission.h"
#include "broker/security/sasl_node.h"
#include "broker/telemetry/client_metrics.h"
#include "core/config.h"
#include "log/log_damage.h"

#define HOST_LIMITS_MAX 1000u /* Entries of max.connections.per.ip.overrides that are followed. */

/* ---- judging --------------------------------------------------------------------------------- */

/* Was it this node's broker part that the client asked? Else another broker has judged already. */
static bool asks_us(const struct controller_call *call)
{
    return call->client->listener->kind == WIRE_BROKER;
}

static bool begins(struct view name, const char *with)
{
    size_t size = strlen(with);
    return name.size >= size && memcmp(name.data, with, size) == 0;
}

/* "host:count", the last colon counts. False: not such an item. */
static bool host_limit(struct view item, struct shard_host_limit *out)
{
    int64_t count;
    struct view number;
    if (!config_map_entry(item, &out->host, &number) || out->host.size == 0) return false;
    if (!config_parse_int64(number, &count) || count < 0 || count > INT32_MAX) return false;
    if (out->host.size > 2 && out->host.data[0] == '[')
        out->host = view_of(out->host.data + 1, out->host.size - 2);
    out->connections_max = (uint32_t)count;
    return true;
}

static const char *judge_overrides(struct view value)
{
    struct shard_host_limit limit;
    struct view rest = config_list(value), item;
    while (config_list_next(&rest, &item))
        if (!host_limit(item, &limit)) return "entries must be host:count";
    return NULL;
}

const char *dynamic_host_limits_warning(struct view value)
{
    struct view rest = config_list(value), item;
    for (uint32_t count = 0; config_list_next(&rest, &item); count++) {
        struct shard_host_limit limit;
        char host[64], address[64];
        if (count == HOST_LIMITS_MAX) return "entries after the first 1000 are ignored";
        if (!host_limit(item, &limit) ||
            !listeners_literal(say_bytes(limit.host, host, sizeof(host)), address, sizeof(address)))
            return "entries other than IP-ADDRESS:COUNT are ignored; host names are not resolved";
    }
    return NULL;
}

/* Kafka's pools grow and shrink by half at most in one step. */
static const char *judge_threads(const struct node *node, struct view name, int64_t count)
{
    static const char *const pools[] = {
        "background.threads",  "log.cleaner.threads",  "num.io.threads",
        "num.network.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir"};
    for (size_t i = 0; i < ARRAY_SIZE(pools); i++) {
        if (!view_is(name, pools[i])) continue;
        int64_t before = broker_setting_number(node, pools[i]);
        if (count < 1) return "the thread count must be at least 1";
        if (count > before * 2) return "must not be more than double the current value";
        if (count < before / 2) return "must be at least half the current value";
    }
    return NULL;
}

/* Takes the next name off the front of a path. Empty at its end. */
static struct view next_component(struct view *path)
{
    while (path->size > 0) {
        const uint8_t *slash = memchr(path->data, '/', path->size);
        struct view name =
            view_of(path->data, slash == NULL ? path->size : (uint32_t)(slash - path->data));
        uint32_t taken = MIN(name.size + 1, path->size);
        *path = view_of(path->data + taken, path->size - taken);
        if (name.size > 0 && !view_is(name, ".")) return name;
    }
    return VIEW_EMPTY;
}

static bool take_path_prefix(struct view *path, struct view prefix)
{
    for (struct view name; (name = next_component(&prefix)).size > 0;)
        if (!view_equal(name, next_component(path))) return false;
    return true;
}

/* Does an item of cordoned.log.dirs name this log directory? It may be relative, like log.dirs. */
static bool cordons(const struct node *node, struct view item, const char *log_dir)
{
    struct view rest = view_of_string(log_dir);
    if (view_is(item, "*")) return true;
    if (item.size == 0) return false;
    if (item.data[0] != '/' && !take_path_prefix(&rest, view_of_string(node->options.working_dir)))
        return false;
    return take_path_prefix(&rest, item) && next_component(&rest).size == 0;
}

static const char *judge_cordons(const struct node *node, struct view value)
{
    struct view rest = config_list(value), item;
    while (config_list_next(&rest, &item)) {
        bool known = false;
        for (uint32_t i = 0; i < node->options.log_dir_count; i++)
            known = known || cordons(node, item, node->options.log_dirs[i]);
        if (!known) return "every directory must be in log.dirs";
    }
    return NULL;
}

bool dynamic_check_cordons(const struct node *node)
{
    struct view value =
        node->options.setting(node->options.setting_context, VIEW("cordoned.log.dirs"));
    const char *why = node->options.controller_only ? NULL : judge_cordons(node, value);
    if (why != NULL)
        say(node->say, SAY_ERROR, SAY_IN_CONFIG,
            "cordoned.log.dirs: %s; correct or remove this setting", why);
    return why == NULL;
}

static const char *judge_value(const struct node *node, struct view name, struct view value)
{
    struct view plain = cluster_config_plain(name);
    int64_t number = 0;
    bool is_number = config_parse_int64(value, &number);
    if (view_is(plain, "max.connections.per.ip.overrides")) return judge_overrides(value);
    if (view_is(plain, "cordoned.log.dirs")) return judge_cordons(node, value);
    if (plain.size == name.size &&
        (begins(name, "ssl.keystore.") || begins(name, "ssl.truststore.") ||
         view_is(name, "ssl.key.password")))
        return "a dynamic update requires the prefix listener.name.NAME.";
    if (!is_number) return NULL;
    if (view_is(plain, "max.connections") && number < 1) return "must be at least 1";
    if (view_is(plain, "max.connections.per.ip") && number == 0 &&
        broker_setting(node, VIEW("max.connections.per.ip.overrides")).size == 0)
        return "can be 0 only if max.connections.per.ip.overrides is set";
    return judge_threads(node, plain, number);
}

struct view dynamic_judge(void *context, struct view resource, struct view name, struct view value)
{
    struct controller_call *call = context;
    const struct node *node = node_of(call->client->shard);
    char id[12];
    if (view_is(name, "match")) return client_metrics_pattern_fault(call->arena, value);
    if (!asks_us(call)) return VIEW_NULL;
    if (name.null) {
        (void)snprintf(id, sizeof(id), "%d", node->options.node_id);
        if (view_is(resource, id)) return VIEW_NULL;
        return broker_text(call->client, "unexpected broker id, expected %s", id);
    }
    struct view resolved = value;
    const char *why = sasl_node_validate(node, call->arena, name, &resolved);
    if (why == NULL) why = judge_value(node, name, value);
    if (why == NULL) return VIEW_NULL;
    return broker_text(call->client, "%.*s: %s", (int)name.size, (const char *)name.data, why);
}

struct view dynamic_judge_all(void *context,
                              struct view resource,
                              const struct cluster_override *overrides,
                              uint32_t count)
{
    struct controller_call *call = context;
    (void)resource; /* dynamic_judge has looked at it. */
    return asks_us(call) ? listening_judge(call->client, overrides, count) : VIEW_NULL;
}

/* ---- applying -------------------------------------------------------------------------------- */

/* The limits of single addresses, in memory of their own; the text is the node's too. */
static void apply_hosts(struct node *node, struct shard_limits *limits)
{
    struct view value = broker_setting(node, VIEW("max.connections.per.ip.overrides"));
    struct view rest = config_list(value), item;
    if (rest.null) return;
    struct arena *arena = &private_of(node)->host_limits;
    struct view text = arena_copy(arena, value);
    struct shard_host_limit *hosts = arena_get(arena, HOST_LIMITS_MAX * sizeof(*hosts));
    if (text.null || hosts == NULL) {
        say(node->say, SAY_ERROR, SAY_IN_NODE, "max.connections.per.ip.overrides: out of memory");
        return;
    }
    rest = config_list(text);
    while (limits->host_count < HOST_LIMITS_MAX && config_list_next(&rest, &item))
        if (host_limit(item, &hosts[limits->host_count])) limits->host_count++;
    limits->hosts = hosts;
}

static void apply_log_tasks(struct node *node)
{
    int64_t map_bytes = broker_setting_number(node, "log.cleaner.dedupe.buffer.size");
    bool is_default = map_bytes == (int64_t)LOG_CLEANER_MAP_BYTES;
    map_bytes = MIN(map_bytes, broker_memory_bytes(node, is_default) / 8);
    double rate = 0;
    struct view text = broker_setting(node, VIEW("log.cleaner.io.max.bytes.per.second"));
    bool limited = config_parse_double(text, &rate) && rate > 0 && rate < (double)INT64_MAX;
    logs_clean_limit(node->logs, (uint32_t)MIN(MAX(map_bytes, 0), INT32_MAX),
                     limited ? MAX((uint64_t)rate, 1U) : 0);
    logs_clean_threads(node->logs, (uint32_t)broker_setting_number(node, "log.cleaner.threads"));
    logs_clean_every(node->logs, broker_setting_number(node, "log.cleaner.backoff.ms"));
    logs_scrub_configure(node->logs, broker_setting_number(node, "dohle.scrub.interval.ms"),
                         broker_setting_number(node, "dohle.scrub.max.bytes.per.second"));
}

/* Directories that get no new replicas (KIP-1066); the controller hears it by heartbeat. */
static void apply_cordons(struct node *node)
{
    struct view names = broker_setting(node, VIEW("cordoned.log.dirs"));
    bool changed = false;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        bool cordoned = false;
        for (struct view rest = config_list(names), item; config_list_next(&rest, &item);)
            cordoned = cordoned || cordons(node, item, info.path);
        changed = changed || cordoned != info.cordoned;
        logs_dir_cordon(node->logs, i, cordoned);
    }
    if (changed) lifecycle_cordoned(node);
}

void dynamic_apply_listeners(struct node *node)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        struct listener *listener = node->listeners[i];
        int64_t most = INT32_MAX;
        if (listener == NULL) continue;
        (void)broker_listener_number(node, listener->name, "max.connections", &most);
        listener->connections_max = (uint32_t)MIN(MAX(most, 0), (int64_t)INT32_MAX);
    }
    if (node->index == 0) admission_configure(node);
}

void dynamic_apply(struct node *node)
{
    topic_defaults_refresh(node);
    if (node->shard == NULL || node->logs == NULL) return; /* It opens, and comes back then. */
    say(node->say, SAY_DEBUG, SAY_IN_CONFIG, "shard %u applies broker config change %u",
        node->index, node->config_changes);
    struct shard_limits limits = {
        .connections_max = (uint32_t)broker_setting_number(node, "max.connections"),
        .connections_per_ip = (uint32_t)broker_setting_number(node, "max.connections.per.ip"),
    };
    arena_reset(&private_of(node)->host_limits);
    apply_hosts(node, &limits);
    shard_limit(node->shard, &limits);
    dynamic_apply_listeners(node);
    private_of(node)->listeners_due = true;
    apply_log_tasks(node);
    apply_cordons(node);
}

void dynamic_close(struct node *node)
{
    if (node->index == 0) ignored_configs_close(node);
    arena_free(&private_of(node)->host_limits);
}
