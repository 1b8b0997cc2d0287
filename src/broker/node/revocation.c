/* revocation.c - see revocation.h. */
#include "broker/node/revocation.h"

#include "broker/node/listener_tls.h"
#include "broker/node/node_inside.h"
#include "broker/security/sasl_node.h"

#define POLL_INTERVAL_MS 1000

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

/* ---- revocation lists ------------------------------------------------------------------------ */

static void poll_run(struct authentication_job *job)
{
    struct revocation *revocation = container_of(job, struct revocation, poll);
    revocation->polled_loads = listener_tls_refresh_lists(node_of(job->shard));
}

static void poll_done(struct authentication_job *job)
{
    struct revocation *revocation = container_of(job, struct revocation, poll);
    revocation->lists = REVOCATION_WAITING;
    revocation->poll_ms = io_now_ms(job->shard->io) + POLL_INTERVAL_MS;
    if (revocation->polled_loads != revocation->loads) check_all_shards(node_of(job->shard));
    revocation->loads = revocation->polled_loads;
}

void revocation_follow_listeners(struct node *first)
{
    struct revocation *revocation = revocation_of(first);
    bool secured = false;
    for (uint32_t i = 0; i < first->options.listener_count; i++)
        secured = secured || first->options.listeners[i].protocol != LISTENER_PLAINTEXT;
    if (!secured) return;
    if (revocation->lists == REVOCATION_NO_LISTS && listener_tls_has_lists(first))
        revocation->lists = REVOCATION_WAITING;
    revocation->loads = 0; /* New stores count their loads from the start. */
    check_all_shards(first);
}

int64_t revocation_turn(struct node *node)
{
    struct revocation *revocation = revocation_of(node);
    if (revocation->due) {
        revocation->due = false;
        authentication_recheck_all(node->shard);
        forget_deletions(revocation);
    }
    if (revocation->lists != REVOCATION_WAITING || process_closing(node->process)) return INT64_MAX;
    if (io_now_ms(node->io) < revocation->poll_ms) return revocation->poll_ms;
    revocation->lists = REVOCATION_POLLING;
    authentication_submit(&revocation->poll, IO_COMPUTE_AUTH);
    return INT64_MAX;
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
    revocation_of(node)->poll =
        (struct authentication_job){.shard = node->shard, .run = poll_run, .done = poll_done};
    authentication_set_check(node->shard, check_login);
}

void revocation_free(struct node *node)
{
    forget_deletions(revocation_of(node));
}
