/* provisioning.h - the operator runs the code of broker/provision on a node that is down. */
#pragma once

#include "sim/cluster/world.h"

/* `dohle start --form-cluster` on a voter that has lost a directory. It must not form a cluster
 * while another of its directories, another voter or a broker that reaches it has the first one. */
void provisioning_form_cluster(struct world *world, struct server *server);

/* `dohle format --ignore-formatted`, which must succeed. */
void provisioning_format(struct world *world, struct server *server);

/* `dohle repair --restore-meta`, which must succeed. */
void provisioning_restore_meta(struct world *world, struct server *server);

/* `dohle repair --copy-metadata-from`, or with a NULL `source`, `--set-metadata-aside`. Both nodes
 * are down. It must succeed. */
void provisioning_replace_metadata(struct world *world,
                                   struct server *server,
                                   const struct server *source);

/* If the only voter of a dynamic quorum was wiped: "A majority of the voters is lost". */
bool provisioning_recover_quorum(struct world *world);

/* Mistakes, each with its repair. */
void provisioning_lose_meta_properties(struct world *world);
void provisioning_lose_metadata_segments(struct world *world);
void provisioning_make_only_voter(struct world *world);
