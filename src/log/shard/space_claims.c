/* space_claims.c - see space_claims.h. */
#include "log/shard/space_claims.h"

#include "gen/problems.h"

/* On a full disk, coordinators leave this much space to the metadata log. */
#define METADATA_BYTES (UINT64_C(16) << 10U)

/* An append that did not fit keeps the directory full until so long after its last attempt. */
#define REFUSAL_MS 3000

void log_directory_set_full(struct log_directory *directory, bool full)
{
    struct logs *logs = directory->logs;
    if (atomic_exchange(&directory->reserve->full, full) == full) return;
    const struct log_directory *first = log_directory_shared(directory);
    if (first != directory) io_wake(first->logs->io);
    logs->retry = true;
    if (!full) {
        logs_say(logs, "log directory \"%s\" has space again", directory->path);
        return;
    }
    bool lacks_inodes = reserve_free_inodes(directory->reserve, logs->io) <= RESERVE_SLACK_INODES;
    logs_say(logs, "log directory \"%s\" is full: appends are refused until there %s" SEE_DISK_FULL,
             directory->path, lacks_inodes ? "are free inodes (see `df -i`)" : "is space");
}

static uint64_t set_claim(struct log_directory *directory, uint64_t bytes)
{
    uint64_t total = directory->reserve->claimed_bytes += bytes - directory->claimed_bytes;
    directory->claimed_bytes = bytes;
    return total;
}

/* Published first, so that two shards do not both take the last room. */
static bool claim_within(struct log_directory *directory, uint64_t bytes, uint64_t room_bytes)
{
    uint64_t before = directory->claimed_bytes;
    if (set_claim(directory, directory->unwritten_bytes + bytes) <= room_bytes) return true;
    (void)set_claim(directory, before);
    return false;
}

void log_claims_settle(struct log_directory *directory)
{
    (void)set_claim(directory, MIN(directory->claimed_bytes, directory->unwritten_bytes));
}

bool log_claim_reserve(struct log_directory *directory, enum log_claim claim, uint32_t bytes)
{
    struct reserve *reserve = directory->reserve;
    uint64_t room_bytes = reserve->room_bytes;
    uint64_t kept_bytes = 0;
    switch (claim) {
    case LOG_CLAIM_PRODUCER: kept_bytes = UINT64_MAX; break;
    case LOG_CLAIM_REPLICA:
        kept_bytes = reserve_size_bytes(reserve) / 2 - reserve->start_count * reserve->file_bytes;
        break;
    case LOG_CLAIM_INTERNAL: kept_bytes = METADATA_BYTES; break;
    case LOG_CLAIM_METADATA: break;
    }
    if (room_bytes > kept_bytes && claim_within(directory, bytes, room_bytes - kept_bytes))
        return true;
    if (reserve->refused_bytes > 0 && bytes >= reserve->refused_bytes)
        reserve->refused_ms = io_now_ms(directory->logs->io);
    return false;
}

bool log_claim_free_bytes(struct log_directory *directory, uint32_t bytes)
{
    uint64_t share_bytes = directory->unsynced_max / 2;
    if (directory->unwritten_bytes + bytes <= MAX(share_bytes, directory->claimed_bytes))
        return true;
    struct reserve *reserve = directory->reserve;
    uint64_t free_bytes = reserve_free_bytes(reserve, directory->logs->io);
    /* A larger claim spares the next appends this check. */
    if (claim_within(directory, bytes + share_bytes, free_bytes / 2) ||
        claim_within(directory, bytes, free_bytes))
        return true;
    reserve->refused_ms = io_now_ms(directory->logs->io);
    reserve->refused_bytes = bytes;
    log_directory_set_full(directory, true);
    return false;
}

bool log_claim_free_inodes(struct log_directory *directory, uint32_t segments_being_created)
{
    uint64_t wanted = RESERVE_SLACK_INODES * ((uint64_t)segments_being_created + 1);
    if (reserve_free_inodes(directory->reserve, directory->logs->io) >= wanted) return true;
    log_directory_set_full(directory, true);
    return false;
}

uint64_t log_claims_wanted_bytes(struct log_directory *directory)
{
    struct reserve *reserve = directory->reserve;
    if (io_now_ms(directory->logs->io) - reserve->refused_ms >= REFUSAL_MS)
        reserve->refused_bytes = 0;
    return reserve->refused_bytes;
}
