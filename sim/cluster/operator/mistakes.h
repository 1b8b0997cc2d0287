/* mistakes.h - seeds in which an operator makes one or two mistakes, and then follows the manual.
 *
 * A mistake can fork history, which the other clients and checkers take for a violation. So these
 * seeds have their own clients (actor_writer.c), and are checked by copies.h. */
#pragma once

#include "log/format/disk.h"
#include "sim/cluster/copies.h"
#include "sim/cluster/operator/remote_risks.h"
#include "sim/harness/chance.h"

/* Their topics have one partition each. The second is created late. */
#define MISTAKES_TOPICS 2U

struct actor;
struct server;
struct world;

struct mistakes {
    struct chance chance;
    int16_t replication_factor;          /* Of those topics. */
    uint32_t topic_count;                /* The writers of so many topics are at work. */
    int64_t written_us[MISTAKES_TOPICS]; /* When the last acknowledged batch was sent. */
    int64_t sent_bytes[MISTAKES_TOPICS]; /* At most, in all batches so far. */
    struct remote_risks risks;
    uint32_t eligible[MISTAKES_TOPICS]; /* Bit i: node i was last seen in the ISR or the ELR. */
    int32_t partition_epochs[MISTAKES_TOPICS];
    uint32_t starts[COPIES_NODES_MAX]; /* Of each server, when it was last looked at. */
    struct actor *client;              /* The operator's. */
    struct mistakes_command {
        struct io *io; /* On a node that is down; NULL: no command is waiting for the network. */
        void (*turn)(void *context);
        void *context;
    } command;
    bool begun;                  /* From now on a node may exit with an error. */
    bool metadata_destroyed;     /* A controller has been restored or wiped. */
    bool voters_rewritten;       /* The quorum has become dynamic, with one voter. */
    bool quorum_recovered;       /* That voter was lost, and another has taken its place. */
    bool tiering_off;            /* The latest metadata says so. */
    bool forces_replay;          /* With a refused journal, --force is tried first. */
    bool prefers_older_metadata; /* If a node refuses the leader, the leader is right. */
    struct mistakes_move {
        struct server *server;
        struct disk_path from, to;
    } moves[1]; /* A partition's directory that is to be put back. */
    uint32_t moved_count;
};

/* Choose what these seeds need, before any other setting. */
void mistakes_configure(struct world *world);

/* Add the clients. */
void mistakes_add_clients(struct world *world);

/* The phases of the seed, up to its audit. */
void mistakes_run(struct world *world);

/* If lost metadata has switched a topic's tiering off, switch it on, as the leader's log advises.
 */
bool mistakes_restore_tiering(struct world *world);

/* Tell the checker what the metadata and the replicas show. Called after every tick. */
void mistakes_tick(struct world *world);

/* The number in the history of one of these topics, and of its log. */
static inline uint32_t mistakes_topic(uint32_t index)
{
    return index * 2;
}

static inline uint32_t mistakes_log(uint32_t index)
{
    return mistakes_topic(index) * HISTORY_PARTITIONS_MAX;
}
