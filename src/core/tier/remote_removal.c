/* remote_removal.c - see remote_removal.h. */
#include "core/tier/remote_removal.h"

static const struct {
    const char *name, *text;
} reasons[REMOTE_REASONS] = {
    [REMOTE_REASON_LOG_START] = {"log_start",     "the log start offset has passed them"                                   },
    [REMOTE_REASON_RETENTION] = {"retention",
                                 "they are of an abandoned branch, and older than retention.ms"                            },
    [REMOTE_REASON_DUPLICATE] = {"duplicate",     "it is incomplete, and verified copies hold them"                        },
    [REMOTE_REASON_FAILED_COPY] = {"failed_copy",   "this broker could not finish the copy"                                  },
    [REMOTE_REASON_TIERING_OFF] =
        {"tiering_off",   "remote.storage.enable is false and remote.log.delete.on.disable is true"},
    [REMOTE_REASON_TOPIC_DELETED] = {"topic_deleted", "the topic was deleted"                                                  },
    [REMOTE_REASON_RESUMED] = {"resumed",       "its deletion had started earlier"                                       },
};

const char *remote_reason_name(enum remote_reason reason)
{
    return reasons[reason].name;
}

const char *remote_reason_text(enum remote_reason reason)
{
    return reasons[reason].text;
}

/* This leader has been replaced and does not know it yet. */
static bool is_of_successor(const struct remote_log *log, const struct remote_segment *segment)
{
    return segment->epochs[segment->epoch_count - 1].epoch > log->leader_epoch;
}

static bool is_broken(const struct remote_segment *segment)
{
    return remote_verdict_of(remote_index_evidence(segment)) == REMOTE_VERDICT_BROKEN;
}

/* Whether it is broken, and other segments that permit `use` hold its offsets from `first` on. */
static bool is_covered(const struct remote_log *log,
                       const struct remote_segment *segment,
                       int64_t first,
                       enum remote_use use)
{
    return (segment->state == REMOTE_COPY_STARTED || remote_index_readable(segment)) &&
           is_broken(segment) &&
           remote_index_usable_end(segment, &log->lineage) == segment->offset_end &&
           remote_index_covered_end(log->index, &log->lineage, first, use) >= segment->offset_end;
}

/* Whether the same batches were copied again, as after a crash during the upload. */
static bool was_repeated(const struct remote_index *index, const struct remote_segment *segment)
{
    for (uint32_t i = remote_index_first_reaching(index, segment->offset_first);
         i < remote_index_count(index); i++) {
        const struct remote_segment *other = remote_index_at(index, i);
        if (other->offset_first > segment->offset_first) break;
        if (remote_index_readable(other) && remote_index_permits(other, REMOTE_USE_REPLACE_COPY) &&
            other->offset_first == segment->offset_first &&
            other->offset_end == segment->offset_end && other->size_bytes == segment->size_bytes &&
            other->content_crc == segment->content_crc && segment->content_crc != 0)
            return true;
    }
    return false;
}

static bool may_be_deleted(const struct remote_log *log, const struct remote_segment *segment)
{
    struct remote_evidence evidence = remote_index_evidence(segment);
    evidence.repeated = was_repeated(log->index, segment);
    return remote_verdict_permits(evidence, REMOTE_USE_DELETE_COPY);
}

/* REMOTE_REASONS: it stays. */
static enum remote_reason judge_tiered(const struct remote_log *log,
                                       const struct remote_segment *segment,
                                       int64_t common_start)
{
    if (segment->offset_end <= common_start) return REMOTE_REASON_LOG_START;
    if (is_covered(log, segment, MAX(segment->offset_first, common_start),
                   REMOTE_USE_REPLACE_COPY) &&
        may_be_deleted(log, segment))
        return REMOTE_REASON_DUPLICATE;
    /* Another unclean election can bring a branch back, and after the loss of a disk it is the only
     * copy of its records. So it stays until retention passes it. */
    int64_t end = remote_index_usable_end(segment, &log->lineage);
    bool unused = end == segment->offset_first || end <= common_start;
    return unused && remote_policy_expired(log, segment) ? REMOTE_REASON_RETENTION : REMOTE_REASONS;
}

/* A failed copy was given up because the log had its records, which the log may have lost since. */
static bool may_be_last_copy(const struct remote_log *log,
                             const struct remote_authority *authority,
                             const struct remote_segment *segment)
{
    bool wanted = authority->mandate == REMOTE_MANDATE_TIERED ||
                  (authority->mandate == REMOTE_MANDATE_NONE && log->leader_epoch >= 0);
    return wanted && !remote_index_was_finished(segment) && segment->offset_end > log->log_start &&
           remote_index_usable_end(segment, &log->lineage) < segment->offset_end &&
           !remote_policy_expired(log, segment);
}

static enum remote_reason judge(const struct remote_log *log,
                                const struct remote_authority *authority,
                                const struct remote_segment *segment)
{
    if (segment->state == REMOTE_DELETE_STARTED)
        return may_be_last_copy(log, authority, segment) ? REMOTE_REASONS : REMOTE_REASON_RESUMED;
    if (authority->mandate == REMOTE_MANDATE_TOPIC_DELETED) return REMOTE_REASON_TOPIC_DELETED;
    if (authority->mandate == REMOTE_MANDATE_NONE || log->fence_epoch > log->leader_epoch)
        return REMOTE_REASONS;
    if (remote_index_condemned(segment)) return REMOTE_REASON_RESUMED;
    if (is_of_successor(log, segment)) return REMOTE_REASONS;
    if (authority->mandate == REMOTE_MANDATE_TIERED)
        return judge_tiered(log, segment, authority->common_start);
    bool unused =
        segment->offset_end <= authority->common_start || authority->common_start == log->log_start;
    return unused && (segment->stamped || authority->confirmed) ? REMOTE_REASON_TIERING_OFF
                                                                : REMOTE_REASONS;
}

struct remote_removal remote_removal_next(const struct remote_log *log,
                                          const struct remote_authority *authority)
{
    for (uint32_t i = 0; i < remote_index_count(log->index); i++) {
        const struct remote_segment *segment = remote_index_at(log->index, i);
        enum remote_reason reason = judge(log, authority, segment);
        if (reason != REMOTE_REASONS) return (struct remote_removal){segment, reason};
    }
    return (struct remote_removal){NULL, REMOTE_REASONS};
}

bool remote_removal_rests_on_absence(struct remote_removal removal)
{
    struct remote_evidence evidence = remote_index_evidence(removal.segment);
    return removal.reason == REMOTE_REASON_DUPLICATE && evidence.objects == REMOTE_OBJECTS_GONE &&
           !remote_verdict_knows_records(evidence);
}

static bool is_unchecked(const struct remote_segment *segment)
{
    return remote_index_evidence(segment).objects == REMOTE_OBJECTS_UNCHECKED;
}

/* The first wanted segment that would extend the verified offsets from `first` on. */
static const struct remote_segment *unverified_in(const struct remote_log *log,
                                                  int64_t first,
                                                  int64_t end,
                                                  bool (*wanted)(const struct remote_segment *))
{
    first = remote_index_covered_end(log->index, &log->lineage, first, REMOTE_USE_COMPARE);
    for (uint32_t i = remote_index_first_reaching(log->index, first);
         first < end && i < remote_index_count(log->index); i++) {
        const struct remote_segment *segment = remote_index_at(log->index, i);
        if (segment->offset_first >= end) break;
        if (remote_index_readable(segment) && wanted(segment) &&
            remote_segment_common_end(segment, &log->lineage) > MAX(first, segment->offset_first))
            return segment;
    }
    return NULL;
}

/* What has to be looked for before `segment` can be deleted as a duplicate. */
static const struct remote_segment *unverified_for(const struct remote_log *log,
                                                   const struct remote_segment *segment)
{
    int64_t first = MAX(segment->offset_first, log->log_start);
    if (first >= segment->offset_end ||
        !is_covered(log, segment, first, REMOTE_USE_COUNT_AS_COPIED))
        return NULL;
    const struct remote_segment *next =
        unverified_in(log, first, segment->offset_end, is_unchecked);
    bool undecided = next == NULL && is_unchecked(segment) && !may_be_deleted(log, segment);
    return undecided ? segment : next;
}

const struct remote_segment *remote_removal_unverified(const struct remote_log *log)
{
    const struct remote_segment *next =
        unverified_in(log, log->local_start, log->lineage.log_end, is_unchecked);
    for (uint32_t i = 0;
         next == NULL && log->leader_epoch >= 0 && i < remote_index_count(log->index); i++)
        next = unverified_for(log, remote_index_at(log->index, i));
    return next;
}

const struct remote_segment *remote_removal_relied_on(const struct remote_log *log, int64_t offset)
{
    const struct remote_segment *best = NULL;
    for (uint32_t i = remote_index_first_reaching(log->index, offset);
         i < remote_index_count(log->index); i++) {
        const struct remote_segment *segment = remote_index_at(log->index, i);
        if (segment->offset_first > offset) break;
        if (remote_index_readable(segment) && remote_index_permits(segment, REMOTE_USE_COMPARE) &&
            remote_segment_common_end(segment, &log->lineage) > offset &&
            remote_index_prefers(segment, best))
            best = segment;
    }
    return best;
}

const struct remote_segment *remote_removal_missing(const struct remote_log *log)
{
    return unverified_in(log, log->local_start, log->lineage.log_end, is_broken);
}
