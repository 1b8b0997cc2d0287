/* metadata_loss.c - see metadata_loss.h. */
#include "broker/raft/metadata_loss.h"

#include "broker/raft/acknowledged_file.h"
#include "broker/raft/metadata_log.h"
#include "log/format/names.h"

#define SYNCED_BYTES    16U
#define INCOMPLETE_FILE "dohle-incomplete"

int64_t metadata_loss_read_synced_end(struct io *io, const char *dir)
{
    struct disk_bytes bytes;
    struct mem *mem = io_mem(io);
    if (disk_read_whole(io, mem, disk_join(dir, METADATA_SYNCED_FILE).text, SYNCED_BYTES, &bytes) !=
        0)
        return 0;
    int64_t end = 0;
    if (bytes.size_bytes == SYNCED_BYTES) {
        uint64_t first = load_be64(bytes.data);
        uint64_t second = ~load_be64(bytes.data + 8);
        /* After one flipped bit, the lower copy is still at most the true offset. */
        if (__builtin_popcountll(first ^ second) <= 1) end = (int64_t)MIN(first, second);
    }
    disk_free(mem, &bytes);
    return end;
}

int metadata_loss_write_synced_end(struct io *io, const char *dir, int64_t end)
{
    uint8_t bytes[SYNCED_BYTES];
    struct io_file *file = NULL;
    store_be64(bytes, (uint64_t)end);
    store_be64(bytes + 8, ~(uint64_t)end);
    int64_t result = io_disk_open(io, disk_join(dir, METADATA_SYNCED_FILE).text,
                                  IO_OPEN_WRITE | IO_OPEN_CREATE, &file);
    if (result != 0) return (int)result;
    result = io_disk_write(io, file, bytes, sizeof(bytes), 0);
    io_disk_close(io, file);
    return (int)MIN(result, 0);
}

int metadata_loss_set_refused(struct io *io, const char *dir, bool refused)
{
    struct disk_path path = disk_join(dir, INCOMPLETE_FILE);
    int result =
        refused ? disk_write_synced(io, path.text, VIEW_EMPTY) : io_disk_unlink(io, path.text);
    return result == 0 ? io_disk_sync_dir(io, dir) : result;
}

bool metadata_loss_was_refused(struct io *io, const char *dir)
{
    struct io_stat stat;
    return io_disk_stat(io, disk_join(dir, INCOMPLETE_FILE).text, &stat) == 0;
}

int metadata_loss_forget(struct io *io, const char *dir)
{
    int result = disk_unlink_if_there(io, disk_join(dir, METADATA_SYNCED_FILE).text);
    if (result == 0) result = disk_unlink_if_there(io, disk_join(dir, ACKNOWLEDGED_FILE).text);
    return result != 0 ? result : disk_unlink_if_there(io, disk_join(dir, INCOMPLETE_FILE).text);
}

struct listing {
    struct metadata_loss_files files;
    int64_t last_index_base; /* -1: there is no index. */
    bool has_synced_file;
};

static bool note_file(void *context, const char *name)
{
    struct listing *listing = context;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    listing->files.has_quorum_state |= strcmp(name, "quorum-state") == 0;
    listing->has_synced_file |= strcmp(name, METADATA_SYNCED_FILE) == 0;
    if (suffix == NULL) return true;
    listing->files.has_segment |= strcmp(suffix, ".log") == 0;
    if (strcmp(suffix, ".index") == 0)
        listing->last_index_base = MAX(listing->last_index_base, base);
    return true;
}

struct metadata_loss_files metadata_loss_list_files(struct io *io, const char *dir)
{
    struct listing listing = {.last_index_base = -1};
    struct metadata_checkpoint oldest;
    struct metadata_checkpoint newest = {0};
    if (io_disk_list(io, dir, note_file, &listing) != 0) return (struct metadata_loss_files){0};
    if (listing.files.has_segment) return listing.files;
    listing.files.has_snapshot = metadata_checkpoint_range(io, dir, &oldest, &newest) == 0;
    /* A crash during a truncation can leave an index too, so it counts only without better
     * evidence, as in a directory of Apache Kafka. */
    listing.files.lacks_segments = listing.has_synced_file
                                       ? metadata_loss_read_synced_end(io, dir) > newest.end
                                       : listing.last_index_base >= newest.end;
    return listing.files;
}

int metadata_loss_set_aside(struct io *io, const char *log_dir, struct disk_path *stray)
{
    *stray = disk_join(log_dir,
                       names_with_suffix(VIEW(QUORUM_TOPIC), 0, io_random_uuid(io), "stray").text);
    int result = io_disk_rename(io, disk_join(log_dir, QUORUM_TOPIC "-0").text, stray->text);
    return result == 0 ? io_disk_sync_dir(io, log_dir) : result;
}
