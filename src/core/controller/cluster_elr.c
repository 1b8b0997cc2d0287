/* cluster_elr.c - what a change of min.insync.replicas does to the eligible leader replicas.
 *
 * An ELR member has every committed record because the high watermark has not moved since it left
 * the ISR. So an ELR becomes stale only if its partition has a leader whose ISR is large enough for
 * the new value. Kafka clears all others too, with the last known leader, and thereby forgets who
 * may lead an offline partition. */
#include "core/controller/change.h"

#include "gen/config_record.h"
#include "gen/partition_change_record.h"

/* What the records of the step, which the image does not have yet, set for a resource. False:
 * nothing. A null `value` removes the override. */
static bool pending_value(const struct step *step,
                          int8_t type,
                          struct view name,
                          struct view *value)
{
    for (uint32_t i = step->record_count; i-- > 0;) {
        if (step->records[i].value.message != &wire_config_record) continue;
        const struct config_record *record = step->records[i].value.value;
        if (record->resource_type != type || !view_equal(record->resource_name, name) ||
            !view_equal(record->name, CLUSTER_MIN_INSYNC))
            continue;
        *value = record->value;
        return true;
    }
    return false;
}

/* The topic's min.insync.replicas after the step. In doubt it is 1, which keeps the least. */
static int64_t next_min_insync(const struct cluster *cluster,
                               const struct step *step,
                               struct view topic)
{
    struct view value;
    int64_t number = 1;
    if (!pending_value(step, IMAGE_RESOURCE_TOPIC, topic, &value))
        value = image_config(image_configs(cluster->image, IMAGE_RESOURCE_TOPIC, topic),
                             CLUSTER_MIN_INSYNC);
    if (value.null && !pending_value(step, IMAGE_RESOURCE_BROKER, VIEW_EMPTY, &value))
        return cluster_topic_min_insync(cluster, VIEW_NULL);
    return !value.null && config_parse_int64(value, &number) ? number : 1;
}

enum elr_action { ELR_COUNT, ELR_CLEAR_STALE, ELR_RESTORE_VALID };

struct elr_pass {
    const struct cluster *cluster;
    struct step *step;
    enum elr_action action;
    uint32_t stale, valid; /* Partitions, counted by ELR_COUNT. */
};

/* With a NULL `from`, both lists become empty. False: no memory. */
static bool add_lists(const struct elr_pass *pass,
                      struct change_place place,
                      const struct image_partition *from)
{
    int16_t version = feature_partition_version(image_metadata_version(pass->cluster->image));
    struct partition_change_record *record =
        step_add(pass->step, &wire_partition_change_record, version);
    if (record == NULL) return false;
    struct image_ids none = {NULL, 0};
    record->topic_id = place.topic->id;
    record->partition_id = place.index;
    change_set_ids(&record->eligible_leader_replicas,
                   from != NULL ? image_list(from, IMAGE_ELR) : none);
    change_set_ids(&record->last_known_elr,
                   from != NULL ? image_list(from, IMAGE_LAST_KNOWN_ELR) : none);
    return true;
}

static bool visit_topic(struct elr_pass *pass, const struct image_topic *topic)
{
    int64_t min_insync = -1;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct image_partition *partition = topic->partitions[i];
        if (partition == NULL ||
            partition->counts[IMAGE_ELR] + partition->counts[IMAGE_LAST_KNOWN_ELR] == 0)
            continue;
        if (min_insync < 0) min_insync = next_min_insync(pass->cluster, pass->step, topic->name);
        bool stale =
            partition->leader != IMAGE_NO_LEADER && partition->counts[IMAGE_ISR] >= min_insync;
        if (pass->action == ELR_COUNT) {
            pass->stale += stale;
            pass->valid += !stale;
        } else if (stale == (pass->action == ELR_CLEAR_STALE) &&
                   !add_lists(pass, (struct change_place){topic, i}, stale ? NULL : partition)) {
            return false;
        }
    }
    return true;
}

static bool visit(struct elr_pass *pass, enum elr_action action, struct view topic)
{
    const struct image *image = pass->cluster->image;
    pass->action = action;
    if (topic.size > 0) return visit_topic(pass, image_topic(image, topic));
    for (const struct image_object *object = NULL;
         (object = image_next(image, IMAGE_TOPIC, object)) != NULL;)
        if (!visit_topic(pass, (const struct image_topic *)object)) return false;
    return true;
}

enum step_result cluster_elr_revise(const struct cluster *cluster,
                                    struct step *step,
                                    struct view topic)
{
    struct elr_pass pass = {.cluster = cluster, .step = step};
    (void)visit(&pass, ELR_COUNT, topic);
    /* Lists can outlast the feature. */
    if (pass.stale == 0 && !cluster_elr_on(cluster)) return STEP_DONE;
    if (pass.valid > 0 && pass.stale <= step_room(step))
        return visit(&pass, ELR_CLEAR_STALE, topic) ? STEP_DONE : STEP_E_MEMORY;
    if (pass.valid >= step_room(step)) return STEP_MORE;
    return cluster_add_clear_elr(step, topic) && visit(&pass, ELR_RESTORE_VALID, topic)
               ? STEP_DONE
               : STEP_E_MEMORY;
}
