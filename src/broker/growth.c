/* growth.c - see growth.h. */
#include "broker/growth.h"

#include <stdlib.h>

#include "base/sort.h"
#include "broker/broker.h"

#define INTERVAL_MS INT64_C(600000)
#define AGE_MIN_MS  (INTERVAL_MS / 2) /* A shorter time says too little. */
#define AGE_MAX_MS  (INTERVAL_MS * GROWTH_SAMPLES + AGE_MIN_MS)

struct growth_entry {
    uint64_t key, bytes;
};

struct growth_sample {
    int64_t time_ms;
    uint32_t count;
    struct growth_entry entries[]; /* By key. */
};

struct census {
    uint32_t count;
    uint64_t bytes;
};

static size_t sample_bytes(uint32_t count)
{
    return sizeof(struct growth_sample) + count * sizeof(struct growth_entry);
}

static uint64_t key_of(const struct log *log)
{
    return map_hash(map_hash((uint64_t)log_partition(log), log_topic(log)), log_topic(log));
}

static int compare_keys(const void *a, const void *b)
{
    uint64_t one = ((const struct growth_entry *)a)->key;
    uint64_t two = ((const struct growth_entry *)b)->key;
    return (one > two) - (one < two);
}

/* A log that is not open does not know its size. Snapshots bound the metadata log. */
static bool is_counted(const struct log *log)
{
    return log_is_ready(log) && !view_is(log_topic(log), "__cluster_metadata");
}

static bool count_log(void *context, struct log *log)
{
    struct census *census = context;
    uint64_t bytes = is_counted(log) ? log_size_bytes(log) : 0;
    census->count += bytes > 0;
    census->bytes += bytes;
    return true;
}

static bool add_log(void *context, struct log *log)
{
    struct growth_sample *sample = context;
    if (is_counted(log) && log_size_bytes(log) > 0)
        sample->entries[sample->count++] = (struct growth_entry){key_of(log), log_size_bytes(log)};
    return true;
}

/* NULL: nothing has changed since the last look, or there is no memory. */
static struct growth_sample *take_sample(struct growth *growth, struct node *node)
{
    struct census census = {0};
    logs_each(node->logs, count_log, &census);
    if (census.bytes == growth->total_bytes) return NULL;
    growth->total_bytes = census.bytes;
    struct growth_sample *sample = mem_get(node->mem, sample_bytes(census.count));
    if (sample == NULL) return NULL;
    sample->time_ms = io_now_ms(node->io);
    logs_each(node->logs, add_log, sample);
    sort_items(sample->entries, sample->count, sizeof(*sample->entries), compare_keys);
    return sample;
}

static void drop_sample(struct growth *growth, struct node *node, int index)
{
    struct growth_sample *sample = growth->samples[index];
    if (sample != NULL)
        growth->samples[index] = mem_put(node->mem, sample, sample_bytes(sample->count));
}

void growth_turn(struct growth *growth, struct node *node)
{
    int64_t now_ms = io_now_ms(node->io);
    if (growth->next_ms == 0) growth->next_ms = now_ms + AGE_MIN_MS;
    if (now_ms < growth->next_ms) return;
    growth->next_ms = now_ms + INTERVAL_MS;
    drop_sample(growth, node, 0);
    for (int i = 1; i < GROWTH_SAMPLES; i++)
        growth->samples[i - 1] = growth->samples[i];
    growth->samples[GROWTH_SAMPLES - 1] = take_sample(growth, node);
}

void growth_close(struct growth *growth, struct node *node)
{
    for (int i = 0; i < GROWTH_SAMPLES; i++)
        drop_sample(growth, node, i);
}

int64_t growth_bytes_per_hour(const struct growth *growth,
                              const struct node *node,
                              const struct log *log)
{
    if (!is_counted(log)) return 0;
    struct growth_entry wanted = {.key = key_of(log)};
    for (int i = 0; i < GROWTH_SAMPLES; i++) {
        const struct growth_sample *sample = growth->samples[i];
        int64_t age_ms = sample != NULL ? io_now_ms(node->io) - sample->time_ms : 0;
        if (age_ms < AGE_MIN_MS || age_ms > AGE_MAX_MS) continue;
        const struct growth_entry *then =
            bsearch(&wanted, sample->entries, sample->count, sizeof(wanted), compare_keys);
        if (then != NULL)
            return ((int64_t)log_size_bytes(log) - (int64_t)then->bytes) * 3600 / (age_ms / 1000);
    }
    return 0;
}
