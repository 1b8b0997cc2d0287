/* early_acks.c - see early_acks.h. */
#include "broker/replica/early_acks.h"

#include <stdatomic.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "core/lifecycle/broker_lifecycle.h"

/* One word has both, so that the registration cannot be withdrawn as a shard begins to use it. */
enum : uint32_t { REGISTERED = 1, ONE_USER = 2 };

/* Each change costs a metadata record, and acks=0 writes are unprotected until it is committed. */
#define LINGER_SESSIONS 2
#define LINGER_MAX_MS   20000

static struct early_acks *shared_of(const struct node *node)
{
    return &node->process->peers[0]->replicas->early_acks;
}

static void wake_first_shard(const struct node *node)
{
    shared_of(node)->users_changed = true;
    io_wake(node->process->peers[0]->io);
}

static void note_use(struct node *node)
{
    struct early_acks *own = &node->replicas->early_acks;
    own->used_ms = io_now_ms(node->io);
    if (own->linger_ms > 0) return;
    int64_t session_ms = broker_setting_number(node, "broker.session.timeout.ms");
    own->linger_ms = MIN(LINGER_SESSIONS * MAX(session_ms, 1), LINGER_MAX_MS);
    shared_of(node)->users += ONE_USER;
    wake_first_shard(node);
}

bool early_acks_must_wait(struct replica *replica)
{
    if (!replica->replicated) return false;
    note_use(replica->node);
    const struct early_acks *shared = shared_of(replica->node);
    enum early_acks_waiver waiver = shared->waiver;
    bool is_protected = waiver == EARLY_ACKS_NO_EARLY_FENCING || (shared->users & REGISTERED);
    if (waiver != EARLY_ACKS_NO_CONTROLLER &&
        (!is_protected || partition_has_offered_handover(replica->state)))
        return true;
    /* Last, because it also checks that this shard has the metadata behind the values above. */
    return isolation_needs_followers(replica);
}

static bool has_uncommitted_acks(const struct node *node)
{
    list_foreach (link, &node->replicas->all) {
        const struct replica *replica = container_of(link, struct replica, link);
        if (replica->replicated && replica_leads(replica) &&
            partition_has_uncommitted_acks(replica->state))
            return true;
    }
    return false;
}

int64_t early_acks_turn(struct node *node)
{
    struct early_acks *own = &node->replicas->early_acks;
    int64_t now_ms = io_now_ms(node->io);
    if (process_closing(node->process)) return INT64_MAX;
    if (own->users_changed) {
        own->users_changed = false;
        process_wake_metadata(node->process);
        return 0;
    }
    assert(own->linger_ms > 0);
    if (now_ms >= own->used_ms + own->linger_ms && has_uncommitted_acks(node))
        own->used_ms = now_ms;
    if (now_ms < own->used_ms + own->linger_ms) return own->used_ms + own->linger_ms;
    own->linger_ms = 0;
    shared_of(node)->users -= ONE_USER;
    wake_first_shard(node);
    return INT64_MAX;
}

bool early_acks_are_wanted(struct node *first)
{
    assert(first->index == 0);
    _Atomic uint32_t *users = &first->replicas->early_acks.users;
    uint32_t unused = REGISTERED;
    return !atomic_compare_exchange_strong(users, &unused, 0) && unused >= ONE_USER;
}

void early_acks_publish(struct node *first, const struct broker_lifecycle *life)
{
    assert(first->index == 0);
    struct early_acks *shared = &first->replicas->early_acks;
    bool is_registered = life->early_acks == EARLY_ACKS_REGISTERED;
    bool changes = is_registered != (bool)(shared->users & REGISTERED);
    if (!changes && life->early_acks_waiver == shared->waiver) return;
    /* Before that, the other shards may not exist, and no write waits. */
    bool serves = first->process->state >= PROCESS_SERVING && !process_closing(first->process);
    if (changes && is_registered) {
        say(first->say, SAY_DEBUG, SAY_IN_BROKER, "the broker is registered for acks=1 writes");
        if (serves) isolation_require_metadata(first);
    }
    if (changes) shared->users ^= REGISTERED;
    shared->waiver = (uint8_t)life->early_acks_waiver;
    if (serves) isolation_wake_shards(first);
}
