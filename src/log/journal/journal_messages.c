/* journal_messages.c - see journal_messages.h. */
#include "log/journal/journal_messages.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define ACCEPT_LOSS                                                                                \
    "acknowledged records may be lost; to go on without them, run `dohle log replay "              \
    "--accept-loss %s`"
#define STALE_REASON                                                                               \
    "Apache Kafka or an earlier release has written to the directory without replaying it"
#define LEFTOVER_REASON "it was left from before the directory was emptied and formatted"

static void add(struct journal_message *out, const char *format, ...) PRINTF(2, 3);
static void add(struct journal_message *out, const char *format, ...)
{
    size_t used = strlen(out->text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out->text + used, sizeof(out->text) - used, format, arguments);
    va_end(arguments);
}

static struct journal_message begin(const struct journal_replay *replay)
{
    struct journal_message out = {""};
    add(&out, "journal \"%s\" ", journal_path(replay->directory, replay->index).text);
    return out;
}

/* Follows the name of a segment. */
static const char *fit_text(enum journal_fit fit)
{
    switch (fit) {
    case JOURNAL_FIT_OK: break;
    case JOURNAL_FIT_GAP: return "lacks the write before them, as after a power failure";
    case JOURNAL_FIT_NO_FOLDER: return "is missing with its partition directory";
    case JOURNAL_FIT_NO_SEGMENT: return "is missing";
    case JOURNAL_FIT_UNREADABLE: return "cannot be read (input/output error)";
    case JOURNAL_FIT_SHORT: return "lacks records that were synced";
    case JOURNAL_FIT_OTHER_TOPIC: return "belongs to a topic with another id";
    case JOURNAL_FIT_OTHER_BYTES: return "has other records than those that the journal continues";
    case JOURNAL_FIT_DIVERGED: return "continues with other records than the journal";
    }
    return "fits";
}

static struct journal_message describe_fit(const struct journal_replay *replay)
{
    struct journal_message out = {""};
    add(&out, "%s", fit_text(replay->fit));
    if (replay->fit == JOURNAL_FIT_UNREADABLE)
        add(&out, " near byte %llu", (unsigned long long)replay->unfit_bytes);
    return out;
}

static void describe_block(struct journal_message *out, const struct journal_replay *replay)
{
    if (replay->fit == JOURNAL_FIT_NO_FOLDER || replay->fit == JOURNAL_FIT_NO_SEGMENT)
        add(out, "needs the missing segment \"%s\"; restore it, or ", replay->path.text);
    else
        add(out, "does not fit the segment \"%s\", which %s; put the original back, or ",
            replay->path.text, describe_fit(replay).text);
    add(out, ACCEPT_LOSS, replay->directory);
    if (replay->fit == JOURNAL_FIT_NO_FOLDER && replay->other_count < 2)
        add(out, "; if the partition was moved to another entry of log.dirs, give both");
}

static const char *describe_guard(enum journal_guard guard)
{
    if (guard == JOURNAL_GUARD_GONE) return "its guard directory is gone";
    return guard == JOURNAL_GUARD_CHANGED ? "another server has started on the directory"
                                          : "the directory has a clean shutdown file";
}

struct journal_message journal_describe_state(const struct journal_replay *replay)
{
    struct journal_message out = begin(replay);
    const char *directory = replay->directory;
    switch (replay->state) {
    case JOURNAL_EMPTY: add(&out, "is empty"); break;
    case JOURNAL_PENDING:
        add(&out,
            "holds %llu bytes of records that the segments may lack; before anything else uses "
            "the directory, start Dohle or run `dohle log replay %s`",
            (unsigned long long)replay->size_bytes, directory);
        break;
    case JOURNAL_STALE: add(&out, "is stale and will be set aside: " STALE_REASON); break;
    case JOURNAL_LEFTOVER: add(&out, "is stale and will be set aside: " LEFTOVER_REASON); break;
    case JOURNAL_UNGUARDED:
        add(&out,
            "may be stale, because %s; if Apache Kafka or an earlier release has served since the "
            "crash, run `dohle log replay --accept-loss %s`; if not, run it with --force instead",
            describe_guard(replay->guard), directory);
        break;
    case JOURNAL_BLOCKED: describe_block(&out, replay); break;
    case JOURNAL_FOREIGN:
        add(&out,
            "belongs to a log directory with another directory.id; if only meta.properties was "
            "replaced, run `dohle log replay --force %s`; otherwise put this directory's own "
            "journal back, or " ACCEPT_LOSS,
            directory, directory);
        break;
    case JOURNAL_DAMAGED:
        add(&out, "%s at byte %llu: " ACCEPT_LOSS,
            replay->unreadable ? "cannot be read (input/output error)" : "is corrupt",
            (unsigned long long)replay->damage_bytes, directory);
        break;
    case JOURNAL_MISSING:
        add(&out, "is missing%s " ACCEPT_LOSS,
            replay->guard == JOURNAL_GUARD_GONE
                ? " with its guard; if this directory is a copy, copy its hidden files too, or else"
                : ":",
            directory);
        break;
    case JOURNAL_NEWER:
        add(&out, "has an unknown format version; replay it with the release that wrote it");
        break;
    }
    return out;
}

enum problem journal_problem(const struct journal_replay *replay)
{
    if (replay->state == JOURNAL_NEWER) return PROBLEM_LOG_DIRECTORY_OFFLINE;
    return replay->state == JOURNAL_UNGUARDED || replay->state == JOURNAL_FOREIGN
               ? PROBLEM_JOURNAL_STALE
               : PROBLEM_JOURNAL_DAMAGED;
}

static void describe_replay(struct journal_message *out, const struct journal_replay *replay)
{
    unsigned long long bytes = replay->size_bytes;
    if (replay->state == JOURNAL_DAMAGED)
        add(out,
            "was replayed up to the corruption (%llu bytes of records) and renamed to *.stray; "
            "later records may be lost",
            bytes);
    else
        add(out, "was replayed (%llu bytes of records)%s", bytes,
            replay->kept ? " and renamed to *.stray" : "");
    if (replay->skipped > 0)
        add(out, "; %llu writes were skipped, such as those to \"%s\", which %s",
            (unsigned long long)replay->skipped, replay->path.text, describe_fit(replay).text);
}

struct journal_message journal_describe_result(const struct journal_replay *replay)
{
    assert(!journal_is_refused(replay));
    struct journal_message out = begin(replay);
    if (replay->state == JOURNAL_STALE)
        add(&out, "is stale and was renamed to *.stray: " STALE_REASON
                  "; this node may have lost acknowledged records");
    else if (replay->state == JOURNAL_LEFTOVER)
        add(&out, "is stale and was renamed to *.stray: " LEFTOVER_REASON);
    else if (replay->state == JOURNAL_UNGUARDED || replay->state == JOURNAL_FOREIGN)
        add(&out, "was not replayed and was renamed to *.stray; its records may be lost");
    else if (replay->state == JOURNAL_MISSING)
        add(&out, "is missing and was given up; its records may be lost");
    else
        describe_replay(&out, replay);
    if (replay->marked > 0)
        add(&out,
            "; %u replica%s may lack records; such a replica counts as damaged unless it is its partition's only replica",
            replay->marked, replay->marked == 1 ? "" : "s");
    return out;
}
