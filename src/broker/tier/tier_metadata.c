/* tier_metadata.c - reading __remote_log_metadata; see tier_metadata.h. */
#include "broker/tier/tier_metadata.h"

#include "broker/shard/shards.h"
#include "record/batch.h"
#include "record/murmur.h"

#define FETCH_BYTES      (128 * 1024) /* About 1,200 records, applied in one step. */
#define RETRY_MIN_MS     20
#define RETRY_MAX_MS     1000
#define PROBLEM_AFTER_MS 5000 /* Shorter failures are elections and restarts. */

static void list_offset(struct tier_metadata *metadata, int64_t timestamp);

enum kafka_error tier_metadata_leader(const struct tier_metadata *metadata, struct rpc_target *out)
{
    const struct node *node = metadata->tier->node;
    const struct image_topic *topic = image_topic(node->image, VIEW(REMOTE_METADATA_TOPIC));
    if (topic == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic->partition_count != metadata->tier->metadata_count) return KAFKA_INVALID_PARTITIONS;
    return rpc_find_leader(node, topic->name, metadata->index, out);
}

static const char *explain(int16_t error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        return "the topic " REMOTE_METADATA_TOPIC " does not exist yet; its creation needs "
               "rlmm.config.remote.log.metadata.topic.replication.factor brokers, and a "
               "controller whose disk is not full";
    case KAFKA_INVALID_PARTITIONS:
        return "the partition count of " REMOTE_METADATA_TOPIC " differs from "
               "rlmm.config.remote.log.metadata.topic.num.partitions; set that to the topic's "
               "original count";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return "this broker's principal needs Read and Write on the topic " REMOTE_METADATA_TOPIC;
    case KAFKA_CORRUPT_MESSAGE:
        return "a batch of " REMOTE_METADATA_TOPIC " is corrupt; run `dohle repair`";
    default: return "the leader of a partition of " REMOTE_METADATA_TOPIC " is not available";
    }
}

const char *tier_metadata_problem(const struct tier_metadata *metadata)
{
    bool lasting = metadata->error != KAFKA_NONE &&
                   tier_now_ms(metadata->tier) - metadata->failing_since_ms >= PROBLEM_AFTER_MS;
    return lasting ? explain(metadata->error) : NULL;
}

/* ---- syncs ----------------------------------------------------------------------------------- */

static void retry(struct tier_metadata *metadata, int16_t error)
{
    struct tier *tier = metadata->tier;
    int64_t now_ms = tier_now_ms(tier);
    uint32_t dropped = 0;
    if (tier->stopped) return;
    if (metadata->error == KAFKA_NONE) metadata->failing_since_ms = now_ms;
    metadata->error = error;
    const char *problem = tier_metadata_problem(metadata);
    if (problem != NULL && problem != metadata->logged && !list_empty(&metadata->partitions) &&
        say_allowed(&tier->failure_log, now_ms, &dropped)) {
        metadata->logged = problem;
        say(tier->node->say, SAY_WARN, SAY_IN_LOG, "could not read %s-%d (%s) at offset %lld: %s",
            REMOTE_METADATA_TOPIC, metadata->index, kafka_error_name(error),
            (long long)metadata->next_offset, problem);
    }
    int64_t pause_ms = MIN(RETRY_MIN_MS + now_ms - metadata->failing_since_ms, RETRY_MAX_MS);
    shard_timer_set(tier->node->shard, &metadata->timer, now_ms + pause_ms);
}

/* Start a sync. A retry also serves the requests made since its first attempt. */
static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct tier_metadata *metadata = container_of(timer, struct tier_metadata, timer);
    assert(!metadata->busy);
    if (metadata->wanted) metadata->started++;
    metadata->wanted = false;
    metadata->started_ms = tier_now_ms(metadata->tier);
    list_offset(metadata, PARTITION_CLIENT_LATEST);
}

uint64_t tier_metadata_sync(struct tier_metadata *metadata)
{
    struct tier *tier = metadata->tier;
    if (!metadata->wanted && metadata->started == metadata->completed && !tier->stopped)
        shard_timer_set(tier->node->shard, &metadata->timer, tier_now_ms(tier));
    metadata->wanted = true;
    return metadata->started + 1;
}

void tier_metadata_refresh(struct tier_metadata *metadata, int64_t age_ms)
{
    if (metadata->started == metadata->completed &&
        (metadata->started == 0 || tier_now_ms(metadata->tier) - metadata->started_ms >= age_ms))
        (void)tier_metadata_sync(metadata);
}

static void complete(struct tier_metadata *metadata)
{
    struct tier *tier = metadata->tier;
    uint64_t before = metadata->completed;
    metadata->completed = metadata->started;
    metadata->caught_up = true;
    metadata->error = KAFKA_NONE;
    metadata->logged = NULL;
    if (metadata->wanted) shard_timer_set(tier->node->shard, &metadata->timer, tier_now_ms(tier));
    list_foreach (link, &metadata->partitions) {
        struct tier_partition *p = container_of(link, struct tier_partition, of_metadata);
        if (MAX(p->load_sync, p->fresh_sync) > before) tier_partition_wake(p);
    }
    tier_metadata_writes_synced(metadata);
    if (metadata->survey != NULL) metadata->surveyed(metadata);
}

void tier_metadata_reset(struct tier_metadata *metadata)
{
    metadata->next_offset = 0;
    metadata->caught_up = false;
    metadata->outdated = metadata->busy;
    list_foreach (link, &metadata->partitions)
        tier_partition_reset(container_of(link, struct tier_partition, of_metadata));
    tier_metadata_writes_fail(metadata);
}

/* A request or read has returned. False: the sync does not go on with its result. */
static bool returned(struct tier_metadata *metadata, int16_t error)
{
    bool outdated = metadata->outdated;
    metadata->busy = false;
    metadata->outdated = false;
    if (metadata->tier->stopped) return false;
    if (outdated) error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (error != KAFKA_NONE) retry(metadata, error);
    return error == KAFKA_NONE;
}

/* Address a request to the present leader epoch. False: there is none, and the sync is retried. */
static bool begin_request(struct tier_metadata *metadata)
{
    struct rpc_target leader;
    enum kafka_error error = tier_metadata_leader(metadata, &leader);
    if (error != KAFKA_NONE) {
        retry(metadata, (int16_t)error);
        return false;
    }
    const struct image_topic *topic =
        image_topic(metadata->tier->node->image, VIEW(REMOTE_METADATA_TOPIC));
    metadata->reader.leader_epoch = image_partition(topic, metadata->index)->leader_epoch;
    metadata->busy = true;
    return true;
}

/* ---- applying records ------------------------------------------------------------------------ */

static void skip_invalid(struct tier_metadata *metadata, int64_t offset)
{
    struct tier *tier = metadata->tier;
    uint32_t dropped = 0;
    tier->totals.metadata_invalid_records++;
    if (say_allowed(&tier->invalid_log, tier_now_ms(tier), &dropped))
        say(tier->node->say, SAY_WARN, SAY_IN_LOG,
            "skipped the record at offset %lld of %s-%d: it is not valid remote segment metadata, "
            "and Kafka brokers stop reading at it",
            (long long)offset, REMOTE_METADATA_TOPIC, metadata->index);
}

static enum remote_origin origin_of(const struct tier_partition *p, struct uuid id)
{
    if (!p->metadata->caught_up) return REMOTE_ORIGIN_UNKNOWN;
    return tier_task_copies(p->task, id) ? REMOTE_ORIGIN_OWN : REMOTE_ORIGIN_RECENT;
}

/* False: no memory. */
static bool apply_record(struct tier_metadata *metadata, const struct record *raw)
{
    struct tier *tier = metadata->tier;
    struct remote_record record;
    bool valid = remote_record_decode(raw->value, &tier->scratch, &record) &&
                 topic_name_valid(record.partition.topic);
    if (tier->scratch.failed) return false;
    if (metadata->survey != NULL) return !valid || remote_survey_apply(metadata->survey, &record);
    if (!valid) {
        skip_invalid(metadata, raw->offset);
        return true;
    }
    const struct remote_partition *name = &record.partition;
    if (shards_owner(tier->node, name->topic, name->partition) != tier->node->index) return true;
    struct tier_partition *p = tier_partition_get(tier, name);
    if (p == NULL) return false;
    tier_partition_wake(p);
    if (p->metadata != metadata) return true; /* Its replicas would not read it here. */
    record.segment.origin = origin_of(p, record.segment.id);
    return tier_partition_apply(p, &record);
}

/* A malformed batch (record/README.md) counts as far as it can be read. */
static int16_t apply_batch(struct tier_metadata *metadata,
                           struct compress_work *work,
                           const struct batch_header *header,
                           struct view bytes)
{
    int64_t last = batch_last_offset(header);
    if (header->magic != 2 || !batch_crc_valid(header, bytes)) return KAFKA_CORRUPT_MESSAGE;
    if ((header->attributes & BATCH_CONTROL) == 0) {
        struct record_iter iter;
        struct record record;
        bool applied = true;
        record_iter_begin(&iter, work, header, bytes);
        while (applied && record_next(&iter, &record)) {
            if (record.offset < metadata->next_offset) continue;
            applied = apply_record(metadata, &record);
            arena_reset(&metadata->tier->scratch);
            if (applied) metadata->next_offset = MIN(record.offset, last) + 1;
        }
        enum record_fault fault = record_iter_end(&iter);
        if (!applied || fault == RECORD_MEMORY) return KAFKA_UNKNOWN_SERVER_ERROR;
        if (fault != RECORD_OK && metadata->survey == NULL)
            skip_invalid(metadata, MIN(metadata->next_offset, last));
    }
    metadata->next_offset = MAX(metadata->next_offset, last + 1);
    return KAFKA_NONE;
}

static void fetch_next(struct tier_metadata *metadata);

static void apply_batches(struct tier_metadata *metadata, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct compress_work work;
    struct view bytes;
    int64_t before = metadata->next_offset;
    int16_t error = KAFKA_NONE;
    compress_work_init(&work, metadata->tier->node->mem);
    while (error == KAFKA_NONE && batch_next(&scan, &header, &bytes))
        error = apply_batch(metadata, &work, &header, bytes);
    compress_work_free(&work);
    if (error == KAFKA_NONE && metadata->next_offset == before)
        error = scan.fault != RECORD_OK ? KAFKA_CORRUPT_MESSAGE : KAFKA_OFFSET_NOT_AVAILABLE;
    if (error != KAFKA_NONE)
        retry(metadata, error);
    else
        fetch_next(metadata);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void fetched(struct partition_reader *reader, int16_t error, struct buf *batches)
{
    struct tier_metadata *metadata = container_of(reader, struct tier_metadata, reader);
    bool below_start = error == KAFKA_OFFSET_OUT_OF_RANGE;
    if (returned(metadata, (int16_t)(below_start ? KAFKA_NONE : error))) {
        if (below_start)
            list_offset(metadata, PARTITION_CLIENT_EARLIEST);
        else
            apply_batches(metadata, batches == NULL ? VIEW_EMPTY
                                                    : view_of(batches->data, batches->size_bytes));
    }
    buf_release(batches);
}

static void fetch_next(struct tier_metadata *metadata)
{
    if (metadata->next_offset >= metadata->end_offset)
        complete(metadata);
    else if (begin_request(metadata))
        partition_client_fetch(&metadata->reader, metadata->next_offset, -1, fetched);
}

static void start_listed(struct partition_reader *reader, int16_t error, int64_t offset)
{
    struct tier_metadata *metadata = container_of(reader, struct tier_metadata, reader);
    if (error == KAFKA_NONE && offset <= metadata->next_offset) error = KAFKA_OFFSET_NOT_AVAILABLE;
    if (!returned(metadata, error)) return;
    metadata->next_offset = offset;
    fetch_next(metadata);
}

static void end_listed(struct partition_reader *reader, int16_t error, int64_t offset)
{
    struct tier_metadata *metadata = container_of(reader, struct tier_metadata, reader);
    if (!returned(metadata, error)) return;
    /* An unclean election has removed records that the indexes contain. */
    if (offset < metadata->next_offset) tier_metadata_reset(metadata);
    metadata->end_offset = offset;
    fetch_next(metadata);
}

static void list_offset(struct tier_metadata *metadata, int64_t timestamp)
{
    if (begin_request(metadata))
        partition_client_list(&metadata->reader, PARTITION_CLIENT_LEADER, timestamp,
                              timestamp == PARTITION_CLIENT_LATEST ? end_listed : start_listed);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void tier_metadata_init(struct tier_metadata *metadata, struct tier *tier, int32_t index)
{
    *metadata = (struct tier_metadata){.tier = tier, .index = index};
    metadata->reader.address = (struct partition_address){
        .node = tier->node, .topic = VIEW(REMOTE_METADATA_TOPIC), .partition = index};
    metadata->reader.fetch_bytes = FETCH_BYTES;
    list_init(&metadata->partitions);
    list_init(&metadata->writes);
    shard_timer_init(&metadata->timer, timer_fired);
}

struct tier_metadata *tier_metadata_at(struct tier *tier, int32_t index)
{
    if (tier->metadata[index] != NULL) return tier->metadata[index];
    struct tier_metadata *metadata = mem_get(tier->node->mem, sizeof(*metadata));
    if (metadata == NULL) return NULL;
    tier_metadata_init(metadata, tier, index);
    tier->metadata[index] = metadata;
    return metadata;
}

struct tier_metadata *tier_metadata_of(struct tier *tier, const struct remote_partition *partition)
{
    uint8_t key[4];
    remote_record_partition_key(partition->topic_id, partition->partition, key);
    return tier_metadata_at(tier,
                            murmur_partition(view_of(key, sizeof(key)), tier->metadata_count));
}
