/* preview_replicas.c - the copies that could spare no broker. A copy keeps the source's replication
 * factor, but inherits this cluster's min.insync.replicas. */
#include "admin/tasks/cluster_stop.h"
#include "copy/mirror/preview/preview_parts.h"
#include "copy/restore/restore.h"
#include "core/config.h"
#include "text/view_text.h"

#define MIN_ISR "min.insync.replicas"

struct copy_shape {
    int32_t replicas, min_isr;
};

static struct copy_shape shape_of(struct preview *preview, const struct mirror_topic *topic)
{
    struct mirror *mirror = preview->mirror;
    struct backup_topic wanted = *topic->source;
    struct view own = backup_value(&topic->source->configs, VIEW(MIN_ISR));
    int64_t min_isr = preview->default_min_isr;
    wanted.configs = (backup_pairs){0};
    if (!own.null) backup_set(&mirror->arena, &wanted.configs, VIEW(MIN_ISR), own);
    int code = restore_configure_topic(mirror->job, &mirror->arena, &wanted);
    assert(code == JOB_OK); /* mirror_prepare_copy() has checked the options. */
    int64_t given = 0;
    if (config_parse_int64(backup_value(&wanted.configs, VIEW(MIN_ISR)), &given)) min_isr = given;
    int64_t replicas = (topic->local ?: &wanted)->replication_factor;
    return (struct copy_shape){(int32_t)MIN(replicas, INT16_MAX),
                               (int32_t)MIN(MAX(min_isr, 1), INT16_MAX)};
}

void preview_replicas(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    int32_t brokers = mirror->to.talk.metadata->brokers.count;
    if (brokers < 2) return;
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_NEW && topic->state != MIRROR_FOLLOWING) continue;
        struct copy_shape shape = shape_of(preview, topic);
        if (cluster_stop_can_spare(shape.replicas, shape.min_isr)) continue;
        struct stop_remedy remedy = cluster_stop_remedy(shape.replicas, shape.min_isr, brokers);
        struct view more = VIEW_EMPTY, fewer = VIEW_EMPTY;
        if (remedy.replicas > 0)
            more =
                topic->local == NULL
                    ? view_format(&mirror->arena, "; use --replication-factor %d", remedy.replicas)
                    : view_format(
                          &mirror->arena,
                          "; run `dohle cluster rebalance --topic %.*s --replication-factor %d`",
                          VIEW_ARG(topic->name), remedy.replicas);
        if (remedy.min_isr > 0)
            fewer =
                view_format(&mirror->arena, "%s use --topic-config " MIN_ISR "=%d",
                            remedy.replicas > 0 ? ", and" : "; add a broker, or", remedy.min_isr);
        preview_add(preview,
                    "topic %.*s: with %d replica%s and " MIN_ISR
                    "=%d here, it %s while a broker restarts%.*s%.*s",
                    VIEW_ARG(topic->name), shape.replicas, shape.replicas == 1 ? "" : "s",
                    shape.min_isr, shape.replicas == 1 ? "is offline" : "refuses acks=all writes",
                    VIEW_ARG(more), VIEW_ARG(fewer));
    }
}
