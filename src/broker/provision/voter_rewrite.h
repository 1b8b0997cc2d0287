/* voter_rewrite.h - what `dohle cluster rewrite-voters` decides and does on a stopped node.
 *
 * Open the node, make one of the two plans, and if it `changes` something, call
 * voter_rewrite_copy() and then voter_rewrite_execute(). All calls block. */
#pragma once

#include "broker/options.h"
#include "broker/provision/voter_log.h"
#include "log/format/meta_properties.h"

enum voter_rewrite_result {
    REWRITE_OK,
    /* Of voter_rewrite_open(). A file is in log.path, and its -errno in `error`. */
    REWRITE_E_PATH_TOO_LONG,
    REWRITE_E_NOT_FORMATTED,
    REWRITE_E_META_PROPERTIES, /* `error` is 0 if the file is invalid. */
    REWRITE_E_OTHER_NODE,
    REWRITE_E_LOCKED,
    REWRITE_E_LOCK,
    REWRITE_E_READ,
    /* Of voter_rewrite_plan_move(). All but the first are about the entry `failed_index`. */
    REWRITE_E_STATIC_QUORUM,
    REWRITE_E_INCOMPLETE_ENTRY,
    REWRITE_E_REPEATED_ENTRY,
    REWRITE_E_BROKER_PORT,
    REWRITE_E_NOT_A_VOTER,
    REWRITE_E_OTHER_LISTENER,
    /* Of voter_rewrite_plan_sole(). */
    REWRITE_E_NO_LISTENER,
    REWRITE_E_EMPTY_LOG,
    REWRITE_E_NO_DIRECTORY_ID,
    REWRITE_E_METADATA_VERSION,
    REWRITE_E_STATIC_SETTINGS,
    REWRITE_E_EPOCH,
};

/* It points into itself, so it must not be moved. */
struct voter_rewrite {
    /* Set by the caller, and borrowed; the rest starts as zero. A negative node_id accepts any
     * node. host_name is advertised for a listener without a host. */
    const struct node_options *options;
    struct view listener; /* The first of controller.listener.names. */

    const char *log_dir; /* That of the metadata log. */
    struct log_meta meta;
    struct voter_log log;
    struct io_file *lock; /* NULL unless it is held. */
    int error;
    uint32_t failed_index;

    /* The plan: */
    bool changes;
    struct quorum_voter *moved; /* Those whose address changes; NULL in the other plan. */
    uint32_t moved_count;
    struct quorum_voter self; /* The only voter. */
    struct quorum_endpoint endpoints[NODE_LISTENERS_MAX];
};

/* Locks the directory and reads its metadata log. Call voter_rewrite_close() in any case. */
MUST_USE enum voter_rewrite_result voter_rewrite_open(struct voter_rewrite *rewrite);
void voter_rewrite_close(struct voter_rewrite *rewrite);

/* Plans new addresses. `voters` is borrowed until the close; on success it is overwritten. */
MUST_USE enum voter_rewrite_result voter_rewrite_plan_move(struct voter_rewrite *rewrite,
                                                           struct quorum_voter *voters,
                                                           uint32_t count);

/* Plans to make this node the only voter. */
MUST_USE enum voter_rewrite_result voter_rewrite_plan_sole(struct voter_rewrite *rewrite);

/* The address of another voter that accepts connections, or NULL. The log of a static quorum has no
 * addresses, so controller.quorum.bootstrap.servers is tried. The result may be in `arena`, whose
 * `failed` the caller must check. Runs io_turn(), for a few seconds per voter at most. */
const struct quorum_endpoint *voter_rewrite_find_running(struct voter_rewrite *rewrite,
                                                         struct arena *arena);

/* As voter_log_copy(). */
MUST_USE int voter_rewrite_copy(struct voter_rewrite *rewrite, struct disk_path *copy);

/* 0, or -errno for the file in log.path. */
MUST_USE int voter_rewrite_execute(struct voter_rewrite *rewrite);
