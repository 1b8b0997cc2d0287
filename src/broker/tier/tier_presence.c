/* tier_presence.c - see tier_presence.h. */
#include "broker/tier/tier_presence.h"

#include <errno.h>
#include <stdio.h>

#include "broker/tier/tier_match.h"
#include "broker/tier/tier_read.h"
#include "log/log_remote.h"

#define MANIFEST_POLL_MS 50
#define REMEDY_BYTES     512U

/* ---- looking --------------------------------------------------------------------------------- */

static void end(struct tier_presence *check, enum tier_presence_state state)
{
    check->state = state;
    check->done(check);
}

static void fail(struct tier_presence *check, const char *failure)
{
    check->failure = failure;
    end(check, TIER_PRESENCE_FAILED);
}

static void object_key(const struct tier_presence *check, char key[IO_OBJECT_KEY_BYTES])
{
    const struct tier_partition *p = check->partition;
    tier_format_key(p->tier->store.format, &p->name, check->segment, check->object, key);
}

static void get_object(struct tier_presence *check)
{
    char key[IO_OBJECT_KEY_BYTES];
    object_key(check, key);
    io_object_get(check->partition->tier->store.objects, &check->get, key, 0, &check->byte, 1);
}

/* An earlier check of the segment no longer lets local segments go. */
static void distrust(const struct tier_presence *check)
{
    struct remote_index *index = &check->partition->index;
    const struct remote_segment *segment = remote_index_get(index, check->segment->id);
    if (segment != NULL && remote_index_presence(segment) == REMOTE_PRESENT)
        remote_index_set_presence(index, segment->id, REMOTE_UNCHECKED);
}

/* The log object may be compressed or encrypted, and only the manifest knows its size then. */
static void compare_with_manifest(struct tier_presence *check)
{
    struct replica *replica = tier_partition_replica(check->partition);
    uint64_t stored_bytes = 0;
    check->state = TIER_PRESENCE_MANIFEST;
    check->object = TIER_OBJECT_MANIFEST;
    if (replica == NULL || check->partition->tier->stopped) {
        end(check, TIER_PRESENCE_CANCELED);
        return;
    }
    int result = tier_read_stored_bytes(replica, check->segment, &stored_bytes);
    if (result == LOG_LATER) {
        tier_partition_review_in(check->partition, MANIFEST_POLL_MS);
    } else if (result == LOG_E_DAMAGED || result == LOG_E_REMOTE) {
        /* The copy may be intact, so it must not be replaced. */
        distrust(check);
        fail(
            check,
            "it is corrupt, or this broker lacks the key pair that encrypted it; restore it, or correct the key pair");
    } else if (result != LOG_OK) {
        fail(check, "it could not be read");
    } else {
        check->object = TIER_OBJECT_LOG;
        end(check, check->log_bytes < stored_bytes ? TIER_PRESENCE_TRUNCATED : TIER_PRESENCE_FOUND);
    }
}

static void get_next_object(struct tier_presence *check)
{
    const struct tier_format *format = check->partition->tier->store.format;
    do
        check->object++;
    while (check->object < TIER_OBJECT_COUNT &&
           (!tier_format_has(format, check->object) ||
            check->object == TIER_OBJECT_FIRST_INDEX + TIER_INDEX_TXN));
    if (check->object < TIER_OBJECT_COUNT)
        get_object(check);
    else if (format->layout == TIER_LAYOUT_AIVEN &&
             (check->reads_manifest || check->log_bytes != check->segment->size_bytes))
        compare_with_manifest(check);
    else
        end(check, TIER_PRESENCE_FOUND);
}

static bool is_truncated(const struct tier_presence *check)
{
    uint32_t size_bytes = check->segment->size_bytes;
    if (check->partition->tier->store.format->layout == TIER_LAYOUT_LOCAL)
        return check->object == TIER_OBJECT_LOG && check->get.object_bytes < size_bytes;
    return check->get.object_bytes == 0 && size_bytes > 0;
}

static void got_object(struct io_object_op *op)
{
    struct tier_presence *check = container_of(op, struct tier_presence, get);
    if (check->object == TIER_OBJECT_LOG) check->log_bytes = op->object_bytes;
    if (check->partition->tier->stopped)
        end(check, TIER_PRESENCE_CANCELED);
    else if (op->result == -ENOENT)
        end(check, TIER_PRESENCE_ABSENT);
    else if (op->result < 0)
        fail(check, op->error);
    else if (is_truncated(check))
        end(check, TIER_PRESENCE_TRUNCATED);
    else if (check->segment->state == REMOTE_COPY_STARTED)
        end(check, TIER_PRESENCE_FOUND);
    else
        get_next_object(check);
}

void tier_presence_start(struct tier_presence *check)
{
    struct replica *replica = tier_partition_replica(check->partition);
    if (check->reads_manifest && replica != NULL)
        tier_read_forget_manifest(replica, check->segment);
    check->state = TIER_PRESENCE_GETTING;
    check->object = TIER_OBJECT_LOG;
    check->get.done = got_object;
    get_object(check);
}

void tier_presence_review(struct tier_presence *check)
{
    if (check->state == TIER_PRESENCE_MANIFEST)
        compare_with_manifest(check);
    else if (check->state == TIER_PRESENCE_GETTING && check->partition->tier->stopped)
        io_object_cancel(check->partition->tier->store.objects, &check->get);
}

/* ---- recording ------------------------------------------------------------------------------- */

bool tier_presence_records_are_gone(const struct tier_presence *check)
{
    return check->state == TIER_PRESENCE_ABSENT && check->object == TIER_OBJECT_LOG;
}

static void record_unfinished(const struct tier_presence *check)
{
    struct tier_partition *p = check->partition;
    const struct remote_segment *segment = remote_index_get(&p->index, check->segment->id);
    if (segment == NULL || segment->state != REMOTE_COPY_STARTED) return;
    remote_index_set_presence(&p->index, segment->id,
                              tier_presence_records_are_gone(check) ? REMOTE_MISSING
                                                                    : REMOTE_INCOMPLETE);
    if (!tier_presence_records_are_gone(check))
        say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
            "%s-%d: keeping the unfinished remote segment with offsets %lld to %lld until "
            "retention passes it, because it may have other records than the finished segments",
            p->topic, p->name.partition, (long long)segment->offset_first,
            (long long)segment->offset_end - 1);
}

/* The operator may be told to delete the log object only if other copies have its offsets, or if
 * this broker will copy them again. A follower cannot tell the leader that the object is gone. */
static void describe_remedy(struct tier_partition *p,
                            const struct remote_segment *segment,
                            enum remote_presence presence,
                            char remedy[REMEDY_BYTES])
{
    const struct replica *replica = tier_partition_replica(p);
    struct remote_lineage lineage;
    (void)snprintf(remedy, REMEDY_BYTES, "restore it");
    if (replica == NULL || !tier_lineage(p->tier, replica->log, &lineage)) return;
    int64_t first = MAX(segment->offset_first, log_start(replica->log));
    int64_t covered = remote_index_covered_end(&p->index, &lineage, first, REMOTE_PRESENT);
    int64_t remote_end = MIN(segment->offset_end, log_local_start(replica->log));
    arena_reset(&p->tier->scratch);
    if (covered < remote_end)
        (void)snprintf(remedy, REMEDY_BYTES,
                       "restore it, because only this segment may have the offsets %lld to %lld, "
                       "or give them up with `dohle topic delete-records %s --partition %d "
                       "--before-offset %lld`",
                       (long long)covered, (long long)remote_end - 1, p->topic, p->name.partition,
                       (long long)remote_end);
    else if (p->leader_epoch < 0 && replica->replicated && covered < segment->offset_end)
        (void)snprintf(
            remedy, REMEDY_BYTES,
            "restore it, or make this broker the leader with `dohle cluster rebalance` or, if it is the preferred leader, with `dohle cluster elect`");
    else if (presence == REMOTE_INCOMPLETE)
        (void)snprintf(remedy, REMEDY_BYTES,
                       "restore it, or delete the segment's .log object to give up this copy");
    else
        (void)snprintf(remedy, REMEDY_BYTES, "the local segments stay until they are copied again");
}

/* A missing copy is made again and then deleted. But a copy from before a restore has other records
 * than the new copy, and its log object is all that has them. */
static enum remote_presence record_finished(const struct tier_presence *check)
{
    struct tier_partition *p = check->partition;
    bool known = tier_match_is_known(p, check->segment);
    enum remote_presence presence = check->state == TIER_PRESENCE_FOUND ? REMOTE_PRESENT
                                    : known || tier_presence_records_are_gone(check)
                                        ? REMOTE_MISSING
                                        : REMOTE_INCOMPLETE;
    remote_index_set_presence(&p->index, check->segment->id, presence);
    /* The new copy will lower the verified offset. */
    if (known && presence == REMOTE_MISSING)
        remote_index_set_compared(&p->index, check->segment->id);
    return presence;
}

static const char *describe(const struct tier_presence *check,
                            const char *cause,
                            const char *remedy,
                            char problem[TIER_PRESENCE_PROBLEM_BYTES])
{
    char key[IO_OBJECT_KEY_BYTES];
    object_key(check, key);
    (void)snprintf(problem, TIER_PRESENCE_PROBLEM_BYTES, "object \"%s\": %s%s", key, cause, remedy);
    return problem;
}

const char *tier_presence_record(const struct tier_presence *check,
                                 char problem[TIER_PRESENCE_PROBLEM_BYTES])
{
    assert(check->state >= TIER_PRESENCE_FOUND && check->state != TIER_PRESENCE_CANCELED);
    if (check->state == TIER_PRESENCE_FAILED) return describe(check, check->failure, "", problem);
    if (check->segment->state == REMOTE_COPY_STARTED) {
        record_unfinished(check);
        return NULL;
    }
    enum remote_presence presence = record_finished(check);
    char remedy[REMEDY_BYTES];
    if (presence == REMOTE_PRESENT) return NULL;
    describe_remedy(check->partition, check->segment, presence, remedy);
    return describe(check, "it is missing or truncated; ", remedy, problem);
}
