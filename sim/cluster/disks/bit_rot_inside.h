/* bit_rot_inside.h - shared by bit_rot*.c only. */
#pragma once

#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/disks/replica_files.h"

#define BIT_ROT_METADATA_DIR "/data/" QUORUM_TOPIC "-0/"

struct bit_rot {
    struct chance chance;
    uint32_t interval_us; /* The longest time between two attempts. */
    int64_t next_us;
    int64_t next_repair_us;
    uint32_t flaw_count;
    const struct world_partition *last_damaged; /* It is often chosen again. */
    const struct server *metadata_victim;       /* The only one whose metadata log is damaged. */
    uint32_t formats;                           /* Of that node, by the operator. */
    bool cut[WORLD_PARTITIONS_MAX][WORLD_SERVERS_MAX]; /* See bit_rot_has_cut(). */
    bool had_flaw[WORLD_SERVERS_MAX];
    bool had_meta_flaw[WORLD_SERVERS_MAX];  /* The node may have drawn a new directory id since. */
    bool needs_operator[WORLD_SERVERS_MAX]; /* Before its next start. */
    struct replica_files own, other;        /* Scratch. */
    struct bit_rot_range {
        struct uuid topic_id;
        int32_t index;
        int64_t start, end;
    } accepted[64]; /* See bit_rot_tombstones.h. */
    uint32_t accepted_count;
};

static inline bool bit_rot_is_in_isr(const struct world_partition *partition,
                                     const struct server *server)
{
    return (partition->isr & 1U << server->id) != 0;
}

/* The feature that damages this file; FEATURES if it is in no log and no metadata log. */
enum feature bit_rot_kind_of(const struct world *world,
                             const struct server *server,
                             const char *path);

/* The server's files of this kind that have a flaw. */
struct bit_rot_files {
    struct disk_path paths[16];
    uint32_t count;
};
void bit_rot_find(const struct world *world,
                  const struct server *server,
                  enum feature kind,
                  struct bit_rot_files *out);
