/* buffer_pool.c - see buffer_pool.h. */
#include "net/runtime/buffer_pool.h"

static bool is_pooled(uint32_t size_bytes)
{
    return size_bytes >= BUFFER_POOL_MIN_BYTES && size_bytes <= BUFFER_POOL_MAX_BYTES;
}

/* From half of its limit on, a node slows its clients. The pool must not be the cause. */
static bool has_spare_memory(const struct mem *mem)
{
    return mem->limit_bytes == 0 || mem_used(mem) + BUFFER_POOL_BYTES < mem->limit_bytes / 2;
}

/* The caller gets the pool's reference. */
static struct buf *remove_slot(struct buffer_pool *pool, uint32_t index)
{
    assert(index < pool->count);
    struct buf *buf = pool->slots[index].buf;
    pool->count--;
    budget_release(&pool->bytes, buf->size_bytes);
    memmove(pool->slots + index, pool->slots + index + 1,
            (pool->count - index) * sizeof(pool->slots[0]));
    return buf;
}

static void expire(struct shard *shard, struct shard_timer *timer)
{
    struct buffer_pool *pool = container_of(timer, struct buffer_pool, expiry);
    while (pool->count > 0 && pool->slots[0].expires_ms <= io_now_ms(shard->io))
        buf_release(remove_slot(pool, 0));
    if (pool->count > 0) shard_timer_set(shard, timer, pool->slots[0].expires_ms);
}

void buffer_pool_init(struct buffer_pool *pool, struct shard *shard)
{
    *pool = (struct buffer_pool){.shard = shard};
    struct buffer_pool *first = shard->index == 0 ? pool : shard->peers[0]->buffers;
    pool->bytes = budget_open(&first->node_bytes, shard->io, shard->index, BUFFER_POOL_BYTES);
    shard_timer_init(&pool->expiry, expire);
}

void buffer_pool_free(struct buffer_pool *pool)
{
    shard_timer_cancel(&pool->expiry);
    while (pool->count > 0)
        buf_release(remove_slot(pool, 0));
}

struct buf *buffer_pool_take(struct buffer_pool *pool, uint32_t size_bytes)
{
    /* Newest first: it is the most likely to be in the CPU cache. */
    for (uint32_t i = is_pooled(size_bytes) ? pool->count : 0; i-- > 0;) {
        const struct buf *buf = pool->slots[i].buf;
        if (buf->size_bytes >= size_bytes && buf->size_bytes <= 2 * size_bytes && !buf_shared(buf))
            return remove_slot(pool, i);
    }
    return buf_new(pool->shard->mem, size_bytes);
}

struct buf *buffer_pool_release(struct buffer_pool *pool, struct buf *buf)
{
    if (buf == NULL || !is_pooled(buf->size_bytes)) return buf_release(buf);
    while (pool->count == BUFFER_POOL_SLOTS || !has_spare_memory(pool->shard->mem) ||
           budget_total(&pool->bytes) + buf->size_bytes > pool->bytes.limit) {
        if (pool->count == 0) return buf_release(buf);
        buf_release(remove_slot(pool, 0));
    }
    pool->slots[pool->count].buf = buf;
    pool->slots[pool->count].expires_ms = io_now_ms(pool->shard->io) + BUFFER_POOL_IDLE_MS;
    pool->count++;
    budget_add(&pool->bytes, buf->size_bytes);
    shard_timer_set(pool->shard, &pool->expiry, pool->slots[0].expires_ms);
    return NULL;
}
