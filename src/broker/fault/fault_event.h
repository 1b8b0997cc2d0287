/* fault_event.h - events that a test causes on a node, and the questions that go with them. */
#pragma once

#include "broker/coordinator/coordinator.h"
#include "broker/fault/fault.h"
#include "sys/mailbox.h"

struct process;

enum fault_event_kind {
    /* These five fail with NOT_COORDINATOR or another retriable error on a node that
     * cannot do them now, and with UNKNOWN_TOPIC_OR_PARTITION if it has no coordinator topic. */
    FAULT_EXPIRE_MEMBERS,     /* GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID. Sets `count`. */
    FAULT_REBALANCE,          /* GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID: it is empty. */
    FAULT_EXPIRE_TRANSACTION, /* TRANSACTIONAL_ID_NOT_FOUND, INVALID_TXN_STATE: none is open. */
    FAULT_CHECK_ABORT,        /* CONCURRENT_TRANSACTIONS until the markers are written. */
    FAULT_CHECK_GROUP,        /* Succeeds if the node has loaded the group's partition. */

    /* These set `partition`, `leader` and the replicas, or fail with UNKNOWN_TOPIC_OR_PARTITION. */
    FAULT_FIND_GROUP,
    FAULT_FIND_TRANSACTION,
    FAULT_FIND_PARTITION, /* Partition `number` of topic `name`. */

    /* These make the node notice a change of its struct fault_node. */
    FAULT_CHECK_FENCE, /* `count` is 1 if broker `number` is fenced in the node's metadata. */
    FAULT_CHECK_DISK,  /* `count` of `total` log directories, of all shards, are full. */
};

/* Both have no pointers, so that they can be sent to another process. */
struct fault_event {
    enum fault_event_kind kind;
    struct fault_text name; /* The group, transactional id or topic. */
    struct fault_text member_id, client_id;
    int32_t number;
};

struct fault_outcome {
    enum kafka_error error;
    uint32_t count, total;
    int32_t partition, leader;
    int32_t replicas[FAULT_NODES_MAX];
    uint32_t replica_count;
};

/* The caller's, zeroed but for the first two fields. */
struct fault_call {
    struct fault_event event;
    /* Called once, on the thread of any shard, when the event's records are committed. */
    void (*done)(struct fault_call *call);
    struct fault_outcome outcome;
    struct letter letter;
    struct coordinator_hold hold;
};

/* Any thread, from PROCESS_SERVING until node_finish() is called. */
void fault_event_post(struct process *process, struct fault_call *call);
