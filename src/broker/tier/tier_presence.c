/* tier_presence.c - see tier_presence.h. */
#include "broker/tier/tier_presence.h"

#include <errno.h>
#include <stdio.h>

#include "broker/tier/tier_match.h"
#include "broker/tier/tier_read.h"
#include "broker/tier_options.h"
#include "log/log_remote.h"

#define POLL_MS      50 /* While the cache downloads. */
#define PIECE_BYTES  (1024U * 1024U)
#define REMEDY_BYTES 512U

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
    if (segment != NULL && remote_index_evidence(segment).objects == REMOTE_OBJECTS_FOUND)
        remote_index_set_objects(index, segment->id, REMOTE_OBJECTS_UNCHECKED);
}

/* Each of the next three returns a result of tier_read.h, and after LOG_OK has set the next state.
 *
 * The log object may be compressed or encrypted, and only the manifest knows its size then. */
static int read_manifest(struct tier_presence *check, struct replica *replica)
{
    uint64_t stored_bytes = 0;
    check->object = TIER_OBJECT_MANIFEST;
    int result = tier_read_stored_bytes(replica, check->segment, &stored_bytes);
    if (result != LOG_OK) return result;
    check->object = TIER_OBJECT_LOG;
    check->state = check->log_bytes < stored_bytes ? TIER_PRESENCE_TRUNCATED : TIER_PRESENCE_ABORTS;
    return LOG_OK;
}

/* Sets `*lacks` if the log has an abort at the copy's offsets that `file` does not list. This
 * process has built the index of its own upload from the batches, so that is only not to be lost.
 */
static int find_lacking_abort(const struct tier_presence *check,
                              struct log *log,
                              struct tier_bytes file,
                              bool *lacks)
{
    struct tier_partition *p = check->partition;
    const struct remote_segment *copy = remote_index_get(&p->index, check->segment->id);
    struct remote_lineage lineage;
    *lacks = copy != NULL && copy->origin == REMOTE_ORIGIN_OWN && !copy->txn_index_empty &&
             file.bytes.size == 0;
    if (copy == NULL || copy->origin == REMOTE_ORIGIN_OWN) return LOG_OK;
    bool known = tier_lineage(p->tier, log, &lineage);
    int64_t end = known ? remote_index_usable_end(copy, &lineage) : 0;
    arena_reset(&p->tier->scratch);
    struct index listed = tier_cache_entries(file, INDEX_TXN_BYTES);
    return known ? log_has_other_aborts(log, copy->offset_first, end, &listed, lacks)
                 : LOG_E_MEMORY;
}

/* Equal batches are not enough: without its entry in the index, an aborted transaction is served as
 * committed. The index is downloaded only if there is something to look for. */
static int read_aborts(struct tier_presence *check, struct replica *replica)
{
    struct tier_bytes file = {0};
    bool lacks = false;
    bool aiven = check->partition->tier->store.format->layout == TIER_LAYOUT_AIVEN;
    check->object = aiven ? TIER_OBJECT_INDEXES : TIER_OBJECT_FIRST_INDEX + TIER_INDEX_TXN;
    int result = find_lacking_abort(check, replica->log, file, &lacks);
    if (result == LOG_OK && lacks && !check->segment->txn_index_empty) {
        result = tier_read_index(replica, check->segment, TIER_INDEX_TXN, &file);
        if (result == LOG_OK) result = find_lacking_abort(check, replica->log, file, &lacks);
        buf_release(file.buf);
    }
    if (result != LOG_OK) return result;
    bool reads = check->thorough && replica->node->options.tier->verifies_contents;
    check->offset = check->segment->offset_first;
    check->state = lacks   ? TIER_PRESENCE_LACKS_ABORTS
                   : reads ? TIER_PRESENCE_BATCHES
                           : TIER_PRESENCE_FOUND;
    return LOG_OK;
}

/* The cache verifies every batch that it returns. One piece is read in each review. */
static int read_batches(struct tier_presence *check, struct replica *replica)
{
    const struct remote_segment *copy =
        remote_index_get(&check->partition->index, check->segment->id);
    struct log_read read = {check->offset, check->segment->offset_end, PIECE_BYTES, true};
    struct tier_batches piece = {.offset_next = read.offset_end};
    check->object = TIER_OBJECT_LOG;
    int result = copy == NULL ? LOG_OK : tier_read_segment(replica, copy, &read, &piece);
    if (result != LOG_OK) return result;
    buf_release(piece.data.buf);
    check->offset = piece.offset_next;
    if (check->offset >= read.offset_end) check->state = TIER_PRESENCE_FOUND;
    return LOG_OK;
}

/* Go on with the states that read through the cache. */
static void read_contents(struct tier_presence *check)
{
    struct replica *replica = tier_partition_replica(check->partition);
    int result = LOG_OK;
    if (replica == NULL || check->partition->tier->stopped) check->state = TIER_PRESENCE_CANCELED;
    if (check->state == TIER_PRESENCE_MANIFEST) result = read_manifest(check, replica);
    if (check->state == TIER_PRESENCE_ABORTS) result = read_aborts(check, replica);
    if (check->state == TIER_PRESENCE_BATCHES) result = read_batches(check, replica);
    if (check->state >= TIER_PRESENCE_FOUND) {
        check->done(check);
    } else if (result == LOG_OK || result == LOG_LATER) {
        tier_partition_review_in(check->partition, result == LOG_OK ? 1 : POLL_MS);
    } else if (check->state == TIER_PRESENCE_MANIFEST &&
               (result == LOG_E_DAMAGED || result == LOG_E_REMOTE)) {
        /* The copy may be intact, so it must not be replaced. */
        distrust(check);
        fail(
            check,
            "it is corrupt, or this broker lacks the key pair that encrypted it; restore it, or correct the key pair");
    } else if (result == LOG_E_DAMAGED) {
        end(check, TIER_PRESENCE_CORRUPT);
    } else {
        fail(check, "it could not be read");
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
    if (check->object < TIER_OBJECT_COUNT) {
        get_object(check);
        return;
    }
    bool needs_manifest = format->layout == TIER_LAYOUT_AIVEN &&
                          (check->thorough || check->log_bytes != check->segment->size_bytes);
    check->state = needs_manifest ? TIER_PRESENCE_MANIFEST : TIER_PRESENCE_ABORTS;
    read_contents(check);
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
    if (check->thorough && replica != NULL) tier_read_forget(replica, check->segment);
    check->state = TIER_PRESENCE_GETTING;
    check->object = TIER_OBJECT_LOG;
    check->get.done = got_object;
    get_object(check);
}

void tier_presence_review(struct tier_presence *check)
{
    if (check->state >= TIER_PRESENCE_MANIFEST && check->state < TIER_PRESENCE_FOUND)
        read_contents(check);
    else if (check->state == TIER_PRESENCE_GETTING && check->partition->tier->stopped)
        io_object_cancel(check->partition->tier->store.objects, &check->get);
}

/* ---- recording ------------------------------------------------------------------------------- */

bool tier_presence_records_are_gone(const struct tier_presence *check)
{
    return check->state == TIER_PRESENCE_ABSENT && check->object == TIER_OBJECT_LOG;
}

static enum remote_objects objects_of(const struct tier_presence *check)
{
    if (tier_presence_records_are_gone(check)) return REMOTE_OBJECTS_GONE;
    if (check->state == TIER_PRESENCE_CORRUPT || check->state == TIER_PRESENCE_LACKS_ABORTS)
        return REMOTE_OBJECTS_CORRUPT;
    bool whole =
        check->state == TIER_PRESENCE_FOUND && check->segment->state != REMOTE_COPY_STARTED;
    return whole ? REMOTE_OBJECTS_FOUND : REMOTE_OBJECTS_INCOMPLETE;
}

/* The operator may be told to delete the log object only if other copies have its offsets, or if
 * this broker will copy them again. A follower cannot tell the leader that the object is gone. */
static void describe_remedy(const struct tier_presence *check,
                            const struct remote_segment *segment,
                            char remedy[REMEDY_BYTES])
{
    struct tier_partition *p = check->partition;
    const struct replica *replica = tier_partition_replica(p);
    struct remote_lineage lineage;
    (void)snprintf(remedy, REMEDY_BYTES, "restore it");
    if (replica == NULL || !tier_lineage(p->tier, replica->log, &lineage)) return;
    int64_t first = MAX(segment->offset_first, log_start(replica->log));
    int64_t covered = remote_index_covered_end(&p->index, &lineage, first, REMOTE_USE_REPLACE_COPY);
    int64_t remote_end = MIN(segment->offset_end, log_local_start(replica->log));
    int64_t listed =
        remote_index_covered_end(&p->index, &lineage, first, REMOTE_USE_COUNT_AS_COPIED);
    arena_reset(&p->tier->scratch);
    if (covered < remote_end && listed >= remote_end)
        (void)snprintf(remedy, REMEDY_BYTES,
                       "restore it; other segments also have the offsets %lld to %lld, but this "
                       "broker has not verified them; run `dohle tier check %s --config FILE`",
                       (long long)covered, (long long)remote_end - 1, p->topic);
    else if (covered < remote_end)
        (void)snprintf(remedy, REMEDY_BYTES,
                       "restore it, because only this segment may have the offsets %lld to %lld, "
                       "or give them up with `dohle topic delete-records %s --partition %d "
                       "--before-offset %lld`",
                       (long long)listed, (long long)remote_end - 1, p->topic, p->name.partition,
                       (long long)remote_end);
    else if (p->leader_epoch < 0 && replica->replicated && covered < segment->offset_end)
        (void)snprintf(
            remedy, REMEDY_BYTES,
            "restore it, or make this broker the leader with `dohle cluster rebalance` or, if it is the preferred leader, with `dohle cluster elect`");
    else if (!remote_index_permits(segment, REMOTE_USE_DELETE_COPY) &&
             check->state != TIER_PRESENCE_LACKS_ABORTS)
        (void)snprintf(remedy, REMEDY_BYTES,
                       "restore it, or delete the segment's .log object to give up this copy");
    else
        (void)snprintf(remedy, REMEDY_BYTES, "the local segments stay until they are copied again");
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
    struct tier_partition *p = check->partition;
    const struct remote_segment *copy = remote_index_get(&p->index, check->segment->id);
    if (copy == NULL || copy->state != check->segment->state) return NULL;
    enum remote_objects objects = objects_of(check);
    /* The new copy will lower the verified offset. That offset skips a copy that is gone. */
    if (objects != REMOTE_OBJECTS_FOUND && copy->state == REMOTE_COPY_FINISHED &&
        remote_index_evidence(copy).objects != REMOTE_OBJECTS_GONE &&
        tier_match_has_passed(p, copy))
        remote_index_set_records(&p->index, copy->id, REMOTE_RECORDS_EQUAL);
    remote_index_set_objects(&p->index, copy->id, objects);
    if (copy->state == REMOTE_COPY_STARTED && objects != REMOTE_OBJECTS_GONE)
        say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
            "%s-%d: keeping the unfinished remote segment with offsets %lld to %lld until "
            "retention passes it, because it may have other records than the finished segments",
            p->topic, p->name.partition, (long long)copy->offset_first,
            (long long)copy->offset_end - 1);
    if (copy->state == REMOTE_COPY_STARTED || objects == REMOTE_OBJECTS_FOUND) return NULL;
    char remedy[REMEDY_BYTES];
    describe_remedy(check, copy, remedy);
    return describe(check,
                    check->state == TIER_PRESENCE_LACKS_ABORTS ? "it lacks aborted transactions; "
                    : check->state == TIER_PRESENCE_CORRUPT    ? "it is corrupt; "
                                                               : "it is missing or truncated; ",
                    remedy, problem);
}
