/* export.c - see export.h. */
#include "declare/export.h"

#include <yaml.h>

#include "admin/tasks/coverage.h"
#include "admin/tasks/topic_guard.h"
#include "admin/zookeeper_mode.h"
#include "core/acl/acl.h"
#include "core/config.h"
#include "declare/document.h"
#include "declare/steps.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/metadata_request.h"

#define UNUSED_NAME  "dohle-access-check"
#define UNLISTED_MAX 64 /* Topics in one request. The authorizer logs each denial. */

struct exporter {
    struct declare_plan plan; /* Only for reading the cluster. */
    yaml_emitter_t yaml;
    yaml_event_t event;
    declare_pairs defaults; /* Those that have got their warning. */
    struct view registry_topic;
    bool has_uncertain_replicas;
};

/* ---- YAML ------------------------------------------------------------------------------------ */

static int append(void *out, unsigned char *bytes, size_t size)
{
    out_bytes(out, bytes, size);
    return 1;
}

/* `initialized` is the result of the function that has set `event`. */
static void emit(struct exporter *e, int initialized)
{
    if (!declare_is_ok(&e->plan)) {
        if (initialized != 0) yaml_event_delete(&e->event);
    } else if (initialized == 0 || yaml_emitter_emit(&e->yaml, &e->event) == 0) {
        declare_out_of_memory();
    }
}

static bool has_old_break(struct view text)
{
    for (uint32_t at = 0; at < text.size; at++)
        if (declare_begins_with_old_break(view_of(text.data + at, text.size - at))) return true;
    return false;
}

static void put(struct exporter *e, struct view text)
{
    bool is_plain = !declare_has_placeholder(text) && !declare_lacks_name(text);
    yaml_scalar_style_t style = YAML_ANY_SCALAR_STYLE;
    if (!out_is_utf8(text))
        declare_stop(&e->plan, DECLARE_REFUSED, DECLARE_NO_PLACE,
                     "\"%.*s\" is not UTF-8; leave it out with --skip or --prefix", VIEW_ARG(text));
    if (declare_spells_null(text) || text.data[0] == '<' || text.data[0] > '~' ||
        has_old_break(text))
        style = YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    else if (view_contains(text, "\n"))
        style = YAML_LITERAL_SCALAR_STYLE;
    emit(e, yaml_scalar_event_initialize(&e->event, NULL,
                                         is_plain ? NULL : (const yaml_char_t *)YAML_STR_TAG,
                                         text.size > 0 ? text.data : VIEW("").data, (int)text.size,
                                         is_plain, is_plain, style));
}

static void put_pair(struct exporter *e, struct view key, struct view value)
{
    put(e, key);
    put(e, value);
}

/* The key is null for an item of a sequence. */
static void begin_mapping(struct exporter *e, struct view key, yaml_mapping_style_t style)
{
    if (!key.null) put(e, key);
    emit(e, yaml_mapping_start_event_initialize(&e->event, NULL, NULL, 1, style));
}

static void end_mapping(struct exporter *e)
{
    emit(e, yaml_mapping_end_event_initialize(&e->event));
}

static void begin_sequence(struct exporter *e, struct view key)
{
    put(e, key);
    emit(e,
         yaml_sequence_start_event_initialize(&e->event, NULL, NULL, 1, YAML_ANY_SEQUENCE_STYLE));
}

static void end_sequence(struct exporter *e)
{
    emit(e, yaml_sequence_end_event_initialize(&e->event));
}

/* ---- topics ---------------------------------------------------------------------------------- */

static bool exports_all(const struct exporter *e)
{
    return e->plan.declaration->prefixes.count == 0;
}

static bool is_selected(const struct exporter *e, struct view name)
{
    return exports_all(e) || declare_is_in_prefix(e->plan.declaration, name);
}

/* In the file, such a value would make the next apply set it on each topic of this cluster. Kafka
 * calls some of them defaults, such as one from log.retention.hours. */
static void warn_about_defaults(struct exporter *e, const struct topics_result *found)
{
    declare_foreach (entry, found->configs) {
        const struct config_def *def = config_find(CONFIG_TOPIC, entry->name);
        if (def == NULL || def->synonyms == NULL || def->default_text == NULL ||
            declare_is_override(entry) || entry->value.null ||
            declare_has_value(entry, view_of_string(def->default_text)) ||
            !declare_pair_value(&e->defaults, entry->name).null)
            continue;
        *DECLARE_ADD(e->plan.arena, e->defaults) =
            (struct declare_pair){entry->name, .value = entry->value};
        declare_notice(
            &e->plan, DECLARE_NO_PLACE,
            "the file lacks %s=%.*s, which topics such as \"%.*s\" inherit from the cluster; for another cluster, run `dohle cluster set %s=%.*s` there",
            def->name, VIEW_ARG(entry->value), VIEW_ARG(found->name), def->synonyms[0],
            VIEW_ARG(entry->value));
    }
}

static void put_topic(struct exporter *e, const struct topics_result *found)
{
    struct declare_plan *plan = &e->plan;
    const topic_metadata *topic = talk_find_topic(plan->talk, found->name);
    struct declare_replicas replicas = declare_count_replicas(plan, topic);
    declare_pairs configs = {0};
    if (replicas.is_uncertain && replicas.lowest > 1 && !e->has_uncertain_replicas) {
        e->has_uncertain_replicas = true;
        declare_notice(
            plan, DECLARE_NO_PLACE,
            "could not list the reassignments, so the replicas of topics such as \"%.*s\" may include some that are being moved; check with `dohle cluster rebalance --status`",
            VIEW_ARG(found->name));
    }
    warn_about_defaults(e, found);
    declare_foreach (entry, found->configs)
        if (declare_is_override(entry) && !entry->value.null)
            *DECLARE_ADD(plan->arena, configs) =
                (struct declare_pair){entry->name, .value = entry->value};
    DECLARE_SORT(configs, declare_compare_names);
    begin_mapping(e, found->name, YAML_BLOCK_MAPPING_STYLE);
    put_pair(e, VIEW("partitions"), declare_number(plan, topic->partitions.count));
    put_pair(e, VIEW("replicas"), declare_number(plan, replicas.lowest));
    if (configs.count > 0) {
        begin_mapping(e, VIEW("config"), YAML_BLOCK_MAPPING_STYLE);
        declare_foreach (config, configs) {
            put_pair(e, config->name, config->value);
            if (zookeeper_mode(plan->talk) && config_find(CONFIG_TOPIC, config->name) == NULL)
                declare_notice(
                    plan, DECLARE_NO_PLACE,
                    "topic \"%.*s\" has %.*s, which Kafka 4 and Dohle do not know; remove it from the file before you apply it there",
                    VIEW_ARG(found->name), VIEW_ARG(config->name));
        }
        end_mapping(e);
    }
    end_mapping(e);
}

static bool exports_topic(const struct exporter *e, struct view name)
{
    struct view rest = name;
    return is_selected(e, name) && topic_guard_loss(name, e->registry_topic) == NULL &&
           !view_skip(&rest, "__");
}

typedef DECLARE_LIST(struct metadata_request_metadata_request_topic) requested_topics;

/* The log directories name all topics, if the user may describe the cluster. */
static void add_unlisted_topics(struct exporter *e, requested_topics *topics)
{
    struct talk *talk = e->plan.talk;
    struct describe_log_dirs_request all = {.topics.count = -1};
    uint32_t count_max = topics->count + UNLISTED_MAX;
    if (!talk_offers(talk, &wire_describe_log_dirs_request)) return;
    const struct talk_call *calls =
        talk_try_all(talk, &(struct talk_question){&wire_describe_log_dirs_request, &all, 4, NULL});
    if (calls == NULL) declare_out_of_memory();
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        const struct describe_log_dirs_response *listing = calls[i].response;
        if (listing == NULL) continue;
        declare_foreach (directory, listing->results)
            declare_foreach (topic, directory->topics)
                if (topics->count < count_max && exports_topic(e, topic->name) &&
                    talk_find_topic(talk, topic->name) == NULL)
                    DECLARE_ADD(e->plan.arena, *topics)->name = topic->name;
    }
}

/* The metadata leaves out the topics that the user may not describe, but a request by name is
 * denied. So is one for an unused name, unless the user may describe all names with its prefix. */
static void refuse_hidden_topics(struct exporter *e)
{
    struct declare_plan *plan = &e->plan;
    requested_topics topics = {0};
    if (!coverage_may_be_restricted(plan->talk)) return;
    if (exports_all(e)) DECLARE_ADD(plan->arena, topics)->name = VIEW(UNUSED_NAME);
    declare_foreach (prefix, plan->declaration->prefixes)
        DECLARE_ADD(plan->arena, topics)->name =
            declare_format(plan->arena, "%.*s" UNUSED_NAME, VIEW_ARG(prefix->name));
    add_unlisted_topics(e, &topics);
    struct metadata_request request = {.topics.items = topics.items,
                                       .topics.count = (int32_t)topics.count};
    const struct metadata_response *response = talk_ask(
        plan->talk, TALK_ANY, &(struct talk_question){&wire_metadata_request, &request, 9, NULL});
    if (!declare_responded(plan, response != NULL)) return;
    declare_foreach (topic, response->topics) {
        if (topic->error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED) continue;
        declare_stop(plan, DECLARE_REFUSED, DECLARE_NO_PLACE,
                     "this user may not describe all topics%s, so the file could be incomplete",
                     exports_all(e) ? "" : " within --prefix");
        declare_hint(
            plan,
            "give an administrator's login with -F FILE, or a --prefix whose topics this user may all describe, or add --skip topics --skip schemas");
        return;
    }
}

static void put_topics(struct exporter *e)
{
    struct declare_plan *plan = &e->plan;
    declare_names names = {0};
    if (!declare_fetch_replicas(plan)) return;
    e->registry_topic = topic_guard_registry_topic(plan->talk);
    declare_foreach (topic, plan->talk->metadata->topics)
        if (!topic->is_internal && exports_topic(e, topic->name))
            *DECLARE_ADD(plan->arena, names) = topic->name;
    declare_topic_results results = declare_fetch_configs(plan, &names);
    begin_mapping(e, VIEW("topics"), YAML_BLOCK_MAPPING_STYLE);
    declare_foreach (found, results)
        put_topic(e, found);
    end_mapping(e);
    if (declare_is_ok(plan)) refuse_hidden_topics(e);
}

/* ---- schemas --------------------------------------------------------------------------------- */

struct subject {
    struct view name;
    const struct json_node *latest;
};
typedef DECLARE_LIST(struct subject) subject_list;

static struct view member(const struct json_node *object, const char *name)
{
    return view_of_string(json_tree_text(object, name));
}

/* A reference to an exported version has no number, which would differ in another registry. */
static void put_references(struct exporter *e,
                           const subject_list *subjects,
                           const struct json_node *references)
{
    if (json_tree_first(references, JSON_TREE_ARRAY) == NULL) return;
    begin_sequence(e, VIEW("references"));
    JSON_TREE_ELEMENTS (reference, references) {
        struct view name = member(reference, "subject");
        const struct subject *exported = DECLARE_FIND(*subjects, &name, declare_compare_names);
        int32_t version = json_tree_int(reference, "version");
        begin_mapping(e, VIEW_NULL, YAML_FLOW_MAPPING_STYLE);
        put_pair(e, VIEW("name"), member(reference, "name"));
        put_pair(e, VIEW("subject"), name);
        if (version > 0 &&
            (exported == NULL || json_tree_int(exported->latest, "version") != version))
            put_pair(e, VIEW("version"), declare_number(&e->plan, version));
        end_mapping(e);
    }
    end_sequence(e);
}

static subject_list fetch_subjects(struct exporter *e)
{
    struct declare_plan *plan = &e->plan;
    subject_list subjects = {0};
    struct serde_response list =
        declare_call_registry(plan, VIEW("*"), (struct serde_request){.path = "/subjects"});
    if (declare_is_ok(plan) && !json_tree_is(list.json, JSON_TREE_ARRAY))
        declare_fail_registry(plan, VIEW("*"), &list);
    JSON_TREE_ELEMENTS (item, list.json) {
        if (!json_tree_is(item, JSON_TREE_STRING) || !is_selected(e, json_tree_view(item)))
            continue;
        struct view name = json_tree_view(item);
        struct serde_response latest = declare_call_registry(
            plan, name,
            (struct serde_request){.path = serde_registry_path(plan->arena, "/subjects/",
                                                               item->text, "/versions/latest")});
        if (declare_is_ok(plan) && member(latest.json, "schema").null)
            declare_fail_registry(plan, name, &latest);
        if (json_tree_is(json_tree_get(latest.json, "metadata"), JSON_TREE_OBJECT) ||
            json_tree_is(json_tree_get(latest.json, "ruleSet"), JSON_TREE_OBJECT))
            declare_notice(
                plan, DECLARE_NO_PLACE,
                "subject \"%s\" is left out, because a file cannot declare its metadata and rules",
                item->text);
        else
            *DECLARE_ADD(plan->arena, subjects) = (struct subject){name, latest.json};
    }
    DECLARE_SORT(subjects, declare_compare_names);
    return subjects;
}

static void put_schemas(struct exporter *e)
{
    if (e->plan.options.registry == NULL) return;
    /* Dohle's registry hides a subject with its topic. */
    if (declare_skips(&e->plan, DECLARE_TOPICS) && declare_fetch_metadata(&e->plan) &&
        talk_is_dohle(e->plan.talk))
        refuse_hidden_topics(e);
    subject_list subjects = fetch_subjects(e);
    if (subjects.count == 0) return;
    begin_mapping(e, VIEW("schemas"), YAML_BLOCK_MAPPING_STYLE);
    declare_foreach (subject, subjects) {
        struct view type = member(subject->latest, "schemaType");
        const char *level = declare_fetch_compatibility(&e->plan, subject->name);
        begin_mapping(e, subject->name, YAML_BLOCK_MAPPING_STYLE);
        put_pair(e, VIEW("type"), type.null ? VIEW("AVRO") : type);
        if (level != NULL) put_pair(e, VIEW("compatibility"), view_of_string(level));
        put_references(e, &subjects, json_tree_get(subject->latest, "references"));
        put_pair(e, VIEW("schema"), member(subject->latest, "schema"));
        end_mapping(e);
    }
    end_mapping(e);
}

/* ---- users, quotas and ACLs ------------------------------------------------------------------ */

/* An old release of Kafka cannot list them, which does not mean that it has none. */
static bool is_visible(struct exporter *e, const struct wire_message *request, const char *what)
{
    if (talk_offers(e->plan.talk, request) || !zookeeper_mode(e->plan.talk)) return true;
    declare_notice(&e->plan, DECLARE_NO_PLACE,
                   "the %s are left out, because they are not visible before Kafka %s", what,
                   zookeeper_mode_first_release(request));
    return false;
}

static void put_users(struct exporter *e)
{
    if (!exports_all(e) || !is_visible(e, &wire_describe_user_scram_credentials_request, "users"))
        return;
    declare_users users = declare_fetch_users(&e->plan);
    if (users.count == 0) return;
    begin_mapping(e, VIEW("users"), YAML_BLOCK_MAPPING_STYLE);
    declare_foreach (user, users) {
        begin_mapping(e, user->name, YAML_FLOW_MAPPING_STYLE);
        for (enum sasl_mechanism only = SASL_SCRAM_SHA_256; only <= SASL_SCRAM_SHA_512; only++)
            if (user->mechanisms == 1U << only)
                put_pair(e, VIEW("mechanism"), view_of_string(sasl_mechanism_name(only)));
        end_mapping(e);
    }
    end_mapping(e);
}

static void put_quotas(struct exporter *e)
{
    if (!exports_all(e) || !is_visible(e, &wire_describe_client_quotas_request, "quotas")) return;
    declare_quotas quotas = declare_fetch_quotas(&e->plan, DECLARE_REQUIRED);
    if (quotas.count == 0) return;
    begin_sequence(e, VIEW("quotas"));
    for (uint32_t at = 0; at < quotas.count;) {
        const struct declare_quota *first = &quotas.items[at];
        begin_mapping(e, VIEW_NULL, YAML_FLOW_MAPPING_STYLE);
        for (int i = 0; i < DECLARE_ENTITY_TYPES; i++)
            if (!first->entity[i].null)
                put_pair(e, view_of_string(declare_entity_types[i]), first->entity[i]);
        for (; at < quotas.count && declare_compare_entities(first, &quotas.items[at]) == 0; at++)
            put_pair(e, quotas.items[at].key, declare_number(&e->plan, quotas.items[at].value));
        end_mapping(e);
    }
    end_sequence(e);
}

static bool differs_only_in_operation(struct declare_acl one, const struct declare_acl *other)
{
    one.operation = other->operation;
    return declare_compare_acls(&one, other) == 0;
}

static void put_acls(struct exporter *e)
{
    struct arena *arena = e->plan.arena;
    declare_acls acls;
    uint32_t count = 0;
    (void)declare_fetch_acls(&e->plan, DECLARE_REQUIRED, &acls);
    declare_foreach (acl, acls)
        if (exports_all(e) || declare_owns_acl(e->plan.declaration, acl))
            acls.items[count++] = *acl;
    if (count == 0) return;
    begin_sequence(e, VIEW("acls"));
    for (uint32_t at = 0; at < count;) {
        const struct declare_acl *first = &acls.items[at];
        declare_pairs resource = {0};
        begin_mapping(e, VIEW_NULL, YAML_FLOW_MAPPING_STYLE);
        put_pair(e, VIEW("principal"), first->principal);
        begin_sequence(e, declare_acl_word(arena, ACL_PERMISSIONS, first->permission));
        for (; at < count && differs_only_in_operation(*first, &acls.items[at]); at++)
            put(e, declare_acl_word(arena, ACL_OPERATIONS, acls.items[at].operation));
        end_sequence(e);
        declare_describe_resource(arena, first, &resource);
        declare_foreach (part, resource)
            put_pair(e, part->name, part->value);
        end_mapping(e);
    }
    end_sequence(e);
}

enum declare_result declare_export(struct talk *talk,
                                   const struct view *prefixes,
                                   uint32_t prefix_count,
                                   const struct declare_options *options,
                                   struct out *out)
{
    static void (*const sections[DECLARE_KINDS])(struct exporter *) = {
        put_topics, put_schemas, NULL, put_users, put_quotas, put_acls};
    struct declaration scope = {0};
    struct exporter e = {0};
    e.plan = (struct declare_plan){talk, &scope, *options, .arena = &talk->arena};
    if (yaml_emitter_initialize(&e.yaml) == 0) declare_out_of_memory();
    yaml_emitter_set_output(&e.yaml, append, out);
    yaml_emitter_set_unicode(&e.yaml, 1);
    yaml_emitter_set_width(&e.yaml, -1);
    emit(&e, yaml_stream_start_event_initialize(&e.event, YAML_UTF8_ENCODING));
    emit(&e, yaml_document_start_event_initialize(&e.event, NULL, NULL, NULL, 1));
    begin_mapping(&e, VIEW_NULL, YAML_BLOCK_MAPPING_STYLE);
    if (prefix_count > 0) {
        begin_sequence(&e, VIEW("prefix"));
        for (uint32_t i = 0; i < prefix_count; i++) {
            DECLARE_ADD(&talk->arena, scope.prefixes)->name = prefixes[i];
            put(&e, prefixes[i]);
        }
        end_sequence(&e);
    }
    for (enum declare_kind kind = 0; kind < DECLARE_KINDS && declare_is_ok(&e.plan); kind++)
        if (sections[kind] != NULL && !declare_skips(&e.plan, kind)) sections[kind](&e);
    end_mapping(&e);
    emit(&e, yaml_document_end_event_initialize(&e.event, 1));
    emit(&e, yaml_stream_end_event_initialize(&e.event));
    yaml_emitter_delete(&e.yaml);
    return e.plan.result;
}
