/* fetch_session.c - see fetch_session.h. */
#include "broker/fetch/fetch_session.h"

#include "base/limits.h"
#include "broker/fetch/fetch.h"

#define KEY_BYTES_MAX (TOPIC_NAME_MAX + sizeof(int32_t))

static size_t session_bytes(const struct node *node)
{
    return sizeof(struct fetch_session) + node->count * sizeof(struct fetch_session_slice);
}

/* ---- the partitions of one shard ------------------------------------------------------------- */

static void count_active(struct fetch_session_slice *slice, bool add)
{
    uint64_t bit = fetch_shard_bit(slice->node->index);
    assert(add || slice->active_count > 0);
    if (add && slice->active_count++ == 0) slice->session->active_shards |= bit;
    if (!add && --slice->active_count == 0) slice->session->active_shards &= ~bit;
}

void fetch_session_set_idle(struct fetch_partition *partition, bool idle)
{
    struct fetch_session_slice *slice = partition->slice;
    if (partition->idle == idle) return;
    partition->idle = idle;
    list_remove(&partition->link);
    list_append(idle ? &slice->idle : &slice->active, &partition->link);
    count_active(slice, !idle);
}

void fetch_session_update(struct fetch_partition *partition, const struct fetch_wanted *wanted)
{
    struct fetch_session_slice *slice = partition->slice;
    struct view name = partition->wanted.name;
    if (list_empty(&slice->link)) list_append(&slice->node->fetches->slices, &slice->link);
    replica_wait_end(&partition->wait);
    fetch_session_set_idle(partition, false);
    partition->wanted = *wanted;
    partition->wanted.name = name;
}

void fetch_session_forget(struct fetch_partition *partition)
{
    replica_wait_end(&partition->wait);
    list_remove(&partition->link);
    if (!partition->idle) count_active(partition->slice, false);
    mem_put(partition->slice->node->mem, partition, partition->size_bytes);
}

/* ---- the index ------------------------------------------------------------------------------- */

static struct view key_of(const struct fetch_wanted *wanted, uint8_t out[KEY_BYTES_MAX])
{
    struct view topic = wanted->name.size > 0
                            ? view_of(wanted->name.data, MIN(wanted->name.size, TOPIC_NAME_MAX))
                            : view_of(&wanted->topic_id, sizeof(wanted->topic_id));
    memcpy(out, topic.data, topic.size);
    memcpy(out + topic.size, &wanted->partition, sizeof(wanted->partition));
    return view_of(out, topic.size + (uint32_t)sizeof(wanted->partition));
}

struct fetch_partition *fetch_session_find(const struct fetch_session *session,
                                           const struct fetch_wanted *wanted)
{
    uint8_t bytes[KEY_BYTES_MAX];
    struct map_node *node = map_find(&session->index, key_of(wanted, bytes));
    return node == NULL ? NULL : container_of(node, struct fetch_partition, node);
}

struct fetch_partition *fetch_session_add(struct fetch_session *session,
                                          const struct fetch_wanted *wanted,
                                          uint32_t owner)
{
    uint8_t bytes[KEY_BYTES_MAX];
    struct view key = key_of(wanted, bytes);
    uint32_t size_bytes = (uint32_t)sizeof(struct fetch_partition) + key.size + wanted->name.size;
    struct fetch_partition *partition = mem_get(session->index.mem, size_bytes);
    if (partition == NULL) return NULL;
    memcpy(partition->key, key.data, key.size);
    if (wanted->name.size > 0)
        memcpy(partition->key + key.size, wanted->name.data, wanted->name.size);
    partition->slice = &session->slices[owner];
    partition->size_bytes = size_bytes;
    partition->node.key = view_of(partition->key, key.size);
    partition->wanted.name = view_of(partition->key + key.size, wanted->name.size);
    partition->idle = true; /* In no list until its shard has the update. */
    partition->sent_high_watermark = partition->sent_log_start = -1;
    partition->rank = session->next_rank++;
    list_init(&partition->unplaced);
    list_init(&partition->link);
    list_init(&partition->wait.link);
    if (!map_insert(&session->index, &partition->node))
        return mem_put(session->index.mem, partition, size_bytes);
    session->partition_bytes += size_bytes;
    return partition;
}

void fetch_session_remove(struct fetch_session *session, struct fetch_partition *partition)
{
    map_remove(&session->index, &partition->node);
    list_remove(&partition->unplaced);
    session->partition_bytes -= partition->size_bytes;
}

/* The index does not shrink when partitions are forgotten. */
uint64_t fetch_session_bytes(const struct node *node, const struct fetch_session *session)
{
    return session_bytes(node) + session->partition_bytes +
           (uint64_t)session->index.bucket_count * sizeof(session->index.buckets[0]);
}

/* ---- lifetime -------------------------------------------------------------------------------- */

static void session_release(struct node *node, struct fetch_session *session)
{
    if (--session->references > 0) return;
    map_free(&session->index);
    fetch_waker_release(session->waker);
    mem_put(node->mem, session, session_bytes(node));
}

static void on_drop(void *owner, struct letter *letter)
{
    struct fetch_session_slice *slice = container_of(letter, struct fetch_session_slice, drop);
    assert(slice->node == node_of(owner));
    assert(slice->part == NULL); /* The end of the last fetch was sent earlier. */
    list_foreach (link, &slice->active)
        fetch_session_forget(container_of(link, struct fetch_partition, link));
    list_foreach (link, &slice->idle)
        fetch_session_forget(container_of(link, struct fetch_partition, link));
    list_remove(&slice->link);
    session_release(slice->node, slice->session);
}

struct fetch_session *fetch_session_new(struct node *node, uint64_t seed)
{
    struct fetch_session *session = mem_get(node->mem, session_bytes(node));
    if (session == NULL) return NULL;
    session->waker = fetch_waker_new(node->mem);
    if (session->waker == NULL) return mem_put(node->mem, session, session_bytes(node));
    map_init(&session->index, node->mem, seed);
    list_init(&session->unplaced);
    for (uint32_t i = 0; i < node->count; i++) {
        struct fetch_session_slice *slice = &session->slices[i];
        slice->session = session;
        slice->node = node->process->peers[i];
        slice->drop.open = on_drop;
        list_init(&slice->link);
        list_init(&slice->active);
        list_init(&slice->idle);
    }
    return session;
}

void fetch_session_drop(struct node *node, struct fetch_session *session)
{
    session->references = 1 + (uint32_t)__builtin_popcountll(session->used_shards);
    for (uint64_t shards = session->used_shards; shards != 0; shards &= shards - 1) {
        struct fetch_session_slice *slice = &session->slices[fetch_first_shard(shards)];
        shard_post(slice->node->shard, &slice->drop);
    }
    session_release(node, session);
}
