/* journal_checkpoint.c - see journal_checkpoint.h. */
#include "log/directory/journal_checkpoint.h"

#include "log/directory/commit.h"
#include "sys/say.h"

/* A checkpoint that nothing waits for flushes so many segments at a time, and then pauses for as
 * long as that took. A commit shares the device with one such slice, not with all unsynced data.
 * If it falls behind, its slices are as large as can be synced without the whole file system, and
 * it does not pause. */
#define SLICE_SEGMENTS     6U
#define SLICE_PAUSE_MAX_MS 20

/* So many segments of a log directory cost a fraction of the CPU time if they are synced with their
 * whole file system, and each has little to write. */
#define WHOLE_SEGMENTS 1024U

/* How full the ring or the share of unsynced data is, in sixteenths. */
enum checkpoint_level { LEVEL_STARTS = 8, LEVEL_BEHIND = 9, LEVEL_HURRIED = 12 };

static struct segment *segment_of(struct list *node)
{
    return container_of(node, struct segment, journal.link);
}

static bool has_reached(const struct journal_committer *committer, enum checkpoint_level level)
{
    const struct log_journal *journal = &committer->journal;
    const struct log_directory *directory = committer->directory;
    return directory->unsynced_bytes * 16 >= directory->unsynced_max * level ||
           (journal->head - journal->header.start) * 16 >= journal->full_sectors * level;
}

static bool blocks_writers(const struct journal_committer *committer)
{
    return committer->journal.holds_slots &&
           !list_empty(&committer->directory->logs->queues->write_queue);
}

/* Whether something waits for a flush or for an empty journal, or soon will. */
static bool checkpoint_is_urgent(const struct journal_committer *committer)
{
    const struct log_directory *directory = committer->directory;
    const struct logs *logs = directory->logs;
    return committer->checkpoint_wanted || directory->commit_wanted || directory->full ||
           committer->journal.displaced || logs->stopping || blocks_writers(committer) ||
           has_reached(committer, LEVEL_HURRIED);
}

bool journal_checkpoint_is_needed(const struct journal_committer *committer)
{
    return !list_empty(&committer->journal.segments) &&
           (committer->checkpoint_due ||
            committer->journal.seal_position >= committer->checkpoint_position ||
            has_reached(committer, LEVEL_STARTS) || checkpoint_is_urgent(committer));
}

bool journal_checkpoint_may_begin(const struct journal_committer *committer)
{
    return committer->checkpoint_position == committer->journal.header.start &&
           committer->journal.filling.payload_bytes == 0;
}

static bool awaits_flush(const struct segment *segment)
{
    return segment->flushed_bytes < segment->journal.checkpoint_bytes &&
           (segment->log->state != LOG_DELETED || segment->journal.kept);
}

/* Hand at most `count` segments of the checkpoint to the background commit. False: all are flushed.
 */
static bool checkpoint_flush(struct journal_committer *committer, uint32_t count)
{
    bool remains = false;
    list_foreach (node, &committer->journal.segments) {
        struct segment *segment = segment_of(node);
        if (!awaits_flush(segment)) continue;
        remains = true;
        if (log_journal_was_closed(segment)) count = UINT32_MAX; /* That sync covers them all. */
        if (count-- == 0) break;
        if (list_empty(&segment->dirty))
            list_append(&committer->directory->covered, &segment->dirty);
    }
    return remains;
}

static void warn_about_descriptors(struct journal_committer *committer)
{
    const struct logs *logs = committer->directory->logs;
    if (committer->warned || logs->options.tell == NULL || !blocks_writers(committer)) return;
    committer->warned = true;
    say(logs->options.tell, SAY_WARN, SAY_IN_LOG,
        "the journal of \"%s\" saves few syncs because too few files may be open; raise ulimit -n to "
        "eight times the number of partitions that are written",
        committer->directory->path);
}

void journal_checkpoint_start(struct journal_committer *committer, int64_t now_ms)
{
    struct log_journal *journal = &committer->journal;
    const struct log_directory *directory = committer->directory;
    warn_about_descriptors(committer);
    committer->hurried = checkpoint_is_urgent(committer);
    committer->checkpoint_wanted = committer->checkpoint_due = false;
    committer->checkpoint_position = journal->head;
    committer->slice_running = false;
    committer->slice_ms = journal->oldest_ms = now_ms;
    uint64_t count = 0;
    list_foreach (node, &journal->segments) {
        segment_of(node)->journal.checkpoint_bytes = segment_of(node)->written_bytes;
        count++;
    }
    if (committer->hurried || count * (logs_other_shards(directory->logs) + 1) < WHOLE_SEGMENTS)
        return;
    committer->hurried = true;
    committer->whole_round = ++log_directory_shared(directory)->whole_checkpoints;
}

bool journal_checkpoint_joins(struct journal_committer *committer)
{
    uint32_t seen = committer->whole_round;
    committer->whole_round = log_directory_shared(committer->directory)->whole_checkpoints;
    return committer->whole_round != seen;
}

int64_t journal_checkpoint_continue(struct journal_committer *committer, int64_t now_ms)
{
    if (committer->flushed_position == committer->checkpoint_position) return INT64_MAX;
    committer->hurried = committer->hurried || checkpoint_is_urgent(committer);
    if (committer->directory->background->running) return INT64_MAX; /* A turn follows its end. */
    if (committer->slice_running) {
        committer->slice_running = false;
        committer->slice_ms = now_ms + MIN(now_ms - committer->slice_ms, SLICE_PAUSE_MAX_MS);
    }
    uint32_t count = has_reached(committer, LEVEL_BEHIND) ? IO_SYNCS_AT_ONCE : SLICE_SEGMENTS;
    if (committer->hurried) count = UINT32_MAX;
    if (count == SLICE_SEGMENTS && now_ms < committer->slice_ms) return committer->slice_ms;
    committer->slice_running = checkpoint_flush(committer, count);
    committer->slice_ms = now_ms;
    if (!committer->slice_running) committer->flushed_position = committer->checkpoint_position;
    return INT64_MAX;
}
