/* preview.c - see preview.h. */
#include "log/manager/preview.h"

#include <errno.h>
#include <string.h>

#include "log/format/names.h"
#include "log/healing/segment_check.h"
#include "log/log_missing_head.h"
#include "log/manager/manager.h"
#include "log/partition/loss/loss.h"
#include "log/partition/segment_list.h"

#define CHECKS_MAX 16U /* Of one segment. Each corrects one leader epoch. */

int log_preview_open(struct io *io, const char *directory, struct logs **out)
{
    struct logs_options options = {
        .paths = &directory, .path_count = 1, .config = LOG_CONFIG_DEFAULT};
    struct logs *logs = logs_new(io, &options);
    int error = logs == NULL ? -ENOMEM : logs->directories[0].error;
    if (error == 0) error = log_directory_inspect(&logs->directories[0]);
    if (error < 0) logs_abandon(logs);
    *out = error < 0 ? NULL : logs;
    return error;
}

/* Make the closed log what a start finds under this name. */
static void identify(struct log *log, const char *name)
{
    struct dir_name parsed = names_parse(name);
    bool is_replica = parsed.kind == NAMES_PARTITION || parsed.kind == NAMES_FUTURE;
    log->topic = is_replica ? parsed.topic : VIEW("");
    log->has_dir = true;
    if (parsed.kind == NAMES_FUTURE) log->kind = LOG_KIND_FUTURE;
    if (strcmp(name, "__cluster_metadata-0") == 0) log->kind = LOG_KIND_METADATA;
    if (!is_replica && log->kind != LOG_KIND_METADATA) return;
    const struct log *listed = logs_find(log->logs, log->topic, parsed.partition);
    if (listed != NULL) log->checkpoint = listed->checkpoint;
    if (!log->directory->clean || log->kind == LOG_KIND_FUTURE) log_recovery_require(log);
}

/* Only a tiered log has a checkpointed start below its segments, except after a crash. */
static void configure(struct log *log, const struct log_preview *preview)
{
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.cleanup_compact = preview->compacted == LOG_FACT_YES;
    config.remote_storage = preview->tiered == LOG_FACT_UNKNOWN
                                ? log->directory->clean && log->checkpoint.start >= 0
                                : preview->tiered == LOG_FACT_YES;
    log_set_has_copies(log, log->kind == LOG_KIND_REPLICA &&
                                (preview->replicated != LOG_FACT_NO || config.remote_storage));
    log_configure(log, &config);
}

static int check_segment(struct log_preview *preview, struct segment *segment)
{
    const struct log_evidence *seen = &preview->seen;
    struct batch_walk walk;
    /* A start replaces the index files of these. */
    if (segment->swapping || (seen->recovered_base >= 0 && segment->base >= seen->recovered_base))
        segment->sealed = false;
    preview->path = disk_join(preview->folder, names_segment_file(segment->base, ".log").text);
    int result = LOG_LATER;
    for (uint32_t i = 0; i < CHECKS_MAX && result == LOG_LATER; i++)
        result = segment_check_now(segment, preview->folder, &walk);
    if (result < 0 || preview->segment_checked == NULL) return MIN(result, 0);
    struct log_preview_segment checked = {.base = segment->base};
    bool truncated = seen->stop.kind != LOG_OBSTACLE_NONE && seen->stop.segment == segment->base;
    if (!segment->swapping) {
        checked.intact_bytes = log_stretch_end(segment, 0);
        checked.whole = checked.intact_bytes == segment->size_bytes && !truncated;
    }
    if (!walk.sparse && !log_has_damage(segment->log, walk.next, walk.end))
        checked.gap = (struct offset_span){MAX(walk.next, segment->log->local_start), walk.end};
    preview->segment_checked(preview, &checked);
    return 0;
}

static bool is_open_loss(const struct log *log, const struct log_loss *loss)
{
    if (loss->place == LOG_LOSS_HEAD) return log_may_lack_head(log);
    if (loss->place == LOG_LOSS_TAIL) return log_lacks_tail(log);
    /* The ranges of an offline log are not checked. */
    return loss->state == LOG_LOSS_CERTAIN || (log_loss_is_range(loss) && loss->start < loss->end);
}

static int inspect(struct log *log, struct log_preview *preview)
{
    /* Recovery does not wait for the cluster metadata. */
    if (!log_needs_recovery(log) || log->kind != LOG_KIND_REPLICA) configure(log, preview);
    int error =
        log_load_preview(log, preview->folder, &preview->seen, &preview->plan, &preview->path);
    if (error < 0) return error;
    log->has_dir = false; /* So nothing is stored. */
    configure(log, preview);
    if (!log->config.remote_storage) preview->plan.start = preview->plan.local_start;
    if (log->kind == LOG_KIND_METADATA) /* It never has a gap. */
        (void)gap_held_add(&log->scrub.held, (struct offset_span){0, log->end});
    for (uint32_t i = 0; i < log->segment_count && log_is_ready(log) && error == 0; i++)
        if (log->segments[i]->has_file) error = check_segment(preview, log->segments[i]);
    for (uint32_t i = 0; log->losses != NULL && i < log->losses->list.count && error == 0; i++) {
        const struct log_loss *loss = &log->losses->list.items[i];
        if (is_open_loss(log, loss) && !loss_list_add(log->logs->mem, &preview->losses, loss))
            error = -ENOMEM;
    }
    preview->lost_earlier = log_unaccepted_exists(log);
    preview->offline = !log_is_ready(log) ||
                       (preview->replicated == LOG_FACT_YES && log_require_complete(log) != LOG_OK);
    return error;
}

int log_preview_run(struct logs *logs, struct log_preview *preview)
{
    if (strlen(preview->folder) >= DISK_PATH_MAX - sizeof(struct dir_name_text))
        return -ENAMETOOLONG;
    struct log log = {0};
    log_init(&log, &logs->directories[0]);
    identify(&log, preview->name);
    int error = inspect(&log, preview);
    assert(logs->in_flight == 0);
    assert(list_empty(&log.works));
    log_destroy(&log);
    return error;
}
