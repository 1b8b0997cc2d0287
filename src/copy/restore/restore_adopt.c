/* restore_adopt.c - takes over topics that exist in the cluster, but never had a record.
 *
 * A record may arrive until a topic is read-only. The restore would take it for one of its own, and
 * the archived retention could delete it. So a topic first gets an id that no restore writes under:
 *
 *   writable -> locked -> still empty: it gets its configs, partitions and restore id
 *                      -> otherwise it becomes writable again, and nothing else has changed
 *
 * Any restore can continue with a locked topic. */
#include "copy/restore/restore_inside.h"
#include "core/restore.h"
#include "text/view_text.h"

#define LOCKED_SUFFIX "adopting" /* After the option that resumes the restore, and a slash. */

const struct restore_adoption *restore_adoption_of(const struct restore *restore,
                                                   const struct backup_topic *topic)
{
    return &restore_topic_of(restore, topic)->adoption;
}

static void plan_config(struct arena *arena,
                        const topic_configs *present,
                        const struct backup_pair *wanted,
                        struct restore_adoption *out)
{
    struct view old = brokers_config(present, wanted->name);
    if (wanted->value.null || view_is(wanted->name, RESTORE_CONFIG) ||
        view_equal(old, wanted->value))
        return;
    backup_set(arena, &out->configs, wanted->name, wanted->value);
    backup_set(arena, &out->old_configs, wanted->name, old);
}

bool restore_plan_adoption(struct restore *restore,
                           const struct backup_topic *topic,
                           const topic_configs *configs)
{
    const topic_metadata *metadata = talk_find_topic(&restore->brokers.talk, topic->target);
    struct restore_adoption *out = &restore_topic_of(restore, topic)->adoption;
    struct view id = brokers_config(configs, VIEW(RESTORE_CONFIG));
    struct view suffix = id;
    (void)view_until(&suffix, '/');
    if (id.size > 0 && (id.data[0] != '-' || !view_is(suffix, LOCKED_SUFFIX))) return false;
    *out = (struct restore_adoption){id.size == 0 ? ADOPTION_WRITABLE : ADOPTION_LOCKED,
                                     metadata->partitions.count, .replication_factor = INT16_MAX};
    backup_foreach (partition, metadata->partitions)
        out->replication_factor = MIN(out->replication_factor, partition->replica_nodes.count);
    backup_foreach (config, topic->configs)
        plan_config(&restore->arena, configs, config, out);
    backup_foreach (inherited, topic->defaults)
        if (backup_value(&topic->configs, inherited->name).null)
            plan_config(&restore->arena, configs, inherited, out);
    return true;
}

/* The topics to adopt, each with the number of partitions that it has in the cluster. Their
 * partitions are not to be read. The list is in the client's arena. */
static struct backup_state find_topics(struct restore *restore)
{
    struct backup_state found = {0};
    backup_foreach (topic, restore->state.topics) {
        const struct restore_adoption *adoption = restore_adoption_of(restore, topic);
        if (adoption->state == ADOPTION_NONE) continue;
        *BACKUP_ADD(&restore->brokers.talk.arena, found.topics) = (struct backup_topic){
            topic->name, .partitions.count = (uint32_t)adoption->partition_count,
            .target = topic->target, .source_epoch = topic->source_epoch};
    }
    return found;
}

static struct offset_rows list_ends(struct brokers *brokers, const struct backup_state *state)
{
    struct offset_rows rows = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, &rows, OFFSETS_END);
    return rows;
}

static bool has_had_records(const struct offset_rows *rows, const struct backup_topic *topic)
{
    for (uint32_t i = 0; i < topic->partitions.count; i++)
        if (offsets_row_of(rows, topic->target, (int32_t)i)->end > 0) return true;
    return false;
}

enum copy_result restore_check_adoptions(struct restore *restore)
{
    struct backup_state found = find_topics(restore);
    uint32_t refused = 0;
    if (found.topics.count == 0) return COPY_OK;
    struct offset_rows rows = list_ends(&restore->brokers, &found);
    backup_foreach (present, found.topics) {
        const struct backup_topic *topic = backup_find_topic(&restore->state, present->name);
        /* The execution must get to a locked topic with records, to make it writable. */
        if (has_had_records(&rows, present)) {
            if (restore_adoption_of(restore, topic)->state == ADOPTION_LOCKED) continue;
            restore_refuse_existing(restore->job, topic->target);
            refused++;
        } else if (present->partitions.count > topic->partitions.count) {
            (void)copy_fail(
                restore->job,
                "topic \"%.*s\" exists with %u partitions instead of %u, so new records of a key would go to another partition",
                VIEW_ARG(topic->target), present->partitions.count, topic->partitions.count);
            refused++;
        }
    }
    if (refused == 0) return brokers_check_rows(&restore->brokers, &rows);
    restore_hint_at_existing(restore);
    return COPY_FAILED;
}

static void set_states(struct restore *restore,
                       const struct backup_state *found,
                       enum restore_adoption_state state)
{
    backup_foreach (topic, found->topics)
        restore_topic_of(restore, backup_find_topic(&restore->state, topic->name))->adoption.state =
            state;
}

/* COPY_OK: the topics are read-only and empty. */
static enum copy_result lock_topics(struct restore *restore, const struct backup_state *found)
{
    struct brokers *brokers = &restore->brokers;
    uint32_t refused = 0;
    set_states(restore, found, ADOPTION_LOCKED);
    enum copy_result result = brokers_set_restore_id(
        brokers, found, view_format(&restore->arena, "%s/" LOCKED_SUFFIX, restore->option));
    if (result != COPY_OK) return result;
    struct offset_rows rows = list_ends(brokers, found);
    backup_foreach (topic, found->topics)
        refused += has_had_records(&rows, topic);
    if (refused == 0) return brokers_check_rows(brokers, &rows);
    result = brokers_set_restore_id(brokers, found, VIEW_NULL);
    if (result != COPY_OK) return result;
    set_states(restore, found, ADOPTION_WRITABLE);
    backup_foreach (topic, found->topics)
        if (has_had_records(&rows, topic))
            (void)copy_fail(
                restore->job,
                "topic \"%.*s\" has just got records, so it keeps them and stays writable",
                VIEW_ARG(topic->target));
    restore_hint_at_existing(restore);
    return COPY_FAILED;
}

/* The id comes last, so a topic that has it needs nothing more. */
static enum copy_result adopt(struct restore *restore, struct backup_topic *topic)
{
    struct brokers *brokers = &restore->brokers;
    struct restore_adoption *adoption = &restore_topic_of(restore, topic)->adoption;
    struct backup_state one = {.topics.items = topic, .topics.count = 1};
    enum copy_result result = adoption->configs.count == 0
                                  ? COPY_OK
                                  : brokers_alter(brokers, topic, 1, &adoption->configs);
    if (result == COPY_FAILED) copy_hint(restore->job, RESTORE_CONFIG_HINT);
    if (result == COPY_OK && (uint32_t)adoption->partition_count < topic->partitions.count)
        result = restore_add_partitions(brokers, topic);
    if (result == COPY_OK)
        result = brokers_set_restore_id(brokers, &one, backup_config(topic, RESTORE_CONFIG));
    topic->exists = result == COPY_OK;
    return result;
}

enum copy_result restore_adopt_topics(struct restore *restore)
{
    struct backup_state found = find_topics(restore);
    enum copy_result result = found.topics.count == 0 ? COPY_OK : lock_topics(restore, &found);
    backup_foreach (topic, found.topics)
        if (result == COPY_OK)
            result = adopt(restore, backup_find_topic(&restore->state, topic->name));
    return result;
}
