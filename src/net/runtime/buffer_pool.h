/* buffer_pool.h - reuse of a shard's large receive buffers.
 *
 * malloc returns large blocks to the kernel, so each new one costs a page fault per page, which is
 * more than receiving into it. The pool frees a buffer that was not reused for BUFFER_POOL_IDLE_MS,
 * and keeps none while the node uses nearly half of its memory limit, or more.
 *
 * Thread: the shard's. Other holders of a buffer may release it on any thread. */
#pragma once

#include "base/buf.h"
#include "io/budget.h"
#include "net/shard.h"

#define BUFFER_POOL_SLOTS     32u
#define BUFFER_POOL_MIN_BYTES (64u * 1024u)         /* Of one buffer. */
#define BUFFER_POOL_MAX_BYTES (4u * 1024u * 1024u)  /* Of one buffer. */
#define BUFFER_POOL_BYTES     (32u * 1024u * 1024u) /* Of the node. */
#define BUFFER_POOL_IDLE_MS   1000

struct buffer_pool {
    struct shard *shard;
    struct {
        struct buf *buf;
        int64_t expires_ms;
    } slots[BUFFER_POOL_SLOTS]; /* Oldest first. */
    uint32_t count;
    struct budget_account bytes;
    struct shard_timer expiry;
    struct budget node_bytes; /* Only the first shard's is used. */
};

void buffer_pool_init(struct buffer_pool *pool, struct shard *shard);
void buffer_pool_free(struct buffer_pool *pool);

/* As buf_new(), but from BUFFER_POOL_MIN_BYTES on the buffer may be up to twice as large. */
MUST_USE struct buf *buffer_pool_take(struct buffer_pool *pool, uint32_t size_bytes);

/* As buf_release(). The buffer is reused only after its other holders have released it. */
struct buf *buffer_pool_release(struct buffer_pool *pool, struct buf *buf);
