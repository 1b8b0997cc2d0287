/* balance_batch.c - see balance_batch.h. */
#include "core/balance/balance_batch.h"

/* A running copy keeps room for the writes of this time, in which its move can be cancelled, and
 * for this fraction of its size. That is less than a planned one needs, so that a move that has
 * just fitted is not cancelled at once. */
#define REACTION_S      3
#define RESERVE_DIVISOR 20

static bool has(struct balance_ids ids, int32_t id)
{
    return balance_contains(ids.items, ids.count, id);
}

static bool are_equal(struct balance_ids a, struct balance_ids b)
{
    return a.count == b.count &&
           (a.count == 0 || memcmp(a.items, b.items, (size_t)a.count * sizeof(*a.items)) == 0);
}

struct balance_host *balance_batch_host(const struct balance_batch *batch, int32_t id)
{
    for (int32_t i = 0; i < batch->host_count; i++)
        if (batch->hosts[i].id == id) return &batch->hosts[i];
    return NULL;
}

/* ---- replicas -------------------------------------------------------------------------------- */

static enum balance_verdict check_replicas(const struct balance_move *move)
{
    if (move->phase == BALANCE_FOREIGN) return BALANCE_PROCEED;
    if (move->phase == BALANCE_ENDED || move->replicas.count == 0) return BALANCE_COMPLETE;
    bool running = move->phase == BALANCE_RUNNING;
    if (move->target.count > 0)
        return running && are_equal(move->target, move->to) ? BALANCE_PROCEED : BALANCE_TAKEN;
    if (are_equal(move->replicas, move->to)) return BALANCE_COMPLETE;
    if (running) return BALANCE_UNLISTED;
    return are_equal(move->replicas, move->from) ? BALANCE_PROCEED : BALANCE_CHANGED;
}

/* The controller waits for the new replicas and, if the factor is lowered, for those that stay. */
static void check_brokers(const struct balance_batch *batch, struct balance_move *move)
{
    move->blocker = move->leader < 0 ? BALANCE_NO_LEADER : BALANCE_NO_BROKER;
    move->lagging = BALANCE_NO_BROKER;
    for (int32_t i = move->to.count - 1; i >= 0; i--) {
        int32_t id = move->to.items[i];
        if (has(move->from, id) && move->to.count >= move->from.count) continue;
        if (balance_batch_host(batch, id) == NULL || has(move->offline, id)) move->blocker = id;
        if (!has(move->isr, id)) move->lagging = id;
    }
}

/* A replica that is down may be removed, because a loss cannot be accepted while it is assigned. */
static void check_damage(const struct balance_batch *batch, struct balance_move *move)
{
    move->source_damaged = move->missing_bytes > 0 && has(move->damaged, move->leader);
    if (move->phase == BALANCE_FOREIGN || move->verdict != BALANCE_PROCEED) return;
    for (int32_t i = 0; i < move->to.count; i++)
        if (!has(move->damaged, move->to.items[i])) return;
    for (int32_t i = 0; i < move->from.count; i++) {
        int32_t id = move->from.items[i];
        if (!has(move->to, id) && !has(move->offline, id) && balance_batch_host(batch, id) != NULL)
            move->verdict = BALANCE_DAMAGED;
    }
}

/* ---- room ------------------------------------------------------------------------------------ */

static int64_t missing_bytes(const struct balance_move *move, const struct balance_copy *copy)
{
    return has(move->isr, copy->broker) ? 0 : MAX(move->bytes - copy->bytes, 0);
}

static void refuse(struct balance_move *move,
                   enum balance_verdict verdict,
                   const struct balance_host *host)
{
    move->verdict = verdict;
    move->full_broker = host->id;
}

/* NULL: unknown. A copy that its broker does not list yet counts on the emptiest disk. */
static struct balance_disk *disk_of(const struct balance_host *host,
                                    const struct balance_copy *copy)
{
    if (copy->disk >= 0) return &host->disks[copy->disk];
    struct balance_disk *best = NULL;
    for (int32_t i = 0; i < host->open_count; i++)
        if (best == NULL || host->disks[i].room_bytes > best->room_bytes) best = &host->disks[i];
    return best;
}

/* Takes the room that a started move still needs (`sign` 1), or gives it back (-1). */
static void reserve(const struct balance_batch *batch, struct balance_move *move, int sign)
{
    for (int32_t i = 0; i < move->copy_count; i++) {
        struct balance_copy *copy = &move->copies[i];
        struct balance_host *host = balance_batch_host(batch, copy->broker);
        int64_t bytes = missing_bytes(move, copy);
        if (host == NULL || bytes == 0) continue;
        struct balance_disk *disk = disk_of(host, copy);
        host->limit_room_bytes -= sign * bytes; /* The broker keeps its own margin. */
        if (disk != NULL) {
            copy->disk = (int32_t)(disk - host->disks);
            disk->room_bytes -=
                sign * (bytes + move->bytes / RESERVE_DIVISOR + move->growth_per_s * REACTION_S);
        }
        if (move->phase == BALANCE_FOREIGN || move->verdict != BALANCE_PROCEED) continue;
        if (host->limit_room_bytes < 0)
            refuse(move, BALANCE_OVER_LIMIT, host);
        else if (disk != NULL && disk->room_bytes < 0)
            refuse(move, BALANCE_DISK_FULL, host);
    }
}

static void reserve_all(const struct balance_batch *batch, enum balance_phase phase)
{
    for (int32_t i = 0; i < batch->move_count; i++) {
        struct balance_move *move = &batch->moves[i];
        if (move->phase != phase || move->verdict != BALANCE_PROCEED) continue;
        reserve(batch, move, 1);
        if (move->verdict != BALANCE_PROCEED) reserve(batch, move, -1);
    }
}

static struct balance_copy *planned_copy(const struct balance_move *move, int32_t broker)
{
    if (move->phase != BALANCE_PLANNED || move->verdict != BALANCE_PROCEED) return NULL;
    for (int32_t i = 0; i < move->copy_count; i++)
        if (move->copies[i].broker == broker) return &move->copies[i];
    return NULL;
}

static void admit(const struct balance_batch *batch, struct balance_host *host)
{
    struct balance_new_replica replicas[BALANCE_BATCH_MAX];
    struct balance_move *moves[BALANCE_BATCH_MAX];
    int32_t count = 0;
    int64_t room_bytes = MAX(host->limit_room_bytes, 0) / 10 * 9;
    for (int32_t i = 0; i < batch->move_count; i++) {
        struct balance_move *move = &batch->moves[i];
        if (planned_copy(move, host->id) == NULL) continue;
        if (move->bytes > room_bytes) {
            refuse(move, BALANCE_OVER_LIMIT, host);
        } else if (move->bytes > 0 && host->disk_count > 0 && host->open_count == 0) {
            refuse(move, BALANCE_DISK_FULL, host);
        } else {
            assert(count < BALANCE_BATCH_MAX);
            room_bytes -= move->bytes;
            replicas[count].bytes = move->bytes;
            moves[count++] = move;
        }
    }
    if (count == 0) return;
    for (int32_t i = 0; i < host->open_count; i++)
        host->disks[i].room_bytes = MAX(host->disks[i].room_bytes, 0) / 10 * 9;
    balance_disks_choose(host->disks, host->open_count, replicas, count);
    for (int32_t i = 0; i < count; i++) {
        struct balance_copy *copy = planned_copy(moves[i], host->id);
        assert(copy != NULL);
        copy->disk = host->open_count > 1 ? replicas[i].disk : BALANCE_DISK_ANY;
        if (replicas[i].disk == BALANCE_DISK_NONE) refuse(moves[i], BALANCE_DISK_FULL, host);
    }
}

/* ---- throttles ------------------------------------------------------------------------------- */

/* The throttle lists name the old replicas as senders and the new ones as receivers. */
static void count_traffic(const struct balance_batch *batch, const struct balance_move *move)
{
    if (move->phase == BALANCE_FOREIGN || move->copy_count == 0) return;
    struct balance_host *leader =
        has(move->from, move->leader) ? balance_batch_host(batch, move->leader) : NULL;
    for (int32_t i = 0; i < move->replicas.count; i++) {
        struct balance_host *follower = balance_batch_host(batch, move->replicas.items[i]);
        if (follower == NULL || follower->id == move->leader) continue;
        if (leader != NULL) leader->traffic.sent_per_s += move->growth_per_s;
        if (!has(move->from, follower->id)) follower->traffic.received_per_s += move->growth_per_s;
    }
}

void balance_batch_check(struct balance_batch *batch)
{
    for (int32_t i = 0; i < batch->move_count; i++) {
        struct balance_move *move = &batch->moves[i];
        move->verdict = check_replicas(move);
        move->missing_bytes = 0;
        for (int32_t j = 0; j < move->copy_count; j++)
            move->missing_bytes += missing_bytes(move, &move->copies[j]);
        check_brokers(batch, move);
        check_damage(batch, move);
        count_traffic(batch, move);
    }
    reserve_all(batch, BALANCE_FOREIGN);
    reserve_all(batch, BALANCE_RUNNING);
    for (int32_t i = 0; i < batch->host_count; i++)
        admit(batch, &batch->hosts[i]);
}
