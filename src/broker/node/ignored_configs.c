/* ignored_configs.c - see ignored_configs.h. */
#include "broker/node/ignored_configs.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/dynamic.h"
#include "broker/security/config_variables.h"
#include "broker/validation/validation.h"
#include "core/protected_topics.h"
#include "gen/config_table.h"
#include "security/providers.h"

struct ignored_configs {
    struct image_watch watch;
    struct node *node;
    bool changing; /* The configs that were stored at startup have been reported. */
    /* By table row, so that a flood of one config hides no other. The last is for unknown names. */
    struct say_limit limits[CONFIG_COUNT + 1];
};

/* Why a broker config that defines or uses a config provider has no effect, or NULL. */
static const char *provider_problem(const struct node *node,
                                    const struct image_config *config,
                                    struct arena *arena)
{
    struct view value = config->value;
    if (view_is(config->name, "config.providers") || providers_setting(config->name))
        return "accepted but ignored: config providers are defined only in the configuration file";
    return config_variables_resolve(node, arena, config->name, &value);
}

static const char *broker_problem(const struct node *node,
                                  struct view resource,
                                  const struct image_config *config,
                                  struct arena *arena)
{
    if (!view_is(config->name, PROTECTED_TOPICS)) return provider_problem(node, config, arena);
    return protected_topics_warning(config->value, resource.size > 0 ? PROTECTED_TOPICS_ONE_NODE
                                                                     : PROTECTED_TOPICS_SHARED);
}

static void report_config(struct ignored_configs *state,
                          enum config_scope scope,
                          struct view resource,
                          const struct image_config *config,
                          struct arena *arena)
{
    static const char *const kinds[] = {
        [CONFIG_BROKER] = "broker", [CONFIG_TOPIC] = "topic", [CONFIG_GROUP] = "group"};
    const struct config_def *def = config_resolve(scope, config->name);
    const char *verdict = "accepted but ignored: ", *reason = "unknown setting";
    enum config_effect effect = def == NULL
                                    ? CONFIG_EFFECT_UNSAFE
                                    : config_effect(def, config->name, config->value, &reason);
    if (view_is(config->name, "max.connections.per.ip.overrides")) {
        verdict = "";
        reason = dynamic_host_limits_warning(config->value);
        effect = reason == NULL ? CONFIG_EFFECT_NORMAL : CONFIG_EFFECT_UNSAFE;
    }
    if (effect == CONFIG_EFFECT_NORMAL && def != NULL && config_is_sasl(def) && state->changing) {
        verdict = "";
        reason =
            "a change takes effect only when its listener next opens, except that a removed PLAIN user is refused at once";
        effect = CONFIG_EFFECT_UNSAFE;
    }
    const char *problem = NULL;
    if (scope == CONFIG_BROKER) problem = broker_problem(state->node, resource, config, arena);
    if (scope == CONFIG_TOPIC)
        problem = validation_config_problem(state->node, resource, config->name);
    if (problem != NULL) {
        verdict = "";
        reason = problem;
        effect = CONFIG_EFFECT_UNSAFE;
    }
    if (effect == CONFIG_EFFECT_NORMAL) return;

    uint32_t dropped;
    struct say_limit *limit = &state->limits[def == NULL ? CONFIG_COUNT : def - config_table];
    if (!say_allowed(limit, io_now_ms(state->node->io), &dropped)) return;
    char owner[TOPIC_NAME_MAX + 8], name[128], more[48] = "";
    if (dropped > 0) (void)snprintf(more, sizeof(more), " (%u similar lines suppressed)", dropped);
    say(state->node->say, effect == CONFIG_EFFECT_IGNORED ? SAY_INFO : SAY_WARN, SAY_IN_CONFIG,
        "%s %s: %s: %s%s%s", kinds[scope],
        resource.size == 0 ? "default" : say_bytes(resource, owner, sizeof(owner)),
        def != NULL || config_name_quotable(config->name)
            ? say_bytes(config->name, name, sizeof(name))
            : "[hidden]",
        verdict, reason, more);
}

/* Configs of other brokers are theirs to apply, as are all others on a controller-only node. */
static bool applies_here(const struct node *node, const struct image_configs *configs)
{
    int64_t id;
    if (configs->type == IMAGE_RESOURCE_BROKER && config_parse_int64(configs->resource, &id))
        return id == node->options.node_id;
    return !node->options.controller_only;
}

/* Report the configs of `now` that differ from `before`, which may be NULL. */
static void report_resource(struct ignored_configs *state,
                            const struct image_configs *before,
                            const struct image_configs *now)
{
    enum config_scope scope;
    switch (now->type) {
    case IMAGE_RESOURCE_BROKER: scope = CONFIG_BROKER; break;
    case IMAGE_RESOURCE_TOPIC: scope = CONFIG_TOPIC; break;
    case IMAGE_RESOURCE_GROUP: scope = CONFIG_GROUP; break;
    default: return;
    }
    if (!applies_here(state->node, now)) return;
    for (uint32_t i = 0; i < now->count; i++) {
        if (view_equal(image_config(before, now->items[i].name), now->items[i].value)) continue;
        struct arena arena;
        arena_init(&arena, state->node->mem, 0);
        report_config(state, scope, now->resource, &now->items[i], &arena);
        arena_free(&arena);
    }
}

static void image_changed(struct image_watch *watch, const struct image_change *change)
{
    if (change->kind != IMAGE_CONFIGS || change->now == NULL) return;
    report_resource(container_of(watch, struct ignored_configs, watch),
                    (const struct image_configs *)change->before,
                    (const struct image_configs *)change->now);
}

void ignored_configs_open(struct node *node)
{
    if (node->index != 0 || node->process->ignored_configs != NULL) return;
    struct ignored_configs *state = mem_get(node->mem, sizeof(*state));
    if (state == NULL) {
        say(node->say, SAY_WARN, SAY_IN_CONFIG, "out of memory; ignored configs are not logged");
        return;
    }
    state->node = node;
    state->watch.changed = image_changed;
    list_init(&state->watch.link);
    image_watch_add(node->image, &state->watch);
    node->process->ignored_configs = state;
    const struct image_object *object = NULL;
    while ((object = image_next(node->image, IMAGE_CONFIGS, object)) != NULL)
        report_resource(state, NULL, (const struct image_configs *)object);
    state->changing = true;
}

void ignored_configs_close(struct node *node)
{
    struct ignored_configs *state = node->process->ignored_configs;
    if (state == NULL) return;
    image_watch_remove(node->image, &state->watch);
    mem_put(node->mem, state, sizeof(*state));
    node->process->ignored_configs = NULL;
}
