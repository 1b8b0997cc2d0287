/* metadata_replacement.h - gives up the metadata log of a stopped node, or takes another node's.
 *
 * The previous log is kept as __cluster_metadata-0.*-stray. The caller holds the lock of the node's
 * metadata directory. All calls block. After a crash the node has its old log, none, or the whole
 * new one. */
#pragma once

#include "broker/options.h"
#include "log/format/disk.h"

enum metadata_replacement_result {
    REPLACEMENT_OK,
    REPLACEMENT_E_NOT_FORMATTED, /* `path` has no valid meta.properties. */
    REPLACEMENT_E_OTHER_CLUSTER,
    REPLACEMENT_E_SAME_NODE,
    REPLACEMENT_E_RUNNING, /* A node is using the source. */
    REPLACEMENT_E_NO_LOG,  /* The source has no metadata, or its records are corrupt. */
    REPLACEMENT_E_IO,      /* `error` at `path`. */
};

struct metadata_replacement {
    const struct node_options *options; /* Set by the caller. */
    struct disk_path previous;          /* The set-aside log; empty if the node had none. */
    struct disk_path path;              /* After an error. */
    int error;                          /* -errno. */
};

MUST_USE enum metadata_replacement_result metadata_replacement_set_aside(
    struct metadata_replacement *replacement);

/* `source` is the metadata log directory of another stopped node of the cluster, or a copy with its
 * meta.properties and __cluster_metadata-0. It is not changed. */
MUST_USE enum metadata_replacement_result metadata_replacement_copy(
    struct metadata_replacement *replacement,
    const char *source);

/* The offsets that the metadata log of a sole voter has lost at its end. */
struct metadata_lost_end {
    int64_t first, end;
    bool corrupt; /* Invalid bytes follow the last valid batch. */
};

/* False if nothing is lost, the log is unreadable, or the node is not the only voter. */
bool metadata_replacement_find_lost_end(const struct node_options *options,
                                        struct metadata_lost_end *out);

/* Lets the node start without those offsets. 0 or -errno. */
MUST_USE int metadata_replacement_accept_lost_end(const struct node_options *options);
