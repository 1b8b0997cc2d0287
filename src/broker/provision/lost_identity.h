/* lost_identity.h - finds log directories that have lost meta.properties, and writes it again.
 *
 * The metadata assigns replicas and votes to a directory's id, so a new id would abandon them. The
 * former id is taken from the first of these that has it:
 *
 *   1. the header of a journal in the directory;
 *   2. the assignments of the partitions in the directory, in the node's copy of the metadata;
 *   3. dohle-acknowledged, and then the voter set, for the directory of the metadata log;
 *   4. the broker's registration, if one id of it and one directory are left.
 *
 * Otherwise the metadata does not refer to the directory, and it gets a new id. The cluster id is
 * in no other file of the directory. It comes from the node's other directories, or from the
 * caller.
 *
 * Of the options, only io, say, node_id, cluster_id and the directories are used. Calls block. */
#pragma once

#include "base/limits.h"
#include "broker/options.h"
#include "log/format/meta_properties.h"

enum lost_identity_result {
    LOST_IDENTITY_NONE,             /* Every directory with data has the file. */
    LOST_IDENTITY_RESTORABLE,       /* lost_identity_restore() may be called. */
    LOST_IDENTITY_NEEDS_CLUSTER_ID, /* It would be, with options.cluster_id. */
    LOST_IDENTITY_NO_METADATA,      /* There are partitions, but no readable metadata log. */
    LOST_IDENTITY_UNKNOWN_NODE,     /* There are partitions, but the metadata has no such broker. */
    LOST_IDENTITY_FOREIGN,          /* Another directory has another node id or cluster id. */
};

struct lost_identity {
    bool lost[LOG_DIRS_MAX]; /* By index of options.log_dirs. */
    uint32_t lost_count;
    /* With LOST_IDENTITY_RESTORABLE or LOST_IDENTITY_NEEDS_CLUSTER_ID: */
    struct uuid directory_ids[LOG_DIRS_MAX]; /* Zero: none is known. */
    char cluster_id[LOG_CLUSTER_ID_MAX];     /* Empty if it is needed. */
    bool single_node; /* The metadata names no other node, so a new cluster id would work too. */
};

/* Changes nothing. Returns an enum lost_identity_result or -errno, and always sets `lost`. */
MUST_USE int lost_identity_diagnose(const struct node_options *options, struct lost_identity *out);

/* For a result of lost_identity_diagnose(): why the file cannot be restored, and what to do. A
 * constant, in lower case and without a full stop. */
const char *lost_identity_text(int result);

/* Writes the missing files durably, after LOST_IDENTITY_RESTORABLE. 0 or -errno. After a failure or
 * a crash, diagnose again. */
MUST_USE int lost_identity_restore(const struct node_options *options,
                                   const struct lost_identity *found);
