/* directory_data.c - see directory_data.h. */
#include "broker/provision/directory_data.h"

#include <errno.h>

#include "broker/node/directories.h"
#include "core/raft/quorum.h"
#include "log/format/checkpoint.h"
#include "log/format/disk.h"
#include "log/format/meta_properties.h"

#define METADATA_LOG QUORUM_TOPIC "-0"

static bool note_metadata_file(void *context, const char *name)
{
    bool *found = context;
    *found = strcmp(name, "quorum-state") == 0 || strstr(name, ".log") != NULL;
    return !*found;
}

static bool note_partition(void *context, const char *name)
{
    bool *found = context;
    const char *dash = strrchr(name, '-');
    *found = dash != NULL && dash[1] != '\0' && dash[1 + strspn(dash + 1, "0123456789")] == '\0' &&
             name[0] != '.' && strcmp(name, METADATA_LOG) != 0;
    return !*found;
}

int directory_data_find(struct io *io, const char *path)
{
    if (strlen(path) + sizeof(METADATA_LOG) >= DISK_PATH_MAX) return -ENAMETOOLONG;
    bool found = false;
    int result = io_disk_list(io, path, note_partition, &found);
    if (result == 0 && !found)
        result = io_disk_list(io, disk_join(path, METADATA_LOG).text, note_metadata_file, &found);
    return result == 0 || result == -ENOENT ? found : result;
}

int directory_data_lacks_identity(struct io *io, const char *path)
{
    struct log_meta meta;
    struct io_stat stat;
    if (strlen(path) + sizeof(CHECKPOINT_RECOVERY) >= DISK_PATH_MAX) return -ENAMETOOLONG;
    int result = log_meta_read(io, path, &meta);
    if (result != LOG_META_MISSING) return MIN(result, 0);
    if (io_disk_stat(io, disk_join(path, CHECKPOINT_RECOVERY).text, &stat) == 0) return 1;
    return directory_data_find(io, path);
}

bool directory_data_check(const struct node_options *options)
{
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        const char *path = options->log_dirs[i];
        if (directory_data_lacks_identity(options->io, path) != 1) continue;
        say(options->say, SAY_ERROR, SAY_IN_NODE, DIRECTORIES_NO_IDENTITY, path);
        return false;
    }
    return true;
}
