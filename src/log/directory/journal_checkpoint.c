/* journal_checkpoint.c - see journal_checkpoint.h. */
#include "log/directory/journal_checkpoint.h"

#include "log/directory/commit.h"
#include "sys/say.h"

/* The longest time between checkpoints. Each writes at least a page of every segment. */
#define INTERVAL_MS 10000

/* A checkpoint that nothing waits for flushes so many segments at a time on all shards, and then
 * pauses for as long as that took. A commit shares the device with one such slice, not with all
 * unsynced data. If it falls behind, its slices are as large as can be synced without the whole
 * file system, and it does not pause. */
#define SLICE_SEGMENTS     6U
#define SLICE_PAUSE_MAX_MS 20

/* With so much in the running and the next commit, the journal is saturated. A slice is then twice
 * as large as those commits, or else the checkpoint would fall behind them. */
#define SATURATED_BYTES (UINT64_C(1) << 20U)

/* So many segments of a log directory cost a fraction of the CPU time if they are synced with their
 * whole file system, and each has little to write. */
#define WHOLE_SEGMENTS 1024U

enum checkpoint_level { LEVEL_STARTS, LEVEL_BEHIND, LEVEL_HURRIED };

/* For each level, how full the ring or the share of unsynced data is, in sixteenths. */
static const uint8_t usual_levels[] = {8, 9, 12};
static const uint8_t saturated_levels[] = {4, 13, 15};

static struct segment *segment_of(struct list *node)
{
    return container_of(node, struct segment, journal.link);
}

static uint64_t uncommitted_bytes(const struct log_journal *journal)
{
    const struct journal_progress *progress = &journal->member.progress;
    return (progress->head - progress->durable) * JOURNAL_SECTOR_BYTES + progress->filling_bytes;
}

/* Writes wait for the journal of a slow device. That device is idle during the latency of every
 * commit, so small slices without pauses cost less than a late and hurried checkpoint. */
static bool is_saturated(const struct log_directory *directory)
{
    return (!list_empty(&directory->unjournaled) ||
            uncommitted_bytes(directory->journal) > SATURATED_BYTES) &&
           io_device_lacks_operations(directory->device, io_now_ms(directory->logs->io));
}

static bool has_reached(const struct journal_committer *committer, enum checkpoint_level level)
{
    const struct journal_progress *progress = &committer->journal.member.progress;
    const struct log_directory *directory = committer->directory;
    uint64_t sixteenths = (is_saturated(directory) ? saturated_levels : usual_levels)[level];
    return (directory->unsynced_bytes * 16 >= directory->unsynced_max * sixteenths &&
            log_journal_takes_room(directory)) ||
           (progress->head - progress->header.start) * 16 >=
               journal_capacity_sectors(progress) * sixteenths;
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
    return directory->commit_wanted || directory->full || directory->logs->stopping ||
           committer->journal.member.progress.state == JOURNAL_RING_DISPLACED ||
           blocks_writers(committer) || has_reached(committer, LEVEL_HURRIED);
}

/* What the shard asks of the next checkpoint. A reason that lasts is judged again when the running
 * one has ended, which may remove it. */
static enum journal_urgency checkpoint_needed(const struct journal_committer *committer)
{
    const struct log_journal *journal = &committer->journal;
    const struct journal_progress *progress = &journal->member.progress;
    if (journal->latest == 0) return JOURNAL_NO_CHECKPOINT;
    if (committer->directory->commit_wanted && journal->latest >= progress->checkpoint_end)
        return JOURNAL_HURRIED;
    if (progress->checkpoint != JOURNAL_NO_CHECKPOINT) return JOURNAL_NO_CHECKPOINT;
    if (checkpoint_is_urgent(committer)) return JOURNAL_HURRIED;
    bool due = io_now_ms(committer->directory->logs->io) >= journal->oldest_ms + INTERVAL_MS;
    return due || journal->seal_position >= progress->checkpoint_end ||
                   has_reached(committer, LEVEL_STARTS)
               ? JOURNAL_PACED
               : JOURNAL_NO_CHECKPOINT;
}

static bool is_unflushed(const struct journal_committer *committer)
{
    const struct journal_member *member = &committer->journal.member;
    return (member->progress.unflushed & journal_member_bit(member)) != 0;
}

static bool must_join(const struct journal_committer *committer)
{
    return is_unflushed(committer) &&
           committer->joined_end != committer->journal.member.progress.checkpoint_end;
}

static bool must_hurry(const struct journal_committer *committer)
{
    return committer->journal.member.progress.checkpoint == JOURNAL_PACED &&
           committer->journal.latest != 0 && checkpoint_is_urgent(committer);
}

bool journal_checkpoint_needs_turn(const struct journal_committer *committer)
{
    return checkpoint_needed(committer) > committer->journal.member.progress.next_checkpoint ||
           must_join(committer) || must_hurry(committer);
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

/* How many segments this shard flushes at a time while the checkpoint keeps up. */
static uint32_t slice_segments(struct journal_committer *committer)
{
    uint32_t shards = logs_other_shards(committer->directory->logs) + 1;
    uint64_t uncommitted = uncommitted_bytes(&committer->journal), bytes = 0;
    uint32_t usual = MAX(SLICE_SEGMENTS / shards, 1U), count = 0;
    if (uncommitted <= SATURATED_BYTES || !is_saturated(committer->directory)) return usual;
    list_foreach (node, &committer->journal.segments) {
        const struct segment *segment = segment_of(node);
        if (count >= IO_SYNCS_AT_ONCE / shards || bytes >= 2 * uncommitted) break;
        if (!awaits_flush(segment)) continue;
        bytes += segment->written_bytes - segment->flushed_bytes;
        count++;
    }
    return MAX(count, usual);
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

static void checkpoint_join(struct journal_committer *committer, int64_t now_ms)
{
    struct log_journal *journal = &committer->journal;
    warn_about_descriptors(committer);
    committer->joined_end = journal->member.progress.checkpoint_end;
    committer->slice_running = false;
    committer->slice_ms = journal->oldest_ms = now_ms;
    journal->flushing_bytes = journal->added_bytes;
    journal->added_bytes = 0;
    uint64_t count = 0;
    list_foreach (node, &journal->segments) {
        segment_of(node)->journal.checkpoint_bytes = segment_of(node)->written_bytes;
        count++;
    }
    count *= logs_other_shards(committer->directory->logs) + 1;
    journal_ring_suit(&journal->member, count);
    if (count >= WHOLE_SEGMENTS) journal_ring_hurry(&journal->member);
}

/* Whether the running checkpoint can afford slices of one segment, which delay commits least. */
static bool has_time(const struct journal_committer *committer, int64_t now_ms)
{
    const struct log_journal *journal = &committer->journal;
    return now_ms < journal->oldest_ms + INTERVAL_MS / 2 && !journal->bandwidth_bound &&
           journal->seal_position < journal->member.progress.header.start &&
           !is_saturated(committer->directory) && !has_reached(committer, LEVEL_STARTS);
}

static int64_t checkpoint_continue(struct journal_committer *committer, int64_t now_ms)
{
    struct journal_member *member = &committer->journal.member;
    if (committer->directory->background->running) return INT64_MAX; /* A turn follows its end. */
    if (committer->slice_running) {
        committer->slice_running = false;
        committer->slice_ms = now_ms + MIN(now_ms - committer->slice_ms, SLICE_PAUSE_MAX_MS);
    }
    uint32_t count = slice_segments(committer);
    if (member->progress.checkpoint == JOURNAL_HURRIED)
        count = UINT32_MAX;
    else if (has_reached(committer, LEVEL_BEHIND))
        count = IO_SYNCS_AT_ONCE;
    else if (now_ms < committer->slice_ms && !is_saturated(committer->directory))
        return committer->slice_ms;
    else if (has_time(committer, now_ms))
        count = 1;
    committer->slice_running = checkpoint_flush(committer, count);
    committer->slice_ms = now_ms;
    if (committer->slice_running) return INT64_MAX;
    committer->journal.flushing_bytes = 0;
    journal_ring_flushed(member);
    return INT64_MAX;
}

int64_t journal_checkpoint_turn(struct journal_committer *committer, int64_t now_ms)
{
    struct log_journal *journal = &committer->journal;
    const struct journal_progress *progress = &journal->member.progress;
    enum journal_urgency needed = checkpoint_needed(committer);
    if (must_hurry(committer)) journal_ring_hurry(&journal->member);
    if (needed > progress->next_checkpoint)
        journal_ring_request_checkpoint(&journal->member, needed);
    committer->directory->commit_wanted = false; /* With a journal, no commit is delayed. */
    if (must_join(committer)) checkpoint_join(committer, now_ms);
    if (is_unflushed(committer)) return checkpoint_continue(committer, now_ms);
    int64_t due_ms = journal->oldest_ms + INTERVAL_MS;
    return journal->latest != 0 && now_ms < due_ms ? due_ms : INT64_MAX;
}
