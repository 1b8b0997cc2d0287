/* retention_loss.c - see retention_loss.h.
 *
 * Each replica applies its own broker's defaults, so the policies before and after are compared for
 * each replica. Offsets and sizes are read only for the partitions where one gets stricter. */
#include "admin/tasks/retention_loss.h"

#include <stdlib.h>

#include "admin/tasks/retention_policy.h"
#include "admin/tasks/topic_usage.h"
#include "core/config.h"
#include "core/join.h"
#include "gen/describe_configs_request.h"
#include "text/view_text.h"

#define TOPICS_PER_REQUEST 500U
#define BROKER_KEYS_MAX    8
#define ABSENT             INT64_MIN
/* Records that expire so soon count too, because clocks differ and a confirmation takes time. */
#define AGE_MARGIN_MS 30000

typedef struct describe_configs_request_describe_configs_resource wanted_resource;
typedef struct describe_configs_response_describe_configs_result described_resource;

/* Where a value is set, in order of precedence. The last includes the built-in defaults. */
enum layer { LAYER_TOPIC, LAYER_BROKER, LAYER_CLUSTER, LAYER_FILE, LAYERS };

struct layers {
    int16_t error; /* Why they could not be read. */
    int64_t of[RETENTION_KEYS][LAYERS];
};

struct subject {
    struct retention_loss *loss;
    const topic_metadata *topic;
    struct layers seen; /* By the broker that has described the topic. */
    struct retention_policy before, after;
    struct retention_cut cut;
    uint32_t first_row, row_count; /* The partitions that the cut applies to. */
    const struct topic_partition_size *sizes;
};

struct preview {
    struct talk *talk;
    enum layer layer;       /* That changes. */
    int32_t broker;         /* With LAYER_BROKER. */
    struct layers *brokers; /* In the order of `metadata`. NULL: they were not needed. */
    const struct metadata_response *metadata;
    struct subject *subjects; /* By name. */
    uint32_t count;
    struct offset_rows rows;
};

/* ---- changes --------------------------------------------------------------------------------- */

static const struct config_def *def_of(enum retention_key key)
{
    return config_find(CONFIG_TOPIC, retention_policy_name(key));
}

/* The change of this key, or NULL. Only a key's first synonym is a dynamic broker config. A broker
 * refuses an invalid value, unless it has a variable of a config provider. */
static const configs_change *find_change(const struct retention_loss *loss,
                                         enum layer layer,
                                         enum retention_key key)
{
    const struct config_def *def = def_of(key);
    if (layer != LAYER_TOPIC && def->synonyms == NULL) return NULL;
    for (int32_t i = 0; i < loss->change_count; i++) {
        const configs_change *change = &loss->changes[i];
        if (view_is(change->name, layer == LAYER_TOPIC ? def->name : def->synonyms[0]) &&
            (change->config_operation == CONFIGS_DELETE ||
             retention_policy_parse(key, change->value) != RETENTION_UNKNOWN ||
             view_contains(change->value, "${")))
            return change;
    }
    return NULL;
}

enum effect { EFFECT_NONE, EFFECT_LIFTS_LIMITS, EFFECT_MAY_CUT };

static enum effect effect_of(const struct retention_loss *loss, enum layer layer)
{
    enum effect effect = EFFECT_NONE;
    for (enum retention_key key = 0; key <= RETENTION_REMOTE; key++) {
        const configs_change *change = find_change(loss, layer, key);
        if (change == NULL) continue;
        if (change->config_operation == CONFIGS_DELETE ||
            retention_policy_parse(key, change->value) != RETENTION_UNLIMITED)
            return EFFECT_MAY_CUT;
        effect = EFFECT_LIFTS_LIMITS;
    }
    return effect;
}

static struct layers changed(struct layers layers,
                             const struct retention_loss *loss,
                             enum layer layer)
{
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++) {
        const configs_change *change = find_change(loss, layer, key);
        if (change == NULL) continue;
        layers.of[key][layer] = change->config_operation == CONFIGS_DELETE
                                    ? ABSENT
                                    : retention_policy_parse(key, change->value);
    }
    return layers;
}

static struct retention_policy resolve(struct layers layers)
{
    struct retention_policy policy;
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++) {
        policy.of[key] = key >= RETENTION_REMOTE ? 0 : RETENTION_UNKNOWN;
        for (enum layer layer = LAYERS; layer-- > 0;)
            if (layers.of[key][layer] != ABSENT) policy.of[key] = layers.of[key][layer];
    }
    return policy;
}

/* ---- reading configs ------------------------------------------------------------------------- */

static struct layers no_layers(int16_t error)
{
    struct layers layers = {.error = error};
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++)
        for (enum layer layer = 0; layer < LAYERS; layer++)
            layers.of[key][layer] = ABSENT;
    return layers;
}

/* Of several values for a layer, the first counts. */
static void take_value(struct layers *layers,
                       enum retention_key key,
                       struct view name,
                       struct view text,
                       int8_t source)
{
    int64_t factor = view_contains(name, ".hours")     ? 3600000
                     : view_contains(name, ".minutes") ? 60000
                                                       : 1;
    int64_t value = retention_policy_parse(key, text);
    enum layer layer = source == CONFIGS_SOURCE_TOPIC            ? LAYER_TOPIC
                       : source == CONFIGS_SOURCE_BROKER         ? LAYER_BROKER
                       : source == CONFIGS_SOURCE_BROKER_DEFAULT ? LAYER_CLUSTER
                                                                 : LAYER_FILE;
    if (text.null || layers->of[key][layer] != ABSENT) return;
    layers->of[key][layer] = value > 0 ? MIN(value, INT64_MAX / factor) * factor : value;
}

static void take_entry(struct layers *layers,
                       enum retention_key key,
                       const described_resource *result,
                       const char *name)
{
    for (int32_t i = 0; i < result->configs.count; i++) {
        const configs_entry *entry = &result->configs.items[i];
        if (!view_is(entry->name, name)) continue;
        take_value(layers, key, entry->name, entry->value, entry->config_source);
        for (int32_t k = 0; k < entry->synonyms.count; k++)
            take_value(layers, key, entry->synonyms.items[k].name, entry->synonyms.items[k].value,
                       entry->synonyms.items[k].source);
    }
}

/* Of a topic or a broker. */
static struct layers layers_of(const described_resource *result)
{
    struct layers layers = no_layers(result->error_code);
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++) {
        const struct config_def *def = def_of(key);
        take_entry(&layers, key, result, def->name);
        for (const char *const *name = def->synonyms; name != NULL && *name != NULL; name++)
            take_entry(&layers, key, result, *name);
    }
    return layers;
}

static int32_t list_broker_keys(struct view out[BROKER_KEYS_MAX])
{
    int32_t count = 0;
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++)
        for (const char *const *name = def_of(key)->synonyms; name != NULL && *name != NULL;
             name++) {
            assert(count < BROKER_KEYS_MAX);
            out[count++] = view_of_string(*name);
        }
    return count;
}

/* A topic's synonyms are not enough: they are those of one broker, and lack log.retention.hours
 * unless log.retention.ms is set too. */
static bool describe_brokers(struct preview *p)
{
    struct talk *talk = p->talk;
    size_t count = (size_t)MAX(p->metadata->brokers.count, 0);
    struct view keys[BROKER_KEYS_MAX];
    int32_t key_count = list_broker_keys(keys);
    struct {
        wanted_resource resource;
        struct describe_configs_request request;
        struct talk_call call;
    } *all = talk_get(talk, count * sizeof(*all));
    p->brokers = talk_get(talk, count * sizeof(*p->brokers));
    if (all == NULL || p->brokers == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        int32_t id = p->metadata->brokers.items[i].node_id;
        all[i].resource = (wanted_resource){CONFIGS_BROKER, join_number(&talk->arena, id),
                                            .configuration_keys.items = keys,
                                            .configuration_keys.count = key_count};
        all[i].request = (struct describe_configs_request){
            .resources.items = &all[i].resource, .resources.count = 1, .include_synonyms = true};
        all[i].call.to = TALK_BROKER(id);
        all[i].call.question =
            (struct talk_question){&wire_describe_configs_request, &all[i].request, 4, NULL};
        if (p->layer != LAYER_BROKER || id == p->broker) talk_start(talk, &all[i].call);
    }
    for (size_t i = 0; i < count; i++) {
        const struct describe_configs_response *response = talk_finish(talk, &all[i].call);
        p->brokers[i] = response != NULL && response->results.count == 1
                            ? layers_of(response->results.items)
                            : no_layers(KAFKA_NETWORK_EXCEPTION);
    }
    return true;
}

static int compare_subjects(const void *a, const void *b)
{
    return view_compare(((const struct subject *)a)->topic->name,
                        ((const struct subject *)b)->topic->name);
}

static bool describe_topics(struct preview *p)
{
    struct view keys[RETENTION_KEYS];
    wanted_resource *wanted = talk_get(p->talk, p->count * sizeof(*wanted));
    if (wanted == NULL) return false;
    for (enum retention_key key = 0; key < RETENTION_KEYS; key++)
        keys[key] = retention_policy_name(key);
    for (uint32_t i = 0; i < p->count; i++) {
        p->subjects[i].seen = no_layers(KAFKA_UNKNOWN_SERVER_ERROR);
        wanted[i] = (wanted_resource){CONFIGS_TOPIC, p->subjects[i].topic->name,
                                      .configuration_keys.items = keys,
                                      .configuration_keys.count = RETENTION_KEYS};
    }
    for (uint32_t at = 0; at < p->count; at += TOPICS_PER_REQUEST) {
        struct describe_configs_request request = {
            .resources.items = wanted + at,
            .resources.count = (int32_t)MIN(p->count - at, TOPICS_PER_REQUEST),
            .include_synonyms = true};
        const struct describe_configs_response *response =
            talk_ask(p->talk, TALK_ANY,
                     &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
        if (response == NULL) return false;
        for (int32_t i = 0; i < response->results.count; i++) {
            const described_resource *result = &response->results.items[i];
            struct subject key = {.topic = &(topic_metadata){.name = result->resource_name}};
            struct subject *subject =
                bsearch(&key, p->subjects, p->count, sizeof(key), compare_subjects);
            if (subject != NULL) subject->seen = layers_of(result);
        }
    }
    return true;
}

/* ---- comparing ------------------------------------------------------------------------------- */

/* A broker that has not responded is taken to be like the one that has described the topic. */
static struct layers layers_at(const struct preview *p, const struct subject *subject, int32_t id)
{
    struct layers layers = subject->seen;
    for (enum retention_key key = 0; key < RETENTION_KEYS && p->layer == LAYER_CLUSTER; key++)
        layers.of[key][LAYER_BROKER] = ABSENT;
    for (int32_t i = 0; p->brokers != NULL && i < p->metadata->brokers.count; i++) {
        if (p->metadata->brokers.items[i].node_id != id || p->brokers[i].error != KAFKA_NONE)
            continue;
        layers = p->brokers[i];
        for (enum retention_key key = 0; key < RETENTION_KEYS; key++)
            layers.of[key][LAYER_TOPIC] = subject->seen.of[key][LAYER_TOPIC];
    }
    return layers;
}

/* Whether a replica gets stricter. The subject keeps the policies of the first such replica. */
static bool compare_replicas(const struct preview *p,
                             struct subject *subject,
                             const partition_metadata *partition)
{
    bool is_cut = false;
    for (int32_t i = 0; i < partition->replica_nodes.count; i++) {
        int32_t id = partition->replica_nodes.items[i];
        if (p->layer == LAYER_BROKER && id != p->broker) continue;
        struct layers layers = layers_at(p, subject, id);
        struct retention_policy before = resolve(layers);
        struct retention_policy after = resolve(changed(layers, subject->loss, p->layer));
        if (subject->row_count == 0 && !is_cut) {
            subject->before = before;
            subject->after = after;
        }
        is_cut |= retention_policy_add_cut(&before, &after, &subject->cut);
    }
    return is_cut;
}

static bool compare(struct preview *p, struct subject *subject)
{
    subject->cut = RETENTION_NO_CUT;
    subject->first_row = p->rows.count;
    if (subject->seen.error != KAFKA_NONE) return true;
    for (int32_t i = 0; i < subject->topic->partitions.count; i++) {
        const partition_metadata *partition = &subject->topic->partitions.items[i];
        if (!compare_replicas(p, subject, partition)) continue;
        if (offsets_add(p->talk, &p->rows, subject->topic->name, partition->partition_index) ==
            NULL)
            return false;
        subject->row_count++;
    }
    return true;
}

/* ---- counting -------------------------------------------------------------------------------- */

static bool has_records(const struct offset_row *row)
{
    return row->error == KAFKA_NONE && row->end > row->start;
}

/* The age at which the subject needs the first younger record; or one of these two. */
enum { LOOK_UP_NOTHING = -1, LOOK_UP_LOCAL_START = -2 };

static int64_t age_wanted(const struct subject *subject)
{
    return subject->cut.ms >= 0 ? subject->cut.ms : LOOK_UP_NOTHING;
}

static int64_t local_start_wanted(const struct subject *subject)
{
    return subject->before.of[RETENTION_REMOTE] == 1 &&
                   (subject->cut.drops_remote || subject->cut.bytes >= 0)
               ? LOOK_UP_LOCAL_START
               : LOOK_UP_NOTHING;
}

static bool look_up_rows(struct preview *p, struct offset_rows *rows, int64_t wanted)
{
    if (rows->count == 0) return true;
    bool done = wanted == LOOK_UP_LOCAL_START
                    ? offsets_list(p->talk, rows, OFFSETS_LOCAL_START)
                    : offsets_list_time(p->talk, rows,
                                        MAX(talk_wall_ms(p->talk) + AGE_MARGIN_MS - wanted, 0));
    for (const struct offset_row *row = rows->items; row < rows->items + rows->count; row++)
        *offsets_row_of(&p->rows, row->topic, row->partition) = *row;
    return done;
}

/* One round of requests serves all subjects that want the same. */
static bool look_up(struct preview *p, int64_t (*wanted_by)(const struct subject *subject))
{
    bool *is_done = talk_get(p->talk, p->count * sizeof(*is_done));
    struct offset_rows some = {.items = talk_get(p->talk, p->rows.count * sizeof(*some.items))};
    if (is_done == NULL || some.items == NULL) return false;
    for (uint32_t first = 0; first < p->count; first++) {
        int64_t wanted = wanted_by(&p->subjects[first]);
        if (is_done[first] || wanted == LOOK_UP_NOTHING) continue;
        some.count = 0;
        for (uint32_t i = first; i < p->count; i++) {
            const struct subject *subject = &p->subjects[i];
            if (wanted_by(subject) != wanted) continue;
            is_done[i] = true;
            for (uint32_t k = subject->first_row; k < subject->first_row + subject->row_count; k++)
                if (has_records(&p->rows.items[k])) some.items[some.count++] = p->rows.items[k];
        }
        if (!look_up_rows(p, &some, wanted)) return false;
    }
    return true;
}

static bool read_sizes(struct preview *p)
{
    struct topic_usage *usages = talk_get(p->talk, p->count * sizeof(*usages));
    size_t count = 0;
    if (usages == NULL) return false;
    for (uint32_t i = 0; i < p->count; i++)
        if (p->subjects[i].cut.bytes >= 0) usages[count++].topic = p->subjects[i].topic;
    if (count > 0 && !topic_usage_try_sizes(p->talk, usages, count)) return false;
    for (uint32_t i = 0; i < p->count; i++)
        if (p->subjects[i].cut.bytes >= 0) p->subjects[i].sizes = usages++->sizes;
    return true;
}

/* Negative: unknown. A segment that is both local and remote counts twice. */
static int64_t size_of(const struct subject *subject, const struct offset_row *row)
{
    if (row->partition < 0 || row->partition >= subject->topic->partitions.count) return -1;
    const struct topic_partition_size *size = &subject->sizes[row->partition];
    if (row->local_start <= row->start || size->leader_bytes < 0) return size->leader_bytes;
    return size->remote.loaded ? size->leader_bytes + (int64_t)size->remote.remote_bytes : -1;
}

struct tally {
    int64_t lost, stored;
    enum precision { PRECISION_EXACT, PRECISION_ABOUT, PRECISION_UP_TO } precision;
    bool lacks_size;
    int16_t error;
};

static void count_partition(const struct subject *subject,
                            const struct offset_row *row,
                            struct tally *tally)
{
    const struct retention_cut *cut = &subject->cut;
    int64_t stored = row->end - row->start;
    int64_t lost = 0;
    if (row->error != KAFKA_NONE) tally->error = row->error;
    if (!has_records(row)) return;
    if (cut->ms >= 0) lost = MAX(lost, row->target - row->start);
    if (cut->drops_remote) lost = MAX(lost, row->local_start - row->start);
    int64_t size_bytes = cut->bytes >= 0 ? size_of(subject, row) : 0;
    int64_t excess = retention_policy_excess(cut->bytes, size_bytes, stored);
    if (excess > lost) {
        lost = excess;
        tally->precision = MAX(tally->precision, (enum precision)PRECISION_ABOUT);
    }
    tally->lacks_size |= size_bytes < 0;
    if (size_bytes < 0 || cut->may_take_any) lost = stored;
    /* A compacted log has fewer records than offsets. */
    if (size_bytes < 0 || cut->may_take_any ||
        (subject->before.of[RETENTION_CLEANUP] & RETENTION_COMPACTS) != 0)
        tally->precision = PRECISION_UP_TO;
    tally->lost += MIN(lost, stored);
    tally->stored += stored;
}

static void conclude(const struct preview *p, const struct subject *subject)
{
    static const char *const precisions[] = {"", "about ", "up to "};
    struct arena *arena = &p->talk->arena;
    struct retention_loss *loss = subject->loss;
    struct tally tally = {0};
    if (subject->seen.error != KAFKA_NONE) {
        if (effect_of(loss, p->layer) != EFFECT_MAY_CUT) return;
        loss->records = RETENTION_LOSS_UNCOUNTED;
        loss->text =
            view_format(arena, "its retention could not be read (%s), so records may be deleted",
                        kafka_error_name(subject->seen.error));
        return;
    }
    for (uint32_t i = 0; i < subject->row_count; i++)
        count_partition(subject, &p->rows.items[subject->first_row + i], &tally);
    loss->records = tally.error != KAFKA_NONE ? RETENTION_LOSS_UNCOUNTED : tally.lost;
    loss->text = retention_policy_describe(&subject->before, &subject->after, arena);
    if (tally.error != KAFKA_NONE)
        loss->text =
            view_format(arena, "%.*s, which may delete records that could not be counted (%s)",
                        VIEW_ARG(loss->text), kafka_error_name(tally.error));
    else if (tally.lost > 0)
        loss->text = view_format(
            arena, "%.*s, which can delete %s%lld of %lld record%s%s", VIEW_ARG(loss->text),
            precisions[tally.precision], (long long)tally.lost, (long long)tally.stored,
            tally.stored == 1 ? "" : "s", tally.lacks_size ? "; their size could not be read" : "");
}

/* ---- the task -------------------------------------------------------------------------------- */

static bool run(struct preview *p)
{
    struct talk *talk = p->talk;
    if (p->count == 0) return true;
    qsort(p->subjects, p->count, sizeof(*p->subjects), compare_subjects);
    if (!describe_topics(p)) return false;
    for (uint32_t i = 0; i < p->count; i++)
        if (!compare(p, &p->subjects[i])) return false;
    if (p->rows.count > 0 &&
        !(offsets_list(talk, &p->rows, OFFSETS_START) &&
          offsets_list(talk, &p->rows, OFFSETS_END) && look_up(p, age_wanted) &&
          look_up(p, local_start_wanted) && read_sizes(p)))
        return false;
    for (uint32_t i = 0; i < p->count; i++)
        conclude(p, &p->subjects[i]);
    if (talk->arena.failed) talk_report(talk, TALK_ERROR, "out of memory");
    return !talk->arena.failed;
}

bool retention_loss_of_topics(struct talk *talk, struct retention_loss *topics, uint32_t count)
{
    struct preview p = {talk, LAYER_TOPIC, .metadata = talk->metadata,
                        .subjects = talk_get(talk, count * sizeof(*p.subjects))};
    bool may_cut = false;
    if (p.subjects == NULL) return false;
    for (struct retention_loss *loss = topics; loss < topics + count; loss++) {
        const topic_metadata *topic = talk_find_topic(talk, loss->topic);
        enum effect effect = effect_of(loss, LAYER_TOPIC);
        loss->records = 0;
        loss->text = VIEW_EMPTY;
        if (topic == NULL || effect == EFFECT_NONE) continue;
        may_cut |= effect == EFFECT_MAY_CUT;
        p.subjects[p.count++] = (struct subject){loss, .topic = topic};
    }
    return (!may_cut || describe_brokers(&p)) && run(&p);
}

/* Sets the text from the first broker that the change affects. Returns an error if no broker has
 * described itself. */
static int16_t describe_defaults(const struct preview *p,
                                 const struct retention_loss *change,
                                 struct view *text)
{
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    for (int32_t i = 0; i < p->metadata->brokers.count && text->size == 0; i++) {
        if (error == KAFKA_NETWORK_EXCEPTION) error = p->brokers[i].error;
        if (p->brokers[i].error != KAFKA_NONE) continue;
        struct retention_policy before = resolve(p->brokers[i]);
        struct retention_policy after = resolve(changed(p->brokers[i], change, p->layer));
        *text = retention_policy_describe(&before, &after, &p->talk->arena);
    }
    return error;
}

bool retention_loss_of_defaults(struct talk *talk,
                                int32_t broker,
                                const configs_change *changes,
                                int32_t change_count,
                                struct retention_losses *out)
{
    struct preview p = {talk, broker < 0 ? LAYER_CLUSTER : LAYER_BROKER, broker,
                        .metadata = talk->metadata};
    struct retention_loss change = {.changes = changes, .change_count = change_count};
    enum effect effect = effect_of(&change, p.layer);
    *out = (struct retention_losses){.text = VIEW_EMPTY};
    if (effect == EFFECT_NONE) return true;
    if (!describe_brokers(&p)) return false;
    int16_t error = describe_defaults(&p, &change, &out->text);
    if (effect == EFFECT_LIFTS_LIMITS) return true;
    if (error != KAFKA_NONE) {
        (void)talk_fail(talk, "the brokers' present retention", error);
        return false;
    }
    p.count = (uint32_t)MAX(p.metadata->topics.count, 0);
    p.subjects = talk_get(talk, p.count * sizeof(*p.subjects));
    out->items = talk_get(talk, p.count * sizeof(*out->items));
    if (p.subjects == NULL || out->items == NULL) return false;
    for (uint32_t i = 0; i < p.count; i++) {
        out->items[i] = change;
        out->items[i].topic = p.metadata->topics.items[i].name;
        p.subjects[i] = (struct subject){&out->items[i], .topic = &p.metadata->topics.items[i]};
    }
    if (!run(&p)) return false;
    for (uint32_t i = 0; i < p.count; i++)
        if (out->items[i].records != 0) out->items[out->count++] = out->items[i];
    return true;
}
