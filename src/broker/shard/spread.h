/* spread.h - a request whose partitions or groups belong to other shards is brought to them.
 *
 * With several shards, every API has a rule that says whose it is. What is all of one shard goes
 * there as it came; what is several shards' is split into a message for each, and their answers are
 * joined in the order of the request. A part for the own shard is done at once. Handlers see either
 * the client's request or a subrequest's (net/subrequest.h), with nothing but their own shard's in
 * it.
 *
 * The rules are the `route` column of schema/apis.json. */
#pragma once

#include "broker/api.h"

/* The handler of a served API, with its routing. */
api_handler *spread_handler(const struct api *api, uint32_t shard_count);

/* Fill `out`, which has room for API_KEY_END, with the handlers of the served APIs, routed through
 * here where needed. Returns their number. */
uint32_t spread_handlers(const struct api *apis, uint32_t shard_count, struct net_handler *out);

/* For a handler without a route: call it again on every shard with a subrequest, and respond with
 * what rule->join makes of their responses. Also with one shard. */
void spread_all(struct request *request, const struct spread_rule *rule);

/* For such a join. */
struct request *spread_request(const struct spread *spread);
const void *spread_response(const struct spread *spread, uint32_t shard);

/* Merge the responses of all shards, in the request's arena. NULL without memory. */
void *spread_join_list(struct spread *spread);         /* ListGroups */
void *spread_join_moves(struct spread *spread);        /* AlterReplicaLogDirs */
void *spread_join_dirs(struct spread *spread);         /* DescribeLogDirs */
void *spread_join_markers(struct spread *spread);      /* WriteTxnMarkers */
void *spread_join_transactions(struct spread *spread); /* ListTransactions */

/* The same for a private field of DescribeCluster that is a list, with that field's functions. */
void *spread_join_entries(struct spread *spread, bool (*read)(struct view tags, struct view *out), struct view (*encode)(struct arena *arena, struct view in));
