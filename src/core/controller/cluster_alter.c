/* cluster_alter.c - IncrementalAlterConfigs and AlterConfigs.
 *
 * Both come down to a list of overrides for one resource (name, new value or null); what is allowed
 * is judged over the result, then each becomes a ConfigRecord. All changes of one resource apply,
 * or none. */
#include "core/controller/cluster_internal.h"

#include "core/controller/cluster_copy.h"
#include "core/controller/cluster_precheck.h"
#include "core/controller/group_config.h"
#include "core/names.h"
#include "core/restore.h"
#include "gen/alter_configs_request.h"
#include "gen/alter_configs_response.h"
#include "gen/config_record.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/tags/from_config_tool.h"
#include "gen/tags/source_epoch.h"

#define ALTER_CORDONED VIEW("cordoned.log.dirs")

#define ALTER_BROKER_CONFIGS_MAX 256
#define ALTER_BROKER_BYTES_MAX   (256 * 1024)

/* ---- altering one resource ------------------------------------------------------------------- */

/* One resource's alteration, and its verdict. */
struct alter {
    struct cluster *cluster;
    struct step *step;
    int8_t type;
    struct view name;
    struct cluster_override *overrides;
    uint32_t count;
    struct cluster_copy_request copy;
    bool validate_only;
    int16_t error;
    struct view message;
};

static bool alter_fail(struct alter *alter, int16_t error, struct view message)
{
    alter->error = error;
    alter->message = message;
    return false;
}

static bool alter_allowed(struct alter *alter)
{
    bool topic = alter->type == IMAGE_RESOURCE_TOPIC;
    bool group = alter->type == IMAGE_RESOURCE_GROUP;
    int8_t on = topic ? CLUSTER_ON_TOPIC : group ? CLUSTER_ON_GROUP : CLUSTER_ON_CLUSTER;
    struct view name = topic || group ? alter->name : CLUSTER_ON_CLUSTER_NAME;
    if (cluster_allows(alter->step, CLUSTER_OP_ALTER_CONFIGS, on, name)) return true;
    return alter_fail(alter,
                      topic   ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                      : group ? KAFKA_GROUP_AUTHORIZATION_FAILED
                              : KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                      VIEW_NULL);
}

static bool alter_known_broker(const struct cluster *cluster, int64_t id)
{
    if (id != (int32_t)id) return false;
    if (image_broker(cluster->image, (int32_t)id) != NULL) return true;
    if (image_controller(cluster->image, (int32_t)id) != NULL) return true;
    return cluster_is_voter(cluster, (int32_t)id);
}

/* What the broker that was asked says to a setting. */
static bool alter_judge(struct alter *alter, struct view name, struct view value)
{
    const struct step_caller *caller = &alter->step->caller;
    if (caller->judge == NULL) return true;
    struct view why = caller->judge(caller->judge_context, alter->name, name, value);
    return why.null || alter_fail(alter, KAFKA_INVALID_REQUEST, why);
}

static bool alter_judge_all(struct alter *alter)
{
    const struct step_caller *caller = &alter->step->caller;
    if (caller->judge_all == NULL) return true;
    struct view why =
        caller->judge_all(caller->judge_context, alter->name, alter->overrides, alter->count);
    return why.null || alter_fail(alter, KAFKA_INVALID_REQUEST, why);
}

/* Can there be such a resource, and of a broker: is there one? */
static bool alter_names_one(struct alter *alter)
{
    struct arena *arena = alter->step->arena;
    int64_t id;
    switch (alter->type) {
    case IMAGE_RESOURCE_TOPIC:
        if (alter->name.size == 0)
            return alter_fail(alter, KAFKA_INVALID_REQUEST,
                              VIEW("the topic name must not be empty"));
        return cluster_topic_name_fault(alter->name).null ||
               alter_fail(alter, KAFKA_INVALID_TOPIC_EXCEPTION, VIEW("invalid topic name"));
    case IMAGE_RESOURCE_BROKER:
        if (alter->name.size == 0) return true; /* The default of all brokers. */
        if (config_spaced(alter->name) || !config_parse_int64(alter->name, &id) || id < 0)
            return alter_fail(
                alter, KAFKA_INVALID_REQUEST,
                VIEW("the name of a broker resource must be a broker id, or empty for the "
                     "cluster default"));
        if (!alter_judge(alter, VIEW_NULL, VIEW_NULL)) return false;
        if (!alter_known_broker(alter->cluster, id))
            return alter_fail(
                alter, KAFKA_BROKER_ID_NOT_REGISTERED,
                JOIN(arena, VIEW("broker "), alter->name, VIEW(" is not registered")));
        return true;
    case IMAGE_RESOURCE_CLIENT_METRICS:
    case IMAGE_RESOURCE_GROUP:
        if (alter->name.size > 0) return true;
        return alter_fail(alter, KAFKA_INVALID_REQUEST,
                          VIEW("the resource name must not be empty"));
    default:
        return alter_fail(alter, KAFKA_INVALID_REQUEST,
                          VIEW("configs of this resource type cannot be altered"));
    }
}

/* Brokers check this before they forward; it is checked again for who comes directly. */
static bool alter_check_broker_value(struct alter *alter, const struct cluster_override *override)
{
    const struct config_def *def = config_resolve(CONFIG_BROKER, override->name);
    if (def == NULL) return true; /* Of a plugin: stored, and told as sensitive. */
    struct arena *arena = alter->step->arena;
    if (def->dynamic == CONFIG_READ_ONLY)
        return alter_fail(
            alter, KAFKA_INVALID_REQUEST,
            JOIN(arena, override->name,
                 VIEW(" is read-only; set it in the configuration file and restart")));
    if (def->dynamic == CONFIG_PER_BROKER && alter->name.size == 0)
        return alter_fail(
            alter, KAFKA_INVALID_REQUEST,
            JOIN(arena, override->name, VIEW(" is a per-broker config; specify a broker id")));
    if (override->value.null) return true;
    struct view fault = cluster_config_fault(alter->step, def, override->value);
    if (!fault.null) return alter_fail(alter, KAFKA_INVALID_REQUEST, fault);
    return alter_judge(alter, override->name, override->value);
}

/* A change of cordoned directories that no broker has looked at may only let some go. */
static bool alter_check_cordons(struct alter *alter, const struct cluster_override *override)
{
    if (image_metadata_version(alter->cluster->image) < FEATURE_METADATA_CORDON)
        return alter_fail(alter, KAFKA_INVALID_CONFIG,
                          VIEW("cordoned.log.dirs requires metadata.version 4.3-IV0 or later"));
    if (alter->step->caller.forwarded) return true;
    struct view before = image_config(
        image_configs(alter->cluster->image, IMAGE_RESOURCE_BROKER, alter->name), ALTER_CORDONED);
    struct view rest = config_list(override->value);
    struct view item;
    while (config_list_next(&rest, &item))
        if (!config_list_has(before, item))
            return alter_fail(alter, KAFKA_INVALID_CONFIG,
                              VIEW("a controller can only remove entries from cordoned.log.dirs; "
                                   "send additions to the broker"));
    return true;
}

/* Brokers accept unknown names, and each record copies all configs of its resource, so their number
 * and size need a limit. Configs that are already over it can still be deleted. */
static bool alter_check_broker_size(struct alter *alter)
{
    const struct image_configs *now =
        image_configs(alter->cluster->image, alter->type, alter->name);
    int64_t count = now == NULL ? 0 : now->count, bytes = now == NULL ? 0 : now->object.size_bytes;
    bool grows = false;
    for (uint32_t i = 0; i < alter->count; i++) {
        const struct cluster_override *override = &alter->overrides[i];
        struct view before = image_config(now, override->name);
        if (override->value.null) continue;
        int64_t added =
            (int64_t) override->value.size - before.size + (before.null ? override->name.size : 0);
        count += before.null;
        bytes += added;
        grows = grows || added > 0;
    }
    bool fits = !grows || (count <= ALTER_BROKER_CONFIGS_MAX && bytes <= ALTER_BROKER_BYTES_MAX);
    if (fits && alter->count <= ALTER_BROKER_CONFIGS_MAX) return true;
    return alter_fail(
        alter, KAFKA_POLICY_VIOLATION,
        VIEW(
            "a broker can have at most 256 dynamic configs of 256 KiB in total, and a request can change at most 256; delete unused ones"));
}

static bool alter_check_broker(struct alter *alter)
{
    if (!alter_check_broker_size(alter)) return false;
    for (uint32_t i = 0; i < alter->count; i++)
        if (!alter_check_broker_value(alter, &alter->overrides[i])) return false;
    for (uint32_t i = 0; i < alter->count; i++) {
        const struct cluster_override *override = &alter->overrides[i];
        if (view_equal(override->name, CLUSTER_MIN_INSYNC) && cluster_elr_on(alter->cluster)) {
            if (alter->name.size > 0)
                return alter_fail(alter, KAFKA_INVALID_CONFIG,
                                  VIEW("min.insync.replicas cannot be set per broker while "
                                       "eligible leader replicas (ELR) are enabled; set the "
                                       "cluster default or a topic config"));
            if (override->value.null)
                return alter_fail(alter, KAFKA_INVALID_CONFIG,
                                  VIEW("the cluster default of min.insync.replicas cannot be "
                                       "deleted while eligible leader replicas (ELR) are enabled"));
        }
        if (view_equal(override->name, ALTER_CORDONED) && !alter_check_cordons(alter, override))
            return false;
    }
    return alter_judge_all(alter);
}

/* Items of `match`: one attribute of clients, "=", and a pattern that may contain "=". */
static bool alter_check_match(struct alter *alter, struct view value)
{
    static const char *const attributes[] = {"client_instance_id",    "client_id",
                                             "client_software_name",  "client_software_version",
                                             "client_source_address", "client_source_port"};
    struct view rest = config_list(value), item;
    while (config_list_next(&rest, &item)) {
        uint32_t at = 0;
        while (at < item.size && item.data[at] != '=')
            at++;
        bool known = false;
        for (size_t i = 0; i < ARRAY_SIZE(attributes); i++)
            known = known || view_is(view_of(item.data, at), attributes[i]);
        if (at < item.size && known) {
            struct view pattern = view_of(item.data + at + 1, item.size - at - 1);
            const struct step_caller *caller = &alter->step->caller;
            if (caller->judge == NULL) continue;
            struct view why =
                caller->judge(caller->judge_context, alter->name, VIEW("match"), pattern);
            if (why.null) continue;
            return alter_fail(alter, KAFKA_INVALID_CONFIG,
                              JOIN(alter->step->arena, item, VIEW(": "), why));
        }
        return alter_fail(alter, KAFKA_INVALID_CONFIG,
                          JOIN(alter->step->arena, VIEW("\""), item,
                               VIEW("\" is not a valid client match; use SELECTOR=REGEX, such as "
                                    "client_id=app.*")));
    }
    return true;
}

/* For client metrics, Kafka reports an unknown name or a number out of range as INVALID_REQUEST. */
static bool alter_check_scope(struct alter *alter, enum config_scope scope)
{
    int16_t error = scope == CONFIG_CLIENT_METRICS ? KAFKA_INVALID_REQUEST : KAFKA_INVALID_CONFIG;
    for (uint32_t i = 0; i < alter->count; i++) {
        const struct cluster_override *override = &alter->overrides[i];
        if (override->value.null) continue;
        const struct config_def *def = config_find(scope, override->name);
        if (def == NULL)
            return alter_fail(
                alter, error,
                JOIN(alter->step->arena, VIEW("unknown setting \""), override->name, VIEW("\"")));
        struct view fault = cluster_config_fault(alter->step, def, override->value);
        if (!fault.null) {
            if (config_check(def, override->value) != CONFIG_E_RANGE) error = KAFKA_INVALID_CONFIG;
            return alter_fail(alter, error, fault);
        }
        if (scope == CONFIG_CLIENT_METRICS && view_is(override->name, "match") &&
            !alter_check_match(alter, override->value))
            return false;
    }
    return true;
}

static bool alter_check_group(struct alter *alter)
{
    struct cluster_config_context context = cluster_configs(alter->cluster);
    if (!alter_check_scope(alter, CONFIG_GROUP)) return false;
    struct view fault = group_config_fault(&context, alter->step->arena, alter->name,
                                           alter->overrides, alter->count);
    return fault.null || alter_fail(alter, KAFKA_INVALID_CONFIG, fault);
}

static bool alter_check(struct alter *alter)
{
    struct view fault;
    switch (alter->type) {
    case IMAGE_RESOURCE_TOPIC:
        fault = cluster_topic_configs_fault(
            alter->cluster, alter->step,
            image_configs(alter->cluster->image, IMAGE_RESOURCE_TOPIC, alter->name),
            alter->overrides, alter->count);
        return fault.null || alter_fail(alter, KAFKA_INVALID_CONFIG, fault);
    case IMAGE_RESOURCE_BROKER: return alter_check_broker(alter);
    case IMAGE_RESOURCE_GROUP: return alter_check_group(alter);
    default: return alter_check_scope(alter, CONFIG_CLIENT_METRICS);
    }
}

/* Is there such a topic? Kafka looks at what is asked of it first. */
static bool alter_exists(struct alter *alter)
{
    return alter->type != IMAGE_RESOURCE_TOPIC ||
           image_topic(alter->cluster->image, alter->name) != NULL ||
           alter_fail(alter, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, VIEW("the topic does not exist"));
}

static bool alter_is_copy_state(const struct alter *alter, struct view name)
{
    return alter->type == IMAGE_RESOURCE_TOPIC && view_is(name, RESTORE_CONFIG);
}

static bool alter_check_copy(struct alter *alter)
{
    if (alter->copy.origin == COPY_NOT_REQUESTED) return true;
    alter->error = (int16_t)cluster_copy_check(alter->cluster, alter->step, alter->name,
                                               &alter->copy, &alter->message);
    return alter->error == KAFKA_NONE;
}

/* A broker's settings are written even if they stay the same: it reads its files again then. */
static bool alter_differs(const struct alter *alter, const struct cluster_override *override)
{
    if (alter->type == IMAGE_RESOURCE_BROKER) return true;
    struct view before = image_config(
        image_configs(alter->cluster->image, alter->type, alter->name), override->name);
    return !view_equal(before, override->value);
}

/* After STEP_MORE the whole request runs again, and writes these records again. */
static bool alter_has_broker_records(const struct step *step)
{
    for (uint32_t i = 0; i < step->record_count; i++) {
        const struct config_record *record = step->records[i].value.value;
        if (step->records[i].value.message == &wire_config_record &&
            record->resource_type == IMAGE_RESOURCE_BROKER)
            return true;
    }
    return false;
}

/* Judge the resource, and add its records. What the records did not use of `error` is NONE. */
static enum step_result alter_resource(struct alter *alter)
{
    if (!alter_allowed(alter) || !alter_names_one(alter) || !alter_check(alter) ||
        !alter_exists(alter) || !alter_check_copy(alter))
        return cluster_done(alter->step);
    if (alter->validate_only) return cluster_done(alter->step);
    uint32_t records_before = alter->step->record_count;
    uint32_t room = 2 * alter->count + 1;
    bool fits = room + 1 < STEP_RECORDS_MAX;
    if (alter->copy.origin != COPY_NOT_REQUESTED && fits) {
        const struct image_topic *copy = image_topic(alter->cluster->image, alter->name);
        enum step_result changed =
            cluster_copy_change(alter->cluster, alter->step, copy, &alter->copy, room);
        fits = changed != STEP_MORE || !alter_has_broker_records(alter->step);
        if (changed != STEP_DONE && fits) return changed;
    }
    if (!fits || step_room(alter->step) < room) {
        alter->step->record_count = records_before;
        (void)alter_fail(alter, KAFKA_POLICY_VIOLATION,
                         VIEW("too many config changes; split the request"));
        return STEP_DONE;
    }
    bool min_insync = false;
    for (uint32_t i = 0; i < alter->count; i++) {
        if (!alter_differs(alter, &alter->overrides[i])) continue;
        if (!cluster_add_config(alter->step, alter->type, alter->name, &alter->overrides[i]))
            return STEP_E_MEMORY;
        min_insync = min_insync || view_equal(alter->overrides[i].name, CLUSTER_MIN_INSYNC);
    }
    bool topic = alter->type == IMAGE_RESOURCE_TOPIC;
    if (!min_insync || !(topic || alter->type == IMAGE_RESOURCE_BROKER))
        return cluster_done(alter->step);
    enum step_result result =
        cluster_elr_revise(alter->cluster, alter->step, topic ? alter->name : VIEW_EMPTY);
    if (result == STEP_MORE) {
        alter->step->record_count = records_before;
        (void)alter_fail(alter, KAFKA_POLICY_VIOLATION,
                         VIEW("the eligible leader replicas of too many partitions would change; "
                              "set min.insync.replicas for one topic at a time"));
    }
    return result == STEP_E_MEMORY ? result : cluster_done(alter->step);
}

/* ---- the resources of a request -------------------------------------------------------------- */

/* The resources of a request by type and name, to find those that are named twice. */
struct alter_names {
    struct step *step;
    struct names names;
    struct view *keys;
};

static bool alter_names_init(struct alter_names *all, struct step *step, size_t count)
{
    all->step = step;
    all->keys = step_get(step, (count + 1) * sizeof(*all->keys));
    return all->keys != NULL &&
           names_init(&all->names, step->arena, (uint32_t)count, step_random(step));
}

static bool alter_names_add(struct alter_names *all, size_t at, int8_t type, struct view name)
{
    all->keys[at] = JOIN(all->step->arena, view_of(&type, sizeof(type)), name);
    if (all->keys[at].null) return false;
    names_see(&all->names, all->keys[at]);
    return true;
}

/* Read what one resource asks for (`resource` is of the type that `read` takes), and do it. */
static enum step_result alter_one(struct alter *alter,
                                  bool once,
                                  bool (*read)(struct alter *alter, const void *resource),
                                  const void *resource)
{
    if (!alter->cluster->active)
        (void)alter_fail(alter, KAFKA_NOT_CONTROLLER, VIEW_NULL);
    else if (!once)
        (void)alter_fail(alter, KAFKA_INVALID_REQUEST, VIEW("duplicate resource in the request"));
    else if (read(alter, resource))
        return alter_resource(alter);
    else if (alter->error == KAFKA_NONE) /* Not refused: it could not be read. */
        return STEP_E_MEMORY;
    return STEP_DONE;
}

/* The handler of either request, whose types differ in their names alone: each resource once, read
 * by `read`, with an answer in the same place. */
#define ALTER_HANDLER(function, api, read)                                                         \
    enum step_result function(struct cluster *cluster, struct step *step,                          \
                              const struct api##_request *in, struct api##_response *out)          \
    {                                                                                              \
        wire_defaults(&wire_##api##_response, out);                                                \
        size_t count = (size_t)MAX(in->resources.count, 0);                                        \
        out->responses.items = step_get(step, (count + 1) * sizeof(out->responses.items[0]));      \
        struct alter_names names;                                                                  \
        if (out->responses.items == NULL || !alter_names_init(&names, step, count))                \
            return STEP_E_MEMORY;                                                                  \
        out->responses.count = (int32_t)count;                                                     \
        for (size_t i = 0; i < count; i++)                                                         \
            if (!alter_names_add(&names, i, in->resources.items[i].resource_type,                  \
                                 in->resources.items[i].resource_name))                            \
                return STEP_E_MEMORY;                                                              \
        for (size_t i = 0; i < count; i++) {                                                       \
            struct alter alter = {                                                                 \
                .cluster = cluster,                                                                \
                .step = step,                                                                      \
                .type = in->resources.items[i].resource_type,                                      \
                .name = in->resources.items[i].resource_name,                                      \
                .validate_only = in->validate_only,                                                \
                .message = VIEW_NULL,                                                              \
            };                                                                                     \
            bool once = names_seen(&names.names, names.keys[i]) == 1;                              \
            enum step_result result = alter_one(&alter, once, read, &in->resources.items[i]);      \
            if (result != STEP_DONE) return result;                                                \
            out->responses.items[i] = (struct api##_response_alter_configs_resource_response){     \
                .error_code = alter.error,                                                         \
                .error_message = alter.message,                                                    \
                .resource_type = alter.type,                                                       \
                .resource_name = alter.name,                                                       \
            };                                                                                     \
        }                                                                                          \
        return cluster_done(step);                                                                 \
    }

/* ---- IncrementalAlterConfigs ----------------------------------------------------------------- */

enum alter_op { ALTER_SET, ALTER_DELETE, ALTER_APPEND, ALTER_SUBTRACT };

static enum config_scope alter_scope(int8_t type)
{
    switch (type) {
    case IMAGE_RESOURCE_TOPIC: return CONFIG_TOPIC;
    case IMAGE_RESOURCE_GROUP: return CONFIG_GROUP;
    case IMAGE_RESOURCE_CLIENT_METRICS: return CONFIG_CLIENT_METRICS;
    default: return CONFIG_BROKER;
    }
}

/* `list` with the items of `more` that it does not have, or without those it has. Null: out of
 * memory. */
static struct view alter_list(struct step *step,
                              struct view list,
                              struct view more,
                              enum alter_op op)
{
    struct view lists[] = {config_list(list), config_list(more)}, item;
    struct names skipped;
    uint32_t count = 0, size = 0;
    for (uint32_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (struct view rest = lists[i]; config_list_next(&rest, &item);)
            count++;
    uint8_t *text = arena_take(step->arena, (size_t)list.size + more.size + 1);
    if (text == NULL || !names_init(&skipped, step->arena, count, step_random(step)))
        return VIEW_NULL;
    while (op == ALTER_SUBTRACT && config_list_next(&lists[1], &item))
        names_see(&skipped, item);
    for (uint32_t i = 0; i < ARRAY_SIZE(lists); i++) {
        while (config_list_next(&lists[i], &item)) {
            if (op == ALTER_SUBTRACT && names_seen(&skipped, item) > 0) continue;
            if (op == ALTER_APPEND && names_see(&skipped, item) > 1 && i > 0) continue;
            if (size > 0) text[size++] = ',';
            memcpy(text + size, item.data, item.size);
            size += item.size;
        }
    }
    return view_of(text, size);
}

static bool alter_merge_list(struct alter *alter,
                             const struct incremental_alter_configs_request_alterable_config *in,
                             struct cluster_override *out)
{
    const struct config_def *def = config_find(alter_scope(alter->type), in->name);
    /* Kafka's controller knows the types of topics' and brokers' settings alone. */
    bool typed = alter->type == IMAGE_RESOURCE_TOPIC || alter->type == IMAGE_RESOURCE_BROKER;
    if (!typed || def == NULL || def->type != CONFIG_LIST)
        return alter_fail(alter, KAFKA_INVALID_CONFIG,
                          JOIN(alter->step->arena, VIEW("\""), in->name,
                               VIEW("\" is not a list; use SET instead of APPEND or SUBTRACT")));
    if (in->config_operation == ALTER_APPEND && in->value.size == 0)
        return alter_fail(
            alter, KAFKA_INVALID_CONFIG,
            JOIN(alter->step->arena, in->name, VIEW(": cannot append an empty item")));
    struct view base =
        image_config(image_configs(alter->cluster->image, alter->type, alter->name), in->name);
    if (base.null) base = view_of_string(def->default_text);
    out->value = alter_list(alter->step, base, in->value, (enum alter_op)in->config_operation);
    return !out->value.null;
}

static bool alter_read_op(struct alter *alter,
                          const struct incremental_alter_configs_request_alterable_config *in,
                          struct cluster_override *out)
{
    out->name = in->name;
    out->value = in->value;
    if (in->config_operation < ALTER_SET || in->config_operation > ALTER_SUBTRACT)
        return alter_fail(alter, KAFKA_INVALID_REQUEST,
                          VIEW("unknown config operation; use SET, DELETE, APPEND or SUBTRACT"));
    if (in->config_operation == ALTER_DELETE) {
        out->value = VIEW_NULL;
        return true;
    }
    if (in->value.null)
        return alter_fail(alter, KAFKA_INVALID_REQUEST,
                          JOIN(alter->step->arena, VIEW("missing value for config "), in->name));
    return in->config_operation == ALTER_SET || alter_merge_list(alter, in, out);
}

/* The commands send version 1, which has tagged fields. */
static void alter_read_copy(struct alter *alter, struct view id, struct view tags)
{
    bool by_command =
        alter->count == 1 && alter->step->caller.version >= 1 && !from_config_tool_present(tags);
    alter->copy = (struct cluster_copy_request){
        by_command ? COPY_FROM_COMMAND : COPY_FROM_CONFIG_TOOL, id, -1};
    (void)source_epoch_read(tags, &alter->copy.source_epoch);
}

static bool alter_read_ops(struct alter *alter, const void *resource)
{
    const struct incremental_alter_configs_request_alter_configs_resource *in = resource;
    alter->count = (uint32_t)MAX(in->configs.count, 0);
    alter->overrides = step_get(alter->step, (alter->count + 1) * sizeof(alter->overrides[0]));
    struct names names;
    if (alter->overrides == NULL ||
        !names_init(&names, alter->step->arena, alter->count, step_random(alter->step)))
        return false;
    for (uint32_t i = 0; i < alter->count; i++) {
        if (names_see(&names, in->configs.items[i].name) > 1)
            return alter_fail(alter, KAFKA_INVALID_REQUEST,
                              VIEW("duplicate config name in the request"));
        if (!alter_read_op(alter, &in->configs.items[i], &alter->overrides[i])) return false;
        if (alter_is_copy_state(alter, in->configs.items[i].name))
            alter_read_copy(alter, alter->overrides[i].value, in->configs.items[i].tags);
    }
    return true;
}

ALTER_HANDLER(cluster_incremental_alter_configs, incremental_alter_configs, alter_read_ops)

/* ---- AlterConfigs ---------------------------------------------------------------------------- */

/* The whole new set: what is there and not named goes, except for a copy's state. */
static bool alter_read_set(struct alter *alter, const void *resource)
{
    const struct alter_configs_request_alter_configs_resource *in = resource;
    const struct image_configs *before =
        image_configs(alter->cluster->image, alter->type, alter->name);
    uint32_t named = (uint32_t)MAX(in->configs.count, 0);
    size_t room = named + (before == NULL ? 0 : before->count) + 1;
    alter->overrides = step_get(alter->step, room * sizeof(alter->overrides[0]));
    struct names names;
    if (alter->overrides == NULL ||
        !names_init(&names, alter->step->arena, named, step_random(alter->step)))
        return false;
    for (uint32_t i = 0; i < named; i++) {
        const struct alter_configs_request_alterable_config *config = &in->configs.items[i];
        if (names_see(&names, config->name) > 1)
            return alter_fail(alter, KAFKA_INVALID_REQUEST,
                              VIEW("duplicate config name in the request"));
        if (config->value.null)
            return alter_fail(
                alter, KAFKA_INVALID_REQUEST,
                JOIN(alter->step->arena, VIEW("missing value for config "), config->name));
        alter->overrides[alter->count++] = (struct cluster_override){config->name, config->value};
        if (alter_is_copy_state(alter, config->name))
            alter->copy = (struct cluster_copy_request){COPY_FROM_CONFIG_TOOL, config->value, -1};
    }
    for (uint32_t i = 0; before != NULL && i < before->count; i++) {
        if (names_seen(&names, before->items[i].name) == 0 &&
            !alter_is_copy_state(alter, before->items[i].name))
            alter->overrides[alter->count++] =
                (struct cluster_override){before->items[i].name, VIEW_NULL};
    }
    return true;
}

ALTER_HANDLER(cluster_alter_configs, alter_configs, alter_read_set)

struct cluster_verdict cluster_precheck_broker_configs(struct image *image,
                                                       struct step *step,
                                                       struct view broker,
                                                       bool incremental,
                                                       const void *resource)
{
    struct cluster cluster = {.image = image,
                              .active = true}; /* These checks use only the image. */
    struct alter alter = {
        .cluster = &cluster,
        .step = step,
        .type = IMAGE_RESOURCE_BROKER,
        .name = broker,
        .validate_only = true,
        .message = VIEW_NULL,
    };
    if (alter_one(&alter, true, incremental ? alter_read_ops : alter_read_set, resource) !=
        STEP_DONE)
        return (struct cluster_verdict){KAFKA_UNKNOWN_SERVER_ERROR, VIEW_NULL};
    return (struct cluster_verdict){alter.error, alter.message};
}
