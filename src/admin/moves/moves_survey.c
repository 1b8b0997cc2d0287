/* moves_survey.c - see moves_survey.h. */
#include "admin/moves/moves_survey.h"

#include "admin/moves/log_dirs.h"
#include "base/sort.h"
#include "core/disk/replica_limit.h"

#define IDS(array) ((struct balance_ids){(array).items, MAX((array).count, 0)})

/* ---- partitions ------------------------------------------------------------------------------ */

static struct balance_ids ids_of(struct talk *talk,
                                 const reassignment *ongoing,
                                 enum reassignments_side side)
{
    struct balance_ids ids = {0};
    if (ongoing != NULL)
        ids.items = reassignments_replicas(&talk->arena, ongoing, side, &ids.count);
    return ids;
}

static void add_move(struct talk *talk, struct balance_move move, struct balance_batch *out)
{
    const partition_metadata *now = talk_find_partition(talk, move.topic, move.index);
    move.bytes = -1;
    move.leader = BALANCE_NO_LEADER;
    if (now != NULL) {
        move.replicas = IDS(now->replica_nodes);
        move.isr = IDS(now->isr_nodes);
        move.offline = IDS(now->offline_replicas);
        move.leader = now->leader_id;
    } else if (move.phase == BALANCE_FOREIGN && move.from.count > 0) {
        move.leader = move.from.items[0]; /* The user may not describe it, but its size counts. */
    }
    move.copies = arena_get(&talk->arena, ((size_t)move.to.count + 1) * sizeof(*move.copies));
    for (int32_t i = 0; move.copies != NULL && i < move.to.count; i++)
        if (!balance_contains(move.from.items, move.from.count, move.to.items[i]))
            move.copies[move.copy_count++] =
                (struct balance_copy){.broker = move.to.items[i], .disk = BALANCE_DISK_ANY};
    out->moves[out->move_count++] = move;
}

static void add_own(struct talk *talk,
                    const reassignments *list,
                    const struct move *own,
                    struct balance_batch *out)
{
    static const enum balance_phase phases[] = {[MOVE_PLANNED] = BALANCE_PLANNED,
                                                [MOVE_STARTING] = BALANCE_RUNNING,
                                                [MOVE_RUNNING] = BALANCE_RUNNING,
                                                [MOVE_DONE] = BALANCE_ENDED,
                                                [MOVE_FAILED] = BALANCE_ENDED};
    const struct balance_partition *p = own->partition;
    struct balance_move move = {.topic = p->topic, .index = p->index, .phase = phases[own->state]};
    move.from = (struct balance_ids){p->current, p->current_count};
    move.to = (struct balance_ids){p->target, p->target_count};
    move.target = ids_of(talk, reassignments_find(list, p->topic, p->index), REASSIGNMENTS_AFTER);
    add_move(talk, move, out);
}

static bool is_running(const struct balance_move *own,
                       int32_t count,
                       const struct balance_move *move)
{
    for (int32_t i = 0; i < count; i++)
        if (own[i].index == move->index && view_equal(own[i].topic, move->topic))
            return own[i].phase == BALANCE_RUNNING;
    return false;
}

static void add_foreign(struct talk *talk, const reassignments *list, struct balance_batch *out)
{
    int32_t own_count = out->move_count;
    for (int32_t t = 0; t < list->topics.count; t++)
        for (int32_t i = 0; i < list->topics.items[t].partitions.count; i++) {
            const reassignment *ongoing = &list->topics.items[t].partitions.items[i];
            struct balance_move move = {.topic = list->topics.items[t].name,
                                        .index = ongoing->partition_index,
                                        .phase = BALANCE_FOREIGN};
            if (is_running(out->moves, own_count, &move)) continue;
            move.from = ids_of(talk, ongoing, REASSIGNMENTS_BEFORE);
            move.to = move.target = ids_of(talk, ongoing, REASSIGNMENTS_AFTER);
            add_move(talk, move, out);
        }
}

/* ---- brokers --------------------------------------------------------------------------------- */

static struct balance_copy *copy_on(const struct balance_move *move, int32_t broker)
{
    for (int32_t i = 0; i < move->copy_count; i++)
        if (move->copies[i].broker == broker) return &move->copies[i];
    return NULL;
}

static bool involves(const struct balance_move *move, int32_t broker)
{
    if (move->phase <= BALANCE_RUNNING && move->to.count < move->from.count &&
        balance_contains(move->to.items, move->to.count, broker))
        return true; /* A replica that stays may be damaged. */
    return move->copy_count > 0 && (move->leader == broker || (move->phase != BALANCE_ENDED &&
                                                               copy_on(move, broker) != NULL));
}

struct wanted {
    struct view topic;
    int32_t index;
};

static int compare_wanted(const void *left, const void *right)
{
    return view_compare(((const struct wanted *)left)->topic,
                        ((const struct wanted *)right)->topic);
}

/* NULL: no move involves the broker, or out of memory. */
static struct log_dirs_query *start_query(struct talk *talk,
                                          const struct balance_batch *batch,
                                          int32_t broker)
{
    size_t count = 0;
    for (int32_t i = 0; i < batch->move_count; i++)
        count += involves(&batch->moves[i], broker);
    if (count == 0) return NULL;
    struct wanted *wanted = arena_get(&talk->arena, count * sizeof(*wanted));
    int32_t *indexes = arena_get(&talk->arena, count * sizeof(*indexes));
    log_dirs_topic *topics = arena_get(&talk->arena, count * sizeof(*topics));
    if (talk->arena.failed) return NULL;
    for (int32_t i = 0, at = 0; i < batch->move_count; i++)
        if (involves(&batch->moves[i], broker))
            wanted[at++] = (struct wanted){batch->moves[i].topic, batch->moves[i].index};
    sort_items(wanted, count, sizeof(*wanted), compare_wanted);
    int32_t topic_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !view_equal(wanted[i - 1].topic, wanted[i].topic))
            topics[topic_count++] =
                (log_dirs_topic){.topic = wanted[i].topic, .partitions.items = &indexes[i]};
        topics[topic_count - 1].partitions.count++;
        indexes[i] = wanted[i].index;
    }
    return log_dirs_start(talk, broker, topics, topic_count);
}

/* -1: the directory does not have the replica. */
static int64_t size_in(const log_directory *directory, const struct balance_move *move)
{
    for (int32_t t = 0; t < directory->topics.count; t++) {
        const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
            &directory->topics.items[t];
        if (!view_equal(topic->name, move->topic)) continue;
        for (int32_t i = 0; i < topic->partitions.count; i++)
            if (topic->partitions.items[i].partition_index == move->index &&
                !topic->partitions.items[i].is_future_key)
                return topic->partitions.items[i].partition_size;
    }
    return -1;
}

static void add_directory(const struct balance_batch *batch,
                          struct balance_host *host,
                          const log_directory *directory)
{
    int32_t disk = BALANCE_DISK_ANY;
    if (directory->error_code == KAFKA_NONE && directory->usable_bytes >= 0) {
        disk = host->disk_count++;
        host->disks[disk] = (struct balance_disk){directory->log_dir, directory->usable_bytes};
    }
    for (int32_t i = 0; i < batch->move_count; i++) {
        struct balance_move *move = &batch->moves[i];
        struct balance_copy *copy = copy_on(move, host->id);
        int64_t bytes = involves(move, host->id) ? size_in(directory, move) : -1;
        if (bytes < 0) continue;
        if (move->leader == host->id) move->bytes = bytes;
        if (copy != NULL) *copy = (struct balance_copy){host->id, bytes, disk};
    }
}

static bool is_open(const log_dirs *response, const log_directory *directory)
{
    return log_dirs_takes_replicas(directory) && !log_dirs_is_sick(response, directory) &&
           !log_dirs_shares_disk(response->results.items, directory);
}

struct damage_list {
    struct arena *arena;
    const struct balance_batch *batch;
};

static void add_damaged(void *context, int32_t broker, struct view topic, int32_t index)
{
    const struct damage_list *list = context;
    for (int32_t i = 0; i < list->batch->move_count; i++) {
        struct balance_move *move = &list->batch->moves[i];
        if (move->index != index || !view_equal(move->topic, topic)) continue;
        int32_t count = move->damaged.count;
        int32_t *ids = arena_get(list->arena, ((size_t)count + 1) * sizeof(*ids));
        if (ids == NULL) return;
        if (count > 0) memcpy(ids, move->damaged.items, (size_t)count * sizeof(*ids));
        ids[count] = broker;
        move->damaged = (struct balance_ids){ids, count + 1};
    }
}

static void read_host(struct talk *talk,
                      const struct balance_batch *batch,
                      struct balance_host *host,
                      struct log_dirs_query *query)
{
    const log_dirs *response = log_dirs_finish(talk, query);
    int64_t limit_bytes;
    if (response != NULL && replica_limit_read(response->tags, &limit_bytes))
        host->limit_room_bytes = limit_bytes - log_dirs_used_bytes(response);
    if (response == NULL || response->results.count <= 0) return;
    log_dirs_each_damaged(query, add_damaged, &(struct damage_list){&talk->arena, batch});
    host->disks = arena_get(&talk->arena, (size_t)response->results.count * sizeof(*host->disks));
    if (host->disks == NULL) return;
    const log_directory *directories = response->results.items;
    for (int32_t i = 0; i < response->results.count; i++)
        if (is_open(response, &directories[i])) add_directory(batch, host, &directories[i]);
    host->open_count = host->disk_count;
    for (int32_t i = 0; i < response->results.count; i++)
        if (!is_open(response, &directories[i])) add_directory(batch, host, &directories[i]);
}

static void read_hosts(struct talk *talk, const struct balance_batch *batch)
{
    struct log_dirs_query **queries = (struct log_dirs_query **)talk_get(
        talk, (size_t)batch->host_count * sizeof(struct log_dirs_query *));
    if (queries == NULL) return;
    for (int32_t i = 0; i < batch->host_count; i++)
        queries[i] = start_query(talk, batch, batch->hosts[i].id);
    talk_reach_all(talk); /* The throttles need the other brokers too. */
    for (int32_t i = 0; i < batch->host_count; i++) {
        const log_dirs *response = log_dirs_finish(talk, queries[i]);
        int64_t limit_bytes;
        /* All replicas count towards a disk limit. */
        if (response != NULL && replica_limit_read(response->tags, &limit_bytes))
            queries[i] = log_dirs_start(talk, batch->hosts[i].id, NULL, -1);
    }
    for (int32_t i = 0; i < batch->host_count; i++)
        read_host(talk, batch, &batch->hosts[i], queries[i]);
}

static void update_growth(const struct talk *talk, struct move *own, struct balance_move *move)
{
    if (move->bytes >= 0)
        balance_growth_add(&own->growth,
                           (struct balance_size){move->leader, move->bytes, talk_now_ms(talk)});
    move->bytes = own->growth.last.now_ms != 0 ? own->growth.last.bytes : own->partition->bytes;
    move->growth_per_s = own->growth.bytes_per_s;
}

bool moves_survey(struct talk *talk,
                  const reassignments *list,
                  struct move *moves,
                  int32_t count,
                  struct balance_batch *out)
{
    size_t capacity = (size_t)count + (size_t)reassignments_count(list) + 1;
    *out = (struct balance_batch){.host_count = MAX(talk->metadata->brokers.count, 0)};
    out->moves = talk_get(talk, capacity * sizeof(*out->moves));
    out->hosts = talk_get(talk, ((size_t)out->host_count + 1) * sizeof(*out->hosts));
    if (out->moves == NULL || out->hosts == NULL) return false;
    for (int32_t i = 0; i < count; i++)
        add_own(talk, list, &moves[i], out);
    add_foreign(talk, list, out);
    for (int32_t i = 0; i < out->host_count; i++)
        out->hosts[i] = (struct balance_host){.id = talk->metadata->brokers.items[i].node_id,
                                              .limit_room_bytes = BALANCE_NO_LIMIT};
    read_hosts(talk, out);
    for (int32_t i = 0; i < count; i++)
        update_growth(talk, &moves[i], &out->moves[i]);
    if (talk->arena.failed) talk_report(talk, TALK_ERROR, "out of memory");
    return !talk->arena.failed;
}
