/* copies.h - checks that no node destroys the last copy of an acknowledged record.
 *
 * It follows each batch of a data topic that was acknowledged with acks=all, by its bytes alone: it
 * trusts nothing that a node holds in memory, and so also works after history has forked.
 *
 * | A batch is | If it is intact in                                                            |
 * | ---------- | ----------------------------------------------------------------------------- |
 * | served     | A segment of its partition's directory, a journal's entries, or the store     |
 * | kept       | One of those, or any other file of a log directory, such as a `-stray` one    |
 *
 * The first store that gets the marker or a finished copy becomes the cluster's own. So while the
 * real store has neither, a mount point that a broker uses in its place counts as the store.
 * A remote segment with a damaged object is not served.
 *
 * - After each unlink, truncation, overwrite, rename over a file and object deletion, every batch
 *   that the call has destroyed is still kept, unless somebody has asked to delete it or it has
 *   expired.
 * - At the end, every batch that nobody has deleted or given up is served. */
#pragma once

#include "sim/checkers/history.h"

#define COPIES_NODES_MAX 5U
#define COPIES_MOVED_DIR "/moved" /* Files that an operator has moved here are kept too. */

struct image;
struct replica_copy;
struct server;
struct world;

/* What must remain of a batch. It only ever rises. */
enum copies_duty {
    COPIES_SERVE,
    COPIES_KEEP,    /* An operator's change has left it only in files that are set aside. */
    COPIES_DELETED, /* An operator has asked for that. It may be removed, but not overwritten. */
    COPIES_LOST,    /* An operator has destroyed its last durable copy. */
};

struct copies_batch {
    uint32_t log;
    int64_t offset;
    uint32_t count;
    struct history_value first;
    struct uuid topic_id; /* Zero if no operator deletes topics. */
    int64_t sent_us;      /* When it was first sent, if an operator may have acted since; else 0. */
    int64_t timestamp_ms; /* No later record of its writer is older. */
    int64_t sent_bytes;   /* By its writer, up to its end. 0: it never expires. */

    /* Zero for copies_acknowledged(). */
    enum copies_duty duty;
    uint32_t next; /* One plus the index of the next batch in its bucket; 0: none. */
    /* An operator has taken it from its only in-sync replica, which cannot notice that. Another
     * replica may then truncate it, unless it knows it to be committed. */
    bool taken_unnoticed;
    bool was_held; /* By the node whose files an operator is changing. */
    bool wanted;   /* By the search that is under way. */
};

/* A log's retention has passed the batches that are below either of these. */
struct copies_expiry {
    int64_t timestamp_ms;
    int64_t sent_bytes;
};

struct copies {
    struct copies_expiry expiry[HISTORY_LOGS_MAX];
    struct copies_batch *batches;
    uint32_t count, capacity;
    uint32_t wanted_count;
    uint32_t buckets[1024]; /* By log and offset; as `next`. */
    /* By log, bit i: the metadata no longer assigns it to node i, or is removing that replica. */
    uint32_t unassigned[HISTORY_LOGS_MAX];
    /* By node id and log: the highest high watermark that the process has had; at least since an
     * operator last changed files. */
    int64_t watermarks[COPIES_NODES_MAX + 1][HISTORY_LOGS_MAX];
    int64_t changed_us; /* When an operator last changed files. */
    struct uuid deleted_topics[64];
    uint32_t deleted_count;
    uint8_t *payload; /* Room for the entries of a journal. */
};

/* Begin to watch the world's disks and its store. */
void copies_watch(struct world *world);
void copies_free(struct copies *copies);

/* The key of a record. It names the log, so that no two batches have the same bytes. */
static inline uint8_t copies_key(uint32_t log, uint32_t number)
{
    return (uint8_t)(log * 8 + number % 8);
}

void copies_acknowledged(struct world *world, const struct copies_batch *batch);

/* Require no more than `duty` of the batch. If more was required, that counts as the exception. */
void copies_relax(struct world *world,
                  struct copies_batch *batch,
                  enum copies_duty duty,
                  enum excuse name);

/* Check that every batch is served or kept, as its duty says. */
void copies_audit(struct world *world);

/* Audit, because an operator is about to change the node's files. */
void copies_before_change(struct world *world, const struct server *server);

/* Before copies_changed_by_hand(): the node is the log's only in-sync replica, and nothing on its
 * disk shows that it had the offsets from `known_end` on. Excuse it if it has lost only those. */
void copies_excuse_unnoticed(struct world *world,
                             const struct server *server,
                             uint32_t log,
                             int64_t known_end);

/* Before copies_changed_by_hand(): the node may lead without what the change has taken from it, so
 * the other replicas may set that aside. */
void copies_allow_aside_taken(struct world *world, const struct server *server);

/* The operator has changed them. Excuse what has no durable copy now,
 * apart from replicas and objects that are to be deleted. */
void copies_changed_by_hand(struct world *world);

/* Damage has hit the store. Excuse what has no durable copy now. */
void copies_excuse_destroyed(struct world *world);

/* An operator has given up the log's batches outside the offsets of `kept`, unless the store has
 * them. */
void copies_give_up(struct world *world, uint32_t log, const struct replica_copy *kept);

/* An operator has asked to delete the log's remote segments, and so all before their end. */
void copies_give_up_remote(struct world *world, uint32_t log);

/* An operator has asked to delete this topic, with all that it still acknowledges. */
void copies_delete_topic(struct world *world, struct uuid topic_id);

/* Delete an object for an operator's command, and check that as any other destructive call. */
void copies_delete_object(struct world *world, const char *key);

/* Because an operator has destroyed metadata, a replica that lacks batches counts as in sync. */
void copies_excuse_stale_replica(struct world *world, uint32_t log);

/* An operator has accepted that all batches so far may end up in files that are set aside. */
void copies_allow_aside(struct world *world);

/* The same, for those that are not served now. */
void copies_allow_unserved(struct world *world);

/* An operator has destroyed metadata. The topics that the quorum's image lacks need only be kept.
 */
void copies_follow_metadata(struct world *world, const struct image *image);

/* The byte position of a random sector with entries in a journal file. 0: it has none. */
uint32_t copies_journal_sector(struct world *world, struct view journal);
