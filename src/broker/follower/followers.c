/* followers.c - see followers.h. */
#include "broker/follower/followers.h"

#include "broker/follower/follower_inside.h"

#define NO_MEMORY_RETRY_MS      100
#define RESPONSE_BYTES_DEFAULT  10485760
#define MEMORY_SHARE            16 /* A leader's responses may take this fraction of the memory. */
#define FETCHERS_PER_LEADER_MAX 64 /* On one shard; fetcher_for() keeps a bit for each. */

static struct followers *followers_new(struct node *node)
{
    struct followers *all = mem_get(node->mem, sizeof(*all));
    if (all == NULL) return NULL;
    list_init(&all->fetchers);
    all->wait_ms = (int32_t)MAX(broker_setting_number(node, "replica.fetch.wait.max.ms"), 1);
    int64_t timeout_ms = MAX(broker_setting_number(node, "replica.socket.timeout.ms"), 1);
    all->timeout_ms = (int32_t)MIN(timeout_ms + all->wait_ms, INT32_MAX);
    all->backoff_ms = (int32_t)MAX(broker_setting_number(node, "replica.fetch.backoff.ms"), 1);
    all->min_bytes = (int32_t)MAX(broker_setting_number(node, "replica.fetch.min.bytes"), 1);
    all->partition_bytes = (int32_t)broker_setting_number(node, "replica.fetch.max.bytes");
    return all;
}

/* The leader's fetcher with the fewest partitions, or a new one in a free slot. NULL: no memory. */
static struct fetcher *fetcher_for(struct node *node, int32_t leader, enum fetcher_kind kind)
{
    struct followers *all = node->replicas->followers;
    struct fetcher *best = NULL;
    uint64_t used = 0;
    list_foreach (link, &all->fetchers) {
        struct fetcher *fetcher = container_of(link, struct fetcher, link);
        if (fetcher->leader != leader || fetcher->kind != kind || fetcher->slot >= all->per_leader)
            continue;
        used |= UINT64_C(1) << fetcher->slot;
        if (best == NULL || fetcher->member_count < best->member_count) best = fetcher;
    }
    for (uint32_t slot = 0; slot < all->per_leader; slot++) {
        if (used >> slot & 1) continue;
        struct fetcher *fresh = fetcher_new(node, all, leader, kind, slot);
        if (fresh == NULL) return best;
        fresh->limit = peer_limits_of(&all->limits, node, leader);
        return fresh;
    }
    return best;
}

/* Hand partitions to the leader's other fetchers until it has no more than its share. */
static void shed_partitions(struct fetcher *fetcher)
{
    bool retired = fetcher->slot >= fetcher->all->per_leader;
    while (fetcher->member_count > (retired ? 0 : 1)) {
        struct fetcher *to = fetcher_for(fetcher->node, fetcher->leader, fetcher->kind);
        if (to == NULL || (!retired && to->member_count + 1 >= fetcher->member_count)) return;
        follower_move(container_of(fetcher->members.next, struct follower, member), to);
    }
}

/* Follow num.replica.fetchers, which the shards divide among them. */
static void configure(struct node *node, struct followers *all)
{
    if (all->config_changes == node->config_changes) return;
    all->config_changes = node->config_changes;
    int64_t wanted =
        (broker_setting_number(node, "num.replica.fetchers") + node->count - 1) / node->count;
    uint32_t per_leader = (uint32_t)MIN(MAX(wanted, 1), FETCHERS_PER_LEADER_MAX);
    if (per_leader == all->per_leader) return;
    all->per_leader = per_leader;
    int64_t bytes = MAX(broker_setting_number(node, "replica.fetch.response.max.bytes"), 1);
    int64_t share = broker_memory_bytes(node, bytes == RESPONSE_BYTES_DEFAULT) / MEMORY_SHARE /
                    node->count / per_leader;
    all->response_bytes = (int32_t)MIN(bytes, MAX(share, 1));
    list_foreach (link, &all->fetchers)
        shed_partitions(container_of(link, struct fetcher, link));
}

/* Start a follower, or move it if it has joined or left the ISR. False: no memory. */
static bool assign_fetcher(struct replica *replica)
{
    int32_t leader = partition_leader(replica->state);
    if (leader == IMAGE_NO_LEADER || partition_role(replica->state) != PARTITION_FOLLOWER)
        return true;
    struct node *node = replica->node;
    struct follower *follower = replica->follower;
    if (node->replicas->followers == NULL) node->replicas->followers = followers_new(node);
    if (node->replicas->followers == NULL) return false;
    bool separate =
        !partition_replica(replica->state, node->options.node_id)->in_isr &&
        peer_limits_of(&node->replicas->followers->limits, node, leader) != PEER_LIMIT_LOW;
    enum fetcher_kind kind = separate ? FETCHER_CATCH_UP : FETCHER_IN_SYNC;
    if (follower != NULL &&
        (follower->fetcher->kind == kind || follower->fetcher->leader != leader))
        return true;
    configure(node, node->replicas->followers);
    struct fetcher *fetcher = fetcher_for(node, leader, kind);
    if (fetcher == NULL) return false;
    if (follower == NULL) return follower_start(fetcher, replica);
    follower_move(follower, fetcher);
    return true;
}

/* Assign the members again if the leader's connection limit has changed. */
static void follow_limit(struct fetcher *fetcher)
{
    struct peer_limits *limits = &fetcher->all->limits;
    enum peer_limit limit = peer_limits_of(limits, fetcher->node, fetcher->leader);
    if (limit == PEER_LIMIT_LOW) {
        peer_limits_learn(limits, fetcher->node, fetcher->leader,
                          peer_limits_server(fetcher->client));
        limit = peer_limits_of(limits, fetcher->node, fetcher->leader);
    }
    if (limit == fetcher->limit) return;
    list_foreach (link, &fetcher->members)
        if (!assign_fetcher(container_of(link, struct follower, member)->wait.replica)) return;
    fetcher->limit = limit;
}

int64_t followers_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t next_ms = INT64_MAX;
    if (process_closing(node->process)) return next_ms;
    list_foreach (link, &replicas->reviewed) {
        if (!assign_fetcher(container_of(link, struct replica, review))) {
            next_ms = io_now_ms(node->io) + NO_MEMORY_RETRY_MS;
            break;
        }
        /* A new follower may have requested another review, which moves the link. */
        if (replicas->reviewed.next == link) list_remove(link);
    }
    if (replicas->followers == NULL) return next_ms;
    configure(node, replicas->followers);
    list_foreach (link, &replicas->followers->fetchers)
        follow_limit(container_of(link, struct fetcher, link));
    list_foreach (link, &replicas->followers->fetchers) {
        struct fetcher *fetcher = container_of(link, struct fetcher, link);
        if (list_empty(&fetcher->members))
            fetcher_free(fetcher);
        else
            next_ms = sooner_ms(next_ms, fetcher_turn(fetcher));
    }
    return next_ms;
}

void followers_close(struct node *node)
{
    struct followers *all = node->replicas->followers;
    if (all == NULL) return;
    list_foreach (link, &all->fetchers)
        fetcher_free(container_of(link, struct fetcher, link));
    peer_limits_free(&all->limits, node->mem);
    node->replicas->followers = mem_put(node->mem, all, sizeof(*all));
}

static const char *problem_of(const struct follower *follower)
{
    const struct fetcher *fetcher = follower->fetcher;
    struct net_client_status client = net_client_status(fetcher->client);
    if (client.failures > 0) return client.last_error;
    return fetcher->problem != NULL ? fetcher->problem : follower->problem;
}

bool follower_status(const struct replica *replica, struct follower_status *out)
{
    static const char *const activities[] = {
        [FOLLOWER_LOADING] = "opening or truncating its log",
        [FOLLOWER_SYNCING] = "writing fetched records to disk",
        [FOLLOWER_READY] = "fetching",
        [FOLLOWER_DELAYED] = "waiting for follower.replication.throttled.rate",
        [FOLLOWER_FIND_START] = "looking up the leader's log start offset",
        [FOLLOWER_FIND_END] = "looking up the leader's log end offset",
        [FOLLOWER_FIND_REMOTE] = "looking up the leader's offsets in tiered storage",
        [FOLLOWER_REBUILDING] = "reading the producer state from tiered storage",
    };
    const struct follower *follower = replica->follower;
    if (follower == NULL) return false;
    *out =
        (struct follower_status){activities[follower->state], problem_of(follower), follower->lag};
    if (follower->state == FOLLOWER_READY && follower->verified_end != FOLLOWER_VERIFIED)
        out->activity = "comparing its log with the leader's";
    if (out->problem != NULL) out->activity = "retrying";
    if (replica->fetch_paused) out->activity = "paused until its log directory recovers";
    if (replacement_pauses_fetching(replica))
        out->activity = "waiting to fetch the whole log again; see `dohle repair`";
    return true;
}

struct followers_figures followers_figures(const struct node *node)
{
    const struct followers *all = node->replicas->followers;
    struct followers_figures out = {0};
    if (all == NULL) return out;
    out.fetched_bytes = all->fetched_bytes;
    out.truncations = all->truncations;
    list_foreach (link, &all->fetchers) {
        out.fetchers++;
        list_foreach (member, &container_of(link, struct fetcher, link)->members) {
            const struct follower *follower = container_of(member, struct follower, member);
            out.partitions++;
            out.failing += problem_of(follower) != NULL;
            out.max_lag = MAX(out.max_lag, follower->lag);
        }
    }
    return out;
}
