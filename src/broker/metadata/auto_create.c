/* auto_create.c - creates a topic on its first use. */
#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator.h"
#include "broker/metadata/metadata.h"
#include "broker/quota/quotas.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"

#define CREATING_MAX 1000u /* Under way at once; more are asked for again by their clients. */

struct creation {
    struct controller_call call;
    struct list link; /* In process->creating. */
    struct node *node;
    struct arena arena;
    struct create_topics_request in;
    struct create_topics_response out;
    struct create_topics_request_creatable_topic topic;
    struct view principal, client_id; /* Who asked; null: nobody. */
};

/* Clients retry several times a second, so the line is rate-limited. */
static void creation_log_error(const struct creation *creation)
{
    struct node *node = creation->node;
    const struct create_topics_response_creatable_topic_result *result = creation->out.topics.items;
    const struct coordinator_topic *internal = coordinator_topic_find(node, creation->topic.name);
    const char *setting =
        internal != NULL ? internal->replication_factor_setting : "default.replication.factor";
    bool factor = result->error_code == KAFKA_INVALID_REPLICATION_FACTOR;
    char name[2 * TOPIC_NAME_MAX], message[2 * TOPIC_NAME_MAX];
    uint32_t dropped;
    if (!say_allowed(&node->process->creation_errors, io_now_ms(node->io), &dropped)) return;
    say(node->say, SAY_WARN, SAY_IN_CONTROLLER, "could not auto-create topic %s: %s: %s%s%s",
        say_bytes(creation->topic.name, name, sizeof(name)), kafka_error_name(result->error_code),
        say_bytes(result->error_message, message, sizeof(message)), factor ? "; see " : "",
        factor ? setting : "");
}

static void creation_done(struct controller_call *call, int16_t error)
{
    struct creation *creation = container_of(call, struct creation, call);
    struct node *node = creation->node;
    if (error == KAFKA_NONE && creation->out.topics.count == 1) {
        int16_t code = creation->out.topics.items[0].error_code;
        if (code == KAFKA_NONE && !creation->principal.null)
            quotas_mutated(node, creation->principal, creation->client_id,
                           (uint32_t)creation->out.topics.items[0].num_partitions);
        bool told = code == KAFKA_KAFKA_STORAGE_ERROR || code == KAFKA_REQUEST_TIMED_OUT;
        if (code != KAFKA_NONE && code != KAFKA_TOPIC_ALREADY_EXISTS && !told)
            creation_log_error(creation);
    }
    list_remove(&creation->link);
    arena_free(&creation->arena);
    mem_put(node->mem, creation, sizeof(*creation));
}

static bool creation_under_way(const struct node *node, struct view topic, uint32_t *count)
{
    *count = 0;
    list_foreach (link, &node->process->creating) {
        (*count)++;
        if (view_equal(container_of(link, struct creation, link)->topic.name, topic)) return true;
    }
    return false;
}

/* A coordinator's topic has settings of its own. Without one in the file its replicas are as many
 * as there are brokers, at most three: a node that is alone needs no setting. */
static bool creation_of_internal_topic(struct creation *creation,
                                       const struct coordinator_topic *of)
{
    struct node *node = creation->node;
    static const char *const names[] = {"cleanup.policy", "compression.type", "segment.bytes"};
    struct view values[] = {VIEW("compact"), VIEW("producer"),
                            broker_setting(node, view_of_string(of->segment_bytes_setting))};
    struct create_topics_request_creatable_topic *topic = &creation->topic;
    struct view factor = node->options.setting(node->options.setting_context,
                                               view_of_string(of->replication_factor_setting));
    int64_t replicas = broker_setting_number(node, of->replication_factor_setting);
    if (factor.null) replicas = MIN(replicas, (int64_t)image_count(node->image, IMAGE_BROKER));
    topic->num_partitions = (int32_t)broker_setting_number(node, of->partitions_setting);
    topic->replication_factor = (int16_t)MAX(replicas, 1);
    topic->configs.items =
        arena_get(&creation->arena, ARRAY_SIZE(names) * sizeof(*topic->configs.items));
    if (topic->configs.items == NULL) return false;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct create_topics_request_creatable_topic_config *item =
            &topic->configs.items[topic->configs.count++];
        wire_struct_defaults(&wire_create_topics_request_creatable_topic_config_shape, item);
        item->name = view_of_string(names[i]);
        item->value = arena_copy(&creation->arena, values[i]);
    }
    return !creation->arena.failed;
}

struct wanted_topic {
    struct letter letter;
    uint32_t size;
    uint8_t name[TOPIC_NAME_MAX];
};

static void wanted_opened(void *owner, struct letter *letter)
{
    struct wanted_topic *wanted = container_of(letter, struct wanted_topic, letter);
    struct node *first = node_of(owner);
    struct view name = view_of(wanted->name, wanted->size);
    if (image_topic(first->image, name) == NULL) metadata_auto_create(first, name, NULL);
    mem_put(first->mem, wanted, sizeof(*wanted));
}

static void send_to_first_shard(struct node *node, struct view topic)
{
    struct wanted_topic *wanted = mem_get(node->mem, sizeof(*wanted));
    assert(topic.size <= TOPIC_NAME_MAX);
    if (wanted == NULL) return; /* The client asks again. */
    wanted->letter.open = wanted_opened;
    wanted->size = topic.size;
    memcpy(wanted->name, topic.data, topic.size);
    shard_post(node->process->peers[0]->shard, &wanted->letter);
}

void metadata_auto_create(struct node *node, struct view topic, const struct request *client)
{
    uint32_t count;
    if (node->index != 0) {
        send_to_first_shard(node, topic);
        return;
    }
    if (creation_under_way(node, topic, &count) || count >= CREATING_MAX) return;
    struct creation *creation = mem_get(node->mem, sizeof(*creation));
    if (creation == NULL) return;
    creation->node = node;
    arena_init(&creation->arena, node->mem, 0);
    wire_defaults(&wire_create_topics_request, &creation->in);
    wire_defaults(&wire_create_topics_response, &creation->out);
    wire_struct_defaults(&wire_create_topics_request_creatable_topic_shape, &creation->topic);
    creation->topic.name = arena_copy(&creation->arena, topic);
    creation->principal = creation->client_id = VIEW_NULL;
    if (client != NULL) {
        creation->principal = arena_copy(&creation->arena, client->principal.name);
        creation->client_id = arena_copy(&creation->arena, client->client_id);
    }
    creation->topic.num_partitions = -1;
    creation->topic.replication_factor = -1;
    creation->in.topics.items = &creation->topic;
    creation->in.topics.count = 1;
    creation->in.timeout_ms = 30000;
    creation->call = (struct controller_call){
        .api_key = wire_create_topics_request.api_key,
        .version = wire_create_topics_request.version_max,
        .in = &creation->in,
        .out = &creation->out,
        .arena = &creation->arena,
        .arrived_ms = io_now_ms(node->io),
        .done = creation_done,
    };
    bool made = !creation->topic.name.null;
    const struct coordinator_topic *internal = coordinator_topic_find(node, topic);
    creation->call.use_reserve = internal != NULL;
    if (made && internal != NULL) made = creation_of_internal_topic(creation, internal);
    if (!made) {
        arena_free(&creation->arena);
        mem_put(node->mem, creation, sizeof(*creation));
        return;
    }
    list_append(&node->process->creating, &creation->link);
    controller_submit(node, &creation->call);
}
