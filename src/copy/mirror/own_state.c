/* own_state.c - see own_state.h. */
#include "copy/mirror/own_state.h"

#include "base/copy_ranges.h"
#include "copy/mirror/differences.h"
#include "copy/mirror/standby/stored_options.h"
#include "core/config.h"
#include "text/view_text.h"

#define LIST_PREFIX "keeps/"

struct view own_state_list(const struct backup_topic *topic)
{
    struct view rest = backup_config(topic, RESTORE_CONFIG);
    if (!view_skip(&rest, RESTORE_MIRROR_PREFIX)) return VIEW_EMPTY;
    for (int part = 0; part < 2 && rest.size > 0; part++)
        (void)view_until(&rest, '/');
    return view_skip(&rest, LIST_PREFIX) ? rest : VIEW_EMPTY;
}

struct view own_state_source_id(const struct backup_topic *topic)
{
    struct view id = backup_config(topic, RESTORE_CONFIG);
    struct view list = own_state_list(topic);
    if (list.size > 0) id.size -= list.size + (uint32_t)strlen("/" LIST_PREFIX);
    return id;
}

bool own_state_keeps_records(const struct backup_topic *topic)
{
    return config_list_has(own_state_list(topic), VIEW(OWN_STATE_RECORDS));
}

bool own_state_keeps_groups(const struct backup_topic *topic)
{
    return config_list_has(own_state_list(topic), VIEW(OWN_STATE_GROUPS));
}

/* An unrelated topic, such as one that a client has created by mistake, has nothing to keep. */
static bool is_related(const struct mirror *mirror, const struct mirror_topic *topic)
{
    for (uint32_t i = 0; i < topic->source->partitions.count; i++)
        if (topic->partitions[i].common_end > 0) return true;
    return copy_range_of(topic->source->source_epoch) > mirror_range_of(&mirror->to, topic->name);
}

static bool has_older_records(const struct mirror_topic *topic)
{
    for (uint32_t i = 0; i < topic->source->partitions.count; i++)
        if (topic->partitions[i].common_end > 0 &&
            topic->local->partitions.items[i].start < topic->source->partitions.items[i].start)
            return true;
    return false;
}

static bool decides_retention(struct view name)
{
    return view_is(name, "retention.ms") || view_is(name, "retention.bytes") ||
           view_is(name, "cleanup.policy");
}

static bool retains_more(const struct mirror_topic *topic, struct view name)
{
    if (view_is(name, "cleanup.policy"))
        return (!backup_has_policy(topic->local, "delete") ||
                backup_has_policy(topic->source, "delete")) &&
               (!backup_has_policy(topic->local, "compact") ||
                backup_has_policy(topic->source, "compact"));
    return differences_raises_retention(
        topic->source, (struct backup_pair){name, backup_config(topic->local, view_string(name))});
}

bool own_state_keeps_config(const struct mirror_topic *topic, struct view name)
{
    return config_list_has(own_state_list(topic->local), name) &&
           (!decides_retention(name) || retains_more(topic, name));
}

/* A mirror of release 0.6.0 has only stored that it had some --topic-config. The topic's own mirror
 * decides, because `options` has only those on which all agree, including a drill's. */
static bool was_chosen(struct mirror *mirror,
                       const struct mirror_topic *topic,
                       const backup_pairs *options,
                       struct view name)
{
    int64_t id = mirror_checkpoints_of(&mirror->reverse, topic->source->name, topic->source->id)
                     .state.mirror_id;
    struct mirror_report report = mirror_checkpoints_report(&mirror->reverse, id);
    backup_pairs own = stored_options_decode(&mirror->arena, report.options);
    if (options->count == 0) return report.choice >= CHOICE_CONFIGS;
    if (own.count > 0) options = &own;
    backup_foreach (option, *options) {
        struct view value = option->value;
        if (view_is(option->name, "topic-config") && view_equal(view_until(&value, '='), name) &&
            view_equal(value, backup_config(topic->source, view_string(name))))
            return true;
    }
    return false;
}

static struct view append(struct arena *arena, struct view list, struct view name)
{
    return list.size == 0 ? name : view_format(arena, "%.*s,%.*s", VIEW_ARG(list), VIEW_ARG(name));
}

static struct view list_kept(struct mirror *mirror,
                             const struct mirror_topic *topic,
                             const backup_pairs *options)
{
    struct arena *arena = &mirror->arena;
    struct view list = VIEW_EMPTY;
    bool keeps_records = has_older_records(topic);
    backup_pairs changes = mirror_config_changes(mirror, topic);
    backup_foreach (change, changes) {
        bool decides = decides_retention(change->name);
        if (view_is(change->name, RESTORE_CONFIG) ||
            !(decides ? retains_more(topic, change->name)
                      : was_chosen(mirror, topic, options, change->name)))
            continue;
        keeps_records |= decides && !view_is(change->name, "cleanup.policy");
        list = append(arena, list, change->name);
    }
    /* Nothing else ever deletes the records that Kafka Streams has purged in the source. */
    return keeps_records && !backup_is_purged(topic->source)
               ? append(arena, list, VIEW(OWN_STATE_RECORDS))
               : list;
}

void own_state_decide(struct mirror *mirror,
                      const struct mirror_topic *topic,
                      const backup_pairs *options)
{
    struct arena *arena = &mirror->arena;
    struct view list = is_related(mirror, topic) ? list_kept(mirror, topic, options) : VIEW_EMPTY;
    if (topic->has_own_groups) list = append(arena, list, VIEW(OWN_STATE_GROUPS));
    if (list.size > 0)
        backup_set(arena, &topic->source->configs, VIEW(RESTORE_CONFIG),
                   view_format(arena, "%.*s/" LIST_PREFIX "%.*s",
                               VIEW_ARG(own_state_source_id(topic->source)), VIEW_ARG(list)));
    if (arena->failed) backup_out_of_memory();
}
