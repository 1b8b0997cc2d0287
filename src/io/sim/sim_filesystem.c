/* sim_filesystem.c - the kind of file system, and syncs of files that were closed after a write. */
#include "io/sim/sim_inside.h"

#include <errno.h>

void sim_world_set_journaled(struct sim_world *world)
{
    world->filesystem = IO_FILESYSTEM_JOURNALED;
}

void sim_world_set_plain(struct sim_world *world)
{
    world->filesystem = IO_FILESYSTEM_PLAIN;
}

enum io_filesystem sim_filesystem(struct io *io, const char *path)
{
    (void)path;
    return sim_shard_of(io)->node->world->filesystem;
}

bool sim_watches(struct io *io, struct io_file *witness, const struct io_file *file)
{
    (void)file;
    return sim_filesystem(io, witness->path) != IO_FILESYSTEM_OTHER;
}

void sim_node_fail_writeback(struct sim_node *node, const char *path)
{
    struct sim_rng rng = {sim_draw(node, SIM_SITE_SYNC_FAILURE)};
    struct sim_inode *inode = sim_disk_file(node->disk, path);
    assert(inode != NULL);
    sim_inode_sync_failed(inode, &rng);
    node->writeback_failed = true;
}

/* Syncs only the files that are named, which is the least that the call promises. */
int sim_sync_closed(struct io *io, struct io_file *witness, const char *paths)
{
    struct sim_node *node = sim_shard_of(io)->node;
    assert(!witness->closing);
    int result = node->writeback_failed ? -EIO : 0;
    node->writeback_failed = false;
    for (const char *path = paths; *path != '\0' && result == 0; path += strlen(path) + 1) {
        struct io_file *file = NULL;
        result = sim_open(io, path, IO_OPEN_READ, &file);
        if (result == -ENOENT) result = 0;
        if (file == NULL) continue;
        result = sim_sync(io, file);
        if (io_is_shortage(result)) result = -EIO;
        sim_close(io, file);
    }
    return result;
}
