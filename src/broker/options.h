/* options.h - the configuration that a node is started with. */
#pragma once

#include "base/view.h"
#include "io/io.h"
#include "sys/say.h"

#define NODE_LISTENERS_MAX 32u
#define NODE_NAME_BYTES    64u

struct properties;
struct tier_options;

/* One entry of `listeners`, with what the other listener settings say of it. */
struct node_listener {
    char name[NODE_NAME_BYTES]; /* Upper case: "PLAINTEXT". */
    char named[256];            /* The host as it is written. */
    char host[256];             /* To bind to, as digits; empty: all addresses. */
    char advertised_host[256];  /* Empty: the address by which the client reached us. */
    uint16_t port;              /* 0: any free one. */
    uint16_t advertised_port;   /* 0: the port that is listened on. */
    int16_t protocol;           /* enum listener_protocol */
    bool controller;            /* In controller.listener.names. */
    bool inter_broker;
};

/* The voters that an empty directory of a controller is formatted with. */
enum node_quorum {
    NODE_QUORUM_STANDALONE, /* This node alone, kraft.version 1. */
    NODE_QUORUM_STATIC,     /* controller.quorum.voters, kraft.version 0. */
    NODE_QUORUM_JOIN,       /* None: the node observes until it is added as a voter. */
    NODE_QUORUM_INITIAL,    /* node_format.voters, kraft.version 1. */
};

/* What the caller has found out from files and arguments. Views and pointers are borrowed for the
 * node's life. */
struct node_options {
    struct io *io;               /* Of the first shard. */
    struct io *const *ios;       /* Of all shards, over one struct mem; NULL: there is one. */
    uint32_t shard_count;        /* dohle.shards; 0: one. At most NET_SHARDS_MAX. */
    int64_t usable_memory_bytes; /* capacity_usable_bytes(); 0: unknown. */
    const struct say *say;
    int32_t node_id;
    const char *const *log_dirs; /* Absolute paths. */
    uint32_t log_dir_count;
    const char *working_dir; /* Where relative paths in dynamic configs begin; NULL: at the root. */
    /* The index of metadata.log.dir in `log_dirs`. If it is not one of log.dirs, it follows them.
     */
    uint32_t metadata_dir;
    const char *cluster_id;           /* To format with; NULL: a random one. */
    int16_t metadata_version;         /* To format with; 0: the newest. */
    enum node_quorum quorum;          /* To format with. All but STANDALONE require `cluster_id`. */
    const struct node_format *format; /* See raft/raft_format.h; NULL: the defaults. */
    struct node_listener listeners[NODE_LISTENERS_MAX];
    uint32_t listener_count;
    bool controller_only;    /* process.roles=controller: there is no broker part. */
    bool broker_only;        /* process.roles=broker: process->controller is NULL. */
    bool loopback;           /* No `listeners` given: 127.0.0.1 and ::1. */
    bool dual_localhost;     /* A listener on 127.0.0.1 that advertises localhost also has ::1. */
    bool ack_replicated;     /* dohle.ack.durability=replicated */
    bool start_reserve;      /* See log/shard/reserve.h. */
    bool auto_create_topics; /* auto.create.topics.enable */
    int32_t num_partitions;  /* num.partitions */
    int16_t default_replication; /* default.replication.factor */
    const char *host_name;       /* Registered for listeners without a host; may be NULL. */
    struct view rack;            /* broker.rack, or null. */
    /* A broker setting from the file as text; the null view: not set there. */
    struct view (*setting)(void *context, struct view name);
    void *setting_context;
    const struct properties *file_settings; /* All that `setting` returns; may be NULL. */
    const struct tier_options *tier;        /* See tier_options.h; NULL: no tiered storage. */
    struct fault_state *faults;             /* See fault/fault.h; NULL: no fault injection. */
    uint32_t fault_index;                   /* Of this node in `faults->nodes`. */
};

/* The entries of `log_dirs`, including a separate metadata.log.dir. */
static inline uint32_t node_dir_count(const struct node_options *options)
{
    return MAX(options->log_dir_count, options->metadata_dir + 1);
}
