/* watermark_backlog.c - the watermark of one connection. See watermark.h.
 *
 * A connection whose input waits is announced to every shard, and retracted later, through the
 * mailboxes. Their order makes this safe without locks: an announcement is posted before the
 * shard's watermark passes the input, and a retraction after the subrequests made from that input.
 */
#include <stdatomic.h>

#include "net/watermark/watermark_state.h"

/* One shard's record of a backlog. */
struct backlog_entry {
    struct backlog *backlog;
    struct letter announce, retract;
    struct map_node node; /* In input_watermark.backlogs, unless a newer one has replaced it. */
    struct list link;     /* In input_watermark.unattributed, or in no list. */
};

/* Waiting input of one connection. Immutable once announced; the last shard frees it. */
struct backlog {
    uint64_t connection_id;
    int64_t since_ms;
    bool unattributed;
    uint64_t group_key; /* If unattributed: the group that its first session request names. */
    uint32_t _Atomic references;
    struct backlog_entry entries[]; /* By shard. */
};

/* A collision only postpones the timeouts of another group too. */
static uint64_t group_key(struct view group_id)
{
    return group_id.null ? 0 : map_hash(0, group_id);
}

static size_t backlog_bytes(const struct shard *shard)
{
    return sizeof(struct backlog) + shard->count * sizeof(struct backlog_entry);
}

static struct backlog *backlog_find(const struct shard *shard, uint64_t connection_id)
{
    struct map_node *node =
        map_find(&shard->watermark->backlogs, view_of(&connection_id, sizeof(connection_id)));
    return node == NULL ? NULL : container_of(node, struct backlog_entry, node)->backlog;
}

/* False: no memory to index it. It then counts for other connections too, which is safe. */
static bool entry_add(struct shard *shard, struct backlog_entry *entry)
{
    struct input_watermark *state = shard->watermark;
    struct map_node *older = map_find(&state->backlogs, entry->node.key);
    if (older != NULL) map_remove(&state->backlogs, older);
    bool indexed = map_insert(&state->backlogs, &entry->node);
    if (!indexed || entry->backlog->unattributed) list_append(&state->unattributed, &entry->link);
    return indexed;
}

static void entry_announced(void *owner, struct letter *letter)
{
    (void)entry_add(owner, container_of(letter, struct backlog_entry, announce));
}

static void entry_retracted(void *owner, struct letter *letter)
{
    struct shard *shard = owner;
    struct backlog_entry *entry = container_of(letter, struct backlog_entry, retract);
    struct backlog *backlog = entry->backlog;
    if (backlog_find(shard, backlog->connection_id) == backlog)
        map_remove(&shard->watermark->backlogs, &entry->node);
    list_remove(&entry->link);
    if (atomic_fetch_sub_explicit(&backlog->references, 1, memory_order_acq_rel) == 1)
        mem_put(shard->mem, backlog, backlog_bytes(shard));
}

static void backlog_retract(struct shard *shard, struct backlog *backlog)
{
    if (backlog == NULL) return;
    for (uint32_t i = 0; i < shard->count; i++)
        if (i != shard->index) shard_post(shard->peers[i], &backlog->entries[i].retract);
    entry_retracted(shard, &backlog->entries[shard->index].retract);
}

enum watermark_announcement watermark_announce(struct shard *shard,
                                               const struct watermark_backlog *waiting)
{
    struct backlog *older = backlog_find(shard, waiting->connection_id);
    if (older != NULL && older->since_ms == waiting->since_ms &&
        older->unattributed == waiting->unattributed)
        return WATERMARK_ANNOUNCED;
    struct backlog *backlog = mem_get(shard->mem, backlog_bytes(shard));
    if (backlog == NULL) return WATERMARK_UNCHANGED;
    backlog->connection_id = waiting->connection_id;
    backlog->since_ms = waiting->since_ms;
    backlog->unattributed = waiting->unattributed;
    if (backlog->unattributed) backlog->group_key = group_key(waiting->group_id);
    atomic_init(&backlog->references, shard->count);
    for (uint32_t i = 0; i < shard->count; i++) {
        struct backlog_entry *entry = &backlog->entries[i];
        entry->backlog = backlog;
        entry->announce.open = entry_announced;
        entry->retract.open = entry_retracted;
        entry->node.key = view_of(&backlog->connection_id, sizeof(backlog->connection_id));
        list_init(&entry->link);
        if (i != shard->index) shard_post(shard->peers[i], &entry->announce);
    }
    bool indexed = entry_add(shard, &backlog->entries[shard->index]);
    if (!indexed) backlog_retract(shard, backlog);
    backlog_retract(shard, older);
    return indexed ? WATERMARK_ANNOUNCED : WATERMARK_RETRACTED;
}

void watermark_retract(struct shard *shard, uint64_t connection_id)
{
    backlog_retract(shard, backlog_find(shard, connection_id));
}

/* Since when input waits that may be this client's; INT64_MAX: none does. */
static int64_t waiting_since_ms(const struct shard *shard,
                                uint64_t connection_id,
                                struct view group_id)
{
    struct input_watermark *state = shard->watermark;
    const struct backlog *own = backlog_find(shard, connection_id);
    int64_t since_ms = own != NULL ? own->since_ms : INT64_MAX;
    uint64_t key = list_empty(&state->unattributed) ? 0 : group_key(group_id);
    list_foreach (node, &state->unattributed) {
        const struct backlog *other = container_of(node, struct backlog_entry, link)->backlog;
        if (!other->unattributed || other->group_key == key)
            since_ms = sooner_ms(since_ms, other->since_ms);
    }
    uint32_t owner = connection_id % NET_SHARDS_MAX;
    if (connection_id != 0 && owner != shard->index) /* `node_ms` leaves out a blocked shard. */
        since_ms = sooner_ms(since_ms, state->peer_ms[owner]);
    return MAX(since_ms, io_now_ms(shard->io) - NET_WATERMARK_HOLD_MAX_MS);
}

int64_t watermark_of_connection(const struct shard *shard,
                                uint64_t connection_id,
                                struct view group_id)
{
    return sooner_ms(shard->watermark->node_ms, waiting_since_ms(shard, connection_id, group_id));
}

int64_t watermark_controller_callback(void *shard, uint64_t connection_id, struct view group_id)
{
    return sooner_ms(watermark_of_controller(shard),
                     waiting_since_ms(shard, connection_id, group_id));
}

int64_t watermark_callback(void *shard, uint64_t connection_id, struct view group_id)
{
    return watermark_of_connection(shard, connection_id, group_id);
}
