/* notice.c - see notice.h. A notice that is lost or cannot be sent is covered by the next one. */
#include "broker/healing/notice.h"

#include "broker/shard/rpc.h"
#include "gen/describe_log_dirs_request.h"
#include "log/log_damage.h"

/* A broker forgets a notice when it restarts, and after a minute. */
#define REPEAT_MS 5000

/* The first version with tagged fields. */
#define DESCRIBE_LOG_DIRS_VERSION 2

struct notice {
    struct rpc_call call;
    struct describe_log_dirs_request request;
    struct arena arena;
    struct mem *mem;
};

static void notice_free(struct notice *notice)
{
    arena_free(&notice->arena);
    mem_put(notice->mem, notice, sizeof(*notice));
}

static void notice_done(struct rpc_call *call, enum kafka_error error, const void *response)
{
    notice_free(container_of(call, struct notice, call));
}

static void notice_send(const struct replica *replica, int32_t broker)
{
    static const struct rpc_type type = {.api_key = API_DESCRIBE_LOG_DIRS,
                                         .version_min = DESCRIBE_LOG_DIRS_VERSION,
                                         .version_max = DESCRIBE_LOG_DIRS_VERSION};
    struct heal_wanted wanted = {replica->topic_id, replica->partition, -1, HEAL_KEEP_ONLY};
    struct notice *notice = mem_get(replica->node->mem, sizeof(*notice));
    if (notice == NULL) return;
    notice->mem = replica->node->mem;
    arena_init(&notice->arena, notice->mem, 0);
    notice->request.tags = heal_wanted_encode(&notice->arena, &wanted);
    notice->call =
        (struct rpc_call){.type = &type, .request = &notice->request, .done = notice_done};
    if (notice->request.tags.null ||
        !rpc_send(replica->node, (struct rpc_target){broker, 0}, &notice->call))
        notice_free(notice);
}

static void notify_other_replicas(const struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || replica->log == NULL || log_damaged_range(replica->log, 0) == NULL) return;
    struct image_ids ids = image_list(state, IMAGE_REPLICAS);
    for (uint32_t i = 0; i < ids.count; i++) {
        const struct image_node *broker = image_broker(replica->node->image, ids.items[i]);
        if (broker != NULL && !broker->fenced && broker->id != replica->node->options.node_id)
            notice_send(replica, broker->id);
    }
}

int64_t notices_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t now_ms = io_now_ms(node->io);
    if (process_closing(node->process) || !replicas_registered(node)) return INT64_MAX;
    if (now_ms < replicas->notice_ms) return replicas->notice_ms;
    replicas->notice_ms = INT64_MAX;
    list_foreach (link, &replicas->damaged) {
        struct replica_healing *healing = container_of(link, struct replica_healing, link);
        if (healing->notice_ms <= now_ms) {
            notify_other_replicas(healing->replica);
            healing->notice_ms = now_ms + REPEAT_MS;
        }
        replicas->notice_ms = MIN(replicas->notice_ms, healing->notice_ms);
    }
    return replicas->notice_ms;
}
