/* trial_start.c - see trial_start.h. */
#include "broker/provision/trial_start.h"

#include "broker/node/listener_tls.h"
#include "broker/node/node.h"
#include "core/raft/quorum.h"
#include "io/sim/sim.h"
#include "log/format/disk.h"
#include "log/format/names.h"
#include "log/journal/journal_files.h"
#include "net/transport/transport.h"
#include "security/tls/tls.h"

#define CHUNK_BYTES      (1024U * 1024U)
#define COPIED_MAX_BYTES (UINT64_C(512) << 20) /* The trial needs twice as much memory. */
#define SMALL_FILE_BYTES (UINT64_C(64) << 20)  /* A checkpoint file of a million partitions. */

struct trial {
    struct io *real, *simulated;
    struct sim_node *machine;
    uint8_t *chunk;
    uint64_t copied_bytes;
};

struct folder {
    struct trial *trial;
    const char *path;
    bool is_metadata_log;
};

static void fail_likewise(struct trial *trial, const char *path, uint32_t calls, int64_t error)
{
    sim_node_fault(trial->machine, &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                                       .calls = calls,
                                                       .under = path,
                                                       .for_good = true,
                                                       .error = (int)error});
}

/* With the directories above it. */
static void make_directory(struct trial *trial, const char *path)
{
    struct disk_path above = disk_path_of(path);
    for (char *slash = above.text; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        (void)io_disk_mkdir(trial->simulated, above.text);
    }
    (void)io_disk_mkdir(trial->simulated, path);
}

static void copy_file(struct trial *trial, const char *path, const struct io_stat *stat)
{
    struct io_file *from = NULL, *to = NULL;
    trial->copied_bytes += stat->size_bytes;
    if (trial->copied_bytes > COPIED_MAX_BYTES ||
        io_disk_open(trial->simulated, path, IO_OPEN_WRITE | IO_OPEN_CREATE, &to) != 0)
        return;
    int64_t result = io_disk_open(trial->real, path, IO_OPEN_READ, &from);
    for (uint64_t at = 0; result >= 0 && at < stat->size_bytes; at += CHUNK_BYTES) {
        result = io_disk_read(trial->real, from, trial->chunk, CHUNK_BYTES, at);
        if (result > 0)
            result = io_disk_write(trial->simulated, to, trial->chunk, (size_t)result, at);
    }
    (void)io_disk_sync(trial->simulated, to);
    io_disk_set_modified(trial->simulated, to, stat->modified_wall_ms);
    io_disk_close(trial->simulated, to);
    io_disk_close(trial->real, from);
    if (result < 0) fail_likewise(trial, path, SIM_CALL_OPEN, result);
}

static void copy_folder(struct folder folder);

static bool copy_entry(void *context, const char *name)
{
    const struct folder *folder = context;
    struct trial *trial = folder->trial;
    struct journal_set journals = {0};
    struct io_stat stat;
    if (journal_set_add(&journals, name) ||
        strncmp(name, LOG_BALLAST_NAME, strlen(LOG_BALLAST_NAME)) == 0 ||
        strlen(folder->path) + strlen(name) + 2 > DISK_PATH_MAX)
        return true;
    struct disk_path path = disk_join(folder->path, name);
    int error = io_disk_stat(trial->real, path.text, &stat);
    if (error != 0 && error != -ENOENT) fail_likewise(trial, path.text, SIM_CALL_ANY, error);
    if (error != 0 || stat.is_special) return true;
    if (stat.is_directory) (void)io_disk_mkdir(trial->simulated, path.text);
    if (stat.is_directory && !folder->is_metadata_log && strcmp(name, QUORUM_TOPIC "-0") == 0)
        copy_folder((struct folder){trial, path.text, true});
    if (!folder->is_metadata_log && stat.size_bytes > SMALL_FILE_BYTES) stat.size_bytes = 0;
    if (!stat.is_directory) copy_file(trial, path.text, &stat);
    return true;
}

static void copy_folder(struct folder folder)
{
    int error = io_disk_list(folder.trial->real, folder.path, copy_entry, &folder);
    if (error < 0) fail_likewise(folder.trial, folder.path, SIM_CALL_ANY, error);
}

static void copy_directories(struct trial *trial, const struct node_options *options)
{
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        struct io_stat stat;
        if (io_disk_stat(trial->real, options->log_dirs[i], &stat) == -ENOENT) continue;
        make_directory(trial, options->log_dirs[i]);
        copy_folder((struct folder){trial, options->log_dirs[i], false});
    }
}

static bool key_stores_load(const struct node_options *options)
{
    for (uint32_t i = 0; i < options->listener_count; i++) {
        if (!listener_uses_tls(options->listeners[i].protocol)) continue;
        struct tls_context *context = listener_tls_static_context(options, &options->listeners[i]);
        if (context == NULL) return false;
        tls_context_release(context);
    }
    return true;
}

enum trial_start_result trial_start(const struct node_options *options)
{
    struct sim_world *world = sim_world_new(
        1, &(struct sim_options){.waits = true, .unhashed = true, .disk_bytes = UINT64_C(1) << 40});
    struct trial trial = {.real = options->io,
                          .machine = sim_node_new(world, "trial"),
                          .chunk = mem_take(io_mem(options->io), CHUNK_BYTES)};
    struct node_options copy = *options;
    copy.io = trial.simulated = sim_node_start(trial.machine);
    enum trial_start_result result = TRIAL_START_TOO_LARGE;
    if (trial.chunk != NULL) copy_directories(&trial, options);
    if (trial.chunk != NULL && trial.copied_bytes <= COPIED_MAX_BYTES)
        result = node_check_startup(&copy) == 0 && key_stores_load(options) ? TRIAL_START_PASSES
                                                                            : TRIAL_START_REFUSED;
    mem_put(io_mem(options->io), trial.chunk, CHUNK_BYTES);
    io_free(trial.simulated);
    sim_world_free(world);
    return result;
}
