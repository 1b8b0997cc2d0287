/* damage.c - see damage.h. */
#include "broker/replica/damage.h"

#include "broker/broker.h"
#include "broker/replica/replica_inside.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/fetch_response.h"
#include "log/compaction/deletions.h"
#include "log/log_heal.h"
#include "log/log_unaccepted.h"

/* Longer than the pause between two searches of a replica that cannot heal yet. */
#define LENDING_MS 60000

/* So many searches take about six seconds. */
#define BUSY_ATTEMPTS 7U

/* A lost response causes one repeat. A follower that is silent for this long is not the slowest. */
#define SENDS_BEFORE_CHECK 3U
#define SENT_EXPIRY_MS     30000

void replica_damage_review(struct replica *replica)
{
    struct replicas *replicas = replica->node->replicas;
    if (replica->log == NULL) return;
    log_set_has_copies(replica->log,
                       replica->replicated || log_config_of(replica->log)->remote_storage);
    if (log_damaged_range(replica->log, 0) == NULL) return;
    struct replica_healing *healing = replica->damage.healing;
    if (healing == NULL) {
        healing = replica->damage.healing = mem_get(replica->node->mem, sizeof(*healing));
        if (healing == NULL) {
            replica_review_soon(replica);
            return;
        }
        healing->replica = replica;
        list_append(&replicas->damaged, &healing->link);
    }
    rounds_join(logs_rounds(replica->node->logs, BACKGROUND_HEALING), &healing->round);
    healing->search_ms = replicas->damaged_ms = 0;
    healing->notice_ms = replicas->notice_ms = 0;
    healing->attempts = healing->waits = 0;
    io_wake(replica->node->io);
}

bool replica_damage_awaits_memory(const struct replica *replica)
{
    return replica->damage.healing == NULL && replica->log != NULL && log_is_ready(replica->log) &&
           log_damaged_range(replica->log, 0) != NULL;
}

void replica_damage_end_healing(struct replica *replica)
{
    struct replica_healing *healing = replica->damage.healing;
    if (healing == NULL) return;
    list_remove(&healing->link);
    rounds_leave(logs_rounds(replica->node->logs, BACKGROUND_HEALING), &healing->round);
    replica->damage.healing = mem_put(replica->node->mem, healing, sizeof(*healing));
}

const char *replica_damage_obstacle(const struct replica *replica)
{
    if (replica_damage_awaits_memory(replica))
        return "there is not enough memory (dohle.memory.max)";
    return replica->damage.healing == NULL ? NULL : replica->damage.healing->obstacle;
}

void replica_damage_note_sent(struct replica *replica, int32_t broker, int64_t offset)
{
    struct replica_damage *damage = &replica->damage;
    int64_t now_ms = io_now_ms(replica->node->io);
    bool is_other = broker != damage->sent.broker;
    if (is_other && damage->sent.count > 0 && offset >= damage->sent.offset &&
        now_ms < damage->sent.at_ms + SENT_EXPIRY_MS)
        return;
    if (is_other || offset != damage->sent.offset) damage->sent.count = 0;
    damage->sent.broker = broker;
    damage->sent.offset = offset;
    damage->sent.at_ms = now_ms;
    if (++damage->sent.count == SENDS_BEFORE_CHECK) log_suspect(replica->log, offset);
}

bool replica_damage_is_busy(const struct replica *replica)
{
    const struct log_loss *range = NULL;
    if (replica->log == NULL || !log_is_ready(replica->log)) return false;
    uint32_t attempts = replica->damage.healing == NULL ? 0 : replica->damage.healing->attempts;
    for (uint32_t i = 0; (range = log_damaged_range(replica->log, i)) != NULL; i++)
        if (range->state != LOG_LOSS_NO_COPY && attempts < BUSY_ATTEMPTS) return true;
    return log_is_being_checked(replica->log);
}

void replica_damage_lend(struct replica *replica)
{
    replica->damage.needed_ms = io_now_ms(replica->node->io) + LENDING_MS;
}

bool replica_damage_is_lending(const struct replica *replica)
{
    return io_now_ms(replica->node->io) < replica->damage.needed_ms;
}

struct heal_peer replica_damage_describe(const struct replica *replica, int64_t offset)
{
    const struct log_loss *range = log_damage_from(replica->log, offset);
    bool applies = range != NULL && range->start <= offset && range->state != LOG_LOSS_SUSPECTED;
    int64_t end = offset < log_start(replica->log) ? log_start(replica->log) : -1;
    return (struct heal_peer){
        .damage_end = applies ? MAX(range->end, end) : end,
        .sparse_end = log_sparse_end(replica->log),
        .cleaned_end = log_cleaned_end(replica->log),
        .wall_ms = io_wall_ms(replica->node->io),
        .has_damage = log_damaged_range(replica->log, 0) != NULL,
        .is_known = true,
        .has_unaccepted_loss = log_unaccepted_exists(replica->log),
    };
}

void replica_damage_copied(struct replica *replica,
                           int64_t fetch_offset,
                           const struct fetch_response_partition_data *data)
{
    struct heal_peer leader;
    if (!heal_peer_read(data->tags, &leader)) return;
    if (leader.has_unaccepted_loss) log_unaccepted_inherit(replica->log);
    if (data->records.size == 0) return;
    int64_t first = (int64_t)load_be64(data->records.data);
    log_note_copied_hole(replica->log, fetch_offset, MIN(leader.damage_end, first));
}

/* ---- batches that are set aside -------------------------------------------------------------- */

struct lookup {
    struct set_aside_read read;
    struct mem *mem;
    struct request *request; /* NULL: its connection has closed. */
    struct describe_log_dirs_response *out;
};

static void lookup_gone(struct request *request)
{
    struct lookup *lookup = request->parked;
    lookup->request = NULL;
    request_finish(request);
}

static void lookup_done(struct set_aside_read *read)
{
    struct lookup *lookup = container_of(read, struct lookup, read);
    struct request *request = lookup->request;
    if (request != NULL) {
        struct heal_found found = {read->next, sink_view(&read->batches)};
        if (read->result == LOG_OK) lookup->out->tags = heal_found_encode(&request->arena, &found);
        if (read->result != LOG_OK) lookup->out->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
        request->gone = NULL;
        broker_answer(request, lookup->out, !request->arena.failed);
    }
    sink_free(&read->batches);
    mem_put(lookup->mem, lookup, sizeof(*lookup));
}

/* Every shard gets the request. The first reads, and the partition's keeps its old copies. */
void replica_damage_respond(struct request *request, struct describe_log_dirs_response *out)
{
    const struct describe_log_dirs_request *in = request->message;
    struct node *node = node_of(request->shard);
    struct heal_wanted wanted;
    bool is_valid = heal_wanted_read(in->tags, &wanted);
    assert(is_valid);
    struct replica *replica = replica_find(node, wanted.topic_id, wanted.partition);
    if (replica != NULL) replica_damage_lend(replica);
    bool reads = node->index == 0 && wanted.offset != HEAL_KEEP_ONLY;
    struct lookup *lookup =
        reads && !process_closing(node->process) ? mem_get(node->mem, sizeof(*lookup)) : NULL;
    if (lookup == NULL) {
        if (reads) out->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
        request_reply(request, out);
        return;
    }
    *lookup = (struct lookup){.mem = node->mem, .request = request, .out = out};
    lookup->read = (struct set_aside_read){.topic_id = wanted.topic_id,
                                           .partition = wanted.partition,
                                           .epoch = wanted.epoch,
                                           .offset = wanted.offset,
                                           .done = lookup_done};
    request->parked = lookup;
    request->gone = lookup_gone;
    log_set_aside_read(node->logs, &lookup->read);
}
