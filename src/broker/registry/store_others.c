/* store_others.c - looks for another active schema registry before a write.
 *
 * Confluent's and Karapace's instances are members of a group with the protocol type "sr". Nothing
 * in the group names their topic, so any such group counts unless a setting names one. With an
 * authorizer only one group counts, because any consumer can join its own with that type. */
#include "broker/group/group_coordinator.h"
#include "broker/group/registry_group.h"
#include "broker/registry/store_inside.h"
#include "broker/security/auth.h"
#include "gen/list_groups_response.h"

static struct view named_group(const struct registry_store *store)
{
    return broker_setting(store->node, VIEW("dohle.registry.other.group.id"));
}

static int64_t rank(struct rpc_target target)
{
    return (int64_t)target.broker_id * NET_SHARDS_MAX + target.shard;
}

/* The coordinator that follows the one last asked. False: there is none. */
static bool next_coordinator(const struct registry_store *store, struct rpc_target *out)
{
    const struct node *node = store->node;
    const struct image_topic *topic = image_topic(node->image, VIEW(GROUP_OFFSETS_TOPIC));
    int64_t after = rank(store->others.asked);
    struct rpc_target target;
    bool found = false;
    if (named_group(store).size > 0)
        return rpc_find_coordinator(node, VIEW(GROUP_OFFSETS_TOPIC), named_group(store), out) ==
                   KAFKA_NONE &&
               rank(*out) > after;
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        if (rpc_find_leader(node, topic->name, i, &target) != KAFKA_NONE || rank(target) <= after)
            continue;
        if (!found || rank(target) < rank(*out)) *out = target;
        found = true;
    }
    return found;
}

/* Whether the members of a group with the protocol type "sr" stop this registry's writes. */
static bool stops_writes(struct registry_store *store, struct view group)
{
    char name[256];
    uint32_t dropped = 0;
    if (view_equal(group, registry_group_id(store->node))) return true;
    if (named_group(store).size > 0) return false;
    if (!auth_enabled(store->node)) return true;
    if (say_allowed(&store->ignored_group_log, io_now_ms(store->node->io), &dropped))
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: writing although the group \"%s\" has the protocol type of a registry; "
            "if that registry uses the topic %.*s, stop it, or name its group in "
            "dohle.registry.other.group.id",
            say_bytes(group, name, sizeof(name)), (int)store->topic.size,
            (const char *)store->topic.data);
    return false;
}

static void ask_next(struct registry_store *store);

static void listed(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    struct registry_store *store = container_of(rpc, struct registry_store, others.rpc);
    const struct list_groups_response *response = message;
    if (response == NULL || response->error_code != KAFKA_NONE) {
        store_writer_checked(store, KAFKA_COORDINATOR_NOT_AVAILABLE, VIEW_NULL);
        return;
    }
    for (int32_t i = 0; i < response->groups.count; i++) {
        const struct list_groups_response_listed_group *group = &response->groups.items[i];
        if (view_is(group->protocol_type, REGISTRY_GROUP_PROTOCOL_TYPE) &&
            stops_writes(store, group->group_id)) {
            store_writer_checked(store, KAFKA_NONE, group->group_id);
            return;
        }
    }
    ask_next(store);
}

static void ask_next(struct registry_store *store)
{
    static const struct rpc_type type = {
        .api_key = API_LIST_GROUPS, .version_min = 4, .version_max = 4};
    struct store_others *others = &store->others;
    struct rpc_target target = {0};
    if (!next_coordinator(store, &target)) {
        store_writer_checked(store, KAFKA_NONE, VIEW_NULL);
        return;
    }
    others->asked = target;
    others->rpc = (struct rpc_call){.type = &type, .request = &others->request, .done = listed};
    if (!rpc_send(store->node, target, &others->rpc))
        store_writer_checked(store, KAFKA_COORDINATOR_NOT_AVAILABLE, VIEW_NULL);
}

void store_others_check(struct registry_store *store)
{
    struct store_others *others = &store->others;
    struct view group = registry_group_id(store->node);
    struct rpc_target target;
    if (image_topic(store->node->image, VIEW(GROUP_OFFSETS_TOPIC)) != NULL &&
        rpc_find_coordinator(store->node, VIEW(GROUP_OFFSETS_TOPIC), group, &target) !=
            KAFKA_NONE) {
        store_writer_checked(store, KAFKA_COORDINATOR_NOT_AVAILABLE, VIEW_NULL);
        return;
    }
    *others = (struct store_others){
        .states = {VIEW("PreparingRebalance"), VIEW("CompletingRebalance"), VIEW("Stable")},
        .request.states_filter.items = others->states,
        .request.states_filter.count = ARRAY_SIZE(others->states),
        .asked.broker_id = -1
    };
    ask_next(store);
}
