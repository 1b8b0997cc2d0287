/* batches.c - see batches.h. */
#include "declare/batches.h"

#include "base/map.h"
#include "core/config.h"
#include "record/murmur.h"

/* Far above the ids that a controller gives out. */
#define PRODUCER_ID_MIN (1ULL << 61)

static void set_problem(struct declare_batches *batches,
                        const struct declare_record *record,
                        struct view text)
{
    if (batches->problem != NULL) return;
    batches->problem = view_string(text);
    batches->problem_place = record->place;
}

/* NULL if the subject TOPIC-key or TOPIC-value is not declared. */
static struct serde_schema *open_schema(struct declare_plan *plan,
                                        const struct declare_topic *topic,
                                        const char *part)
{
    const struct declare_schema *schema = declaration_find_schema(
        plan->declaration, declare_format(plan->arena, "%s-%s", view_string(topic->name), part));
    if (schema == NULL || !declare_is_ok(plan)) return NULL;
    if (!declare_skips(plan, DECLARE_SCHEMAS)) return declare_open_schema(plan, schema);
    declare_stop(plan, DECLARE_REFUSED, topic->place,
                 "the records need the skipped subject \"%s\"; add --skip records",
                 view_string(schema->subject));
    return NULL;
}

static struct view encode(struct declare_batches *batches,
                          const struct declare_record *record,
                          const struct declare_payload *payload,
                          struct serde_schema *schema)
{
    struct arena *arena = batches->plan->arena;
    struct serde_error error = {0};
    struct out bytes;
    if (schema == NULL || payload->json.null) return payload->bytes;
    out_init(&bytes, arena->mem);
    if (!serde_encode(&(struct serde_choice){schema, .union_rule = SERDE_UNION_EXACT},
                      payload->json, &bytes, &error))
        set_problem(batches, record,
                    declare_format(arena, "the %s does not match its schema: %s",
                                   payload == &record->key ? "key" : "value", error.text));
    return declare_take(arena, &bytes);
}

static void add_record(struct declare_batches *batches,
                       const struct declare_record *record,
                       struct view key,
                       struct view value)
{
    struct declare_plan *plan = batches->plan;
    struct record_header *headers;
    int32_t count = (int32_t)batches->partitions.count;
    int32_t index = record->partition;
    if (index == DECLARE_DEFAULT) index = key.null ? 0 : murmur_partition(key, count);
    if (index >= count) {
        set_problem(batches, record,
                    declare_format(plan->arena,
                                   "there is no partition %d; the topic's last one is %d", index,
                                   count - 1));
        return;
    }
    DECLARE_ARRAY(plan->arena, headers, record->headers.count);
    for (uint32_t i = 0; i < record->headers.count; i++)
        headers[i] =
            (struct record_header){record->headers.items[i].name, record->headers.items[i].value};
    struct declare_partition *partition = &batches->partitions.items[index];
    if (partition->records.count == 0) partition->place = record->place;
    *DECLARE_ADD(plan->arena, partition->records) = (struct record_input){
        record->timestamp_ms == DECLARE_DEFAULT ? talk_wall_ms(plan->talk) : record->timestamp_ms,
        key, value, headers, .header_count = (int32_t)record->headers.count};
    uint64_t hash =
        map_hash(map_hash((uint64_t)batches->producer_id + (uint64_t)index, record->key.bytes),
                 record->value.bytes);
    batches->producer_id = (int64_t)(PRODUCER_ID_MIN + hash % PRODUCER_ID_MIN);
}

struct declare_batches declare_distribute(struct declare_plan *plan,
                                          const struct declare_topic *topic,
                                          int32_t partitions)
{
    struct declare_batches batches = {plan, topic, .partitions.count = (uint32_t)partitions};
    struct serde_schema *keys = open_schema(plan, topic, "key");
    struct serde_schema *values = open_schema(plan, topic, "value");
    DECLARE_ARRAY(plan->arena, batches.partitions.items, partitions);
    declare_foreach (record, topic->records) {
        struct view key = encode(&batches, record, &record->key, keys);
        add_record(&batches, record, key, encode(&batches, record, &record->value, values));
    }
    serde_schema_release(keys);
    serde_schema_release(values);
    return batches;
}

struct view declare_build_batch(const struct declare_batches *batches,
                                const struct declare_partition *partition)
{
    struct batch_build_options options = batch_build_plain;
    struct batch_build build;
    struct sink sink;
    struct view batch;
    options.producer_id = batches->producer_id;
    options.producer_epoch = 0;
    options.base_sequence = 0;
    sink_init(&sink, batches->plan->talk->mem, 1U << 30);
    batch_build_begin(&build, NULL, &sink, &options);
    declare_foreach (record, partition->records)
        batch_build_add(&build, record);
    if (batch_build_finish(&build, -1, &batch) != RECORD_OK) declare_out_of_memory();
    batch = declare_copy(batches->plan->arena, batch);
    sink_free(&sink);
    return batch;
}

/* INT64_MAX if it is unknown or negative. */
static int64_t limit_of(const declare_pairs *configs, struct view name)
{
    int64_t number = 0;
    return config_parse_int64(declare_pair_value(configs, name), &number) && number >= 0
               ? number
               : INT64_MAX;
}

static void check_timestamps(struct declare_plan *plan,
                             const struct declare_topic *topic,
                             const declare_pairs *configs)
{
    int64_t now_ms = talk_wall_ms(plan->talk);
    int64_t retention_ms = limit_of(configs, VIEW("retention.ms"));
    int64_t before_ms = limit_of(configs, VIEW("message.timestamp.before.max.ms"));
    int64_t after_ms = limit_of(configs, VIEW("message.timestamp.after.max.ms"));
    const struct declare_record *expired = NULL;
    if (view_is(declare_pair_value(configs, VIEW("message.timestamp.type")), "LogAppendTime"))
        return;
    declare_foreach (record, topic->records) {
        int64_t age_ms = now_ms - record->timestamp_ms;
        if (record->timestamp_ms == DECLARE_DEFAULT) continue;
        if (age_ms > retention_ms && expired == NULL) expired = record;
        if (age_ms > before_ms || -age_ms > after_ms)
            declare_stop(
                plan, DECLARE_REFUSED, record->place,
                "the timestamp, in milliseconds, exceeds the topic's message.timestamp.%s.max.ms",
                age_ms > 0 ? "before" : "after");
    }
    if (expired != NULL &&
        config_list_has(declare_pair_value(configs, VIEW("cleanup.policy")), VIEW("delete")))
        declare_notice(
            plan, expired->place,
            "this record is older than the topic's retention.ms, so it may be deleted at once; remove its timestamp, or declare retention.ms: -1");
}

void declare_check_batches(const struct declare_batches *batches, const declare_pairs *configs)
{
    struct declare_plan *plan = batches->plan;
    int64_t max_bytes = limit_of(configs, VIEW("max.message.bytes"));
    if (batches->problem != NULL)
        declare_stop(plan, DECLARE_REFUSED, batches->problem_place, "%.*s", DECLARE_ERROR_BYTES,
                     batches->problem);
    if (config_list_has(declare_pair_value(configs, VIEW("cleanup.policy")), VIEW("compact")))
        declare_foreach (record, batches->topic->records)
            if (record->key.bytes.null)
                declare_stop(plan, DECLARE_REFUSED, record->place,
                             "a record of a compacted topic needs a \"key\"");
    check_timestamps(plan, batches->topic, configs);
    declare_foreach (partition, batches->partitions)
        if (partition->records.count > 0 &&
            declare_build_batch(batches, partition).size > max_bytes)
            declare_stop(
                plan, DECLARE_REFUSED, partition->place,
                "the first records of this partition exceed max.message.bytes (%lld) together; raise that config, or write them with `dohle produce`",
                (long long)max_bytes);
}
