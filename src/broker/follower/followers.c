/* followers.c - see followers.h. */
#include "broker/follower/followers.h"

#include "broker/follower/follower_inside.h"

#define NO_MEMORY_RETRY_MS 100
#define MEMORY_SHARE       16 /* A response may take this fraction of a shard's dohle.memory.max. */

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
    int64_t bytes = MAX(broker_setting_number(node, "replica.fetch.response.max.bytes"), 1);
    int64_t share = broker_setting_number(node, "dohle.memory.max") / MEMORY_SHARE / node->count;
    all->response_bytes = (int32_t)(share > 0 ? MIN(bytes, share) : bytes);
    return all;
}

static struct fetcher *fetcher_for(struct node *node, int32_t leader)
{
    if (node->replicas->followers == NULL) node->replicas->followers = followers_new(node);
    struct followers *all = node->replicas->followers;
    if (all == NULL) return NULL;
    list_foreach (link, &all->fetchers) {
        struct fetcher *fetcher = container_of(link, struct fetcher, link);
        if (fetcher->leader == leader) return fetcher;
    }
    return fetcher_new(node, all, leader);
}

/* False: no memory. */
static bool start_if_follower(struct replica *replica)
{
    int32_t leader = partition_leader(replica->state);
    if (replica->follower != NULL || leader == IMAGE_NO_LEADER ||
        partition_role(replica->state) != PARTITION_FOLLOWER)
        return true;
    struct fetcher *fetcher = fetcher_for(replica->node, leader);
    return fetcher != NULL && follower_start(fetcher, replica);
}

int64_t followers_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t next_ms = INT64_MAX;
    if (process_closing(node->process)) return next_ms;
    list_foreach (link, &replicas->reviewed) {
        if (!start_if_follower(container_of(link, struct replica, review))) {
            next_ms = io_now_ms(node->io) + NO_MEMORY_RETRY_MS;
            break;
        }
        list_remove(link);
    }
    if (replicas->followers == NULL) return next_ms;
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
    };
    const struct follower *follower = replica->follower;
    if (follower == NULL) return false;
    *out =
        (struct follower_status){activities[follower->state], problem_of(follower), follower->lag};
    if (follower->state == FOLLOWER_READY && follower->verified_end != FOLLOWER_VERIFIED)
        out->activity = "comparing its log with the leader's";
    if (out->problem != NULL) out->activity = "retrying";
    if (replica->fetch_paused) out->activity = "paused until its log directory recovers";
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
