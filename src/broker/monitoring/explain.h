/* explain.h - pages of the console that tell why: what this node knows of one thing, as JSON and as
 * text for people. */
#pragma once

#include "net/shard.h"
#include "text/out.h"

/* "GROUP/MEMBER", both percent-encoded: the member's standing, its contacts, what happened to it
 * and to its group. On the shard's thread. The HTTP status: 200; 404: there is no such group here;
 * 400; 503: its partition is not served; 421: not by this shard. */
int explain_member_json(struct shard *shard, struct view rest, struct out *out);
int explain_member_text(struct shard *shard, struct view rest, struct out *out);

/* "ID": a broker's state, what is missing to be unfenced, its session, its last heartbeats. On the
 * shard's thread. 200; 404: no such broker is registered; 400. */
int explain_broker_json(struct shard *shard, struct view rest, struct out *out);
int explain_broker_text(struct shard *shard, struct view rest, struct out *out);

/* "": HOST:PORT of the broker listener that suits a client on this machine. On the first shard's
 * thread. 200; 404: the node is no broker; 503: it does not listen yet. */
int explain_address(struct shard *shard, struct view rest, struct out *out);

/* "PRINCIPAL/OPERATION/RESOURCE/ADDRESS", each percent-encoded: the authorizer's decision and the
 * ACL behind it. On the shard's thread. 200, also if denied; 400. */
int explain_access_json(struct shard *shard, struct view rest, struct out *out);
int explain_access_text(struct shard *shard, struct view rest, struct out *out);

/* The quorum as this node sees it, and whom it cannot reach. 200; 503: no leader responds. */
int explain_quorum_json(struct shard *shard, struct view rest, struct out *out);
int explain_quorum_text(struct shard *shard, struct view rest, struct out *out);

/* A time in UTC. explain_time() writes it to `text`, and returns NULL for a negative time. */
#define EXPLAIN_TIME_BYTES 40
const char *explain_time(int64_t wall_ms, char text[EXPLAIN_TIME_BYTES]);
void explain_put_time(struct out *out, int64_t wall_ms);
#define EXPLAIN_JSON_TIME(key, wall_ms)                                                            \
    JSON_TEXT(key, explain_time(wall_ms, (char[EXPLAIN_TIME_BYTES]){0}))
