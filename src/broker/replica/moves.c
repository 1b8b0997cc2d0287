/* moves.c - AlterReplicaLogDirs: replicas go from one log directory to another (KIP-113).
 *
 * The log moves itself (log/replica/move.c), assignments.c tells the controller. Here a request
 * is judged, in Kafka's order, and what becomes of moves is said and counted. A wish for a
 * partition that is not here is remembered until it is made, as Kafka does. */
#include "broker/replica/moves.h"
#include "broker/disks.h"

#include "broker/replica/replica.h"
#include "broker/security/auth.h"
#include "broker/shard/shards.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "log/log_set_aside.h"

#define WISHES_MAX 10000u

/* Where a partition that is not here yet is wanted. */
struct move_wish {
    struct list link;
    struct map_node node;
    uint32_t directory;
    uint8_t key[sizeof(int32_t) + TOPIC_NAME_MAX];
};

struct moves {
    struct logs_moves follow;
    struct list wishes;
    struct map wishes_by_key;
    struct setting_number rate;
};

/* ---- what the log says ----------------------------------------------------------------------- */

static void moves_say(const struct node *node,
                      const struct log *log,
                      enum log_move_event event,
                      uint32_t directory)
{
    static const char *const words[] = {
        [LOG_MOVE_BEGUN] = "is being moved to",
        [LOG_MOVE_READY] = "",
        [LOG_MOVE_DONE] = "has been moved to",
        [LOG_MOVE_ENDED] = "is no longer being moved to",
        [LOG_MOVE_FAILED] = "could not be moved to",
    };
    char name[TOPIC_NAME_MAX + 8];
    struct log_dir_info info;
    logs_dir_info(node->logs, directory, &info);
    say(node->say, event == LOG_MOVE_FAILED ? SAY_ERROR : SAY_INFO, SAY_IN_LOG,
        "partition %s-%d %s \"%s\"", say_bytes(log_topic(log), name, sizeof(name)),
        log_partition(log), words[event], info.path);
}

static void moves_told(void *context,
                       struct log *log,
                       enum log_move_event event,
                       uint32_t directory)
{
    struct node *node = context;
    if (node->shard == NULL) return; /* Shutting down: only the logs still run. */
    struct metrics *metrics = &node->shard->metrics;
    const struct image_topic *topic = image_topic(node->image, log_topic(log));
    struct replica *replica =
        topic == NULL ? NULL : replica_find(node, topic->id, log_partition(log));
    if (event != LOG_MOVE_READY) moves_say(node, log, event, directory);
    if (event == LOG_MOVE_BEGUN) metric_add(metrics, METRIC_REPLICA_MOVES_BEGUN, 1);
    if (event == LOG_MOVE_DONE) metric_add(metrics, METRIC_REPLICA_MOVES_DONE, 1);
    if (event == LOG_MOVE_ENDED) metric_add(metrics, METRIC_REPLICA_MOVES_CANCELLED, 1);
    if (event == LOG_MOVE_FAILED) metric_add(metrics, METRIC_REPLICA_MOVES_FAILED, 1);
    if (replica == NULL || event == LOG_MOVE_BEGUN) return;
    replica->assignment.move_ready = event == LOG_MOVE_READY;
    assignments_update(replica);
}

static int64_t moves_rate(void *context)
{
    struct node *node = context;
    return broker_setting_kept(node, &node->moves->rate);
}

/* ---- life ------------------------------------------------------------------------------------ */

bool moves_open(struct node *node)
{
    struct moves *moves = mem_get(node->mem, sizeof(*moves));
    if (moves == NULL) return false;
    node->moves = moves;
    moves->follow = (struct logs_moves){moves_told, moves_rate, node};
    moves->rate.name = "replica.alter.log.dirs.io.max.bytes.per.second";
    list_init(&moves->wishes);
    map_init(&moves->wishes_by_key, node->mem, io_random(node->io, IO_RANDOM_HASH));
    logs_moves_follow(node->logs, &moves->follow);
    return true;
}

static void wish_drop(struct node *node, struct move_wish *wish)
{
    list_remove(&wish->link);
    map_remove(&node->moves->wishes_by_key, &wish->node);
    mem_put(node->mem, wish, sizeof(*wish));
}

void moves_close(struct node *node)
{
    if (node->moves == NULL) return;
    list_foreach (link, &node->moves->wishes)
        wish_drop(node, container_of(link, struct move_wish, link));
    map_free(&node->moves->wishes_by_key);
    node->moves = mem_put(node->mem, node->moves, sizeof(*node->moves));
}

/* ---- wishes ---------------------------------------------------------------------------------- */

static struct view wish_key(uint8_t *key, struct view topic, int32_t partition)
{
    store_be32(key, (uint32_t)partition);
    if (topic.size > 0) memcpy(key + sizeof(partition), topic.data, topic.size);
    return view_of(key, sizeof(partition) + topic.size);
}

static struct move_wish *wish_find(const struct node *node, struct view topic, int32_t partition)
{
    uint8_t key[sizeof(partition) + TOPIC_NAME_MAX];
    if (topic.size > TOPIC_NAME_MAX) return NULL;
    struct map_node *found = map_find(&node->moves->wishes_by_key, wish_key(key, topic, partition));
    return found == NULL ? NULL : container_of(found, struct move_wish, node);
}

static void wish_add(struct node *node, struct view topic, int32_t partition, uint32_t directory)
{
    struct move_wish *wish = wish_find(node, topic, partition);
    if (wish == NULL) {
        if (topic.size > TOPIC_NAME_MAX || node->moves->wishes_by_key.count == WISHES_MAX) return;
        wish = mem_get(node->mem, sizeof(*wish));
        if (wish == NULL) return; /* It is a wish. */
        wish->node.key = wish_key(wish->key, topic, partition);
        if (!map_insert(&node->moves->wishes_by_key, &wish->node)) {
            mem_put(node->mem, wish, sizeof(*wish));
            return;
        }
        list_init(&wish->link);
        list_append(&node->moves->wishes, &wish->link);
    }
    wish->directory = directory;
}

void moves_remember_target(struct node *node, const struct log *log)
{
    uint32_t target = log_move_target(log);
    if (target == LOG_DIRECTORY_ANY) target = log_directory(log);
    wish_add(node, log_topic(log), log_partition(log), target);
}

uint32_t moves_wish(struct node *node, struct view topic, int32_t partition)
{
    struct move_wish *wish = wish_find(node, topic, partition);
    if (wish == NULL) return LOG_DIRECTORY_ANY;
    uint32_t directory = wish->directory;
    struct log_dir_info info;
    wish_drop(node, wish);
    logs_dir_info(node->logs, directory, &info);
    bool usable = info.error == 0 && disks_report(node, directory).symptom < DISK_FULL;
    return usable ? directory : LOG_DIRECTORY_ANY;
}

/* ---- the request ----------------------------------------------------------------------------- */

static uint32_t directory_of(const struct node *node, struct view path, struct log_dir_info *info)
{
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        logs_dir_info(node->logs, i, info);
        if (view_equal(view_of_string(info->path), path)) return i;
    }
    return LOG_DIRECTORY_ANY;
}

/* The request carries an action of `dohle repair` (core/replication/repair_report.h). */
static int16_t repair_one(struct node *node,
                          int action,
                          struct view path,
                          struct view topic,
                          int32_t index)
{
    if (action >= REPAIR_ACTIONS) return KAFKA_INVALID_REQUEST;
    if (action == REPAIR_ACTION_DELETE) {
        struct log_dir_info info;
        uint32_t directory = directory_of(node, path, &info);
        if (directory == LOG_DIRECTORY_ANY) return KAFKA_LOG_DIR_NOT_FOUND;
        int result = logs_set_aside_delete(node->logs, directory, topic);
        if (result == LOG_NOT_FOUND) return KAFKA_LOG_DIR_NOT_FOUND;
        return result == LOG_OK ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR;
    }
    const struct image_topic *known = image_topic(node->image, topic);
    struct replica *replica = known == NULL ? NULL : replica_get(node, known, index);
    if (replica == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return repair_act(replica, (enum repair_action)action);
}

static int16_t move_one(struct request *request, struct view path, struct view topic, int32_t index)
{
    struct node *node = node_of(request->shard);
    struct log_dir_info info;
    if (!auth_allows(request, AUTH_ALTER, AUTH_CLUSTER, VIEW("kafka-cluster")))
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    const struct alter_replica_log_dirs_request *in = request->message;
    uint8_t action;
    if (repair_action_read(in->tags, &action)) return repair_one(node, action, path, topic, index);
    if (!logs_move_name_fits(topic, index)) return KAFKA_INVALID_TOPIC_EXCEPTION;
    uint32_t directory = directory_of(node, path, &info);
    if (directory == LOG_DIRECTORY_ANY) return KAFKA_LOG_DIR_NOT_FOUND;
    if (info.error != 0) return KAFKA_KAFKA_STORAGE_ERROR;
    if (info.cordoned) return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    const struct image_topic *known = image_topic(node->image, topic);
    struct replica *replica = known == NULL ? NULL : replica_get(node, known, index);
    if (replica == NULL) {
        wish_add(node, topic, index, directory);
        bool elsewhere = known != NULL && image_partition(known, index) != NULL;
        return elsewhere ? KAFKA_REPLICA_NOT_AVAILABLE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (replica->log == NULL) return KAFKA_KAFKA_STORAGE_ERROR;
    logs_dir_info(node->logs, log_directory(replica->log), &info);
    if (info.error != 0) return KAFKA_KAFKA_STORAGE_ERROR;
    if (directory != log_directory(replica->log) &&
        disks_report(node, directory).symptom >= DISK_FULL)
        return KAFKA_KAFKA_STORAGE_ERROR;
    int result = logs_move(node->logs, replica->log, directory);
    if (result == LOG_OK) return KAFKA_NONE;
    if (result == LOG_E_BUSY) return KAFKA_REPLICA_NOT_AVAILABLE;
    return result == LOG_E_MEMORY ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_KAFKA_STORAGE_ERROR;
}

/* A topic of the request, which may name it under several directories. In the request's arena. */
struct requested_topic {
    struct map_node node;
    size_t partitions;
    struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result
        *result; /* Or NULL. */
};

/* The topic's entry in the response; NULL: no memory. */
static struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *result_topic(
    struct request *request,
    struct alter_replica_log_dirs_response *out,
    struct requested_topic *requested)
{
    if (requested->result != NULL) return requested->result;
    struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *topic =
        &out->results.items[out->results.count];
    wire_struct_defaults(
        &wire_alter_replica_log_dirs_response_alter_replica_log_dir_topic_result_shape, topic);
    topic->topic_name = requested->node.key;
    topic->partitions.items =
        broker_array(request, requested->partitions, sizeof(*topic->partitions.items));
    if (topic->partitions.items == NULL) return NULL;
    out->results.count++;
    requested->result = topic;
    return topic;
}

/* Count the entry's partitions for its topic. False: no memory. */
static bool requested_add(
    struct request *request,
    struct map *topics,
    const struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *in)
{
    struct map_node *node = map_find(topics, in->name);
    if (node == NULL) {
        struct requested_topic *added = broker_array(request, 1, sizeof(*added));
        if (added == NULL) return false;
        *added = (struct requested_topic){.node.key = in->name};
        node = &added->node;
        if (!map_insert(topics, node)) return false;
    }
    container_of(node, struct requested_topic, node)->partitions +=
        (size_t)MAX(in->partitions.count, 0);
    return true;
}

static bool move_topic(struct request *request,
                       const struct map *topics,
                       struct view path,
                       const struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *in,
                       struct alter_replica_log_dirs_response *out)
{
    const struct node *node = node_of(request->shard);
    for (int32_t p = 0; p < in->partitions.count; p++) {
        int32_t index = in->partitions.items[p];
        struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *topic =
            result_topic(request, out,
                         container_of(map_find(topics, in->name), struct requested_topic, node));
        if (topic == NULL) return false;
        struct alter_replica_log_dirs_response_alter_replica_log_dir_partition_result *part =
            &topic->partitions.items[topic->partitions.count++];
        wire_struct_defaults(
            &wire_alter_replica_log_dirs_response_alter_replica_log_dir_partition_result_shape,
            part);
        part->partition_index = index;
        if (shards_owner(node, in->name, index) != node->index) continue; /* Its shard decides. */
        part->error_code = move_one(request, path, in->name, index);
        if (part->error_code != KAFKA_NONE) request_error(request, part->error_code);
    }
    return true;
}

void handle_alter_replica_log_dirs(struct shard *shard, struct request *request)
{
    const struct alter_replica_log_dirs_request *in = request->message;
    struct alter_replica_log_dirs_response *out = request_response(request);
    struct map topics;
    map_init(&topics, node_of(shard)->mem, node_of(shard)->moves->wishes_by_key.seed);
    bool enough = out != NULL;
    for (int32_t d = 0; enough && d < in->dirs.count; d++)
        for (int32_t t = 0; enough && t < in->dirs.items[d].topics.count; t++)
            enough = requested_add(request, &topics, &in->dirs.items[d].topics.items[t]);
    if (enough)
        out->results.items = broker_array(request, topics.count + 1, sizeof(*out->results.items));
    enough = enough && out->results.items != NULL;
    for (int32_t d = 0; enough && d < in->dirs.count; d++)
        for (int32_t t = 0; enough && t < in->dirs.items[d].topics.count; t++)
            enough = move_topic(request, &topics, in->dirs.items[d].path,
                                &in->dirs.items[d].topics.items[t], out);
    map_free(&topics);
    broker_answer(request, out, enough);
}
