/* journal_ring.c - see journal_ring.h. */
#include "log/journal/journal_ring.h"

#include "log/journal/journal_files.h"

#define RETRY_MS          20
#define GUARD_INTERVAL_MS 100
#define LEAD_SECTORS_MAX  (UINT64_C(2) * 1024 * 1024 / JOURNAL_SECTOR_BYTES)

/* A checkpoint costs a commit, and an operation for each segment. A ring of this size keeps both
 * small beside the bytes that it writes. */
#define TARGET_SECTORS_MIN (UINT64_C(16) * 1024 * 1024 / JOURNAL_SECTOR_BYTES)
#define SEGMENT_SECTORS    (UINT64_C(512) * 1024 / JOURNAL_SECTOR_BYTES)

/* The checksums of a larger commit would delay the event loop, and a job adds little to its cost.
 */
#define SUBMITTED_BYTES_MAX (512U * 1024U)

/* A commit erases so much, because acknowledgements wait for it. If slow syncs make that last too
 * long, it erases a part of the ring instead. */
#define ERASE_SECTORS        (UINT64_C(256) * 1024 / JOURNAL_SECTOR_BYTES)
#define ERASE_HURRY_AFTER_MS 5000
#define ERASE_HURRIED_PARTS  16U

#define FIRST_SHARD ((journal_shards)1)

/* ---- the lock -------------------------------------------------------------------------------- */

static struct journal_progress *lock(struct journal_ring *ring)
{
    pthread_mutex_lock(&ring->lock);
    return &ring->progress;
}

static void unlock(struct journal_member *member)
{
    member->progress = member->ring->progress;
    pthread_mutex_unlock(&member->ring->lock);
}

static void publish(struct journal_ring *ring)
{
    const struct journal_progress *progress = &ring->progress;
    assert(MAX(progress->erased, progress->erase_end) <= progress->header.start);
    assert(progress->header.start <= progress->flushed);
    assert(progress->flushed <= progress->checkpoint_end);
    assert(progress->checkpoint_end <= progress->head);
    assert(progress->durable <= progress->head);
    assert((progress->unflushed & ~ring->users) == 0);
    ring->version = ++ring->progress.version;
}

/* After the unlock, or a shard would wake only to block. */
static void wake(const struct journal_ring *ring, journal_shards shards)
{
    for (; shards != 0; shards &= shards - 1)
        io_wake(ring->shard_io[__builtin_ctzll(shards)]);
}

static void unlock_changed(struct journal_member *member, journal_shards concerned)
{
    publish(member->ring);
    unlock(member);
    wake(member->ring, concerned & ~journal_member_bit(member));
}

void journal_ring_read(struct journal_member *member)
{
    (void)lock(member->ring);
    unlock(member);
}

/* ---- opening and closing --------------------------------------------------------------------- */

void journal_ring_init(struct journal_ring *ring, const char *directory)
{
    ring->directory = directory;
    ring->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

void journal_ring_join(struct journal_member *member,
                       struct journal_ring *ring,
                       uint32_t shard,
                       struct io *io)
{
    assert(shard < NET_SHARDS_MAX);
    *member = (struct journal_member){.ring = ring, .shard = shard};
    (void)lock(ring);
    ring->shard_io[shard] = io;
    unlock(member);
}

void journal_ring_set_state(struct journal_member *member, enum journal_ring_state state)
{
    struct journal_ring *ring = member->ring;
    assert(member->shard == 0 && state < JOURNAL_RING_OPEN);
    lock(ring)->state = state;
    assert(ring->attached == 0);
    ring->window_started_ms = io_now_ms(ring->shard_io[0]);
    ring->window_syncs = 0;
    unlock_changed(member, 0);
}

void journal_ring_count_syncs(struct journal_member *member,
                              uint64_t syncs,
                              uint64_t limit,
                              int64_t window_ms)
{
    struct journal_ring *ring = member->ring;
    struct journal_progress *progress = lock(ring);
    int64_t now_ms = io_now_ms(ring->shard_io[member->shard]);
    if (now_ms - ring->window_started_ms >= window_ms) {
        ring->window_started_ms = now_ms;
        ring->window_syncs = 0;
    }
    ring->window_syncs += syncs;
    if (progress->state != JOURNAL_RING_WATCHING || ring->window_syncs < limit) {
        unlock(member);
        return;
    }
    progress->state = JOURNAL_RING_WANTED;
    unlock_changed(member, FIRST_SHARD);
}

bool journal_ring_allocate(struct journal_ring *ring, struct mem *mem, uint32_t sectors)
{
    return journal_buffer_init(&ring->filling, mem, sectors) &&
           journal_buffer_init(&ring->commit.buffer, mem, sectors);
}

void journal_ring_free(struct journal_ring *ring, struct io *io)
{
    journal_buffer_free(&ring->filling, io_mem(io));
    journal_buffer_free(&ring->commit.buffer, io_mem(io));
    io_disk_close(io, ring->file);
    ring->file = NULL;
}

static uint32_t sectors_allowed(const struct journal_ring *ring,
                                const struct journal_header *header)
{
    return MIN(ring->filling.sectors_max, journal_sectors_max(header));
}

/* The smallest target with at least so many sectors. Each target divides the larger ones. */
static uint64_t target_for(uint64_t full_sectors, uint64_t sectors)
{
    uint64_t target = full_sectors;
    while (target / 2 >= MAX(sectors, TARGET_SECTORS_MIN) &&
           target % (UINT64_C(2) * JOURNAL_PAGE_SECTORS) == 0)
        target /= 2;
    return target;
}

void journal_ring_open(struct journal_member *member,
                       const struct journal_header *header,
                       uint64_t full_sectors)
{
    struct journal_ring *ring = member->ring;
    struct journal_progress *progress = lock(ring);
    assert(member->shard == 0 && progress->state < JOURNAL_RING_OPEN);
    assert(ring->attached == 0 && ring->users == 0);
    *progress = (struct journal_progress){
        .version = progress->version,
        .state = JOURNAL_RING_OPEN,
        .header = *header,
        .full_sectors = full_sectors,
        .target_sectors = target_for(full_sectors, header->ring_sectors),
        .commit_sectors_max = sectors_allowed(ring, header),
        .head = header->start,
        .durable = header->start,
        .checkpoint_end = header->start,
        .flushed = header->start,
        .erased = header->start,
    };
    ring->file_sectors = header->ring_sectors;
    ring->large_end = 0;
    unlock_changed(member, 0);
}

uint64_t journal_ring_lead_sectors(uint64_t full_sectors)
{
    return MIN(full_sectors / 2 / JOURNAL_PAGE_SECTORS * JOURNAL_PAGE_SECTORS, LEAD_SECTORS_MAX);
}

bool journal_ring_attach(struct journal_member *member)
{
    bool open = lock(member->ring)->state == JOURNAL_RING_OPEN;
    if (open) member->ring->attached |= journal_member_bit(member);
    unlock(member);
    return open;
}

void journal_ring_detach(struct journal_member *member)
{
    (void)lock(member->ring);
    member->ring->attached &= ~journal_member_bit(member);
    unlock_changed(member, FIRST_SHARD);
}

bool journal_ring_is_unused(struct journal_member *member)
{
    const struct journal_ring *ring = member->ring;
    const struct journal_progress *progress = lock(member->ring);
    bool unused = progress->state != JOURNAL_RING_FAILED && ring->users == 0 &&
                  (ring->attached & ~journal_member_bit(member)) == 0 &&
                  progress->commit != JOURNAL_COMMIT_RUNNING;
    assert(!unused || (progress->header.start == progress->head && progress->filling_bytes == 0));
    unlock(member);
    return unused;
}

static void enter_failed(struct journal_progress *progress, int error, const char *action)
{
    assert(error < 0);
    if (progress->state == JOURNAL_RING_FAILED) return;
    progress->state = JOURNAL_RING_FAILED;
    progress->error = error;
    progress->failed_action = action;
}

void journal_ring_fail(struct journal_member *member, int error)
{
    enter_failed(lock(member->ring), error, NULL);
    unlock_changed(member, member->ring->attached);
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Begin the requested checkpoint, if it can begin. Returns the shards that must flush. */
static journal_shards begin_checkpoint(struct journal_ring *ring)
{
    struct journal_progress *progress = &ring->progress;
    enum journal_urgency urgency = progress->next_checkpoint;
    if (urgency == JOURNAL_NO_CHECKPOINT || progress->checkpoint != JOURNAL_NO_CHECKPOINT ||
        progress->filling_bytes > 0)
        return 0;
    progress->next_checkpoint = JOURNAL_NO_CHECKPOINT;
    if (progress->head == progress->header.start) return 0;
    assert(ring->users != 0);
    progress->checkpoint = urgency;
    progress->checkpoint_end = progress->head;
    progress->unflushed = ring->users;
    return ring->users;
}

void journal_ring_request_checkpoint(struct journal_member *member, enum journal_urgency urgency)
{
    struct journal_progress *progress = lock(member->ring);
    progress->next_checkpoint = MAX(progress->next_checkpoint, urgency);
    bool hurries = urgency == JOURNAL_HURRIED && progress->checkpoint == JOURNAL_PACED;
    if (hurries) progress->checkpoint = JOURNAL_HURRIED;
    unlock_changed(member, hurries ? progress->unflushed : begin_checkpoint(member->ring));
}

void journal_ring_suit(struct journal_member *member, uint64_t segments)
{
    uint64_t target = target_for(member->progress.full_sectors, segments * SEGMENT_SECTORS);
    if (target <= member->progress.target_sectors) return;
    struct journal_progress *progress = lock(member->ring);
    progress->target_sectors = MAX(progress->target_sectors, target);
    unlock_changed(member, 0);
}

void journal_ring_hurry(struct journal_member *member)
{
    struct journal_progress *progress = lock(member->ring);
    if (progress->checkpoint == JOURNAL_PACED) progress->checkpoint = JOURNAL_HURRIED;
    unlock_changed(member, progress->unflushed);
}

static void count_flushed(struct journal_progress *progress, journal_shards shard)
{
    progress->unflushed &= ~shard;
    if (progress->unflushed == 0) progress->flushed = progress->checkpoint_end;
}

void journal_ring_flushed(struct journal_member *member)
{
    count_flushed(lock(member->ring), journal_member_bit(member));
    unlock_changed(member, 0);
}

void journal_ring_leave(struct journal_member *member)
{
    count_flushed(lock(member->ring), journal_member_bit(member));
    member->ring->users &= ~journal_member_bit(member);
    unlock_changed(member, 0);
}

/* ---- erasing --------------------------------------------------------------------------------- */

static bool is_erasing(const struct journal_progress *progress)
{
    return progress->erased < progress->erase_end;
}

static void erase_below(struct journal_ring *ring, uint64_t end, int64_t now_ms)
{
    if (!is_erasing(&ring->progress)) ring->erasing_since_ms = now_ms;
    ring->progress.erase_end = MAX(ring->progress.erase_end, end);
}

void journal_ring_request_erasure(struct journal_member *member, uint64_t end)
{
    (void)lock(member->ring);
    erase_below(member->ring, end, io_now_ms(member->ring->shard_io[member->shard]));
    unlock_changed(member, 0);
}

/* Choose the slice of the commit that starts now, once it has its entries. */
static void take_erasure(struct journal_ring *ring, enum journal_upkeep upkeep, int64_t now_ms)
{
    const struct journal_progress *progress = &ring->progress;
    struct journal_commit *commit = &ring->commit;
    uint64_t size = progress->header.ring_sectors;
    uint64_t overwritten = MAX(progress->head, size) - size; /* By this commit or earlier ones. */
    uint64_t from = commit->erase_from = commit->erase_until = MAX(progress->erased, overwritten);
    /* A full copy-on-write file system can refuse the slice, which must not keep back the rest. */
    if (upkeep < JOURNAL_MAY_ERASE || progress->commit == JOURNAL_COMMIT_POSTPONED ||
        from >= progress->erase_end)
        return;
    uint64_t sectors = ERASE_SECTORS;
    if (now_ms - ring->erasing_since_ms >= ERASE_HURRY_AFTER_MS)
        sectors = MAX(sectors, size / ERASE_HURRIED_PARTS / ERASE_SECTORS * ERASE_SECTORS);
    commit->erase_until = MIN(from + MIN(sectors, size - from % size), progress->erase_end);
}

static int write_erasure(const struct journal_ring *ring, struct io *io)
{
    const struct journal_commit *commit = &ring->commit;
    uint64_t at = commit->erase_from % ring->progress.header.ring_sectors;
    return journal_write_empty(io, ring->file, at, at + commit->erase_until - commit->erase_from);
}

/* ---- starting a commit ----------------------------------------------------------------------- */

static uint64_t free_sectors(const struct journal_progress *progress)
{
    const struct journal_header *header = &progress->header;
    uint64_t used = progress->head - (journal_is_growing(progress) ? 0 : header->start);
    assert(used <= header->ring_sectors);
    return header->ring_sectors - used;
}

/* Otherwise the shard that starts the commits would fill each one before the others wake. */
static bool has_used_share(const struct journal_member *member)
{
    const struct journal_ring *ring = member->ring;
    journal_shards others = ring->contending & ~journal_member_bit(member);
    return others != 0 && member->filling_bytes * (uint32_t)(__builtin_popcountll(others) + 1) >=
                              ring->progress.commit_sectors_max * JOURNAL_SECTOR_BYTES;
}

static enum journal_add_result add_entry(struct journal_member *member,
                                         const struct journal_entry *entry,
                                         const struct iovec *pieces)
{
    struct journal_ring *ring = member->ring;
    struct journal_buffer *filling = &ring->filling;
    uint32_t bytes = journal_entry_bytes(entry);
    if (ring->progress.state != JOURNAL_RING_OPEN) return JOURNAL_REFUSED;
    if ((ring->filling_shards & journal_member_bit(member)) == 0) member->filling_bytes = 0;
    if (has_used_share(member)) return JOURNAL_COMMIT_FULL;
    uint32_t sectors = journal_commit_sectors(filling->payload_bytes + bytes);
    uint64_t room = MIN(free_sectors(&ring->progress), (uint64_t)ring->progress.commit_sectors_max);
    if (journal_buffer_add(filling, entry, pieces, room)) {
        member->filling_bytes += bytes;
        return JOURNAL_ADDED;
    }
    if (journal_commit_sectors(bytes) > filling->sectors_max) return JOURNAL_REFUSED;
    return sectors > MIN(filling->sectors_max, JOURNAL_COMMIT_SECTORS_MAX) ? JOURNAL_COMMIT_FULL
                                                                           : JOURNAL_RING_FULL;
}

static bool needs_large_commit(const struct journal_ring *ring, enum journal_add_result result)
{
    const struct journal_buffer *filling = &ring->filling;
    return filling->sectors_max > JOURNAL_COMMIT_SECTORS_MAX &&
           (result == JOURNAL_COMMIT_FULL ||
            journal_commit_sectors(filling->payload_bytes) > JOURNAL_COMMIT_SECTORS_MAX);
}

enum journal_add_result journal_ring_add(struct journal_member *member,
                                         const struct journal_entry *entry,
                                         const struct iovec *pieces)
{
    struct journal_ring *ring = member->ring;
    struct journal_progress *progress = lock(ring);
    assert(ring->attached & journal_member_bit(member));
    enum journal_add_result result = add_entry(member, entry, pieces);
    if (result == JOURNAL_ADDED) {
        progress->filling_bytes = ring->filling.payload_bytes;
        ring->filling_shards |= journal_member_bit(member);
        ring->users |= journal_member_bit(member);
    } else if (result != JOURNAL_REFUSED) {
        ring->refused |= journal_member_bit(member);
    }
    if (needs_large_commit(ring, result)) ring->large_end = progress->head + 1;
    unlock(member);
    return result;
}

static bool can_grow(const struct journal_progress *progress, enum journal_upkeep upkeep)
{
    return upkeep >= JOURNAL_MAY_GROW && progress->state == JOURNAL_RING_OPEN;
}

bool journal_commit_is_needed(const struct journal_progress *progress, enum journal_upkeep upkeep)
{
    return progress->filling_bytes > 0 || progress->commit == JOURNAL_COMMIT_POSTPONED ||
           progress->flushed > progress->header.start ||
           (upkeep >= JOURNAL_MAY_ERASE && is_erasing(progress)) ||
           (can_grow(progress, upkeep) && journal_is_growing(progress) &&
            progress->header.ring_sectors <
                progress->head + MIN(progress->commit_sectors_max, JOURNAL_COMMIT_SECTORS_MAX));
}

/* To what size the commit that starts now extends the ring. */
static uint64_t growth_target(const struct journal_ring *ring, enum journal_upkeep upkeep)
{
    const struct journal_progress *progress = &ring->progress;
    uint64_t lead = journal_ring_lead_sectors(progress->full_sectors);
    uint64_t sectors = journal_commit_sectors(ring->commit.buffer.payload_bytes);
    /* New sectors are usable only two commits later, so large commits need more of them ahead. */
    uint64_t ahead = progress->header.large_commits ? MAX(lead, 4 * sectors) : lead;
    if (!can_grow(progress, upkeep) || ring->file_sectors >= progress->head + ahead)
        return ring->file_sectors;
    uint64_t step = MAX(lead / 8, 2 * sectors);
    step = (step + JOURNAL_PAGE_SECTORS - 1) / JOURNAL_PAGE_SECTORS * JOURNAL_PAGE_SECTORS;
    return MIN(ring->file_sectors + step, progress->target_sectors);
}

/* The size for the header of the commit that starts now, once it has its entries. They and the
 * earlier ones from `start` on must keep their places, because the disk may get either header. */
static uint64_t next_ring_sectors(const struct journal_ring *ring, uint64_t start)
{
    const struct journal_progress *progress = &ring->progress;
    uint64_t size = progress->header.ring_sectors, larger = ring->file_sectors;
    if (progress->head <= size) return larger;
    bool keeps_places = larger % size == 0 && start % larger + (progress->head - start) <= size;
    return keeps_places && larger == progress->target_sectors ? larger : size;
}

static void take_entries(struct journal_ring *ring)
{
    struct journal_commit *commit = &ring->commit;
    struct journal_buffer empty = commit->buffer;
    commit->buffer = ring->filling;
    commit->shards = ring->filling_shards;
    commit->position = ring->progress.head;
    ring->filling = empty;
    ring->contending = ring->refused & ring->attached;
    ring->filling_shards = ring->refused = 0;
    ring->progress.filling_bytes = 0;
    ring->progress.head += journal_commit_sectors(commit->buffer.payload_bytes);
}

bool journal_ring_start_commit(struct journal_member *member,
                               enum journal_upkeep upkeep,
                               int64_t await_until_ms)
{
    struct journal_ring *ring = member->ring;
    struct journal_commit *commit = &ring->commit;
    struct journal_progress *progress = lock(ring);
    struct io *io = ring->shard_io[member->shard];
    int64_t now_ms = io_now_ms(io);
    progress->awaited &= now_ms < await_until_ms ? ~journal_member_bit(member) : 0;
    if (progress->state == JOURNAL_RING_FAILED || progress->commit == JOURNAL_COMMIT_RUNNING ||
        progress->awaited != 0 || now_ms < progress->retry_ms ||
        !journal_commit_is_needed(progress, upkeep)) {
        unlock(member);
        return false;
    }
    if (commit->buffer.payload_bytes == 0) take_entries(ring);
    commit->header = progress->header;
    commit->header.start = progress->flushed;
    commit->header.ring_sectors = next_ring_sectors(ring, commit->header.start);
    commit->header.large_commits = ring->large_end > commit->header.start;
    /* Until this commit is synced, the disk may have either header. */
    progress->commit_sectors_max =
        MIN(progress->commit_sectors_max, sectors_allowed(ring, &commit->header));
    commit->file_sectors = growth_target(ring, upkeep);
    take_erasure(ring, upkeep, now_ms);
    commit->users = ring->users;
    commit->starter = member->shard;
    commit->checks_guard = now_ms - ring->guard_checked_ms >= GUARD_INTERVAL_MS;
    if (commit->checks_guard) ring->guard_checked_ms = now_ms;
    progress->commit = JOURNAL_COMMIT_RUNNING;
    progress->started_us = io_now_us(io);
    unlock_changed(member, begin_checkpoint(ring) | ring->contending);
    return true;
}

/* ---- running a commit ------------------------------------------------------------------------ */

/* Only the end of a commit changes the header and `file_sectors`, so they are read without the
 * lock. */
static bool changes_header(const struct journal_ring *ring)
{
    const struct journal_header *next = &ring->commit.header, *on_disk = &ring->progress.header;
    return next->start != on_disk->start || next->ring_sectors != on_disk->ring_sectors ||
           next->large_commits != on_disk->large_commits;
}

static int write_commit(struct journal_ring *ring, struct io *io)
{
    struct journal_commit *commit = &ring->commit;
    const struct journal_header *on_disk = &ring->progress.header;
    int error = 0;
    if (commit->buffer.payload_bytes > 0)
        error = journal_write_commit(io, ring->file, on_disk, commit->position, &commit->buffer);
    if (error == 0)
        error = journal_write_empty(io, ring->file, ring->file_sectors, commit->file_sectors);
    if (error == 0) error = write_erasure(ring, io);
    /* Last, because a postponed commit may choose another header, or none. */
    if (error == 0 && changes_header(ring))
        error = journal_write_header(io, ring->file, &commit->header);
    return error;
}

/* An error proves nothing, and the next check follows soon. */
static bool is_displaced(const struct journal_ring *ring, struct io *io)
{
    struct disk_path path = journal_path(ring->directory, JOURNAL_RING_INDEX);
    if (io_disk_has_name(io, ring->file, path.text) == 0) return true;
    return ring->commit.checks_guard &&
           journal_guard_check(io, ring->directory, JOURNAL_RING_INDEX) > JOURNAL_GUARD_INTACT;
}

/* Returns the shards that have something to do. */
static journal_shards end_synced(struct journal_ring *ring)
{
    struct journal_progress *progress = &ring->progress;
    struct journal_commit *commit = &ring->commit;
    journal_shards concerned = commit->shards | (ring->refused & ring->attached);
    if (progress->state == JOURNAL_RING_OPEN) progress->durable = progress->head;
    if (commit->header.start > progress->header.start) {
        assert(commit->header.start == progress->checkpoint_end);
        progress->checkpoint = JOURNAL_NO_CHECKPOINT;
        concerned |= ring->users;
    }
    progress->erased = commit->erase_until;
    if (commit->header.ring_sectors > progress->header.ring_sectors &&
        progress->head > progress->header.ring_sectors) {
        /* The spent entries of the previous lap now count as earlier positions. */
        if (!is_erasing(progress)) progress->erase_end = 0;
        progress->erased = 0;
    }
    progress->header = commit->header;
    progress->commit_sectors_max = sectors_allowed(ring, &progress->header);
    progress->awaited = progress->released = commit->shards;
    ring->file_sectors = commit->file_sectors;
    commit->buffer.payload_bytes = 0;
    return concerned | begin_checkpoint(ring);
}

enum commit_step { STEP_WRITE, STEP_SYNC };

/* `result` is that of `step`, the last one that was tried. */
static int end_commit(struct journal_ring *ring, struct io *io, enum commit_step step, int result)
{
    bool displaced = result == 0 && is_displaced(ring, io);
    int64_t now_us = io_now_us(io);

    struct journal_progress *progress = lock(ring);
    assert(progress->commit == JOURNAL_COMMIT_RUNNING);
    enum journal_ring_state before = progress->state;
    journal_shards concerned = 0;
    progress->commit = JOURNAL_COMMIT_IDLE;
    progress->commits_ended++;
    progress->last_started_us = progress->started_us;
    progress->last_ended_us = now_us;
    if (result == 0) {
        if (displaced && before == JOURNAL_RING_OPEN)
            result = (int)(progress->state = JOURNAL_RING_DISPLACED);
        concerned = end_synced(ring);
        /* The file is kept as a stray, and no later request would reach it. */
        if (progress->state == JOURNAL_RING_DISPLACED)
            erase_below(ring, progress->header.start, now_us / 1000);
    } else if (step == STEP_WRITE && (disk_is_full(result) || io_is_shortage(result))) {
        progress->commit = JOURNAL_COMMIT_POSTPONED;
        progress->retry_ms = now_us / 1000 + RETRY_MS;
        concerned = ring->commit.shards;
    } else {
        enter_failed(progress, result, step == STEP_SYNC ? "sync" : "write");
    }
    /* The shards leave a displaced journal after its last commit. */
    if (progress->state != before || progress->state == JOURNAL_RING_DISPLACED)
        concerned = ring->attached;
    concerned &= ~(UINT64_C(1) << ring->commit.starter); /* The end of its operation wakes it. */
    publish(ring);
    pthread_mutex_unlock(&ring->lock);
    wake(ring, concerned);
    return result;
}

int journal_ring_commit(struct journal_ring *ring, struct io *io)
{
    int error = write_commit(ring, io);
    if (error < 0) return end_commit(ring, io, STEP_WRITE, error);
    return end_commit(ring, io, STEP_SYNC, io_disk_sync(io, ring->file));
}

/* The event loop then checks the journal's name. A local file system keeps the name of an open file
 * in memory, but another one may ask its server, and listing the guard may read from the disk. */
bool journal_ring_submit(struct journal_ring *ring, struct io *io, struct io_op *op)
{
    struct journal_commit *commit = &ring->commit;
    if (ring->filesystem == IO_FILESYSTEM_OTHER || commit->checks_guard) return false;
    /* Only this event loop can end the commit, and other shards must not depend on it. */
    if (commit->users != UINT64_C(1) << commit->starter || commit->buffer.payload_bytes == 0 ||
        commit->buffer.payload_bytes > SUBMITTED_BYTES_MAX)
        return false;
    if (changes_header(ring) || commit->file_sectors != ring->file_sectors ||
        commit->erase_from < commit->erase_until)
        return false;
    commit->write.file = ring->file;
    return journal_prepare_commit(&commit->header, commit->position, &commit->buffer,
                                  &commit->write) &&
           io_write_durable(io, op, &commit->write);
}

int journal_ring_submitted_end(struct journal_ring *ring, struct io *io, int result)
{
    return end_commit(ring, io, STEP_SYNC, result);
}
