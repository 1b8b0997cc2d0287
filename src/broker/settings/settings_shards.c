/* settings_shards.c - chooses the number of shards if dohle.shards is `auto` or not set. */
#include "broker/settings/settings.h"

#include <stdio.h>

#include "sys/capacity.h"
#include "sys/descriptors.h"

/* Each shard has a copy of the metadata, and an equal share of the buffers and the file cache. */
#define SHARD_MEMORY_BYTES (UINT64_C(128) * 1024 * 1024)
#define SHARD_DESCRIPTORS  1024u
#define DEFAULT_SHARDS_MAX 8u

struct choice {
    uint32_t count;
    const char *reason;
};

static void limit(struct choice *choice, uint64_t most, const char *reason)
{
    if (most == 0) most = 1;
    if (most < choice->count) *choice = (struct choice){(uint32_t)most, reason};
}

/* The default leaves half of the CPUs to worker threads, the kernel and other programs. */
static struct choice choose(const struct settings *settings, bool is_default)
{
    struct choice choice = {is_default ? DEFAULT_SHARDS_MAX : NET_SHARDS_MAX, "the maximum"};
    if (settings->controller_only) limit(&choice, 1, "process.roles=controller");
    /* Shards divide that limit, so a restart with more CPUs would delete records. */
    if (settings_number(settings, "dohle.disk.max.bytes") > 0)
        limit(&choice, 1, "dohle.disk.max.bytes");
    uint64_t memory_max = (uint64_t)settings_number(settings, "dohle.memory.max");
    if (memory_max > 0) limit(&choice, memory_max / SHARD_MEMORY_BYTES, "dohle.memory.max");
    descriptors_raise_limit();
    limit(&choice, descriptors_limit() / SHARD_DESCRIPTORS, "the open-file limit");
    struct capacity capacity = capacity_available();
    if (is_default)
        limit(&choice, capacity.cpus / 2, "half of the available CPUs");
    else
        limit(&choice, capacity.cpus, "the available CPUs");
    limit(&choice, capacity.memory_bytes / SHARD_MEMORY_BYTES, "the available memory");
    return choice;
}

void settings_resolve_shards(struct settings *settings, bool size_default)
{
    bool is_default = properties_find(&settings->given, VIEW("dohle.shards")) == NULL;
    if (is_default ? !size_default : !view_is(settings_value(settings, "dohle.shards"), "auto"))
        return;
    struct choice choice = choose(settings, is_default);
    if (is_default && choice.count == 1) return;
    char count[16];
    (void)snprintf(count, sizeof(count), "%u", choice.count);
    if (properties_set(&settings->given, VIEW("dohle.shards"), view_of_string(count),
                       settings->config) != PROPERTIES_OK)
        settings_fault(settings, "dohle.shards", "out of memory");
    else
        say(settings->say, SAY_INFO, SAY_IN_CONFIG, "dohle.shards%s: using %s, determined by %s",
            is_default ? " is not set" : "=auto", count, choice.reason);
}
