/* directories.h - the node's data directories before anything is opened in them.
 *
 * A new one is formatted as node_options.quorum says, except that one of several voters needs
 * `dohle format` for its metadata log. A directory with other contents is refused. */
#pragma once

#include "base/base.h"

struct io;
struct node;
struct node_options;

#define DIRECTORIES_ZOOKEEPER                                                                      \
    "\"%s\" belongs to a ZooKeeper cluster; copy its data as docs/from-zookeeper.md describes, or migrate to KRaft with Kafka first. If that is done and this broker lost its metadata log, create an empty directory __cluster_metadata-0 in it"

#define DIRECTORIES_NO_IDENTITY                                                                    \
    "log directory \"%s\" contains data but no meta.properties; `dohle format --config FILE --cluster-id ID --ignore-formatted` restores the file and keeps the data (without a configuration file, give --data DIR instead). ID is cluster.id in any other meta.properties of the cluster. A single node without one can take a new id from `dohle format --random-uuid`. `dohle repair --node-config FILE` explains the steps"

/* Whether `metadata_dir` has a meta.properties of version 0 and no metadata log. The version alone
 * says nothing: Kafka keeps it after a migration to KRaft. False after a read error. Blocks. */
bool directories_use_zookeeper(struct io *io, const char *metadata_dir);

/* `dohle format`: format the directories that are new or have lost a metadata log that other
 * controllers have, and set `missing[i]` for those. Nothing is written unless all are valid.
 * Requires a cluster id. 0, or -errno after logging it. Blocks. */
MUST_USE int directories_format_all(const struct node_options *options,
                                    bool ignore_formatted,
                                    bool *missing);

/* Read whose directories they are, format what is new; node->process->cluster_id is known then. 0,
 * or -errno after saying what is wrong. Blocks. `*were_empty` gets a bit for each directory that
 * had no files. */
MUST_USE int directories_open(struct node *node, uint32_t *were_empty);

/* Empty those directories again, after the logs are closed, so that a broker that could not join
 * leaves no wrong cluster id or node id behind. Blocks. */
void directories_undo_format(struct node *node, uint32_t were_empty);

enum directories_metadata {
    DIRECTORIES_METADATA_PRESENT,
    DIRECTORIES_METADATA_ELSEWHERE, /* It is missing or was refused, and other voters have it. */
    DIRECTORIES_METADATA_LOST,      /* It is missing, and this is the only voter. */
};

/* Is this a controller whose empty metadata log would be filled by other controllers? */
bool directories_joins_quorum(const struct node_options *options);

/* For a stopped node whose metadata directory is formatted. Reads no record. Blocks. */
enum directories_metadata directories_examine_metadata(const struct node_options *options);

/* With DIRECTORIES_METADATA_LOST and no __cluster_metadata-0: write an empty metadata log, as a
 * format does. The directory keeps its ids. 0 or -errno. Blocks. */
MUST_USE int directories_begin_metadata_log(const struct node_options *options);
