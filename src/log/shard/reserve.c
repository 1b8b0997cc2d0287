/* reserve.c - see reserve.h. The files hold no data, so a crash in any call loses nothing. */
#include "log/shard/reserve.h"

#include <stdio.h>
#include <string.h>

#include "io/inodes.h"
#include "log/format/disk.h"
#include "log/format/names.h"

#define FILES_MAX        64U
#define FILES_MIN        24U
#define START_FILES      8U
#define BLOCK_BYTES      UINT64_C(4096)
#define MIN_BYTES        (UINT64_C(32) << 10U)
#define TINY_DISK_BYTES  (UINT64_C(1) << 20U) /* A smaller one has no files for a start. */
#define START_ROOM_BYTES (UINT64_C(1) << 20U) /* A start writes files that cannot wait. */

/* ---- the files ------------------------------------------------------------------------------- */

struct file_name {
    char text[sizeof(LOG_START_RESERVE_NAME) + 12];
};

/* Earlier releases remove files of these names when they start. */
static struct file_name name_of(const struct reserve *reserve, uint32_t index)
{
    struct file_name name = {LOG_BALLAST_NAME};
    if (index < reserve->start_count)
        (void)snprintf(name.text, sizeof(name.text), LOG_START_RESERVE_NAME "-%u", index);
    else if (index > reserve->start_count)
        (void)snprintf(name.text, sizeof(name.text), LOG_BALLAST_NAME "-%u",
                       index - reserve->start_count);
    return name;
}

static struct disk_path path_of(const struct reserve *reserve, uint32_t index)
{
    return disk_join(reserve->directory, name_of(reserve, index).text);
}

/* Frees the blocks at once. XFS frees those of a removed file only later. */
static void empty_file(struct io *io, const char *path)
{
    struct io_file *file = NULL;
    if (io_disk_open(io, path, IO_OPEN_WRITE | IO_OPEN_TRUNCATE, &file) != 0) return;
    (void)io_disk_sync(io, file); /* On ext4, they are free only then. */
    io_disk_close(io, file);
}

/* A file system that cannot reserve blocks still reserves the inode. 0 or -errno. */
static int fill_file(struct reserve *reserve,
                     struct io *io,
                     uint32_t index,
                     uint64_t bytes,
                     int flags)
{
    struct io_file *file = NULL;
    int error = disk_create(io, path_of(reserve, index).text, flags, &file);
    if (error < 0) return error;
    reserve->existing_count = MAX(reserve->existing_count, index + 1);
    if (bytes > 0) { /* A reservation that fails can keep blocks too. */
        reserve->filled_count = MAX(reserve->filled_count, index + 1);
        error = io_disk_reserve(io, file, 0, bytes);
    }
    io_disk_close(io, file);
    return error == -EOPNOTSUPP || error == -ENOSYS || error == -EINVAL ? 0 : error;
}

uint64_t reserve_free_bytes(const struct reserve *reserve, struct io *io)
{
    struct io_space space;
    bool known = io_disk_space(io, reserve->directory, &space) == 0 && space.total_bytes > 0;
    return known ? space.free_bytes : UINT64_MAX;
}

uint64_t reserve_free_inodes(const struct reserve *reserve, struct io *io)
{
    return reserve->ignores_inodes ? UINT64_MAX : io_disk_inodes(io, reserve->directory).free_count;
}

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a - MIN(a, b);
}

/* `free_bytes`: what is known to be free. */
static void publish_room(struct reserve *reserve, uint64_t free_bytes)
{
    uint64_t held = minus(reserve->filled_count, reserve->start_count) * reserve->file_bytes;
    reserve->room_bytes = held + MIN(free_bytes, UINT64_MAX - held);
}

/* ---- releasing ------------------------------------------------------------------------------- */

/* Put less than a whole file's blocks into the first empty file. 0 or -errno. */
static int hold_remainder(struct reserve *reserve, struct io *io, uint64_t bytes)
{
    bytes = MIN(bytes, reserve->file_bytes) / BLOCK_BYTES * BLOCK_BYTES;
    if (bytes == 0 || reserve->filled_count >= reserve->existing_count) return 0;
    return fill_file(reserve, io, reserve->filled_count, bytes, 0);
}

/* Under a quota, or beside a busy writer, the free space says nothing about what was released. So
 * the number of files is bounded too. */
static bool release_bytes(struct reserve *reserve, struct io *io, uint64_t bytes, uint32_t kept)
{
    uint64_t before = reserve_free_bytes(reserve, io);
    uint64_t gained = 0;
    uint64_t allowed = bytes / reserve->file_bytes + 2;
    if (reserve->filled_count <= kept) return false;
    for (; gained < bytes && allowed > 0 && reserve->filled_count > kept; allowed--) {
        empty_file(io, path_of(reserve, --reserve->filled_count).text);
        gained = minus(reserve_free_bytes(reserve, io), before);
    }
    reserve->whole_count = MIN(reserve->whole_count, reserve->filled_count);
    (void)hold_remainder(reserve, io, minus(gained, bytes));
    return true;
}

static bool release_inodes(struct reserve *reserve, struct io *io, uint32_t kept)
{
    uint64_t missing = minus(RESERVE_SLACK_INODES, reserve_free_inodes(reserve, io));
    uint32_t before = reserve->existing_count;
    while (missing > 0 && reserve->existing_count > kept)
        missing -= io_disk_unlink(io, path_of(reserve, --reserve->existing_count).text) == 0;
    reserve->filled_count = MIN(reserve->filled_count, reserve->existing_count);
    reserve->whole_count = MIN(reserve->whole_count, reserve->existing_count);
    if (reserve->existing_count == before) return false;
    (void)io_disk_sync_dir(io, reserve->directory); /* They may be free only then. */
    return true;
}

bool reserve_release(struct reserve *reserve,
                     struct io *io,
                     uint64_t bytes,
                     enum reserve_level level)
{
    uint32_t kept = level == RESERVE_KEEP_START ? reserve->start_count : 0;
    (void)pthread_mutex_lock(&reserve->lock);
    /* Blocks go first, because XFS derives its free inodes from its free blocks. */
    bool lacks_only_inodes = reserve_free_inodes(reserve, io) < RESERVE_SLACK_INODES &&
                             reserve_free_bytes(reserve, io) >= bytes;
    bool has_blocks = lacks_only_inodes || release_bytes(reserve, io, bytes, kept);
    bool has_inodes = release_inodes(reserve, io, kept);
    /* A reserve of one file is empty after its first release, which has freed all of it. */
    bool trusts_free_bytes = has_blocks || reserve->file_count == 1;
    publish_room(reserve, trusts_free_bytes ? reserve_free_bytes(reserve, io) : 0);
    (void)pthread_mutex_unlock(&reserve->lock);
    return has_inodes || (has_blocks && !lacks_only_inodes);
}

static uint64_t start_room_bytes(const struct reserve *reserve)
{
    return MIN(START_ROOM_BYTES, MAX(reserve_size_bytes(reserve) / 16, MIN_BYTES / 2));
}

bool reserve_release_for_start(struct reserve *reserve, struct io *io)
{
    assert(reserve->phase == RESERVE_STARTING);
    return reserve_release(reserve, io, start_room_bytes(reserve), RESERVE_KEEP_NOTHING);
}

/* Release blocks until so many bytes are free. */
static void make_room(struct reserve *reserve, struct io *io, uint64_t bytes, uint32_t kept)
{
    for (uint32_t i = 0; i < reserve->file_count; i++) {
        uint64_t missing = minus(bytes, reserve_free_bytes(reserve, io));
        if (missing == 0 || !release_bytes(reserve, io, missing, kept)) return;
    }
}

/* ---- refilling ------------------------------------------------------------------------------- */

/* What stays free while the file `index` is refilled. Once the node has started, the files for the
 * next start come before everything else. */
static uint64_t slack_bytes(const struct reserve *reserve, uint32_t index)
{
    if (reserve->phase == RESERVE_STARTING) return start_room_bytes(reserve);
    if (reserve->phase == RESERVE_STOPPING || index < reserve->start_count) return 0;
    return RESERVE_SLACK_BYTES + reserve->claimed_bytes;
}

static uint64_t slack_inodes(const struct reserve *reserve, uint32_t index)
{
    if (reserve->phase == RESERVE_STARTING) return RESERVE_SLACK_INODES;
    if (reserve->phase == RESERVE_STOPPING || index < reserve->start_count) return 0;
    return RESERVE_SLACK_INODES / 2;
}

static bool has_inode_for(const struct reserve *reserve, struct io *io, uint32_t index)
{
    return index < reserve->existing_count ||
           reserve_free_inodes(reserve, io) > slack_inodes(reserve, index);
}

/* 0 or -errno. */
static int refill_inodes(struct reserve *reserve, struct io *io)
{
    int error = 0;
    while (error == 0 && reserve->existing_count < reserve->file_count &&
           has_inode_for(reserve, io, reserve->existing_count))
        error = fill_file(reserve, io, reserve->existing_count, 0, 0);
    return error;
}

/* 0 or -errno. A reservation that fails can keep every free block, so none is tried that cannot
 * fit. */
static int refill(struct reserve *reserve, struct io *io)
{
    uint64_t spare_bytes = 0;
    while (reserve->whole_count < reserve->file_count) {
        uint32_t index = reserve->whole_count;
        spare_bytes = minus(reserve_free_bytes(reserve, io), slack_bytes(reserve, index));
        if (spare_bytes < reserve->file_bytes || !has_inode_for(reserve, io, index)) break;
        /* The last run's file may be larger. It is cut only where that puts no space at risk. */
        int flags = spare_bytes / 2 >= reserve_size_bytes(reserve) ? IO_OPEN_TRUNCATE : 0;
        int error = fill_file(reserve, io, index, reserve->file_bytes, flags);
        if (error < 0) return error;
        reserve->whole_count++;
    }
    if (reserve->whole_count == reserve->file_count) return 0;
    int error = refill_inodes(reserve, io);
    spare_bytes =
        minus(reserve_free_bytes(reserve, io), slack_bytes(reserve, reserve->filled_count));
    return error < 0 ? error : hold_remainder(reserve, io, spare_bytes);
}

int reserve_refill(struct reserve *reserve, struct io *io, uint64_t wanted_bytes)
{
    (void)pthread_mutex_lock(&reserve->lock);
    int error = refill(reserve, io);
    uint64_t free_bytes = disk_is_full(error) ? 0 : reserve_free_bytes(reserve, io);
    bool has_space = reserve->whole_count == reserve->file_count && free_bytes >= wanted_bytes &&
                     reserve_free_inodes(reserve, io) >= RESERVE_SLACK_INODES;
    publish_room(reserve, has_space ? 0 : free_bytes);
    (void)pthread_mutex_unlock(&reserve->lock);
    return error < 0 && !disk_is_full(error) ? error : has_space;
}

/* ---- starting and stopping ------------------------------------------------------------------- */

struct listing {
    struct reserve *reserve;
    struct io *io;
};

/* Other files with this prefix are those of an earlier release, or probes that a crash has left. */
static bool adopt_file(void *context, const char *name)
{
    const struct listing *listing = context;
    struct reserve *reserve = listing->reserve;
    if (strncmp(name, LOG_BALLAST_NAME, strlen(LOG_BALLAST_NAME)) != 0) return true;
    for (uint32_t i = 0; i < reserve->file_count; i++) {
        if (strcmp(name, name_of(reserve, i).text) != 0) continue;
        reserve->existing_count = MAX(reserve->existing_count, i + 1);
        return true;
    }
    struct disk_path path = disk_join(reserve->directory, name);
    struct io_stat stat;
    if (name[strlen(LOG_BALLAST_NAME)] != '-' || io_disk_stat(listing->io, path.text, &stat) != 0 ||
        stat.is_directory)
        return true;
    empty_file(listing->io, path.text);
    (void)io_disk_unlink(listing->io, path.text);
    return true;
}

/* Some FUSE file systems never report a free inode. */
static bool misreports_inodes(const struct reserve *reserve, struct io *io)
{
    struct disk_path probe = disk_join(reserve->directory, LOG_BALLAST_NAME "-probe");
    struct io_file *file = NULL;
    if (reserve_free_inodes(reserve, io) > 0 || disk_create(io, probe.text, 0, &file) != 0)
        return false;
    io_disk_close(io, file);
    (void)io_disk_unlink(io, probe.text);
    return reserve_free_inodes(reserve, io) == 0;
}

/* The size depends on the file system's size, and never on how much of it is free. */
void reserve_open(struct reserve *reserve, struct io *io, const struct reserve_options *options)
{
    reserve->directory = options->directory;
    struct io_space space;
    if (io_disk_space(io, reserve->directory, &space) != 0 || space.total_bytes == 0)
        space.total_bytes = UINT64_MAX;
    uint64_t share_bytes = space.total_bytes / options->directory_count;
    bool for_start = options->for_start && share_bytes >= TINY_DISK_BYTES;
    reserve->start_count = for_start ? START_FILES : 0;
    reserve->file_count = for_start ? FILES_MAX : 1;
    struct listing listing = {reserve, io};
    /* The startup lists the directory again, and reports an error. */
    (void)io_disk_list(io, reserve->directory, adopt_file, &listing);
    reserve->filled_count = reserve->existing_count;
    while (reserve->filled_count > 0 &&
           io_disk_lacks_blocks(io, path_of(reserve, reserve->filled_count - 1).text))
        reserve->filled_count--;
    reserve->ignores_inodes = misreports_inodes(reserve, io);

    uint64_t inodes =
        io_disk_inodes(io, reserve->directory).total_count / 4 / options->directory_count;
    reserve->file_count =
        (uint32_t)MIN((uint64_t)reserve->file_count,
                      MAX(inodes, (uint64_t)MAX(reserve->existing_count, FILES_MIN)));
    uint64_t bytes = MIN(options->max_bytes, MAX(share_bytes / 2, MIN_BYTES));
    reserve->file_bytes = MAX(bytes / reserve->file_count / BLOCK_BYTES, UINT64_C(1)) * BLOCK_BYTES;

    make_room(reserve, io, start_room_bytes(reserve), 0);
    (void)release_inodes(reserve, io, 0);
}

void reserve_prepare_shutdown(struct reserve *reserve, struct io *io)
{
    (void)pthread_mutex_lock(&reserve->lock);
    reserve->phase = RESERVE_STOPPING;
    if (reserve->start_count > 0) {
        (void)refill_inodes(reserve, io);
        make_room(reserve, io, reserve_size_bytes(reserve) / 2, reserve->start_count);
    } else if (reserve->existing_count > 0) {
        (void)io_disk_unlink(io, path_of(reserve, 0).text);
        reserve->whole_count = reserve->filled_count = reserve->existing_count = 0;
    }
    (void)pthread_mutex_unlock(&reserve->lock);
}

void reserve_close(struct reserve *reserve, struct io *io)
{
    reserve->phase = RESERVE_STOPPING;
    if (reserve->start_count > 0) (void)reserve_refill(reserve, io, 0);
}
