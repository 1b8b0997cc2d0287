/* input_wait.c - since when a connection's input has waited, and what that does to the watermark.
 *
 * Input that waits on a connection with a session first holds back the shard's watermark. After
 * WATERMARK_SHARED_MS it is announced as a backlog instead, which delays only that connection's own
 * members. Input that waits by the client's own choice delays nobody. */
#include "net/connection/connection_inside.h"

/* ---- when input arrived ---------------------------------------------------------------------- */

static int64_t muted_so_far_ms(const struct connection *connection)
{
    int64_t left_ms = connection->muted_until_ms - io_now_ms(connection->shard->io);
    return connection->muted_ms - MAX(0, left_ms);
}

void input_wait_watch_changes(struct connection *connection, int want)
{
    struct input_wait *wait = &connection->wait;
    int64_t now_ms = io_now_ms(connection->shard->io);
    if ((connection->want & ~want) & IO_READABLE && wait->unread_ms == 0) {
        wait->unread_ms = now_ms;
        wait->unread_muted_ms = muted_so_far_ms(connection);
    }
    if ((want & ~connection->want) & IO_READABLE) wait->watched_ms = now_ms;
}

/* Find the time after which the next bytes arrived. For bytes that were left in the socket it is
 * known already; there are none if a whole iteration watched the stream and saw nothing. The input
 * of a connection that was never read is itself holding back the node's watermark. */
void input_wait_before_read(struct connection *connection)
{
    struct input_wait *wait = &connection->wait;
    int64_t all_read_ms = connection->shard->watermark->read_ms;
    if (connection->want & IO_READABLE && wait->watched_ms < all_read_ms) wait->unread_ms = 0;
    if (wait->unread_ms == 0)
        wait->after_ms = wait->since_ms == 0 ? watermark_of_node(connection->shard) : all_read_ms;
    else if (wait->read_all)
        wait->after_ms = connection->read_ms;
}

void input_wait_after_read(struct connection *connection, bool emptied)
{
    struct input_wait *wait = &connection->wait;
    bool was_left = wait->unread_ms != 0;
    wait->since_ms = was_left ? wait->unread_ms : connection->read_ms;
    wait->since_muted_ms = was_left ? wait->unread_muted_ms : muted_so_far_ms(connection);
    wait->read_all = emptied;
    if (emptied) wait->unread_ms = 0;
}

/* Unread responses, a long poll, an injected delay and long throttling are the client's choice.
 * Throttling for a request quota is short, so it is not; nor is a slow disk. */
static bool waits_by_own_choice(const struct connection *connection)
{
    const struct list *all = &connection->requests;
    bool fault = !list_empty(all) && container_of(all->previous, struct request, link)->filter;
    if (fault || connection->holds & CONNECTION_OUTPUT_FULL || frames_in_long_poll(connection))
        return true;
    return connection->holds & CONNECTION_THROTTLED &&
           connection->muted_ms - connection->wait.since_muted_ms > NET_MUTE_HOLD_MAX_MS;
}

/* The input may have arrived before `since_ms`: the process may have been stopped until the read.
 */
void input_wait_record(struct connection *connection, bool waits, int64_t since_ms)
{
    struct input_wait *wait = &connection->wait;
    list_remove(&connection->held);
    bool counts = waits && !waits_by_own_choice(connection);
    wait->held_ms = counts ? MIN(since_ms, wait->after_ms) : INT64_MAX;
    if (waits || wait->announced)
        list_append(&connection->shard->connections->held, &connection->held);
}

/* ---- backlogs -------------------------------------------------------------------------------- */

/* The group of the first waiting session request; null for a broker's. In every such API the group
 * id is the first field. It is empty if the request is malformed. */
static struct view waiting_group_id(const struct connection *connection)
{
    if (connection->listener->kind == WIRE_CONTROLLER) return VIEW_NULL;
    struct reader in = reader_of(frames_first_of_session(connection));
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

/* False: no memory. */
static bool announce(struct connection *connection)
{
    struct input_wait *wait = &connection->wait;
    struct watermark_backlog backlog = {.connection_id = connection->id,
                                        .since_ms = wait->held_ms,
                                        .unattributed = !wait->has_session};
    if (backlog.unattributed) backlog.group_id = waiting_group_id(connection);
    enum watermark_announcement result = watermark_announce(connection->shard, &backlog);
    if (result != WATERMARK_UNCHANGED) wait->announced = result == WATERMARK_ANNOUNCED;
    return result == WATERMARK_ANNOUNCED;
}

static void retract(struct connection *connection)
{
    if (!connection->wait.announced) return;
    connection->wait.announced = false;
    watermark_retract(connection->shard, connection->id);
}

void input_wait_clear(struct connection *connection)
{
    list_remove(&connection->held);
    retract(connection);
}

/* Update one connection of connections.held. It stays there if the next iteration must check it
 * again. Returns the limit that it sets to the shard's watermark. */
static int64_t update_connection(struct connection *connection)
{
    struct shard *shard = connection->shard;
    int64_t held_ms = connection->wait.held_ms;
    bool waits = held_ms != INT64_MAX;
    /* The shard reads no new request of any client. */
    if (waits && connection->input.buf == NULL && connection->holds & CONNECTION_NO_BUDGET)
        return held_ms;
    if (waits && (connection->wait.has_session || !frames_first_of_session(connection).null)) {
        /* A throttled client must not delay a whole group. But its request counts again as soon as
         * the throttle has ended, because a late shard fires session timers before it resumes. */
        if (!connection->wait.has_session && connection->muted_until_ms > io_now_ms(shard->io)) {
            retract(connection);
            return INT64_MAX;
        }
        int64_t passed_ms = connection->listener->kind == WIRE_CONTROLLER
                                ? watermark_of_controller(shard)
                                : watermark_of_shard(shard);
        bool recent = !connection->wait.announced && held_ms >= passed_ms &&
                      held_ms > io_now_ms(shard->io) - WATERMARK_SHARED_MS;
        if (recent || !announce(connection)) return held_ms;
    } else {
        /* Reading has resumed, but old input may still be in the socket. */
        if (connection->wait.announced && connection->want & IO_READABLE &&
            connection->wait.unread_ms != 0 &&
            connection->wait.watched_ms >= shard->watermark->read_ms)
            return INT64_MAX;
        input_wait_clear(connection);
    }
    list_remove(&connection->held);
    if (connection->holds & (CONNECTION_NO_BUDGET | CONNECTION_SHARD_PAUSED))
        list_append(&shard->connections->blocked, &connection->held);
    return INT64_MAX;
}

struct watermark_limits input_wait_update(struct shard *shard, int64_t read_ms)
{
    struct connections *all = shard->connections;
    struct watermark_limits limits = {MIN(read_ms, all->paused_since_ms), read_ms};
    list_foreach (node, &all->held) {
        struct connection *connection = container_of(node, struct connection, held);
        int64_t held_ms = update_connection(connection);
        limits.shard_ms = MIN(limits.shard_ms, held_ms);
        if (connection->listener->kind == WIRE_CONTROLLER)
            limits.controller_ms = MIN(limits.controller_ms, held_ms);
    }
    return limits;
}

enum watermark_hold input_wait_hold(const struct shard *shard)
{
    if (connections_paused(shard)) return WATERMARK_HELD_BY_PAUSE;
    return list_empty(&shard->connections->held) ? WATERMARK_NOT_HELD
                                                 : WATERMARK_HELD_BY_CONNECTION;
}
