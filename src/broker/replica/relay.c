/* relay.c - see relay.h. */
#include "broker/replica/relay.h"

static void returned(void *owner, struct letter *letter)
{
    struct relay *relay = container_of(letter, struct relay, letter);
    (void)owner;
    relay->done(relay);
}

static void completed(struct controller_call *call, int16_t error)
{
    struct relay *relay = container_of(call, struct relay, call);
    relay->error = error;
    relay->letter.open = returned;
    if (relay->node->index == 0)
        relay->done(relay);
    else
        shard_post(relay->node->shard, &relay->letter);
}

static void arrived(void *owner, struct letter *letter)
{
    struct relay *relay = container_of(letter, struct relay, letter);
    struct node *first = node_of(owner);
    relay->call.arrived_ms = io_now_ms(first->io);
    relay->call.done = completed;
    controller_submit(first, &relay->call);
}

void relay_submit(struct node *node, struct relay *relay)
{
    relay->node = node;
    relay->letter.open = arrived;
    if (node->index == 0)
        arrived(node->shard, &relay->letter);
    else
        shard_post(node->process->shards[0], &relay->letter);
}
