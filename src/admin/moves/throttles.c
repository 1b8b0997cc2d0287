/* throttles.c - see throttles.h. */
#include "admin/moves/throttles.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/tasks/cluster_state.h"
#include "admin/tasks/configs.h"
#include "core/config.h"
#include "text/out.h"

#define NAME_BYTES 256

enum { LEADER, FOLLOWER, SIDES };

static const char *kind_of(struct configs_resource resource)
{
    return resource.type == CONFIGS_TOPIC ? "topic" : "broker";
}

static int32_t broker_of(const struct saved_config *entry)
{
    return (int32_t)strtol(entry->name, NULL, 10);
}

static const char *throttle_name(struct configs_resource resource, int side)
{
    if (resource.type == CONFIGS_TOPIC)
        return side == LEADER ? "leader.replication.throttled.replicas"
                              : "follower.replication.throttled.replicas";
    return side == LEADER ? "leader.replication.throttled.rate"
                          : "follower.replication.throttled.rate";
}

/* A null value is deleted. */
static bool set(struct talk *talk,
                struct configs_resource resource,
                const struct view values[SIDES])
{
    configs_change changes[SIDES];
    for (int side = 0; side < SIDES; side++)
        changes[side] =
            (configs_change){.name = view_of_string(throttle_name(resource, side)),
                             .config_operation = values[side].null ? CONFIGS_DELETE : CONFIGS_SET,
                             .value = values[side]};
    return configs_alter(talk, resource, changes, SIDES);
}

/* Another command may have replaced the values. Its saved copy exists for longer than its throttle,
 * so the broker that shows the throttle also shows the copy, just before or just after. */
static struct saved_config *read_original(struct talk *talk,
                                          struct saved_configs *saved,
                                          struct configs_resource resource)
{
    struct saved_config found = {
        .kind = kind_of(resource), .name = resource.name, .values = {VIEW_NULL, VIEW_NULL}
    };
    struct talk_destination to =
        resource.type == CONFIGS_BROKER ? TALK_BROKER(broker_of(&found)) : TALK_ANY;
    struct configs configs;
    if (!saved_configs_peek(talk, to, saved, &found) ||
        !configs_describe(talk, resource, &configs) || !saved_configs_peek(talk, to, saved, &found))
        return NULL;
    for (size_t i = 0; !found.stored && i < configs.count; i++)
        for (int side = 0; side < SIDES; side++)
            if (view_is(configs.items[i].name, throttle_name(resource, side)) &&
                configs_is_override(resource, &configs.items[i]))
                found.values[side] = configs.items[i].value;
    return saved_configs_add(talk, saved, found.kind, found.name, found.values);
}

/* The operator's values, stored. They are read only once, since a broker's configs lag. */
static struct saved_config *save(struct talk *talk,
                                 struct saved_configs *saved,
                                 struct configs_resource resource)
{
    struct saved_config *entry = saved_configs_find(saved, kind_of(resource), resource.name);
    if (entry == NULL) entry = read_original(talk, saved, resource);
    return entry != NULL && saved_configs_store(talk, saved, entry, true) ? entry : NULL;
}

bool throttles_limit_brokers(struct talk *talk, struct saved_configs *saved, int64_t bytes_per_s)
{
    char name[16], rate[24];
    (void)snprintf(rate, sizeof(rate), "%lld", (long long)bytes_per_s);
    const struct view values[SIDES] = {view_of_string(rate), view_of_string(rate)};
    const struct configs_resource resource = {CONFIGS_BROKER, name};
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        int32_t id = talk->metadata->brokers.items[i].node_id;
        (void)snprintf(name, sizeof(name), "%d", id);
        struct saved_config *entry = saved_configs_find(saved, kind_of(resource), name);
        if (entry != NULL && entry->applied) continue;
        if (talk_try_reach(talk, TALK_BROKER(id)) == NULL) {
            talk_report(talk, TALK_WARNING, "no throttle is set on %s", talk->problem);
            continue;
        }
        entry = save(talk, saved, resource);
        if (entry == NULL || !set(talk, resource, values)) return false;
        entry->applied = true;
        entry->rates[LEADER] = entry->rates[FOLLOWER] = bytes_per_s;
    }
    return true;
}

void throttles_allow_traffic(struct talk *talk,
                             struct saved_configs *saved,
                             const struct balance_host *host,
                             int64_t bytes_per_s)
{
    char name[16], texts[SIDES][24];
    (void)snprintf(name, sizeof(name), "%d", host->id);
    struct saved_config *entry = saved_configs_find(saved, "broker", name);
    if (entry == NULL || !entry->applied) return;
    const int64_t rates[SIDES] = {bytes_per_s + host->traffic.sent_per_s,
                                  bytes_per_s + host->traffic.received_per_s};
    struct view values[SIDES];
    bool differs = false; /* By enough to be worth a metadata record. */
    for (int side = 0; side < SIDES; side++) {
        differs |= llabs(rates[side] - entry->rates[side]) > bytes_per_s / 8;
        (void)snprintf(texts[side], sizeof(texts[side]), "%lld", (long long)rates[side]);
        values[side] = view_of_string(texts[side]);
    }
    if (differs && talk_try_reach(talk, TALK_BROKER(host->id)) != NULL &&
        set(talk, (struct configs_resource){CONFIGS_BROKER, name}, values))
        memcpy(entry->rates, rates, sizeof(rates));
}

static void list_replica(struct out *list, struct view own, int32_t partition, int32_t broker)
{
    char item[24];
    (void)snprintf(item, sizeof(item), "%d:%d", partition, broker);
    if (own.size > 0 &&
        (config_list_has(own, VIEW("*")) || config_list_has(own, view_of_string(item))))
        return;
    out_format(list, "%s%s", list->size_bytes > 0 ? "," : "", item);
}

static bool adds_replicas(const struct balance_partition *p)
{
    for (int32_t i = 0; i < p->target_count; i++)
        if (!balance_contains(p->current, p->current_count, p->target[i])) return true;
    return false;
}

static void list_partition(struct out lists[SIDES],
                           const struct view own[SIDES],
                           const struct balance_partition *p)
{
    if (!adds_replicas(p)) return;
    for (int32_t i = 0; i < p->current_count; i++)
        list_replica(&lists[LEADER], own[LEADER], p->index, p->current[i]);
    for (int32_t i = 0; i < p->target_count; i++)
        if (!balance_contains(p->current, p->current_count, p->target[i]))
            list_replica(&lists[FOLLOWER], own[FOLLOWER], p->index, p->target[i]);
}

bool throttles_limit_topic(struct talk *talk,
                           struct saved_configs *saved,
                           const struct balance_partition *const *partitions,
                           int32_t count)
{
    struct view topic = partitions[0]->topic;
    bool copies = false;
    for (int32_t i = 0; i < count; i++)
        copies |= adds_replicas(partitions[i]);
    if (!copies || talk_find_topic(talk, topic) == NULL) return true;
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "%.*s", (int)topic.size, (const char *)topic.data);
    const struct configs_resource resource = {CONFIGS_TOPIC, name};
    const struct saved_config *entry = save(talk, saved, resource);
    if (entry == NULL) return false;
    struct out lists[SIDES] = {{.mem = talk->mem}, {.mem = talk->mem}};
    for (int side = 0; side < SIDES; side++)
        if (entry->values[side].size > 0) out_view(&lists[side], entry->values[side]);
    for (int32_t i = 0; i < count; i++)
        list_partition(lists, entry->values, partitions[i]);
    bool done = !lists[LEADER].failed && !lists[FOLLOWER].failed;
    if (!done) talk_report(talk, TALK_ERROR, "out of memory");
    done = done && set(talk, resource,
                       (struct view[]){out_so_far(&lists[LEADER]), out_so_far(&lists[FOLLOWER])});
    out_free(&lists[LEADER]);
    out_free(&lists[FOLLOWER]);
    return done;
}

static bool is_pending(const struct saved_config *entry, const char *kind)
{
    return entry->stored && strcmp(entry->kind, kind) == 0;
}

bool throttles_restore_topics(struct talk *talk, struct saved_configs *saved)
{
    for (struct saved_config *entry = saved->first; entry != NULL; entry = entry->next) {
        if (!is_pending(entry, "topic")) continue;
        if (talk_find_topic(talk, view_of_string(entry->name)) != NULL &&
            !set(talk, (struct configs_resource){CONFIGS_TOPIC, entry->name}, entry->values))
            return false;
        if (!saved_configs_store(talk, saved, entry, false)) return false;
    }
    return true;
}

/* True if in doubt. The entry of a broker that was removed while it was down stays for ever. */
static bool may_return(struct talk *talk, int32_t broker)
{
    if (talk_has_broker(talk, broker)) return true;
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    for (int32_t i = 0; cluster != NULL && i < cluster->brokers.count; i++)
        if (cluster->brokers.items[i].broker_id == broker) return true;
    return cluster == NULL;
}

bool throttles_restore_brokers(struct talk *talk, struct saved_configs *saved)
{
    for (struct saved_config *entry = saved->first; entry != NULL; entry = entry->next) {
        if (!is_pending(entry, "broker")) continue;
        if (talk_has_broker(talk, broker_of(entry)) &&
            talk_try_reach(talk, TALK_BROKER(broker_of(entry))) != NULL) {
            if (!set(talk, (struct configs_resource){CONFIGS_BROKER, entry->name}, entry->values) ||
                !saved_configs_store(talk, saved, entry, false))
                return false;
        } else if (entry->applied || (!entry->reported && may_return(talk, broker_of(entry)))) {
            entry->reported = true;
            talk_report(
                talk, TALK_WARNING,
                "broker %s is down and keeps the throttle; when it is back, `dohle cluster rebalance --cancel` restores the previous one",
                entry->name);
        }
        entry->applied = false;
    }
    return true;
}

bool throttles_restorable(const struct talk *talk, const struct saved_configs *saved)
{
    for (const struct saved_config *entry = saved->first; entry != NULL; entry = entry->next)
        if (is_pending(entry, "topic") ||
            (is_pending(entry, "broker") && talk_has_broker(talk, broker_of(entry))))
            return true;
    return false;
}

bool throttles_remove_all(struct talk *talk)
{
    const struct view none[SIDES] = {VIEW_NULL, VIEW_NULL};
    char name[NAME_BYTES];
    bool done = true;
    for (int32_t i = 0; done && i < talk->metadata->topics.count; i++) {
        struct view topic = talk->metadata->topics.items[i].name;
        (void)snprintf(name, sizeof(name), "%.*s", (int)topic.size, (const char *)topic.data);
        done = set(talk, (struct configs_resource){CONFIGS_TOPIC, name}, none);
    }
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        (void)snprintf(name, sizeof(name), "%d", talk->metadata->brokers.items[i].node_id);
        done &= set(talk, (struct configs_resource){CONFIGS_BROKER, name}, none);
    }
    return done;
}
