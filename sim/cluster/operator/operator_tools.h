/* operator_tools.h - what an operator can see and do. Calls that take time run the world. */
#pragma once

#include "core/metadata/image.h"
#include "sim/cluster/world.h"

struct raft;
struct replica;

/* ---- looking. Results are valid until the world runs. ---------------------------------------- */

/* NULL: the node is not serving. */
const struct image *operator_image_of(const struct server *server);

/* NULL: the node is not running, or has not loaded its metadata log. */
const struct raft *operator_raft(const struct server *server);

/* Of the controller that leads the highest epoch, or NULL. */
const struct image *operator_image(const struct world *world);

/* The first partition of a topic, or NULL. `image` may be NULL. */
const struct image_partition *operator_partition(const struct image *image, const char *topic);

/* NULL: the node is not serving, or has no such replica. */
struct replica *operator_replica(const struct server *server, struct uuid topic_id, int32_t index);

/* ---- nodes ----------------------------------------------------------------------------------- */

enum operator_stop { OPERATOR_SHUTDOWN, OPERATOR_KILL, OPERATOR_POWER_CUT, OPERATOR_STOPS };

/* The node stays down until operator_start(). A shutdown that takes long ends with a kill. */
void operator_stop(struct world *world, struct server *server, enum operator_stop how);
void operator_start(struct world *world, struct server *server);

/* ---- files ----------------------------------------------------------------------------------- */

struct backup {
    struct backup_entry {
        char *path;
        uint8_t *bytes; /* NULL: a directory. */
        uint32_t size;
    } *entries;
    uint32_t count;
};

/* Add all that is below a directory, as a snapshot of the volume has it. */
void backup_add(struct backup *backup, const struct server *server, const char *directory);
void backup_add_log_dirs(struct backup *backup, const struct server *server);
void backup_free(struct backup *backup);

enum operator_files { OPERATOR_VISIBLE = 1, OPERATOR_HIDDEN = 2, OPERATOR_ALL = 3 };

/* Write these entries of the backup. Hidden ones begin with a dot in their log directory. */
void backup_restore(const struct backup *backup, struct server *server, enum operator_files which);

/* Remove these entries of the node's log directories. */
void operator_remove(struct server *server, enum operator_files which);

/* ---- commands -------------------------------------------------------------------------------- */

/* `dohle log replay` on all log directories of a node that is down. False: a journal is refused. */
bool operator_replay(struct world *world, struct server *server, bool force, bool accept_loss);

/* A random broker other than `except`, which may be NULL. */
const struct server *operator_any_broker(struct world *world, const struct server *except);

/* Send a request if the broker is serving, and wait for the response or a timeout. Its effect shows
 * in the metadata. */
void operator_request(struct world *world,
                      const struct server *server,
                      int16_t api,
                      int16_t version,
                      const void *request);

/* Ask once to delete the topic with this id. */
void operator_delete_topic(struct world *world, const struct image_topic *topic);

/* `dohle tier check --delete-orphans` (orphans.c). */
void operator_delete_orphans(struct world *world);
