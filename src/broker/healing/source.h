/* source.h - asks one copy after the other for the batches at an offset. Private to this folder.
 *
 * The order is: the other replicas, the remote storage, and then what each broker has set aside. */
#pragma once

#include "broker/replica/replica.h"
#include "broker/shard/partition_client.h"
#include "gen/describe_log_dirs_request.h"

enum source_kind { SOURCE_REPLICA, SOURCE_REMOTE, SOURCE_SET_ASIDE, SOURCE_NONE };

enum source_state {
    SOURCE_UNASKED,
    SOURCE_ASKING,
    SOURCE_RESPONDED, /* With the batches that it has, if any. */
    SOURCE_FAILED,    /* It could not say whether it has any. */
    SOURCE_UNREADY,   /* A replica whose broker cannot be reached, or is still opening the log. */
    SOURCE_DOWN,      /* Its broker is fenced. */
};

struct source {
    enum source_kind kind;
    int32_t broker;
    enum source_state state;

    /* The response. */
    struct buf *buf; /* Holds the batches, which nobody has verified; or NULL. */
    struct view batches;
    int64_t next;    /* It lacks the offsets up to this one, if it has no batches. */
    bool has_damage; /* Anywhere in its log. */

    /* The request. */
    struct node *node;
    struct partition_reader reader;
    struct rpc_call call;
    struct describe_log_dirs_request request;
    struct arena arena;
    uint8_t topic[TOPIC_NAME_MAX];
};

/* Go to the first source, or to the next one. Not in SOURCE_ASKING. After the last, `kind`
 * is SOURCE_NONE. The partition is in the image. */
void source_first(struct source *source, const struct replica *replica);
void source_next(struct source *source, const struct replica *replica);

/* Go back to the replica on this broker. Not in SOURCE_ASKING. */
void source_return(struct source *source, int32_t broker);

/* Ask for the batches from `offset` on. The remote storage can leave the state SOURCE_UNASKED: call
 * again soon. The replica's log is open. */
void source_ask(struct source *source, struct replica *replica, int64_t offset);

/* Release the response, and make the state SOURCE_UNASKED. Not in SOURCE_ASKING. */
void source_clear(struct source *source);
