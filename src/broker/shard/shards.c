/* shards.c - see shards.h. Letters are allocated by who posts and freed by who opens. */
#include "broker/shard/shards.h"

#include "broker/shard/shard_table.h"

/* ---- who owns what --------------------------------------------------------------------------- */

uint32_t shards_owner(const struct node *node, struct view topic, int32_t partition)
{
    return node->count == 1 ? 0 : shard_table_owner(node->process->shard_table, topic, partition);
}

bool shards_place(const struct node *node, struct view topic, int32_t partition)
{
    return node->count == 1 ||
           shard_table_place(node->process->shard_table, topic, partition) == node->index;
}

bool shards_leave(const struct node *node, struct view topic, int32_t partition)
{
    return node->count == 1 ||
           shard_table_leave(node->process->shard_table, topic, partition) == node->index;
}

uint32_t shards_key_owner(const struct node *node, struct view topic_name, struct view key)
{
    const struct image_topic *topic = image_topic(node->image, topic_name);
    if (key.null) return 0;
    if (topic == NULL || topic->partition_count <= 0) return node->index;
    uint32_t partition = shards_key_partition(key, (uint32_t)topic->partition_count);
    return shards_owner(node, topic->name, (int32_t)partition);
}

/* ---- the registration ------------------------------------------------------------------------ */

struct registered {
    struct letter letter;
    int64_t broker_epoch;
};

static void registered_opened(void *owner, struct letter *letter)
{
    struct registered *registered = container_of(letter, struct registered, letter);
    struct node *node = node_of(owner);
    node->broker_epoch = registered->broker_epoch;
    mem_put(node->mem, registered, sizeof(*registered));
}

bool shards_registered(struct node *first)
{
    for (uint32_t i = 1; i < first->count; i++) {
        struct registered *registered = mem_get(first->mem, sizeof(*registered));
        if (registered == NULL) return false;
        registered->letter.open = registered_opened;
        registered->broker_epoch = first->broker_epoch;
        shard_post(first->process->peers[i]->shard, &registered->letter);
    }
    return true;
}

/* ---- logs ------------------------------------------------------------------------------------ */

struct told_lines {
    struct letter letter;
    struct logs_lines lines;
    uint8_t text[];
};

static bool logs_owns(void *context, struct view topic, int32_t partition)
{
    return shards_place(context, topic, partition);
}

static void lines_opened(void *owner, struct letter *letter)
{
    struct told_lines *told = container_of(letter, struct told_lines, letter);
    struct node *first = node_of(owner);
    uint32_t size = told->lines.text.size;
    told->lines.text = view_of(told->text, size);
    (void)logs_take_lines(first->logs, &told->lines); /* The next ones come as well. */
    mem_put(first->mem, told, sizeof(*told) + size);
}

static void logs_tell(void *context, const struct logs_lines *lines)
{
    struct node *node = context, *first = node->process->peers[0];
    if (node->process->state >= PROCESS_SYNCING) {
        (void)logs_take_lines(first->logs, lines);
        return;
    }
    struct told_lines *told = mem_get(node->mem, sizeof(*told) + lines->text.size);
    if (told == NULL) return;
    told->letter.open = lines_opened;
    told->lines = *lines;
    if (lines->text.size > 0) memcpy(told->text, lines->text.data, lines->text.size);
    shard_post(first->shard, &told->letter);
}

void shards_logs_part(struct node *node, struct logs_part *out)
{
    *out = (struct logs_part){.index = node->index,
                              .count = node->count,
                              .first = node->process->peers[0]->logs,
                              .owns = logs_owns,
                              .tell = logs_tell,
                              .context = node};
}

struct lost_directory {
    struct letter letter;
    uint32_t index;
    int error;
};

static void lost_opened(void *owner, struct letter *letter)
{
    struct lost_directory *lost = container_of(letter, struct lost_directory, letter);
    struct node *node = node_of(owner);
    logs_dir_fail(node->logs, lost->index, lost->error);
    mem_put(node->mem, lost, sizeof(*lost));
}

static void directory_offline(struct logs_watch *watch, uint32_t index)
{
    struct node *node = container_of(watch, struct shards_watch, watch)->node;
    struct log_dir_info info;
    logs_dir_info(node->logs, index, &info);
    for (uint32_t i = 0; i < node->count; i++) {
        struct node *peer = node->process->peers[i];
        if (peer == node) continue;
        if (node->process->state >= PROCESS_SYNCING) {
            if (peer->logs != NULL) logs_dir_fail(peer->logs, index, info.error);
            io_wake(peer->io);
            continue;
        }
        struct lost_directory *lost = mem_get(node->mem, sizeof(*lost));
        if (lost == NULL) continue; /* It meets the failure by itself. */
        lost->letter.open = lost_opened;
        lost->index = index;
        lost->error = info.error;
        shard_post(peer->shard, &lost->letter);
    }
}

void shards_logs_watch(struct node *node, struct shards_watch *watch)
{
    if (node->count == 1) return;
    watch->node = node;
    watch->watch.offline = directory_offline;
    logs_watch_add(node->logs, &watch->watch);
}
