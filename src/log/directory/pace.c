/* pace.c - see pace.h. */
#include "log/directory/pace.h"

#include "io/defer_input.h"
#include "log/shard/shard.h"

/* A sync of less than this costs about the same whatever its size. */
#define GATHER_BYTES (UINT64_C(64) * 1024)

/* A commit of this size keeps even a cloud disk busy while the next one fills. */
#define WORTH_A_SYNC_BYTES (UINT64_C(512) * 1024)

#define FEED_WAIT_MAX_MS 20
#define GATHER_MAX_US    900

void logs_feed_delivered(struct logs *logs, struct logs_feed *feed, int64_t round_trip_ms)
{
    feed->delivered_us = io_now_us(logs->io);
    feed->round_trip_ms = round_trip_ms;
    if (list_empty(&feed->link)) list_append(&logs->feeds, &feed->link);
}

/* A second commit costs the device's latency once more, so a longer wait would gain nothing. */
void pace_ended(struct commit_pace *pace,
                struct log_directory *directory,
                int64_t started_us,
                int64_t now_us,
                bool contended)
{
    int64_t wait_us = MIN(now_us - started_us, directory->device->latency_us) * 3 / 4;
    bool pays_off =
        io_device_is_slow(directory->device) && directory->logs->options.ack == LOG_ACK_SYNC;
    released_writers_end_commit(&directory->writers,
                                pays_off ? now_us + MIN(wait_us, FEED_WAIT_MAX_MS * 1000) : 0);
    *pace =
        (struct commit_pace){.started_us = started_us, .ended_us = now_us, .contended = contended};
}

/* A feed is awaited if the previous commit had its last records, and it got those within `wait_ms`:
 * its leader then had them ready, and probably has more. */
static bool awaits_feed(const struct commit_pace *pace,
                        const struct log_directory *directory,
                        int64_t wait_ms)
{
    int64_t recent_us = pace->started_us - 2 * (pace->ended_us - pace->started_us);
    list_foreach (node, &directory->logs->feeds) {
        const struct logs_feed *feed = container_of(node, struct logs_feed, link);
        if (feed->delivered_us > pace->started_us) {
            if (directory->unwritten_bytes > 0) return true;
        } else if (feed->delivered_us >= recent_us && feed->round_trip_ms <= wait_ms) {
            return true;
        }
    }
    return false;
}

static int64_t feed_wait_ms(const struct commit_pace *pace)
{
    return MIN((pace->ended_us - pace->started_us) / 2000, FEED_WAIT_MAX_MS);
}

int64_t pace_deadline_ms(const struct commit_pace *pace)
{
    return pace->ended_us / 1000 + feed_wait_ms(pace) + 1;
}

bool pace_gathers(const struct commit_pace *pace, const struct log_directory *directory)
{
    struct io *io = directory->logs->io;
    int64_t until_us = pace->ended_us + MIN(pace->ended_us - pace->started_us, GATHER_MAX_US);
    return io_now_us(io) < until_us && io_defer_input(io, until_us);
}

static bool awaits_writers(struct commit_pace *pace,
                           const struct log_directory *directory,
                           uint64_t bytes,
                           int64_t *until_ms)
{
    const struct logs *logs = directory->logs;
    int64_t took_us = pace->ended_us - pace->started_us;
    int64_t now_ms = io_now_ms(logs->io);
    int64_t wait_ms = feed_wait_ms(pace);
    *until_ms = pace_deadline_ms(pace);
    if (wait_ms > 0 && now_ms < *until_ms && logs->options.ack == LOG_ACK_SYNC && !logs->stopping &&
        awaits_feed(pace, directory, wait_ms))
        return true;
    *until_ms = directory->writers.until_us / 1000 + 1;
    if (!logs->stopping && bytes < WORTH_A_SYNC_BYTES &&
        released_writers_are_due(&directory->writers, directory->unwritten_bytes > 0, logs->io))
        return true;

    /* Producers are awaited while every turn appends more, at most for the time of one sync. The
     * event loop does not sleep meanwhile. */
    bool grew = bytes > pace->gathered_bytes;
    pace->gathered_bytes = bytes;
    *until_ms = now_ms;
    return pace->contended && grew && bytes < GATHER_BYTES &&
           io_now_us(logs->io) < pace->ended_us + took_us;
}

bool pace_waits(struct commit_pace *pace,
                struct log_directory *directory,
                uint64_t bytes,
                int64_t *until_ms)
{
    if (awaits_writers(pace, directory, bytes, until_ms)) return true;
    released_writers_begin_commit(&directory->writers);
    return false;
}
