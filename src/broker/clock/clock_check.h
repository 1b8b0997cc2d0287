/* clock_check.h - compares the broker's wall clock with other nodes', for
 * log/retention/expiry_clock.h.
 *
 * A round asks the other brokers one by one, and then the active controller, until one agrees. The
 * confirmed time then advances with the monotonic clock, so no other node has to stay up. The next
 * round starts only when the wall clock has jumped.
 *
 * Brokers give their time in ApiVersions (gen/tags/wall_clock.h), except those of Apache Kafka.
 * Every controller gives it in DescribeQuorum, as the leader's last fetch
 * time.
 *
 * Thread: the first shard's, unless stated otherwise. */
#pragma once

#include "base/view.h"

struct image_change;
struct node;
struct request;

/* 0 or -ENOMEM. Without this call, the others do nothing. */
MUST_USE int clock_check_open(struct node *node);

/* No call may be in flight. */
void clock_check_close(struct node *node);

/* Call before the replicas are loaded, and then in every turn. Returns when to call it at the
 * latest, on the monotonic clock. */
int64_t clock_check_turn(struct node *node);

/* The image has changed. Any shard. */
void clock_check_follow(struct node *node, const struct image_change *change);

/* The wall clock differs from that of every node that has told its own. */
struct clock_difference {
    int32_t node_id;  /* One of those; -1: there is no such difference. */
    int64_t ahead_ms; /* Negative if this node's clock is behind. */
};
struct clock_difference clock_check_difference(const struct node *node);

/* The `tags` of the response to an ApiVersions request with `request_tags`, in the request's arena.
 * Any shard. */
struct view clock_check_response_tags(struct request *request, struct view request_tags);
