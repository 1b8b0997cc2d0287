/* cluster_copy.c - see cluster_copy.h. */
#include "core/controller/cluster_copy.h"

#include "base/copy_ranges.h"
#include "core/metadata/image_records.h"
#include "core/restore.h"
#include "gen/partition_record.h"
#include "gen/producer_ids_record.h"

/* ---- who may change the state ---------------------------------------------------------------- */

/* Every id that a command makes has a slash. */
static bool is_id_of_command(struct view id)
{
    for (uint32_t i = 0; i < id.size; i++)
        if (id.data[i] == '/') return true;
    return false;
}

/* NULL if the id may change. */
static const char *transition_fault(enum copies_state from,
                                    const struct cluster_copy_request *request)
{
    enum copies_state to = copies_state_of_id(request->id);
    bool by_command = request->origin == COPY_FROM_COMMAND;
    if (from == COPIES_WRITABLE) {
        /* A second promotion would abort the transactions of local producers. */
        if (to == COPIES_PROMOTING)
            return "the topic has already been promoted; `dohle mirror status` lists the remaining mirrors";
        /* A tool may have saved the id before the promotion. */
        if (by_command || !is_id_of_command(request->id)) return NULL;
        return "the topic is writable, and only `dohle mirror demote` makes it a mirror; leave out " RESTORE_CONFIG;
    }
    if (from == COPIES_RESTORING) {
        if (by_command) return NULL;
        return "the topic is being restored, so " RESTORE_CONFIG
               " cannot change; if `dohle restore` has stopped, run it again";
    }
    if (to == COPIES_PROMOTING || (by_command && to == COPIES_MIRRORING)) return NULL;
    if (by_command && from == COPIES_PROMOTING && to == COPIES_WRITABLE) return NULL;
    return "the topic is a read-only mirror, so " RESTORE_CONFIG
           " cannot change; `dohle mirror promote` makes it writable";
}

static bool changes_id(struct view before, const struct cluster_copy_request *request)
{
    return request->origin != COPY_NOT_REQUESTED && (before.size > 0 || request->id.size > 0) &&
           !view_equal(before, request->id);
}

enum kafka_error cluster_copy_check(const struct cluster *cluster,
                                    const struct step *step,
                                    struct view topic,
                                    const struct cluster_copy_request *request,
                                    struct view *message)
{
    struct view before = copies_id(cluster->image, topic);
    if (!changes_id(before, request)) return KAFKA_NONE;
    *message = view_of_string(transition_fault(copies_state_of_id(before), request));
    return message->null ? cluster_copy_authorize(step, message) : KAFKA_POLICY_VIOLATION;
}

enum kafka_error cluster_copy_authorize(const struct step *step, struct view *message)
{
    if (cluster_allows(step, CLUSTER_OP_ALTER, CLUSTER_ON_CLUSTER, CLUSTER_ON_CLUSTER_NAME))
        return KAFKA_NONE;
    *message = VIEW("a change of " RESTORE_CONFIG " needs the permission Alter on the cluster");
    return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

/* ---- producer ids and leader epochs ---------------------------------------------------------- */

/* The source may be a former standby, and its counter cannot be read, so the new id is random. */
bool cluster_copy_move_producer_ids(const struct cluster *cluster, struct step *step)
{
    if (copies_have_existed(cluster->image)) return true;
    for (uint32_t i = 0; i < step->record_count; i++)
        if (step->records[i].value.message == &wire_producer_ids_record) return true;
    struct producer_ids_record *record = step_add(step, &wire_producer_ids_record, 0);
    if (record == NULL) return false;
    record->broker_id = -1;
    record->broker_epoch = -1;
    record->next_producer_id = COPY_RANGE_PRODUCER_ID_MIN +
                               (int64_t)(step_random(step) % (COPY_RANGE_PRODUCER_ID_MIN / 2));
    return true;
}

/* The first range from `least` on that a topic in this state can have. */
static int32_t range_for(enum copies_state state, int32_t least)
{
    int32_t range = MIN(least, COPY_RANGE_LAST - 1);
    return copy_range_is_writable(range) == (state == COPIES_WRITABLE) ? range : range + 1;
}

int32_t cluster_copy_first_epoch(int32_t source_epoch)
{
    return range_for(COPIES_MIRRORING, copy_range_of(source_epoch) + 1) * COPY_RANGE_EPOCHS;
}

/* A PartitionChangeRecord can only add 1 to the epoch, so the whole partition is written again. */
bool cluster_copy_enter_range(const struct cluster *cluster,
                              struct step *step,
                              struct change_place place,
                              int32_t range)
{
    const struct image_partition *partition = image_partition(place.topic, place.index);
    struct step_record current;
    assert(range > copy_range_of(partition->leader_epoch));
    if (!image_record_of_partition(image_metadata_version(cluster->image), partition, place.topic,
                                   place.index, step->arena, &current))
        return false;
    struct partition_record *record = step_add(step, &wire_partition_record, current.value.version);
    if (record == NULL) return false;
    *record = *(const struct partition_record *)current.value.value;
    record->leader_epoch = range * COPY_RANGE_EPOCHS;
    record->partition_epoch++;
    return true;
}

/* A partition that is in a suitable range stays there, so this can be repeated. */
static enum step_result enter_ranges(const struct cluster *cluster,
                                     struct step *step,
                                     const struct image_topic *topic,
                                     const struct cluster_copy_request *request,
                                     uint32_t reserve)
{
    bool is_demotion = copies_state(cluster->image, topic->name) == COPIES_WRITABLE;
    assert(reserve + 1 < STEP_RECORDS_MAX);
    if (step_room(step) <= reserve) return STEP_MORE;
    if (!cluster_copy_move_producer_ids(cluster, step)) return STEP_E_MEMORY;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct image_partition *partition = image_partition(topic, i);
        if (partition == NULL) continue;
        int32_t own = copy_range_of(partition->leader_epoch);
        int32_t source = copy_range_of(request->source_epoch);
        /* The source of a demoted topic is its promoted copy. */
        if (is_demotion && request->source_epoch < 0 && copy_range_is_writable(own))
            source = own + 2;
        int32_t range = range_for(copies_state_of_id(request->id), MAX(own, source + 1));
        if (range <= own) continue;
        if (step_room(step) <= reserve) return STEP_MORE;
        if (!cluster_copy_enter_range(cluster, step, (struct change_place){topic, i}, range))
            return STEP_E_MEMORY;
    }
    return STEP_DONE;
}

enum step_result cluster_copy_change(const struct cluster *cluster,
                                     struct step *step,
                                     const struct image_topic *topic,
                                     const struct cluster_copy_request *request,
                                     uint32_t reserve)
{
    if (!changes_id(copies_id(cluster->image, topic->name), request)) return STEP_DONE;
    return enter_ranges(cluster, step, topic, request, reserve);
}

/* ---- copies of release 0.4.0 ----------------------------------------------------------------- */

static const struct image_topic *next_copy(const struct image *image,
                                           const struct image_topic *topic)
{
    do
        topic = (const struct image_topic *)image_next(image, IMAGE_TOPIC,
                                                       topic == NULL ? NULL : &topic->object);
    while (topic != NULL && copies_state(image, topic->name) == COPIES_WRITABLE);
    return topic;
}

bool cluster_copy_exists(const struct cluster *cluster)
{
    return next_copy(cluster->image, NULL) != NULL;
}

enum step_result cluster_copy_upgrade(const struct cluster *cluster, struct step *step)
{
    enum step_result result = STEP_DONE;
    const struct image_topic *topic = NULL;
    while (result == STEP_DONE && (topic = next_copy(cluster->image, topic)) != NULL) {
        struct cluster_copy_request request = {.id = copies_id(cluster->image, topic->name),
                                               .source_epoch = -1};
        result = enter_ranges(cluster, step, topic, &request, 0);
    }
    return result;
}
