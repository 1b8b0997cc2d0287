/* plan_topics.c - creates, alters and deletes topics. See steps.h. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/repair/set_aside_left.h"
#include "admin/tasks/topic_guard.h"
#include "core/config.h"
#include "core/protected_topics.h"
#include "declare/steps.h"

struct topic_requests {
    DECLARE_LIST(topics_creation) creations;
    DECLARE_LIST(topics_alteration) alterations;
    DECLARE_LIST(topics_growth) growths;
    declare_names deletions;
    DECLARE_LIST(struct uuid) deletion_ids;
    struct view registry_topic, protected_topics; /* See topic_guard.h. */
    uint32_t lowered;                             /* Values that `replicas_max` has changed. */
};

typedef DECLARE_LIST(configs_change) config_changes;

static struct planned_topic *planned(const struct declare_plan *plan,
                                     const struct declare_topic *topic)
{
    return &plan->topics[topic - plan->declaration->topics.items];
}

static int64_t limit_replicas(struct declare_plan *plan, int64_t wanted)
{
    if (plan->options.replicas_max == 0 || wanted <= plan->options.replicas_max) return wanted;
    plan->topic_requests->lowered++;
    return plan->options.replicas_max;
}

static struct view wanted_value(struct declare_plan *plan, const struct declare_pair *config)
{
    int64_t number = 0;
    if (!view_is(config->name, "min.insync.replicas") ||
        !config_parse_int64(config->value, &number))
        return config->value;
    return declare_format(plan->arena, "%lld", (long long)limit_replicas(plan, number));
}

/* Of equal names, the first counts. */
static void note_config(struct declare_plan *plan,
                        const struct declare_topic *topic,
                        struct view name,
                        struct view value)
{
    if (topic->records.count > 0)
        *DECLARE_ADD(plan->arena, planned(plan, topic)->configs) =
            (struct declare_pair){name, .value = value};
}

/* Reloads the metadata until it has the topic. */
static void await_topic(struct declare_plan *plan, struct view name)
{
    uint32_t retries = 0;
    for (uint32_t loads = 0; declare_is_ok(plan); loads++) {
        const topic_metadata *topic = talk_find_topic(plan->talk, name);
        if (topic != NULL && topic->partitions.count > 0) return;
        if ((loads > 0 && !declare_pause(plan, &retries, name)) || !declare_fetch_metadata(plan))
            return;
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static declare_topic_results new_results(struct declare_plan *plan, uint32_t count)
{
    declare_topic_results results = {.count = declare_is_ok(plan) ? count : 0};
    DECLARE_ARRAY(plan->arena, results.items, count);
    return results;
}

/* `harmless` is the error for a change that another process has made first. */
static bool check_results(struct declare_plan *plan,
                          const declare_topic_results *results,
                          int32_t responded,
                          int16_t harmless)
{
    if (!declare_responded(plan, responded == (int32_t)results->count)) return false;
    declare_foreach (result, *results)
        if (result->error != harmless) (void)declare_check_topic(plan, result);
    return declare_is_ok(plan);
}

/* Empty after a failure. */
static declare_topic_results send_creations(struct declare_plan *plan, enum topics_mode mode)
{
    struct topic_requests *requests = plan->topic_requests;
    declare_topic_results results = new_results(plan, requests->creations.count);
    int32_t responded = topics_create(plan->talk, requests->creations.items, (int32_t)results.count,
                                      mode, results.items);
    if (!check_results(plan, &results, responded, KAFKA_TOPIC_ALREADY_EXISTS)) results.count = 0;
    return results;
}

static void send_updates(struct declare_plan *plan, enum topics_mode mode)
{
    struct topic_requests *requests = plan->topic_requests;
    declare_topic_results results = new_results(plan, requests->alterations.count);
    int32_t responded = topics_alter_configs(plan->talk, requests->alterations.items,
                                             (int32_t)results.count, mode, results.items);
    if (!check_results(plan, &results, responded, KAFKA_NONE)) return;
    results = new_results(plan, requests->growths.count);
    responded = topics_add_partitions(plan->talk, requests->growths.items, (int32_t)results.count,
                                      mode, results.items);
    (void)check_results(plan, &results, responded,
                        mode == TOPICS_EXECUTE ? KAFKA_INVALID_PARTITIONS : KAFKA_NONE);
}

/* ---- missing topics -------------------------------------------------------------------------- */

static void add_creation(struct declare_plan *plan, const struct declare_topic *topic)
{
    topics_creation *creation = DECLARE_ADD(plan->arena, plan->topic_requests->creations);
    creation->name = topic->name;
    creation->num_partitions = topic->partitions;
    creation->replication_factor = (int16_t)limit_replicas(plan, topic->replicas);
    DECLARE_ARRAY(plan->arena, creation->configs.items, topic->configs.count);
    declare_foreach (config, topic->configs)
        creation->configs.items[creation->configs.count++] =
            (struct create_topics_request_creatable_topic_config){
                config->name, .value = wanted_value(plan, config)};
}

static void show_creation(struct declare_plan *plan,
                          const topics_creation *creation,
                          const struct topics_result *validated)
{
    const struct declare_topic *topic = declaration_find_topic(plan->declaration, creation->name);
    int32_t partitions = MAX(creation->num_partitions, validated->created->num_partitions);
    int32_t replicas = MAX(creation->replication_factor, validated->created->replication_factor);
    *planned(plan, topic) = (struct planned_topic){PLANNED_MISSING, .partitions = partitions};
    (void)declare_add_change(plan, DECLARE_TOPICS, DECLARE_CREATE, topic->name);
    if (partitions > 0)
        declare_add_property(plan, VIEW("partitions"), VIEW_NULL, declare_number(plan, partitions));
    if (replicas > 0)
        declare_add_property(plan, VIEW("replicas"), VIEW_NULL, declare_number(plan, replicas));
    declare_foreach (config, creation->configs) {
        declare_add_property(plan, config->name, VIEW_NULL, config->value);
        note_config(plan, topic, config->name, config->value);
    }
    declare_foreach (config, validated->created->configs)
        note_config(plan, topic, config->name, config->value);
}

/* A controller compares a new name only with those of the topics that exist already. */
static void check_collisions(struct declare_plan *plan)
{
    const struct declaration *d = plan->declaration;
    declare_index index = {0};
    declare_foreach (creation, plan->topic_requests->creations) {
        const struct declare_topic *topic = declaration_find_topic(d, creation->name);
        if (topic->place.line == 0) continue; /* --topic has always left this to the controller. */
        uint8_t *name = declare_get(plan->arena, topic->name.size);
        for (uint32_t i = 0; i < topic->name.size; i++)
            name[i] = topic->name.data[i] == '.' ? '_' : topic->name.data[i];
        *DECLARE_ADD(plan->arena, index) = (struct declare_entry){
            view_of(name, topic->name.size), topic->place, (uint32_t)(topic - d->topics.items)};
    }
    DECLARE_SORT(index, declare_compare_names);
    declare_foreach (entry, index)
        if (entry != index.items && view_equal(entry->name, entry[-1].name))
            declare_stop(
                plan, DECLARE_REFUSED, entry->place,
                "topic \"%s\" collides with \"%s\", because '.' and '_' are equivalent; rename one of them",
                view_string(d->topics.items[entry->position].name),
                view_string(d->topics.items[entry[-1].position].name));
}

static void plan_missing(struct declare_plan *plan)
{
    struct topic_requests *requests = plan->topic_requests;
    uint32_t kept = 0;
    declare_foreach (topic, plan->declaration->topics) {
        /* Strimzi used to write a KafkaTopic for each internal topic. An option means what it says.
         */
        if (topic->place.line > 0 &&
            topic_guard_loss(topic->name, requests->registry_topic) != NULL) {
            planned(plan, topic)->state = PLANNED_UNTOUCHED;
            declare_notice(plan, topic->place,
                           "topic \"%s\" is left to the cluster, because it is internal",
                           view_string(topic->name));
        } else if (talk_find_topic(plan->talk, topic->name) == NULL) {
            add_creation(plan, topic);
        }
    }
    check_collisions(plan);
    declare_topic_results results = send_creations(plan, TOPICS_VALIDATE);
    for (uint32_t i = 0; i < results.count; i++) {
        if (results.items[i].error == KAFKA_TOPIC_ALREADY_EXISTS) {
            await_topic(plan, results.items[i].name);
        } else {
            show_creation(plan, &requests->creations.items[i], &results.items[i]);
            requests->creations.items[kept++] = requests->creations.items[i];
        }
    }
    requests->creations.count = kept;
}

/* ---- existing topics ------------------------------------------------------------------------- */

/* Why nothing of this topic may be deleted or unset, or NULL. */
static const char *protection_of(const struct declare_plan *plan, const struct topics_result *found)
{
    const struct topic_requests *requests = plan->topic_requests;
    struct view name = found->name;
    if (!declare_is_in_prefix(plan->declaration, name)) return "outside the declared prefixes";
    if (declare_is_excluded(plan->declaration, name)) return "excluded";
    if (name.data[0] == '_' || talk_find_topic(plan->talk, name)->is_internal ||
        view_equal(name, requests->registry_topic))
        return "internal";
    if (declare_is_mirrored(&found->configs)) return "mirrored or being restored";
    return protected_topics_include(requests->protected_topics, name)
               ? "listed in " PROTECTED_TOPICS
               : NULL;
}

static bool has_all_items(struct view list, struct view items)
{
    struct view item;
    for (struct view rest = config_list(items); config_list_next(&rest, &item);)
        if (!config_list_has(list, item)) return false;
    return true;
}

static double double_of(struct view value)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "%.*s", (int)MIN(value.size, 127U),
                   (const char *)value.data);
    return strtod(text, NULL);
}

/* Brokers return a value as they have parsed it: 0.00010 is 1.0E-4 on Kafka. */
bool declare_has_value(const configs_entry *entry, struct view wanted)
{
    const struct config_def *def = config_find(CONFIG_TOPIC, entry->name);
    struct view value = entry->value;
    int64_t numbers[2];
    bool flags[2];
    if (value.null) return true; /* It is sensitive. */
    switch (def != NULL ? def->type : (uint8_t)entry->config_type) {
    case CONFIG_SHORT:
    case CONFIG_INT:
    case CONFIG_LONG:
        return config_parse_int64(value, &numbers[0]) && config_parse_int64(wanted, &numbers[1]) &&
               numbers[0] == numbers[1];
    case CONFIG_DOUBLE: return double_of(value) == double_of(wanted);
    case CONFIG_BOOLEAN:
        return config_parse_bool(value, &flags[0]) && config_parse_bool(wanted, &flags[1]) &&
               flags[0] == flags[1];
    case CONFIG_LIST: return has_all_items(value, wanted) && has_all_items(wanted, value);
    default: return view_equal(config_trim(value), config_trim(wanted));
    }
}

bool declare_config_matches(const struct declare_options *options,
                            const struct declare_pair *config,
                            struct view value)
{
    int64_t wanted = 0;
    int64_t found = 0;
    if (value.null) return false;
    if (view_is(config->name, "min.insync.replicas") &&
        config_parse_int64(config->value, &wanted) && config_parse_int64(value, &found) &&
        found == options->replicas_max && wanted > found)
        return true;
    return declare_has_value(&(configs_entry){.name = config->name, .value = value}, config->value);
}

/* Adds the property to the last change if that is the same action on this topic. */
static void show(struct declare_plan *plan,
                 const struct declare_topic *topic,
                 enum declare_action action,
                 const char *reason,
                 struct declare_property property)
{
    struct declare_change *last =
        plan->changes.count > 0 ? &plan->changes.items[plan->changes.count - 1] : NULL;
    if (last == NULL || last->action != action || last->reason != reason ||
        !view_equal(last->name, topic->name))
        declare_add_change(plan, DECLARE_TOPICS, action, topic->name)->reason = reason;
    declare_add_property(plan, property.name, property.from, property.to);
}

static void plan_partitions(struct declare_plan *plan,
                            const struct declare_topic *topic,
                            const topic_metadata *metadata)
{
    const char *name = view_string(topic->name);
    int32_t count = metadata->partitions.count;
    if (topic->partitions == DECLARE_DEFAULT || topic->partitions == count) return;
    if (topic->partitions < count) {
        declare_stop(plan, DECLARE_REFUSED, topic->place,
                     "topic \"%s\" has %d partitions, which cannot be reduced to %d", name, count,
                     topic->partitions);
        declare_hint(
            plan,
            "declare %d partitions, or give up the topic's records with `dohle topic delete %s`",
            count, name);
        return;
    }
    /* A controller gives a new partition as many replicas as an old one has at that moment. */
    if (declare_count_replicas(plan, metadata).has_extra) {
        declare_stop(
            plan, DECLARE_REFUSED, topic->place,
            "topic \"%s\" is being reassigned, so new partitions would get too many replicas",
            name);
        declare_hint(
            plan,
            "apply again when `dohle cluster rebalance --status` shows no move, or first run `dohle cluster rebalance --cancel`");
        return;
    }
    declare_notice(plan, topic->place,
                   "with more partitions, most keys of topic \"%s\" move to another partition",
                   name);
    planned(plan, topic)->partitions = topic->partitions;
    *DECLARE_ADD(plan->arena, plan->topic_requests->growths) =
        (topics_growth){topic->name, topic->partitions, .assignments.count = -1};
    show(plan, topic, DECLARE_ALTER, NULL,
         (struct declare_property){VIEW("partitions"), declare_number(plan, count),
                                   declare_number(plan, topic->partitions)});
}

static void check_replicas(struct declare_plan *plan,
                           const struct declare_topic *topic,
                           struct declare_replicas found)
{
    const char *name = view_string(topic->name);
    int32_t replicas = found.lowest;
    if (topic->replicas == DECLARE_DEFAULT) return;
    if (replicas <= topic->replicas && replicas >= limit_replicas(plan, topic->replicas)) {
        if (found.highest > topic->replicas)
            show(plan, topic, DECLARE_KEEP,
                 "only some partitions; see `dohle cluster rebalance --lower-replication-factor`",
                 (struct declare_property){VIEW("replicas"), declare_number(plan, found.highest),
                                           VIEW_NULL});
        return;
    }
    declare_stop(plan, DECLARE_REFUSED, topic->place,
                 "topic \"%s\" has replication factor %d, not %d", name, replicas, topic->replicas);
    if (replicas > topic->replicas && found.is_uncertain)
        declare_hint(
            plan,
            "a reassignment adds replicas for a while; check with `dohle cluster rebalance --status`");
    if (replicas > topic->replicas)
        declare_hint(plan,
                     "first run `dohle cluster rebalance --topic %s --lower-replication-factor %d`",
                     name, topic->replicas);
    else
        declare_hint(
            plan,
            "first run `dohle cluster rebalance --topic %s --replication-factor %d`, or add --max-replicas %d",
            name, topic->replicas, replicas);
}

static void plan_configs(struct declare_plan *plan,
                         const struct declare_topic *topic,
                         const struct topics_result *found)
{
    config_changes changes = {0};
    const char *reason = plan->options.unset_configs ? protection_of(plan, found)
                                                     : "not declared; see --delete-extra configs";
    declare_foreach (config, topic->configs) {
        const configs_entry *entry = declare_find_config(&found->configs, config->name);
        struct view value = wanted_value(plan, config);
        bool is_set = declare_is_override(entry);
        note_config(plan, topic, config->name, value);
        if (is_set && (declare_has_value(entry, value) || declare_has_value(entry, config->value)))
            continue;
        *DECLARE_ADD(plan->arena, changes) =
            (configs_change){config->name, CONFIGS_SET, .value = value};
        show(plan, topic, DECLARE_ALTER, NULL,
             (struct declare_property){config->name, is_set ? entry->value : VIEW_NULL, value});
    }
    declare_foreach (entry, found->configs) {
        if (!declare_is_override(entry) || !declare_pair_value(&topic->configs, entry->name).null)
            continue;
        show(plan, topic, reason == NULL ? DECLARE_UNSET : DECLARE_KEEP, reason,
             (struct declare_property){entry->name, entry->value, VIEW_NULL});
        if (reason != NULL) continue;
        if (topic->empty_config.line > 0)
            declare_refuse_empty(
                plan, &(struct declare_gap){topic->empty_config, "\"config\" is empty", 0});
        declare_check_deletion(plan, DECLARE_GAP_CONFIGS, topic->name);
        *DECLARE_ADD(plan->arena, changes) =
            (configs_change){entry->name, CONFIGS_DELETE, .value = VIEW_NULL};
    }
    if (changes.count > 0)
        *DECLARE_ADD(plan->arena, plan->topic_requests->alterations) =
            (topics_alteration){CONFIGS_TOPIC, topic->name, .configs.items = changes.items,
                                .configs.count = (int32_t)changes.count};
}

/* The changes of a topic are next to each other, and in the order of the alterations. */
static void plan_retention(struct declare_plan *plan)
{
    DECLARE_LIST(struct retention_loss) losses = {0};
    declare_foreach (alteration, plan->topic_requests->alterations)
        *DECLARE_ADD(plan->arena, losses) =
            (struct retention_loss){alteration->resource_name, alteration->configs.items,
                                    .change_count = alteration->configs.count};
    if (losses.count == 0 ||
        !declare_responded(plan, retention_loss_of_topics(plan->talk, losses.items, losses.count)))
        return;
    for (uint32_t i = plan->changes.count; i-- > 0 && losses.count > 0;) {
        struct declare_change *change = &plan->changes.items[i];
        const struct retention_loss *loss = &losses.items[losses.count - 1];
        if (change->action == DECLARE_KEEP || !view_equal(change->name, loss->topic)) continue;
        if (loss->text.size > 0) change->retention = loss;
        plan->loss_count += loss->records != 0;
        losses.count--;
    }
}

static void plan_declared(struct declare_plan *plan,
                          const struct declare_topic *topic,
                          const struct topics_result *found)
{
    const topic_metadata *metadata = talk_find_topic(plan->talk, topic->name);
    planned(plan, topic)->partitions = metadata->partitions.count;
    if (declare_is_mirrored(&found->configs)) {
        planned(plan, topic)->state = PLANNED_UNTOUCHED;
        declare_add_change(plan, DECLARE_TOPICS, DECLARE_KEEP, topic->name)->reason =
            "mirrored or being restored";
    } else if (declare_updates(plan)) {
        check_replicas(plan, topic, declare_count_replicas(plan, metadata));
        plan_partitions(plan, topic, metadata);
        plan_configs(plan, topic, found);
    }
    declare_foreach (entry, found->configs)
        note_config(plan, topic, entry->name, entry->value);
}

static void plan_undeclared(struct declare_plan *plan, const struct topics_result *found)
{
    static const char *const generated[] = {"-changelog", "-repartition",
                                            "-subscription-registration-topic",
                                            "-subscription-response-topic", ".internal"};
    const char *reason = protection_of(plan, found);
    for (size_t i = 0; reason == NULL && i < ARRAY_SIZE(generated); i++)
        if (declare_has_suffix(found->name, generated[i]))
            reason = "named like an internal topic of Kafka Streams or MirrorMaker";
    if (reason == NULL && !plan->options.delete_topics)
        reason = "not declared; see --delete-extra topics";
    declare_add_change(plan, DECLARE_TOPICS, reason == NULL ? DECLARE_DELETE : DECLARE_KEEP,
                       found->name)
        ->reason = reason;
    if (reason != NULL) return;
    declare_check_deletion(plan, DECLARE_GAP_TOPICS, found->name);
    *DECLARE_ADD(plan->arena, plan->topic_requests->deletions) = found->name;
    *DECLARE_ADD(plan->arena, plan->topic_requests->deletion_ids) =
        talk_find_topic(plan->talk, found->name)->topic_id;
}

static void plan_existing(struct declare_plan *plan)
{
    const struct declaration *d = plan->declaration;
    declare_names names = {0};
    declare_foreach (topic, d->topics)
        if (planned(plan, topic)->state == PLANNED_EXISTING &&
            (declare_updates(plan) || topic->records.count > 0))
            *DECLARE_ADD(plan->arena, names) = topic->name;
    /* An application may create a deleted topic again at once, so deletions are not verified. */
    if (declare_updates(plan) && !plan->is_verification)
        declare_foreach (topic, plan->talk->metadata->topics)
            if (declare_is_in_prefix(d, topic->name) &&
                declaration_find_topic(d, topic->name) == NULL)
                *DECLARE_ADD(plan->arena, names) = topic->name;
    declare_topic_results results = declare_fetch_configs(plan, &names);
    declare_foreach (found, results) {
        const struct declare_topic *topic = declaration_find_topic(d, found->name);
        if (topic != NULL)
            plan_declared(plan, topic, found);
        else
            plan_undeclared(plan, found);
    }
}

/* ---- the step -------------------------------------------------------------------------------- */

static void read_guards(struct declare_plan *plan)
{
    struct topic_requests *requests = plan->topic_requests;
    requests->registry_topic = topic_guard_registry_topic(plan->talk);
    if (plan->declaration->prefixes.count == 0) return;
    requests->protected_topics = topic_guard_protected_topics(plan->talk);
    if (!requests->protected_topics.null ||
        !(plan->options.delete_topics || plan->options.unset_configs))
        return;
    declare_stop(plan, DECLARE_REFUSED, DECLARE_NO_PLACE,
                 "could not read " PROTECTED_TOPICS ", which needs DescribeConfigs on the cluster");
    declare_hint(
        plan,
        "give an administrator's login with -F FILE, or use `dohle topic delete` and `dohle topic alter --unset`");
}

void declare_plan_topics(struct declare_plan *plan)
{
    DECLARE_ARRAY(plan->arena, plan->topic_requests, 1);
    if (!declare_fetch_replicas(plan)) return;
    if (declare_updates(plan)) read_guards(plan);
    plan_missing(plan);
    if (declare_is_ok(plan)) plan_existing(plan);
    if (!plan->is_verification) send_updates(plan, TOPICS_VALIDATE);
    if (!plan->is_verification && declare_is_ok(plan)) plan_retention(plan);
    if (declare_is_ok(plan))
        set_aside_left_warn(plan->talk, plan->topic_requests->deletions.items,
                            plan->topic_requests->deletions.count);
    if (plan->topic_requests->lowered > 0 && declare_is_ok(plan))
        declare_notice(plan, DECLARE_NO_PLACE,
                       "the declared replication factors and min.insync.replicas are lowered to %d",
                       plan->options.replicas_max);
}

static void delete_topics(struct declare_plan *plan)
{
    const declare_names *names = &plan->topic_requests->deletions;
    declare_topic_results results = new_results(plan, names->count);
    if (results.count == 0) return;
    struct view last = names->items[names->count - 1];
    const topic_metadata *before = talk_find_topic(plan->talk, last);
    int32_t responded =
        topics_delete_by_id(plan->talk, names->items, plan->topic_requests->deletion_ids.items,
                            (int32_t)results.count, results.items);
    if (!check_results(plan, &results, responded, KAFKA_UNKNOWN_TOPIC_OR_PARTITION)) return;
    for (uint32_t retries = 0; before != NULL && declare_fetch_metadata(plan);) {
        const topic_metadata *now = talk_find_topic(plan->talk, last);
        if (now == NULL || !uuid_equal(now->topic_id, before->topic_id) ||
            !declare_pause(plan, &retries, last))
            return;
    }
}

/* The plan may have waited long for its confirmation. */
static void recheck_deletions(struct declare_plan *plan)
{
    declare_names names = {0};
    DECLARE_LIST(struct uuid) ids = {0};
    declare_foreach (change, plan->changes) {
        if (change->kind != DECLARE_TOPICS ||
            (change->action != DECLARE_DELETE && change->action != DECLARE_UNSET))
            continue;
        const topic_metadata *topic = talk_find_topic(plan->talk, change->name);
        *DECLARE_ADD(plan->arena, names) = change->name;
        *DECLARE_ADD(plan->arena, ids) = topic != NULL ? topic->topic_id : (struct uuid){0};
    }
    if (names.count == 0 || !declare_fetch_metadata(plan)) return;
    read_guards(plan);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < names.count; i++) {
        const topic_metadata *topic = talk_find_topic(plan->talk, names.items[i]);
        if (topic == NULL) continue;
        if (!uuid_equal(topic->topic_id, ids.items[i]))
            declare_stop(plan, DECLARE_REFUSED, DECLARE_NO_PLACE,
                         "topic \"%.*s\" was recreated after the plan was made",
                         VIEW_ARG(topic->name));
        names.items[kept++] = names.items[i];
    }
    names.count = kept;
    declare_topic_results results = declare_fetch_configs(plan, &names);
    declare_foreach (found, results) {
        const char *protection = protection_of(plan, found);
        if (protection != NULL)
            declare_stop(plan, DECLARE_REFUSED, DECLARE_NO_PLACE, "topic \"%.*s\" is now %s",
                         VIEW_ARG(found->name), protection);
    }
}

void declare_execute_topics(struct declare_plan *plan)
{
    recheck_deletions(plan);
    declare_topic_results created = send_creations(plan, TOPICS_EXECUTE);
    send_updates(plan, TOPICS_EXECUTE);
    delete_topics(plan);
    declare_foreach (result, created) {
        planned(plan, declaration_find_topic(plan->declaration, result->name))->state =
            result->error == KAFKA_NONE ? PLANNED_CREATED : PLANNED_EXISTING;
        await_topic(plan, result->name);
    }
}
