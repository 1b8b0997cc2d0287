/* problems.h - the present problems of a node, by their names in core/problem.h.
 *
 * Nothing is stored. Each call derives the problems from the present state, so a problem is no
 * longer reported once its cause has ended. No call reads the disk or opens a log.
 *
 * Thread: the shard's. */
#pragma once

#include "core/problem.h"

struct describe_log_dirs_response;
struct node;
struct replica;
struct request;

/* Those of the disks and of the quorum. `node` is the first shard. */
void problems_of_node(struct node *node, struct problem_sink *sink);

/* Those of one replica, including its tiered storage. */
void problems_of_replica(struct replica *replica, struct problem_sink *sink);

/* Add this shard's problems to `out`, which has its log directories, and send it. */
void problems_list_respond(struct request *request, struct describe_log_dirs_response *out);
