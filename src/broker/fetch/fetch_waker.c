/* fetch_waker.c - see fetch_waker.h. */
#include "broker/fetch/fetch_waker.h"

#include "broker/fetch/fetch.h"
#include "net/shard_message.h"

struct fetch_waker {
    struct mem *mem;
    _Atomic uint32_t references; /* Including one for `message` while it is in a mailbox. */
    struct letter message;
    pthread_mutex_t lock; /* Guards the rest. */
    struct fetch *fetch;  /* NULL: none. Only `shard` may use it. */
    struct shard *shard;
    uint64_t changed_shards;
    bool message_sent;
};

/* The session's next fetch may have begun on another shard since the message was sent. */
static void on_message(void *owner, struct letter *letter)
{
    struct fetch_waker *waker = container_of(letter, struct fetch_waker, message);
    pthread_mutex_lock(&waker->lock);
    struct fetch *fetch = waker->fetch;
    struct shard *shard = waker->shard;
    bool forward = fetch != NULL && shard != owner;
    waker->message_sent = forward;
    pthread_mutex_unlock(&waker->lock);
    if (forward) {
        shard_send(owner, shard, letter);
        return;
    }
    if (fetch != NULL) fetch_wake(fetch);
    fetch_waker_release(waker);
}

struct fetch_waker *fetch_waker_new(struct mem *mem)
{
    struct fetch_waker *waker = mem_get(mem, sizeof(*waker));
    if (waker == NULL) return NULL;
    waker->mem = mem;
    waker->references = 1;
    waker->message.open = on_message;
    waker->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    return waker;
}

struct fetch_waker *fetch_waker_hold(struct fetch_waker *waker)
{
    waker->references++;
    return waker;
}

void fetch_waker_release(struct fetch_waker *waker)
{
    if (waker == NULL || --waker->references > 0) return;
    assert(waker->fetch == NULL);
    mem_put(waker->mem, waker, sizeof(*waker));
}

void fetch_waker_attach(struct fetch_waker *waker, struct fetch *fetch)
{
    pthread_mutex_lock(&waker->lock);
    assert((waker->fetch == NULL) != (fetch == NULL));
    waker->fetch = fetch;
    waker->shard = fetch != NULL ? fetch->node->shard : NULL;
    waker->changed_shards = 0;
    pthread_mutex_unlock(&waker->lock);
}

void fetch_waker_notify(struct fetch_waker *waker, struct node *node, bool wake)
{
    pthread_mutex_lock(&waker->lock);
    waker->changed_shards |= fetch_shard_bit(node->index);
    struct fetch *fetch = wake ? waker->fetch : NULL;
    struct shard *shard = waker->shard;
    bool send = fetch != NULL && shard != node->shard && !waker->message_sent;
    waker->message_sent |= send;
    pthread_mutex_unlock(&waker->lock);
    if (send)
        shard_send(node->shard, shard, &fetch_waker_hold(waker)->message);
    else if (fetch != NULL && shard == node->shard)
        fetch_wake(fetch);
}

uint64_t fetch_waker_take(struct fetch_waker *waker)
{
    pthread_mutex_lock(&waker->lock);
    uint64_t changed = waker->changed_shards;
    waker->changed_shards = 0;
    pthread_mutex_unlock(&waker->lock);
    return changed;
}
