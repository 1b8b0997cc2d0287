/* watermark.c - see watermark.h.
 *
 * A connection whose input waits is announced to every shard, and retracted later, through the
 * mailboxes. Their order makes this safe without locks: an announcement is posted before the
 * shard's watermark passes the input, and a retraction after the subrequests made from that input.
 */
#include "net/connection/watermark.h"

#include <stdatomic.h>

#include "net/inside.h"

/* One shard's record of a backlog. */
struct backlog_entry {
    struct backlog *backlog;
    struct letter announce, retract;
    struct map_node node; /* In watermarks.backlogs, unless a newer one has replaced it. */
    struct list link;     /* In watermarks.unattributed, or in no list. */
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

/* The group of the first waiting session request; null for a broker's. In every such API the group
 * id is the first field. It is empty if the request is malformed. */
static struct view waiting_group_id(const struct connection *connection)
{
    if (connection->listener->kind == WIRE_CONTROLLER) return VIEW_NULL;
    struct reader in = reader_of(connection_first_session_frame(connection));
    const struct wire_api *api = wire_api((int16_t)reader_be16(&in));
    bool flexible = wire_request_header_version(api, (int16_t)reader_be16(&in)) >= 2;
    (void)reader_be32(&in); /* Correlation id. */
    int16_t client_id_bytes = (int16_t)reader_be16(&in);
    (void)reader_take(&in, (size_t)MAX(client_id_bytes, 0));
    if (flexible && reader_uvarint(&in) != 0) return VIEW_EMPTY; /* No header tag is defined. */
    uint32_t size = flexible ? reader_uvarint(&in) - 1 : reader_be16(&in);
    const uint8_t *id = reader_take(&in, size);
    return in.fault == READER_OK && size <= INT16_MAX ? view_of(id, size) : VIEW_EMPTY;
}

static size_t backlog_bytes(const struct shard *shard)
{
    return sizeof(struct backlog) + shard->count * sizeof(struct backlog_entry);
}

static struct backlog *backlog_find(const struct shard *shard, uint64_t connection_id)
{
    struct map_node *node = map_find(&shard->state->watermarks.backlogs,
                                     view_of(&connection_id, sizeof(connection_id)));
    return node == NULL ? NULL : container_of(node, struct backlog_entry, node)->backlog;
}

/* False: no memory to index it. It then counts for other connections too, which is safe. */
static bool entry_add(struct shard *shard, struct backlog_entry *entry)
{
    struct watermark_state *state = &shard->state->watermarks;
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
        map_remove(&shard->state->watermarks.backlogs, &entry->node);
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

/* Announce the connection's backlog, or replace an outdated announcement. False: no memory. */
static bool backlog_announce(struct connection *connection)
{
    struct shard *shard = connection->shard;
    struct backlog *older = backlog_find(shard, connection->id);
    if (older != NULL && older->since_ms == connection->held_ms &&
        older->unattributed == !connection->has_session)
        return true;
    struct backlog *backlog = mem_get(shard->mem, backlog_bytes(shard));
    if (backlog == NULL) return false;
    backlog->connection_id = connection->id;
    backlog->since_ms = connection->held_ms;
    backlog->unattributed = !connection->has_session;
    if (backlog->unattributed) backlog->group_key = group_key(waiting_group_id(connection));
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
    connection->announced = entry_add(shard, &backlog->entries[shard->index]);
    if (!connection->announced) backlog_retract(shard, backlog);
    backlog_retract(shard, older);
    return connection->announced;
}

void watermark_retract(struct connection *connection)
{
    if (!connection->announced) return;
    connection->announced = false;
    backlog_retract(connection->shard, backlog_find(connection->shard, connection->id));
}

/* Update one connection of state->held. It stays there if the next iteration must check it again.
 * Returns the limit that it sets to the shard's watermark. */
static int64_t update_connection(struct connection *connection)
{
    struct shard *shard = connection->shard;
    int64_t held_ms = connection->held_ms;
    bool waits = held_ms != INT64_MAX;
    /* The shard reads no new request of any client. */
    if (waits && connection->in == NULL && connection->holds & CONNECTION_NO_BUDGET) return held_ms;
    if (waits && (connection->has_session || !connection_first_session_frame(connection).null)) {
        int64_t passed_ms = connection->listener->kind == WIRE_CONTROLLER
                                ? watermark_of_controller(shard)
                                : shard_horizon_ms(shard);
        bool recent = !connection->announced && held_ms >= passed_ms &&
                      held_ms > io_now_ms(shard->io) - WATERMARK_SHARED_MS;
        if (recent || !backlog_announce(connection)) return held_ms;
    } else {
        /* Reading has resumed, but old input may still be in the socket. */
        if (connection->announced && connection->want & IO_READABLE && connection->unread_ms != 0 &&
            connection->watched_ms >= shard->state->all_read_ms)
            return INT64_MAX;
        watermark_retract(connection);
    }
    list_remove(&connection->held);
    if (connection->holds & (CONNECTION_NO_BUDGET | CONNECTION_SHARD_HELD))
        list_append(&shard->state->blocked, &connection->held);
    return INT64_MAX;
}

int64_t watermark_update(struct shard *shard, int64_t read_ms)
{
    struct watermark_state *state = &shard->state->watermarks;
    int64_t limit_ms = read_ms, controller_ms = read_ms;
    list_foreach (node, &shard->state->held) {
        struct connection *connection = container_of(node, struct connection, held);
        int64_t held_ms = update_connection(connection);
        limit_ms = sooner_ms(limit_ms, held_ms);
        if (connection->listener->kind == WIRE_CONTROLLER)
            controller_ms = sooner_ms(controller_ms, held_ms);
    }
    controller_ms = MAX(controller_ms, io_now_ms(shard->io) - NET_HORIZON_HOLD_MAX_MS);
    state->controller_ms = MAX(state->controller_ms, controller_ms);
    return limit_ms;
}

/* Since when input waits that may be this client's; INT64_MAX: none does. */
static int64_t waiting_since_ms(const struct shard *shard,
                                uint64_t connection_id,
                                struct view group_id)
{
    struct watermark_state *state = &shard->state->watermarks;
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
    return MAX(since_ms, io_now_ms(shard->io) - NET_HORIZON_HOLD_MAX_MS);
}

int64_t watermark_of_connection(const struct shard *shard,
                                uint64_t connection_id,
                                struct view group_id)
{
    return sooner_ms(shard->state->watermarks.node_ms,
                     waiting_since_ms(shard, connection_id, group_id));
}

int64_t watermark_of_controller(const struct shard *shard)
{
    return shard->state->watermarks.controller_ms;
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
