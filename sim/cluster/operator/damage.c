/* damage.c - see damage.h. */
#include "sim/cluster/operator/damage.h"

#include <string.h>

#include "io/sim/sim_files.h"
#include "log/format/clean_shutdown.h"
#include "sim/cluster/operator/operator_tools.h"

static bool has_records(const struct backup_entry *file)
{
    const char *suffix = strrchr(file->path, '.');
    return file->size > 0 && suffix != NULL && strcmp(suffix, ".log") == 0;
}

/* The index in `files` of the segment to damage; `files->count` if there is none. */
static uint32_t choose_segment(const struct backup *files, enum damage kind)
{
    uint32_t oldest = files->count;
    uint32_t previous = files->count;
    uint32_t newest = files->count;
    for (uint32_t i = 0; i < files->count; i++) {
        if (!has_records(&files->entries[i])) continue;
        oldest = MIN(oldest, i);
        previous = newest;
        newest = i;
    }
    if (kind == DAMAGE_OLDEST_SEGMENT) return oldest;
    if (kind == DAMAGE_MIDDLE_SEGMENT) return previous == oldest ? files->count : previous;
    return newest;
}

/* Whether the replica may lead without the segment. */
static bool may_lead_without(const struct backup *files, uint32_t index, bool notices_head)
{
    bool has_older = false;
    bool has_newer = false;
    for (uint32_t i = 0; i < files->count; i++) {
        has_older |= i < index && has_records(&files->entries[i]);
        has_newer |= i > index && has_records(&files->entries[i]);
    }
    return has_older ? has_newer : !notices_head;
}

static void damage_segment(struct world *world,
                           struct server *server,
                           const char *log_dir,
                           const char *name,
                           enum damage kind,
                           bool crashes_again)
{
    struct sim_node *machine = server->base.machine;
    struct backup files = {0};
    backup_add(&files, server, disk_join(log_dir, name).text);
    uint32_t index = choose_segment(&files, kind);
    if (index < files.count) {
        const struct backup_entry *segment = &files.entries[index];
        size_t stem = strlen(segment->path) - strlen("log");
        world_trace(world, "operator: %s %s", kind == DAMAGE_SHORT_SEGMENT ? "shortens" : "removes",
                    segment->path);
        bool with_indexes =
            kind != DAMAGE_SHORT_SEGMENT && chance_percent(&world->mistakes.chance, 50);
        for (uint32_t i = 0; i < files.count; i++)
            if (i == index ||
                (with_indexes && strncmp(files.entries[i].path, segment->path, stem) == 0))
                (void)sim_files_remove(machine, files.entries[i].path);
        if (kind == DAMAGE_SHORT_SEGMENT)
            sim_files_put(machine, &(struct sim_entry){
                                       .path = segment->path,
                                       .content = view_of(segment->bytes, segment->size / 2)});
        bool clean =
            !crashes_again && sim_files_exist(machine, disk_join(log_dir, LOG_MARK_NAME).text);
        if (may_lead_without(&files, index, clean && !world->features[FEATURE_TIERED_STORAGE]))
            copies_allow_aside_taken(world, server);
    }
    backup_free(&files);
}

void damage_partition(struct world *world,
                      struct server *server,
                      const char *name,
                      enum damage kind,
                      bool crashes_again)
{
    for (uint32_t i = 0; i < server->base.shape.log_dir_count; i++) {
        struct disk_path directory = disk_join(cluster_log_dirs[i], name);
        if (kind != DAMAGE_DIRECTORY)
            damage_segment(world, server, cluster_log_dirs[i], name, kind, crashes_again);
        else if (sim_files_remove(server->base.machine, directory.text))
            world_trace(world, "operator: removes %s", directory.text);
    }
}
