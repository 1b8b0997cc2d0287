/* journal_ring.h - the open journal of a log directory, which all shards of a node share.
 *
 * Shards add entries to the next commit. One commit runs at a time, as a job of whichever shard
 * starts it. The job publishes the result itself and wakes the shards that it concerns, so no
 * acknowledgement passes through another shard's event loop. A shard that has the journal to itself
 * submits small commits to the kernel instead, each as one durable write.
 *
 * A journal that is created under load starts with a part of its ring. Commits append empty sectors
 * a little ahead of their own, and the commit after that sync puts the new size in the header. That
 * writes each byte once more, so the ring grows only to a *target* that suits the number of its
 * segments, and then wraps. If the target rises after that, the header gets the new size in a lap
 * in which all entries have the same place in both rings.
 *
 * A checkpoint begins between two commits and covers all entries so far. Each shard that has
 * entries flushes their segments and reports it. The next commit then moves the start in the header
 * past those entries. Only when that is synced may the ring be overwritten there, and the segments
 * be changed.
 *
 * Entries below that start are spent, but still hold their records. On request, the next commits
 * *erase* them: each overwrites a slice with empty sectors. A replay reads neither, so a power
 * failure may leave any mixture of the two.
 *
 * When entries overflow a commit, that commit puts `large_commits` in the header, if the buffers
 * are large enough. The checkpoint that covers the last large commit takes it out again.
 *
 * Every commit checks that the journal still has its name, and one in 100 ms that it has its guard.
 * If not, the journal is displaced: this commit and later ones make nothing durable.
 *
 * A write that lacks space or memory is repeated. Any other error fails the journal, and the next
 * start replays it. Times are monotonic. Thread: any. */
#pragma once

#include <pthread.h>

#include "log/journal/journal_bypass.h"
#include "log/journal/journal_format.h"

enum journal_ring_state {
    JOURNAL_RING_ABSENT,   /* There will be no journal in this run. */
    JOURNAL_RING_WATCHING, /* It is created when small syncs become frequent. */
    JOURNAL_RING_WANTED,   /* The first shard creates it. */
    JOURNAL_RING_OPEN,
    JOURNAL_RING_DISPLACED, /* It is emptied, and then created again. */
    JOURNAL_RING_FAILED,
};

enum journal_commit_state {
    JOURNAL_COMMIT_IDLE,
    JOURNAL_COMMIT_RUNNING,
    JOURNAL_COMMIT_POSTPONED, /* Its write is repeated from `retry_ms` on. */
};

enum journal_urgency {
    JOURNAL_NO_CHECKPOINT,
    JOURNAL_PACED,   /* The checkpoint pauses, so that commits do not wait for the device. */
    JOURNAL_HURRIED, /* Something waits for it. */
};

/* What a commit may write besides its entries and the header. Each includes those before it. */
enum journal_upkeep { JOURNAL_NO_UPKEEP, JOURNAL_MAY_ERASE, JOURNAL_MAY_GROW };

/* A set of shards: bit N is shard N. */
typedef uint64_t journal_shards;
_Static_assert(NET_SHARDS_MAX <= 64, "a bit for each shard");

/* What the shards know of the ring. Each has a copy, which every call below brings up to date.
 * erase_end <= header.start <= flushed <= checkpoint_end <= head. */
struct journal_progress {
    uint32_t version; /* Counts the changes, except those of `filling_bytes`. */
    enum journal_ring_state state;
    int error;                 /* When FAILED: -errno, */
    const char *failed_action; /* and "write", "sync", or NULL if a shard has failed. */

    struct journal_header header; /* As it is on disk. */
    uint64_t full_sectors;        /* The ring's largest size. */
    uint64_t target_sectors;      /* It grows to this size: `full_sectors` over a power of two. */
    uint32_t commit_sectors_max;  /* Of the next commit. */
    uint32_t filling_bytes;       /* The payload of the next commit so far. */
    uint64_t head;                /* The position of the next commit. */
    uint64_t durable;             /* The entries below this position are durable. */

    enum journal_commit_state commit;
    int64_t started_us; /* Of the running commit. */
    int64_t retry_ms;
    uint64_t commits_ended;
    int64_t last_started_us, last_ended_us; /* Of the commit that ended last. */
    journal_shards released;                /* It had their entries. */
    journal_shards awaited;                 /* Those of them that the next one still waits for. */

    enum journal_urgency checkpoint, next_checkpoint; /* The running one; the requested one. */
    uint64_t checkpoint_end;  /* The latest checkpoint covers the commits below this. */
    uint64_t flushed;         /* The segments are flushed for the commits below this. */
    journal_shards unflushed; /* The running checkpoint waits for them. */

    uint64_t erased;    /* The file has no entry below this position. */
    uint64_t erase_end; /* The entries below this position are to be erased. */
};

/* One shard's access to the ring. Only that shard's thread uses it. */
struct journal_member {
    struct journal_ring *ring;
    uint32_t shard;
    uint32_t filling_bytes; /* Its part of the next commit, if it has entries there. */
    struct journal_progress progress;
};

/* The running commit. */
struct journal_commit {
    struct journal_buffer buffer; /* May be empty. */
    uint64_t position;
    struct journal_header header;
    uint64_t file_sectors;            /* It extends the ring in the file to this size. */
    uint64_t erase_from, erase_until; /* It erases these positions, which do not wrap. */
    journal_shards shards;            /* Those with entries in it. */
    journal_shards users; /* Those with entries anywhere in the journal, when it started. */
    uint32_t starter;
    bool checks_guard;
    struct io_durable_write write; /* If it runs without a job. */
};

struct journal_ring {
    /* Set by the first shard while the state is not OPEN or DISPLACED. */
    const char *directory;
    enum io_filesystem filesystem;
    struct io_file *file;
    struct io *shard_io[NET_SHARDS_MAX];

    struct journal_bypass bypass;
    _Atomic uint64_t written_bytes; /* To the segments. Each shard adds its part now and then. */
    _Atomic uint32_t version;       /* progress.version, to be read without the lock. */
    pthread_mutex_t lock;           /* Guards the rest, but for `commit` while it runs. */
    struct journal_progress progress;
    struct journal_buffer filling;
    struct journal_commit commit;
    uint64_t file_sectors; /* How much of the ring is synced in the file. */
    uint64_t large_end;    /* No commit from this position on has needed to be large. */
    int64_t guard_checked_ms;
    int64_t erasing_since_ms;
    journal_shards attached;       /* They may add entries. */
    journal_shards users;          /* They have segments with entries. */
    journal_shards filling_shards; /* They have entries in the next commit. */
    journal_shards refused;        /* They have found no room in it. */
    journal_shards contending; /* They found none in the previous one, and have a share of it. */
    int64_t window_started_ms; /* While WATCHING: since when `window_syncs` counts. */
    uint64_t window_syncs;
};

/* The index in the names of the files. Earlier releases had a journal for each shard. */
#define JOURNAL_RING_INDEX 0U

static inline journal_shards journal_member_bit(const struct journal_member *member)
{
    return UINT64_C(1) << member->shard;
}

/* Such a ring does not wrap before it has reached its target. */
static inline bool journal_is_growing(const struct journal_progress *progress)
{
    return progress->header.ring_sectors < progress->target_sectors &&
           progress->head <= progress->header.ring_sectors;
}

/* How many sectors the entries may take before a checkpoint must have freed some. */
static inline uint64_t journal_capacity_sectors(const struct journal_progress *progress)
{
    return journal_is_growing(progress) ? progress->target_sectors : progress->header.ring_sectors;
}

/* ---- opening and closing --------------------------------------------------------------------- */

/* Before any other call. `ring` is zeroed, and `directory` outlives it. */
void journal_ring_init(struct journal_ring *ring, const char *directory);

/* At the shard's startup. `io` is woken until the ring is freed. */
void journal_ring_join(struct journal_member *member,
                       struct journal_ring *ring,
                       uint32_t shard,
                       struct io *io);

/* On the first shard: enter ABSENT, WATCHING or WANTED. No shard is attached. */
void journal_ring_set_state(struct journal_member *member, enum journal_ring_state state);

/* While WATCHING: count syncs that a journal would have saved. With `limit` of them in
 * `window_ms`, the state becomes WANTED and the first shard is woken. */
void journal_ring_count_syncs(struct journal_member *member,
                              uint64_t syncs,
                              uint64_t limit,
                              int64_t window_ms);

/* On the first shard: allocate the buffers. False: no memory. */
MUST_USE bool journal_ring_allocate(struct journal_ring *ring, struct mem *mem, uint32_t sectors);

/* On the first shard: free the buffers and close the file. No commit runs. */
void journal_ring_free(struct journal_ring *ring, struct io *io);

/* On the first shard: `ring->file` is an empty journal with this header. Enters OPEN. */
void journal_ring_open(struct journal_member *member,
                       const struct journal_header *header,
                       uint64_t full_sectors);

/* With how many sectors a growing ring starts. So many are then kept ahead of the commits. */
uint64_t journal_ring_lead_sectors(uint64_t full_sectors);

/* False: the ring is not OPEN. */
MUST_USE bool journal_ring_attach(struct journal_member *member);

/* The shard has no entries. Wakes the first shard, which may wait for that. */
void journal_ring_detach(struct journal_member *member);

/* Whether a replay would find no entry, no commit runs, and no other shard is attached. */
bool journal_ring_is_unused(struct journal_member *member);

/* The shard's log directory has failed, so it will finish no checkpoint. Enters FAILED. */
void journal_ring_fail(struct journal_member *member, int error);

/* ---- commits --------------------------------------------------------------------------------- */

void journal_ring_read(struct journal_member *member);

/* Bring member->progress up to date. It takes the lock only after a change. */
static inline void journal_ring_look(struct journal_member *member)
{
    if (member->ring->version != member->progress.version) journal_ring_read(member);
}

enum journal_add_result {
    JOURNAL_ADDED,
    JOURNAL_COMMIT_FULL, /* The shard is woken when that commit has started. */
    JOURNAL_RING_FULL,   /* The shard is woken when a commit has ended, which may have made room. */
    JOURNAL_REFUSED,     /* No commit can hold the entry, or the ring is not OPEN. */
};

/* Add an entry to the commit at progress.head. */
MUST_USE enum journal_add_result journal_ring_add(struct journal_member *member,
                                                  const struct journal_entry *entry,
                                                  const struct iovec *pieces);

/* Whether there are entries, a header or empty sectors to write. */
bool journal_commit_is_needed(const struct journal_progress *progress, enum journal_upkeep upkeep);

/* The shard is ready for the next commit. True: it must run it with the calls below. False:
 * none is needed, one runs, or it is before `await_until_ms` and another shard is awaited. */
MUST_USE bool journal_ring_start_commit(struct journal_member *member,
                                        enum journal_upkeep upkeep,
                                        int64_t await_until_ms);

/* Start the commit with io_write_durable(). False: it needs journal_ring_commit() in a job, as it
 * does if `op` ends with -EAGAIN. */
MUST_USE bool journal_ring_submit(struct journal_ring *ring, struct io *io, struct io_op *op);

/* End a submitted commit with any other result. Returns what journal_ring_commit() would. */
MUST_USE int journal_ring_submitted_end(struct journal_ring *ring, struct io *io, int result);

/* Write and sync the commit. 0; JOURNAL_RING_DISPLACED if it was the first to notice that; or
 * -errno. Blocks. */
MUST_USE int journal_ring_commit(struct journal_ring *ring, struct io *io);

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Ask for a checkpoint that covers all entries so far. HURRIED also applies to the running one. */
void journal_ring_request_checkpoint(struct journal_member *member, enum journal_urgency urgency);

/* A checkpoint syncs about so many segments of all shards. That may raise the target. */
void journal_ring_suit(struct journal_member *member, uint64_t segments);

/* Make the running checkpoint, if any, HURRIED. */
void journal_ring_hurry(struct journal_member *member);

/* The shard has flushed its segments for the running checkpoint. */
void journal_ring_flushed(struct journal_member *member);

/* Have the next commits erase the entries below `end`, which is at most header.start. */
void journal_ring_request_erasure(struct journal_member *member, uint64_t end);

/* All entries of the shard are below header.start. */
void journal_ring_leave(struct journal_member *member);
