/* preview.h - checks that the preview of the log "t-0" equals what a start and a scrub find. */
#pragma once

#include "log/log_missing_head.h"
#include "log/log_repair.h"
#include "log/manager/preview.h"
#include "log/partition/loss/loss.h"
#include "log/partition/segment_list.h"
#include "record/crc.h"
#include "test/storage/rig/script.h"

struct tree_digest {
    struct crash_run *run;
    const char *folder;
    uint32_t crc;
};

static inline bool digest_entry(void *context, const char *name)
{
    struct tree_digest *digest = context;
    struct disk_path path = disk_join(digest->folder, name);
    struct tree_digest inner = {digest->run, path.text,
                                crc_32c_more(digest->crc, (const uint8_t *)name, strlen(name))};
    if (io_disk_list(digest->run->rig->io, path.text, digest_entry, &inner) < 0) {
        struct view bytes = sim_node_peek(digest->run->node, path.text);
        if (bytes.size > 0) inner.crc = crc_32c_more(inner.crc, bytes.data, bytes.size);
    }
    digest->crc = inner.crc;
    return true;
}

/* Of all names and bytes in the log directory. */
static inline uint32_t digest_of(struct crash_run *run)
{
    struct tree_digest digest = {run, run->rig->dir, 0};
    assert_int_equal(io_disk_list(run->rig->io, run->rig->dir, digest_entry, &digest), 0);
    return digest.crc;
}

static inline bool has_same_ranges(const struct log *log, const struct loss_list *expected)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < expected->count; i++) {
        const struct log_loss *loss = &expected->items[i];
        if (!log_loss_is_range(loss) ||
            ((loss->place != LOG_LOSS_CORRUPT || loss->state == LOG_LOSS_SUSPECTED) &&
             loss->end <= log->local_start))
            continue;
        const struct log_loss *found = log_damaged_range(log, count++);
        if (found == NULL || found->place != loss->place || found->start != loss->start ||
            found->end != loss->end || found->at_bytes != loss->at_bytes)
            return false;
    }
    return log_damaged_range(log, count) == NULL;
}

static inline const char *compare_with_start(struct crash_run *run,
                                             const struct log_preview *preview)
{
    const struct log_plan *plan = &preview->plan;
    if (!start(run)) return NULL; /* The damage is in meta.properties. */
    struct log *log = logs_find(run->rig->logs, VIEW("t"), 0);
    while (log_needs_recovery(log) && log_open(log) == LOG_LATER) /* Before the metadata. */
        rig_turn(run->rig);
    log_set_has_copies(log, preview->replicated == LOG_FACT_YES || preview->tiered == LOG_FACT_YES);
    log_configure(log, &run->rig->config);
    while (log_open(log) == LOG_LATER)
        rig_turn(run->rig);
    if (log_survey(log).end != plan->end) return "the preview has another end";
    if (log_open(log) != LOG_OK && !has_same_ranges(log, &preview->losses))
        return "the offline log has other ranges";
    if (log_open(log) != LOG_OK) return preview->offline ? NULL : "the preview is online";
    if (log->start != plan->start || log->local_start != plan->local_start)
        return "the preview has another start";
    if (plan->action != LOG_ACTION_RESTART &&
        (log_recovered(log)->cut_bytes > 0) != (plan->action == LOG_ACTION_TRUNCATE))
        return "the preview has another action";
    if (log_may_lack_head(log) != (loss_list_find(&preview->losses, LOG_LOSS_HEAD) != NULL) ||
        log_lacks_tail(log) != (loss_list_find(&preview->losses, LOG_LOSS_TAIL) != NULL))
        return "the preview has other losses";
    log_scrub(log);
    for (int i = 0; i < 10000 && (log_scrub_left_bytes(log) > 0 || log_has_suspects(log)); i++)
        rig_turn(run->rig);
    if (log_scrub_left_bytes(log) > 0) return "the scrub does not end";
    if (!has_same_ranges(log, &preview->losses)) return "the scrubber finds other ranges";
    bool offline = preview->replicated == LOG_FACT_YES && log_require_complete(log) != LOG_OK;
    return offline == preview->offline ? NULL : "the preview is wrong about being offline";
}

/* NULL, or what differs. It works on a copy of the node's disk. `*action` is that of the plan. */
static inline const char *preview_difference(const struct sim_node *stopped,
                                             const struct log_config *config,
                                             bool replicated,
                                             enum log_action *action)
{
    static struct model model;
    struct sim_world *world = rig_world(7);
    struct sim_node *node = sim_node_fork(world, stopped, SIM_CRASH_KILL, 0);
    struct crash_run run = {.rig = rig_on(node), .node = node, .model = &model};
    struct disk_path folder = disk_join(run.rig->dir, "t-0");
    struct log_preview preview = {
        .folder = folder.text,
        .name = "t-0",
        .compacted = config->cleanup_compact ? LOG_FACT_YES : LOG_FACT_NO,
        .tiered = config->remote_storage ? LOG_FACT_YES : LOG_FACT_NO,
        .replicated = replicated ? LOG_FACT_YES : LOG_FACT_NO,
    };
    run.rig->config = *config;
    run.rig->config.retention_ms = LOG_RETENTION_UNLIMITED;
    /* A preview does not know the broker's config, and expired producers show no transactions. */
    run.rig->config.producer_id_expiration_ms = LOG_CONFIG_DEFAULT.producer_id_expiration_ms;
    uint32_t digest = digest_of(&run);
    struct logs *logs = NULL;
    assert_int_equal(log_preview_open(run.rig->io, run.rig->dir, &logs), 0);
    assert_int_equal(log_preview_run(logs, &preview), 0);
    logs_abandon(logs);
    *action = preview.plan.action;
    const char *difference = digest_of(&run) != digest ? "the preview has changed a file"
                                                       : compare_with_start(&run, &preview);
    if (difference != NULL) print_message("%s", run.rig->said);
    sim_world_free(world);
    free(run.rig);
    return difference;
}
