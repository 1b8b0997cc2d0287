/* remote_risks.c - see remote_risks.h. */
#include "sim/cluster/operator/remote_risks.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier_inside.h"
#include "io/sim/sim_object.h"
#include "log/log_remote.h"
#include "log/partition/partition.h"
#include "sim/cluster/disks/replica_files.h"
#include "sim/cluster/operator/operator_tools.h"

#define CHANCE_STREAM  0x0be8
#define CLOCK_ERROR_MS 600000
#define TICK_MS        10 /* A clock advances by less until the next tick. */

void remote_risks_configure(struct world *world)
{
    struct remote_risks *risks = &world->mistakes.risks;
    risks->chance = chance_of(world->seed, CHANCE_STREAM);
    risks->retention = (struct remote_limits){-1, -1};
    if (!world->features[FEATURE_TIERED_STORAGE]) return;
    if (world->features[FEATURE_REMOTE_RETENTION] && chance_percent(&risks->chance, 60))
        risks->retention.ms = 3000;
    else if (world->features[FEATURE_REMOTE_RETENTION])
        risks->retention.bytes = 16000;
    if (!world->features[FEATURE_DAMAGED_OBJECTS]) return;
    /* Such a follower takes the store's word for records that its leader still has. */
    world->features[FEATURE_LAST_TIERED_OFFSET] = false;
    risks->flips_bits = chance_percent(&risks->chance, 50);
}

/* ---- retention and clocks -------------------------------------------------------------------- */

/* A broker whose clock is ahead takes the time of another node, which need not have a replica. */
static int64_t latest_other_wall_ms(const struct world *world, const struct server *server)
{
    int64_t latest_ms = 0;
    for (uint32_t i = 0; i < world->server_count; i++)
        if (&world->servers[i] != server)
            latest_ms = MAX(latest_ms, sim_node_wall_ms(world->servers[i].base.machine));
    return latest_ms;
}

static void note_expiry(struct world *world, const struct server *server, uint32_t topic)
{
    const struct remote_risks *risks = &world->mistakes.risks;
    struct copies_expiry *expiry = &world->copies.expiry[mistakes_log(topic)];
    struct uuid id = world->history.topics[mistakes_topic(topic)].id;
    const struct replica *replica = operator_replica(server, id, 0);
    if (risks->retention.bytes >= 0)
        expiry->sent_bytes = world->mistakes.sent_bytes[topic] - risks->retention.bytes;
    if (risks->retention.ms < 0 || replica == NULL) return;
    int64_t wall_ms = io_wall_ms(replica->node->io);
    if (server == risks->wrong_clock) wall_ms -= risks->clock_error_ms;
    if (server == risks->wrong_clock && risks->clock_error_ms > 0)
        wall_ms = MAX(wall_ms, latest_other_wall_ms(world, server));
    expiry->timestamp_ms = MAX(expiry->timestamp_ms, wall_ms + TICK_MS - risks->retention.ms);
}

/* One broker at a time has a clock that is minutes ahead or behind. */
static void set_clock(struct world *world)
{
    struct remote_risks *risks = &world->mistakes.risks;
    risks->next_jump_us = sim_now_us(world->sim) + chance_below(&risks->chance, 2000000);
    if (risks->wrong_clock != NULL) {
        world_trace(world, "the clock of %s is corrected", risks->wrong_clock->name);
        sim_node_wall_jump(risks->wrong_clock->base.machine, -risks->clock_error_ms);
        risks->wrong_clock = NULL;
    } else if (world->storm) {
        risks->wrong_clock = &world->servers[world_any_broker(world, &risks->chance) - 1];
        risks->clock_error_ms =
            chance_percent(&risks->chance, 50) ? CLOCK_ERROR_MS : -CLOCK_ERROR_MS;
        world_trace(world, "fault: the clock of %s is off by %lld ms", risks->wrong_clock->name,
                    (long long)risks->clock_error_ms);
        sim_node_wall_jump(risks->wrong_clock->base.machine, risks->clock_error_ms);
    }
}

/* ---- recorded deletions ---------------------------------------------------------------------- */

static bool is_deleting(const struct remote_risks *risks, struct uuid id)
{
    for (uint32_t i = 0; i < MIN(risks->deleting_count, ARRAY_SIZE(risks->deleting)); i++)
        if (uuid_equal(risks->deleting[i], id)) return true;
    return false;
}

bool remote_risks_deleting(const struct world *world, const char *key)
{
    struct tier_parsed_key parsed;
    return world->mistakes.risks.deleting_count > 0 &&
           tier_format_parse_key(&world->tiered.options.format, key, &parsed) &&
           is_deleting(&world->mistakes.risks, parsed.segment_id);
}

static void note_deletions(struct world *world, const struct server *server, uint32_t topic)
{
    struct remote_risks *risks = &world->mistakes.risks;
    struct uuid id = world->history.topics[mistakes_topic(topic)].id;
    const struct replica *replica = operator_replica(server, id, 0);
    if (!world->features[FEATURE_STALE_COPIES] || replica == NULL || replica->node->tier == NULL)
        return;
    const struct tier_partition *p = tier_partition_find(replica->node->tier, id, 0);
    for (uint32_t i = 0; p != NULL && i < remote_index_count(&p->index); i++) {
        const struct remote_segment *copy = remote_index_at(&p->index, i);
        if ((copy->state == REMOTE_DELETE_STARTED || remote_index_condemned(copy)) &&
            !is_deleting(risks, copy->id))
            risks->deleting[risks->deleting_count++ % ARRAY_SIZE(risks->deleting)] = copy->id;
    }
}

/* ---- damaged objects ------------------------------------------------------------------------- */

bool remote_risks_damaged_segment(const struct world *world, struct uuid id)
{
    const struct remote_risks *risks = &world->mistakes.risks;
    for (uint32_t i = 0; i < risks->damaged_count; i++)
        if (uuid_equal(risks->damaged[i], id)) return true;
    return false;
}

bool remote_risks_damaged(const struct world *world, const char *key)
{
    struct tier_parsed_key parsed;
    return world->mistakes.risks.damaged_count > 0 &&
           tier_format_parse_key(&world->tiered.options.format, key, &parsed) &&
           remote_risks_damaged_segment(world, parsed.segment_id);
}

/* Whether a replica, which may be down now, has begun its last check of the copy. */
static bool was_checked(const struct world *world, const struct tier_parsed_key *parsed)
{
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++) {
        const struct remote_checked *checked = &world->mistakes.risks.checked[log];
        if (uuid_equal(checked->topic_id, parsed->partition.topic_id))
            return checked->end > parsed->offset_first;
    }
    return false;
}

/* Whether every running replica still has the segment's records, and has not begun its last check
 * of the copy. No broker could prevent a loss by later damage. */
static bool replicas_can_notice(const struct world *world, const struct tier_parsed_key *parsed)
{
    uint32_t holders = 0;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct replica *replica =
            operator_replica(&world->servers[i], parsed->partition.topic_id, 0);
        const struct log *log = replica == NULL ? NULL : replica->log;
        if (log == NULL) continue;
        if (!log_is_ready(log) || !log_is_tiered(log) ||
            MAX(log->local_start, log->recheck.wanted_end) > parsed->offset_first)
            return false;
        /* A replica that has yet to fetch the records cannot stand in for one that is down. */
        holders += log->end > parsed->offset_first || !was_checked(world, parsed);
    }
    return holders > 0;
}

static void note_last_checks(struct world *world, const struct server *server, uint32_t topic)
{
    struct remote_checked *checked = &world->mistakes.risks.checked[mistakes_log(topic)];
    struct uuid id = world->history.topics[mistakes_topic(topic)].id;
    const struct replica *replica = operator_replica(server, id, 0);
    if (!uuid_equal(checked->topic_id, id)) *checked = (struct remote_checked){.topic_id = id};
    if (replica == NULL || replica->log == NULL || !log_is_ready(replica->log)) return;
    int64_t end = MAX(replica->log->local_start, replica->log->recheck.wanted_end);
    checked->end = MAX(checked->end, end);
}

/* A replica that is down has made its last check of the copy. If it leads again, the others can
 * only set those records aside. */
static void allow_aside_if_checked(struct world *world, const struct tier_parsed_key *parsed)
{
    for (uint32_t i = 0; i < world->copies.count; i++) {
        struct copies_batch *batch = &world->copies.batches[i];
        const struct remote_checked *checked = &world->mistakes.risks.checked[batch->log];
        if (uuid_equal(checked->topic_id, parsed->partition.topic_id) &&
            batch->offset >= parsed->offset_first && batch->offset < checked->end)
            copies_relax(world, batch, COPIES_KEEP, EXCUSE_RECORDS_SET_ASIDE);
    }
}

/* Only the batches have a checksum in both layouts, so only they get flipped bits. */
static const char *damage(struct world *world, const char *key, enum tier_object object)
{
    struct remote_risks *risks = &world->mistakes.risks;
    struct view bytes = sim_object_peek(world->sim, key);
    bool has_size = object == TIER_OBJECT_LOG || object == TIER_OBJECT_MANIFEST;
    uint32_t kind = chance_below(&risks->chance, risks->flips_bits ? 5 : 2);
    if (kind == 0 || !has_size || bytes.size == 0) {
        (void)sim_object_remove(world->sim, key);
        return "is lost";
    }
    uint8_t *changed = malloc(bytes.size);
    if (changed == NULL) abort();
    memcpy(changed, bytes.data, bytes.size);
    uint32_t at = chance_below(&risks->chance, bytes.size);
    bool flips = kind > 1 && object == TIER_OBJECT_LOG;
    struct sim_flaw flaw = sim_flaw_of_bit(at, 0);
    if (flips && !world->features[FEATURE_ROT_HEADERS] &&
        replica_files_flips_header(key, bytes, &flaw))
        at = BATCH_AT_CRC;
    if (flips) changed[at] ^= (uint8_t)(1U << chance_below(&risks->chance, 8));
    sim_object_write(world->sim, key, view_of(changed, flips ? bytes.size : at));
    free(changed);
    return flips ? "has a flipped bit" : "is truncated";
}

static void damage_any_object(struct world *world)
{
    struct remote_risks *risks = &world->mistakes.risks;
    char key[IO_OBJECT_KEY_BYTES];
    struct tier_parsed_key parsed;
    if (sim_object_count(world->sim) == 0 || risks->damaged_count == REMOTE_RISKS_DAMAGED_MAX)
        return;
    uint32_t pick = chance_below(&risks->chance, sim_object_count(world->sim));
    (void)snprintf(key, sizeof(key), "%s", sim_object_key(world->sim, pick));
    if (!tier_format_parse_key(&world->tiered.options.format, key, &parsed) ||
        (!replicas_can_notice(world, &parsed) && excuse(world, EXCUSE_LAST_REMOTE_COPY_SPARED)))
        return;
    risks->next_damage_us = sim_now_us(world->sim) + chance_below(&risks->chance, 1500000);
    copies_audit(world);
    world_trace(world, "fault: the object %s %s", key, damage(world, key, parsed.object));
    risks->damaged[risks->damaged_count++] = parsed.segment_id;
    world->counts[COUNT_OBJECTS_DAMAGED]++;
    allow_aside_if_checked(world, &parsed);
    copies_excuse_destroyed(world);
}

void remote_risks_tick(struct world *world)
{
    const struct remote_risks *risks = &world->mistakes.risks;
    int64_t now_us = sim_now_us(world->sim);
    if (!world->features[FEATURE_TIERED_STORAGE]) return;
    if (world->features[FEATURE_WRONG_CLOCKS] && now_us >= risks->next_jump_us) set_clock(world);
    for (uint32_t topic = 0; topic < MISTAKES_TOPICS; topic++)
        for (uint32_t i = world->first_broker; i < world->server_count; i++) {
            note_expiry(world, &world->servers[i], topic);
            note_deletions(world, &world->servers[i], topic);
            note_last_checks(world, &world->servers[i], topic);
        }
    if (world->features[FEATURE_DAMAGED_OBJECTS] && world->storm && now_us >= risks->next_damage_us)
        damage_any_object(world);
}
