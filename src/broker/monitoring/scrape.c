/* scrape.c - the phases of a scrape, and the tables that they fill. */
#include <stdlib.h>

#include "broker/monitoring/scrape_inside.h"
#include "sys/memory.h"

static void count_problem(struct problem_sink *sink, const struct problem_report *report)
{
    container_of(sink, struct scrape, problem_sink)->problems[problem_find(report->name)]++;
}

struct scrape *scrape_new(bool with_lag)
{
    struct scrape *scrape = calloc(1, sizeof(*scrape));
    if (scrape == NULL) return NULL;
    scrape->references = 1;
    scrape->with_lag = with_lag;
    scrape->problem_sink.add = count_problem;
    memory_init(&scrape->mem, 0);
    arena_init(&scrape->arena, &scrape->mem, SIZE_MAX / 2);
    return scrape;
}

void scrape_release(struct scrape *scrape)
{
    if (scrape == NULL || --scrape->references > 0) return;
    struct map *maps[] = {&scrape->topics, &scrape->partitions, &scrape->groups,
                          &scrape->states, &scrape->lags,       &scrape->share_lags};
    for (size_t i = 0; i < ARRAY_SIZE(maps); i++)
        if (maps[i]->mem != NULL) map_free(maps[i]);
    arena_free(&scrape->arena);
    free(scrape);
}

void *scrape_entry(struct scrape *scrape, struct map *map, struct view key, size_t size_bytes)
{
    if (map->mem == NULL) map_init(map, &scrape->mem, io_random(scrape->node->io, IO_RANDOM_HASH));
    struct map_node *entry = map_find(map, key);
    if (entry != NULL) return entry;
    entry = arena_get(&scrape->arena, size_bytes);
    if (entry == NULL) return NULL;
    entry->key = arena_copy(&scrape->arena, key);
    if (!scrape->arena.failed && map_insert(map, entry)) return entry;
    scrape->arena.failed = true;
    return NULL;
}

struct scrape_topic *scrape_topic(struct scrape *scrape, struct view name)
{
    return scrape_entry(scrape, &scrape->topics, name, sizeof(struct scrape_topic));
}

struct scrape_partition *scrape_partition(struct scrape *scrape, struct view topic, int32_t index)
{
    struct scrape_topic *owner = scrape_topic(scrape, topic);
    return owner == NULL ? NULL : scrape_partition_in(scrape, owner, index);
}

struct scrape_partition *scrape_partition_in(struct scrape *scrape,
                                             struct scrape_topic *owner,
                                             int32_t index)
{
    const uintptr_t key[] = {(uintptr_t)owner, (uintptr_t)index};
    struct scrape_partition *partition =
        scrape_entry(scrape, &scrape->partitions, view_of(key, sizeof(key)), sizeof(*partition));
    if (partition != NULL && partition->topic == NULL) {
        partition->topic = owner;
        partition->index = index;
        partition->high_watermark = partition->log_start = -1;
    }
    return partition;
}

bool scrape_sweep(struct scrape *scrape,
                  const struct map *map,
                  void (*visit)(void *context, struct map_node *entry))
{
    if (!scrape->sweep.active) scrape->sweep = LOG_SWEEP_START;
    scrape->sweep.active = map != NULL && log_sweep_step(&scrape->sweep, map, visit, scrape);
    return !scrape->sweep.active;
}

void scrape_set_disk_io(struct scrape *scrape, struct scrape_disk_io bytes)
{
    scrape->values[COLLECTED_DISK_READ_BYTES] = (double)bytes.read_bytes;
    scrape->values[COLLECTED_DISK_WRITTEN_BYTES] = (double)bytes.written_bytes;
}

uint32_t scrape_shard(const struct scrape *scrape)
{
    return scrape->shard;
}

enum scrape_status scrape_step(struct scrape *scrape, struct shard *shard)
{
    /* Each runs on every shard before the next starts: groups need all local high watermarks. */
    static bool (*const phases[])(struct scrape *) = {
        scrape_totals, scrape_traffic, scrape_replicas, scrape_groups, scrape_times, scrape_shares};
    enum scrape_status status = SCRAPE_MORE;
    assert(shard->index == scrape->shard && !scrape->done);
    scrape->node = node_of(shard);
    scrape->items = 0;
    if (process_closing(scrape->node->process) || scrape->arena.failed) {
        status = SCRAPE_DONE;
    } else if (scrape->phase == ARRAY_SIZE(phases)) {
        status = scrape_leaders(scrape);
    } else if (phases[scrape->phase](scrape)) {
        scrape->shard = (scrape->shard + 1) % shard->count;
        scrape->phase += scrape->shard == 0;
    } else if (scrape->opening_until_ms != 0) {
        status = SCRAPE_WAITING;
    }
    scrape->wall_ms = io_wall_ms(scrape->node->io);
    scrape->node = NULL;
    scrape->done = status == SCRAPE_DONE;
    return status;
}
