/* settings_shards.c - chooses the number of shards if dohle.shards is `auto` or not set. */
#include "broker/settings/settings.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "sys/capacity.h"
#include "sys/descriptors.h"

/* Each shard has a copy of the metadata, its own threads and an equal share of the file cache. */
#define SHARD_MEMORY_BYTES (UINT64_C(128) * 1024 * 1024)
#define SHARD_DESCRIPTORS  1024u
#define DEFAULT_SHARDS_MAX 8u
#define IMAGE_FACTOR 4u /* About how much larger the metadata is in memory than in a snapshot. */

struct choice {
    uint32_t count;
    const char *reason;
};

static void limit(struct choice *choice, uint64_t most, const char *reason)
{
    if (most == 0) most = 1;
    if (most < choice->count) *choice = (struct choice){(uint32_t)most, reason};
}

/* The size of the largest metadata snapshot, or 0. */
static uint64_t snapshot_bytes(const struct settings *settings)
{
    char path[PATH_MAX];
    uint64_t bytes = 0;
    if (settings->metadata_dir >= LOG_DIRS_MAX ||
        settings->log_dirs[settings->metadata_dir] == NULL)
        return 0;
    (void)snprintf(path, sizeof(path), "%s/__cluster_metadata-0",
                   settings->log_dirs[settings->metadata_dir]);
    DIR *directory = opendir(path);
    if (directory == NULL) return 0;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        const char *suffix = strrchr(entry->d_name, '.');
        struct stat file;
        if (suffix != NULL && strcmp(suffix, ".checkpoint") == 0 &&
            fstatat(dirfd(directory), entry->d_name, &file, 0) == 0)
            bytes = MAX(bytes, (uint64_t)file.st_size);
    }
    (void)closedir(directory);
    return bytes;
}

/* The default leaves half of the CPUs to worker threads, the kernel and other programs. */
static struct choice choose(const struct settings *settings, bool is_default)
{
    struct choice choice = {is_default ? DEFAULT_SHARDS_MAX : NET_SHARDS_MAX, "the maximum"};
    if (settings->controller_only) limit(&choice, 1, "process.roles=controller");
    uint64_t memory_max = (uint64_t)settings_number(settings, "dohle.memory.max");
    if (memory_max > 0) limit(&choice, memory_max / SHARD_MEMORY_BYTES, "dohle.memory.max");
    descriptors_raise_limit();
    limit(&choice, descriptors_limit() / SHARD_DESCRIPTORS, "the open-file limit");
    struct capacity capacity = capacity_available();
    if (is_default)
        limit(&choice, capacity.cpus / 2, "half of the available CPUs");
    else
        limit(&choice, capacity.cpus, "the available CPUs");
    uint64_t usable = capacity_usable_bytes(capacity);
    limit(&choice, usable / SHARD_MEMORY_BYTES, "the available memory");
    if (memory_max > 0) usable = MIN(usable, memory_max);
    uint64_t image_bytes = choice.count > 1 ? snapshot_bytes(settings) * IMAGE_FACTOR : 0;
    if (image_bytes > 0) limit(&choice, usable / 4 / image_bytes, "the size of the metadata");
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
