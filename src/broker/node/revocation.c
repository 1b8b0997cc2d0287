/* revocation.c - see revocation.h. */
#include "broker/node/revocation.h"

#include "broker/node/node_inside.h"
#include "broker/security/sasl_node.h"

static struct revocation *revocation_of(struct node *node)
{
    return &private_of(node)->revocation;
}

/* ---- checking -------------------------------------------------------------------------------- */

static void forget_deletions(struct revocation *revocation)
{
    map_free(&revocation->deleted);
    map_init(&revocation->deleted, revocation->arena.mem, 0);
    arena_free(&revocation->arena);
    arena_init(&revocation->arena, revocation->deleted.mem, 0);
}

static const char *check_login(struct shard *shard, struct authentication *auth)
{
    struct node *node = node_of(shard);
    return sasl_node_recheck(node, auth, &revocation_of(node)->deleted);
}

void revocation_follow(struct node *node, const struct image_change *change)
{
    struct revocation *revocation = revocation_of(node);
    if (change->kind == IMAGE_TOKEN && change->before != NULL) revocation->due = true;
    if (change->kind != IMAGE_SCRAM || change->now != NULL) return;
    revocation->due = true;
    if (revocation->deleted.count == 0)
        revocation->deleted.seed = io_random(node->io, IO_RANDOM_HASH);
    struct map_node *entry = arena_get(&revocation->arena, sizeof(*entry));
    if (entry == NULL) return; /* The check then finds what is missing from the image. */
    entry->key =
        arena_copy(&revocation->arena, ((const struct image_raw *)change->before)->slot.node.key);
    if (!entry->key.null) (void)!map_insert_duplicate(&revocation->deleted, entry);
}

static void notice_arrived(void *shard, struct letter *letter)
{
    struct revocation *revocation = container_of(letter, struct revocation, notice);
    revocation->notice_posted = false;
    revocation->due = true;
}

static void check_all_shards(struct node *first)
{
    if (process_closing(first->process)) return;
    for (uint32_t i = 0; i < first->count; i++) {
        struct node *node = first->process->peers[i];
        struct revocation *revocation = revocation_of(node);
        if (!atomic_exchange(&revocation->notice_posted, true))
            shard_post(node->shard, &revocation->notice);
    }
}

void revocation_follow_listeners(struct node *first)
{
    bool secured = false;
    for (uint32_t i = 0; i < first->options.listener_count; i++)
        secured = secured || first->options.listeners[i].protocol != LISTENER_PLAINTEXT;
    if (secured) check_all_shards(first);
}

void revocation_turn(struct node *node)
{
    struct revocation *revocation = revocation_of(node);
    if (!revocation->due) return;
    revocation->due = false;
    authentication_recheck_all(node->shard);
    forget_deletions(revocation);
}

/* ---- lifetime -------------------------------------------------------------------------------- */

void revocation_init(struct node *node)
{
    struct revocation *revocation = revocation_of(node);
    map_init(&revocation->deleted, node->mem, 0);
    arena_init(&revocation->arena, node->mem, 0);
    revocation->notice.open = notice_arrived;
}

void revocation_attach(struct node *node)
{
    authentication_set_check(node->shard, check_login);
}

void revocation_free(struct node *node)
{
    forget_deletions(revocation_of(node));
}
