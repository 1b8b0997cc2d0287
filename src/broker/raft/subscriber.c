/* subscriber.c - see subscriber.h. */
#include "broker/raft/subscriber.h"

#include <stdatomic.h>

struct published {
    struct letter letter;
    struct list link; /* Until it is posted, and until it is applied. */
    struct buf *batches;
    int64_t offset_end;
    int16_t kraft_version;
    bool snapshot;
};

static void published_free(struct node *node, struct published *published)
{
    buf_release(published->batches);
    mem_put(node->mem, published, sizeof(*published));
}

/* Its batches are applied, or cannot be now. */
static bool published_apply(struct node *node, const struct published *published)
{
    struct buf *batches = published->batches;
    int64_t now_ms = io_now_ms(node->io);
    struct view bytes = view_of(batches->data, batches->size_bytes);
    enum follow_result result =
        published->snapshot
            ? follow_snapshot(node->mem, node->image, bytes, io_random(node->io, IO_RANDOM_HASH))
            : follow_batches(node->mem, node->image, bytes, &node->image_undone);
    switch (result) {
    case FOLLOW_DONE:
        node->kraft_version = published->kraft_version;
        image_commit(node->image, published->offset_end);
        if (published->snapshot) node->image_snapshot_end = published->offset_end;
        broker_set_image_offset(node, published->offset_end);
        break;
    case FOLLOW_MEMORY:
        if (follow_again_set(&node->subscriber->behind, now_ms))
            say(node->say, SAY_WARN, SAY_IN_NODE,
                "shard %u does not have enough memory to apply metadata from offset %lld; "
                "retrying (raise dohle.memory.max or lower dohle.shards)",
                node->index, (long long)node->image_offset);
        return false;
    case FOLLOW_FAULT:
        node->subscriber->failed = "a shard could not apply a committed record";
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "shard %u: %s; restart the node to replay the metadata log", node->index,
            node->subscriber->failed);
        break;
    }
    return true;
}

static void shard_follow(struct node *node)
{
    while (!list_empty(&node->subscriber->published)) {
        struct published *first =
            container_of(node->subscriber->published.next, struct published, link);
        if (node->subscriber->failed == NULL && !published_apply(node, first)) break;
        list_remove(&first->link);
        published_free(node, first);
    }
    bool behind = !list_empty(&node->subscriber->published);
    if (!behind && node->subscriber->behind.at_ms != 0) {
        say(node->say, SAY_INFO, SAY_IN_NODE, "shard %u resumed applying metadata after %lld ms",
            node->index, (long long)(io_now_ms(node->io) - node->subscriber->behind.since_ms));
        node->subscriber->behind.at_ms = 0;
    }
    const char *why = node->subscriber->failed != NULL
                          ? "a shard cannot apply metadata: restart the node"
                      : behind ? "a shard does not have enough memory to apply metadata; retrying"
                               : NULL;
    atomic_store(&node->subscriber->follow_missing, why);
}

static void published_opened(void *owner, struct letter *letter)
{
    struct published *published = container_of(letter, struct published, letter);
    struct node *node = node_of(owner);
    list_append(&node->subscriber->published, &published->link);
    if (node->subscriber->behind.at_ms == 0)
        shard_follow(node); /* Else when it is time, in order. */
}

int64_t subscribers_turn(struct node *node)
{
    if (node->subscriber->behind.at_ms == 0) return INT64_MAX;
    if (node->subscriber->behind.at_ms <= io_now_ms(node->io)) shard_follow(node);
    return node->subscriber->behind.at_ms == 0 ? INT64_MAX : node->subscriber->behind.at_ms;
}

const char *subscribers_not_following(const struct node *first)
{
    const char *why = NULL;
    for (uint32_t i = 1; i < first->count && why == NULL; i++)
        if (first->process->peers[i] != NULL)
            why = atomic_load(&first->process->peers[i]->subscriber->follow_missing);
    return why;
}

void subscribers_unpublish(struct node *node, struct list *letters)
{
    list_foreach (link, letters) {
        struct published *published = container_of(link, struct published, link);
        list_remove(link);
        published_free(node, published);
    }
}

bool subscribers_prepare(struct node *first, struct list *letters)
{
    list_init(letters);
    for (uint32_t i = 1; i < first->count; i++) {
        struct published *published = mem_get(first->mem, sizeof(*published));
        if (published == NULL) {
            subscribers_unpublish(first, letters);
            return false;
        }
        *published = (struct published){.letter.open = published_opened};
        list_append(letters, &published->link);
    }
    return true;
}

void subscribers_publish(struct node *first,
                         struct list *letters,
                         struct buf *batches,
                         int64_t offset_end,
                         bool snapshot)
{
    for (uint32_t i = 1; i < first->count; i++) {
        struct published *published = container_of(list_pop(letters), struct published, link);
        published->batches = buf_hold(batches);
        published->offset_end = offset_end;
        published->snapshot = snapshot;
        published->kraft_version = first->kraft_version;
        shard_post(first->process->peers[i]->shard, &published->letter);
    }
}
