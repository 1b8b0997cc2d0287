/* bit_rot.h - flips bits and loses sectors while the faults last, on nodes that run or are down.
 *
 * It never takes the last intact copy of a record (replica_files.h), so no checker excuses a loss.
 * The functions do nothing in a seed without the feature. */
#pragma once

#include "sim/cluster/world.h"

struct replica;

/* Before any node starts. */
void bit_rot_configure(struct world *world);
void bit_rot_free(struct world *world);

void bit_rot_tick(struct world *world);

/* The server is about to start. Undo the damage that its recovery cannot pass, unless another
 * replica has the whole log, and let the operator repair what keeps it from starting. False: that
 * is not possible yet, and it stays down. */
bool bit_rot_before_start(struct world *world, struct server *server);

/* The server exits with an error: whether it has damage for which the manual says so. The operator
 * then repairs that before the next start. */
bool bit_rot_explains_exit(struct world *world, const struct server *server);

/* Whether a damaged meta.properties may have kept one of the server's log directories offline. */
bool bit_rot_explains_offline_directory(const struct world *world, const struct server *server);

/* The cluster has not recovered by itself: take the next step of the manual. It runs the world. */
void bit_rot_operate(struct world *world);

/* Whether the replica's disk may have lost committed records, because its recovery has met damage.
 * That ends once the replica has them again. */
bool bit_rot_has_cut(const struct world *world,
                     const struct server *server,
                     const struct world_partition *partition);
void bit_rot_note_complete(struct world *world,
                           const struct server *server,
                           const struct world_partition *partition);

/* Whether damage has cost the replica a part of its log, which the metadata may not show yet. Never
 * true of a leader. */
bool bit_rot_may_lack_records(const struct world *world,
                              const struct server *server,
                              const struct world_partition *partition,
                              const struct replica *replica);

/* Whether the replica's segments have a flaw now. */
bool bit_rot_has_flaw(const struct world *world,
                      const struct server *server,
                      const struct world_partition *partition);

/* Whether the server has had damage, so that its files may lack what it holds in memory. */
bool bit_rot_affects(const struct world *world, const struct server *server);

/* Whether the other servers have damaged segments, which may need this one's copies. */
bool bit_rot_needs_copies(const struct world *world, const struct server *server);

/* Whether no replica has a flaw in its batches, or lists a damaged range. If one has and
 * `required`, that is a violation. */
bool bit_rot_healed(struct world *world, bool required);
