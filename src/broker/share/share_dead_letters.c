/* share_dead_letters.c - produces a record to the group's dead-letter topic for each record that
 * was rejected or has reached the delivery limit (KIP-1191). As in Kafka, the record is archived
 * without one if the topic is misconfigured. During an outage it waits, however long that lasts. */
#include <errno.h>
#include <stdio.h>

#include "broker/metadata/metadata.h"
#include "broker/shard/partition_client.h"
#include "broker/share/share_inside.h"
#include "gen/create_topics_request.h"
#include "gen/produce_response.h"
#include "record/batch_build.h"

#define LETTERS_MAX 256
#define BATCH_BYTES (256u * 1024u) /* To read or produce at once, unless one record needs more. */
#define WARN_MS     30000
#define BACKOFF_MS  200
#define BACKOFF_LONG_MS 2000 /* After the first warning. */

/* Each refusal of a letter by the topic moves it to the next. */
enum letter_content : uint8_t { LETTER_WHOLE, LETTER_HEADERS_ONLY, LETTER_OMITTED };

struct share_dead_letters {
    struct share_partition *partition;
    struct share_dead_letter letters[LETTERS_MAX];
    enum letter_content contents[LETTERS_MAX];
    int32_t count;
    bool busy; /* Reading, building or producing. */
    bool warned;
    int64_t warn_ms; /* When to log that the letters still wait. */
    struct shard_timer retry;
    char name[TOPIC_NAME_MAX + 1];

    /* For build(), which may run on a worker. */
    char source_topic[TOPIC_NAME_MAX + 1];
    int64_t wall_ms, bytes_max;
    struct io_op op;
    struct buf *source, *built; /* Owned while `op` runs. */

    struct partition_writer writer;
};

void share_dead_letters_free(struct share_partition *p)
{
    if (p->dead_letters == NULL) return;
    shard_timer_cancel(&p->dead_letters->retry);
    p->dead_letters = mem_put(p->node->mem, p->dead_letters, sizeof(*p->dead_letters));
}

/* `problem` is NULL if the letters were produced. */
static void count_letters(struct share_partition *p, int32_t count, const char *problem)
{
    if (problem == NULL) {
        p->share->totals.dead_letters += (uint64_t)count;
    } else {
        p->share->totals.dead_letters_failed += (uint64_t)count;
        share_partition_warn(p, &p->share->dead_letter_log,
                             "records were archived without a dead letter",
                             view_of_string(problem));
    }
}

static int32_t omitted_count(const struct share_dead_letters *job)
{
    int32_t count = 0;
    for (int32_t i = 0; i < job->count; i++)
        count += job->contents[i] == LETTER_OMITTED;
    return count;
}

static void finish(struct share_dead_letters *job, const char *problem)
{
    struct share_partition *p = job->partition;
    int32_t omitted = omitted_count(job);
    if (omitted > 0) count_letters(p, omitted, kafka_error_name(KAFKA_INVALID_RECORD));
    count_letters(p, job->count - omitted, problem);
    share_window_archive(&p->window, job->letters, job->count);
    share_dead_letters_free(p);
    share_partition_schedule(p);
}

static void warn_of_wait(struct share_partition *p, const char *problem)
{
    char why[256];
    (void)snprintf(why, sizeof(why),
                   "%s; to archive the records without them, run "
                   "`dohle group alter GROUP --unset errors.deadletterqueue.topic.name`",
                   problem);
    share_partition_warn(p, &p->share->dead_letter_log,
                         "dead letters cannot be written yet, which can stop delivery",
                         view_of_string(why));
}

static void retry_later(struct share_dead_letters *job, const char *problem)
{
    struct node *node = job->partition->node;
    int64_t now_ms = io_now_ms(node->io);
    job->busy = false;
    if (now_ms >= job->warn_ms) {
        warn_of_wait(job->partition, problem);
        job->warned = true;
        job->warn_ms = now_ms + WARN_MS;
    }
    shard_timer_set(node->shard, &job->retry,
                    now_ms + (job->warned ? BACKOFF_LONG_MS : BACKOFF_MS));
}

static void retry_due(struct shard *shard, struct shard_timer *timer)
{
    share_partition_schedule(container_of(timer, struct share_dead_letters, retry)->partition);
}

/* ---- the batch ------------------------------------------------------------------------------- */

struct builder {
    const struct share_dead_letters *job;
    struct compress_work work;
    struct batch_build batch;
    int32_t count; /* Letters, including omitted ones. */
    int32_t record_count;
    bool full;
    bool out_of_memory;
};

static size_t header_array_bytes(const struct record *source, const struct record_input *own)
{
    return ((size_t)source->header_count + (size_t)own->header_count) *
           sizeof(struct record_header);
}

/* Put the headers of `source` before the letter's own, without those that an earlier dead letter
 * has left under the same names. The caller frees the array. NULL: no memory. */
static struct record_header *join_headers(struct mem *mem,
                                          const struct record *source,
                                          const struct record_input *own,
                                          int32_t *count)
{
    struct record_header *all = mem_take(mem, header_array_bytes(source, own)), next;
    if (all == NULL) return NULL;
    *count = 0;
    for (uint32_t at = 0; record_header_next(source, &at, &next);) {
        bool replaced = false;
        for (int32_t i = 0; i < own->header_count; i++)
            replaced |= view_equal(next.key, own->headers[i].key);
        if (!replaced) all[(*count)++] = next;
    }
    for (int32_t i = 0; i < own->header_count; i++)
        all[(*count)++] = own->headers[i];
    return all;
}

/* Add `whole`, or `bare` if that is too large for the topic, or leave both to the next batch. */
static void add_record(struct builder *b,
                       const struct record_input *whole,
                       const struct record_input *bare)
{
    int64_t bytes =
        (int64_t)batch_build_size(&b->batch) + batch_build_record_size(whole, b->record_count, 0);
    b->full = b->record_count > 0 && bytes > MIN(b->job->bytes_max, BATCH_BYTES);
    if (b->full) return;
    batch_build_add(&b->batch, bytes > b->job->bytes_max ? bare : whole);
    b->record_count++;
    b->full = ++b->count == b->job->count;
}

static void add_copy(struct builder *b,
                     const struct record *source,
                     const struct record_input *bare)
{
    struct mem *mem = b->job->partition->node->mem;
    struct record_input whole = {
        .timestamp_ms = bare->timestamp_ms, .key = source->key, .value = source->value};
    struct record_header *headers = join_headers(mem, source, bare, &whole.header_count);
    if (headers == NULL) {
        b->full = b->out_of_memory = true;
        return;
    }
    whole.headers = headers;
    add_record(b, &whole, bare);
    mem_put(mem, headers, header_array_bytes(source, bare));
}

/* Add the next letter. `source` is NULL if its record is not copied. */
static void add_letter(struct builder *b, const struct record *source)
{
    const struct share_partition *p = b->job->partition;
    const struct share_dead_letter *letter = &b->job->letters[b->count];
    if (b->job->contents[b->count] == LETTER_OMITTED) {
        b->full = ++b->count == b->job->count;
        return;
    }
    char partition[16], offset[24], deliveries[8];
    (void)snprintf(partition, sizeof(partition), "%d", p->key.partition);
    (void)snprintf(offset, sizeof(offset), "%lld", (long long)letter->offset);
    (void)snprintf(deliveries, sizeof(deliveries), "%d", letter->delivery_count);
    struct view cause = letter->rejected ? VIEW("Offset rejected by client.")
                                         : VIEW("Offset delivery count exceeded the threshold.");
    const struct record_header headers[] = {
        {VIEW("__dlq.errors.topic"),          view_of_string(b->job->source_topic)},
        {VIEW("__dlq.errors.partition"),      view_of_string(partition)           },
        {VIEW("__dlq.errors.offset"),         view_of_string(offset)              },
        {VIEW("__dlq.errors.group"),          p->cache->by_id.key                 },
        {VIEW("__dlq.errors.delivery.count"), view_of_string(deliveries)          },
        {VIEW("__dlq.errors.message"),        cause                               },
    };
    struct record_input bare = {
        .timestamp_ms = b->job->wall_ms,
        .key = VIEW_NULL,
        .value = VIEW_NULL,
        .headers = headers,
        .header_count = ARRAY_SIZE(headers),
    };
    if (source != NULL && b->job->contents[b->count] == LETTER_WHOLE &&
        source->header_bytes.size <= b->job->bytes_max)
        add_copy(b, source, &bare);
    else
        add_record(b, &bare, &bare);
}

static bool wants(const struct builder *b, int64_t offset_max)
{
    return !b->full && b->job->letters[b->count].offset <= offset_max;
}

/* False: no memory or budget. Unreadable records get letters without a copy. */
static bool copy_batch(struct builder *b, const struct batch_header *header, struct view bytes)
{
    struct record_iter iter;
    struct record record;
    if (header->magic < 2 || !batch_crc_valid(header, bytes)) return true;
    record_iter_begin(&iter, &b->work, header, bytes);
    while (wants(b, batch_last_offset(header)) && record_next(&iter, &record))
        while (record.offset_delta <= header->last_offset_delta && wants(b, record.offset))
            add_letter(b, b->job->letters[b->count].offset == record.offset ? &record : NULL);
    return record_iter_end(&iter) != RECORD_MEMORY && !b->work.over_budget;
}

/* A batch for the first letters, whose number becomes job->count. NULL: no memory or budget. */
static struct buf *build(struct share_dead_letters *job, struct view source, uint64_t budget)
{
    struct node *node = job->partition->node;
    struct builder b = {.job = job};
    struct batch_scan scan = batch_scan_of(source);
    struct batch_header header;
    struct view bytes;
    struct sink sink;
    struct buf *buf = NULL;
    int64_t covered = INT64_MAX;
    bool copied = true;
    compress_work_init(&b.work, node->mem);
    compress_work_budget(&b.work, budget);
    sink_init(&sink, node->mem, INT32_MAX);
    batch_build_begin(&b.batch, NULL, &sink, &batch_build_plain);
    while (copied && batch_next(&scan, &header, &bytes)) {
        covered = MAX(batch_last_offset(&header), job->letters[0].offset);
        if (wants(&b, covered)) copied = copy_batch(&b, &header, bytes);
    }
    while (wants(&b, b.record_count > 0 ? covered : INT64_MAX))
        add_letter(&b, NULL);
    if (batch_build_finish(&b.batch, -1, &bytes) == RECORD_OK && copied && !b.out_of_memory)
        buf = buf_new(node->mem, bytes.size);
    if (buf != NULL) memcpy(buf->data, bytes.data, bytes.size);
    sink_free(&sink);
    compress_work_free(&b.work);
    if (buf != NULL) job->count = b.count;
    return buf;
}

/* ---- producing ------------------------------------------------------------------------------- */

/* One invalid record fails its batch. The batch is sent again with less of the letters that the
 * response names, or of all if it names none. */
static void retry_without_invalid(struct share_dead_letters *job)
{
    const struct produce_response_partition_produce_response *response = job->writer.response;
    int32_t sent_count = job->count - omitted_count(job);
    bool named[LETTERS_MAX] = {false};
    bool any_named = false;
    for (int32_t i = 0; response != NULL && i < response->record_errors.count; i++) {
        int32_t index = response->record_errors.items[i].batch_index;
        if (index >= 0 && index < sent_count) any_named = named[index] = true;
    }
    for (int32_t i = 0, index = 0; i < job->count; i++)
        if (job->contents[i] != LETTER_OMITTED && (named[index++] || !any_named))
            job->contents[i]++;
    if (omitted_count(job) == job->count) {
        finish(job, NULL);
        return;
    }
    job->busy = false;
    share_partition_schedule(job->partition);
}

static void produced(struct partition_writer *writer, int16_t code)
{
    struct share_dead_letters *job = container_of(writer, struct share_dead_letters, writer);
    struct share_partition *p = job->partition;
    if (code == KAFKA_NONE)
        finish(job, NULL);
    else if (code == KAFKA_MESSAGE_TOO_LARGE || code == KAFKA_RECORD_LIST_TOO_LARGE ||
             code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        finish(job, kafka_error_name(code));
    else if (p->state != SHARE_PARTITION_DROPPED && code == KAFKA_INVALID_RECORD)
        retry_without_invalid(job);
    else if (p->state != SHARE_PARTITION_DROPPED)
        retry_later(job, kafka_error_name(code));
    share_partition_unref(p);
}

/* Takes over `buf`, which may be NULL. */
static void send_batch(struct share_partition *p, struct buf *buf)
{
    struct share_dead_letters *job = p->dead_letters;
    int16_t error = KAFKA_LEADER_NOT_AVAILABLE;
    if (share_partition_log(p) == NULL)
        buf_release(buf);
    else
        error = partition_client_produce(&job->writer, buf, produced);
    job->busy = error == KAFKA_NONE;
    if (job->busy)
        p->references++;
    else
        retry_later(job, error == KAFKA_NETWORK_EXCEPTION
                             ? "the request could not be sent"
                             : "the dead-letter partition has no leader");
}

static int64_t build_run(struct io *io, void *argument)
{
    struct share_dead_letters *job = argument;
    job->built =
        build(job, view_of(job->source->data, job->source->size_bytes), COMPRESS_BUDGET_NONE);
    return 0;
}

static void build_done(struct io_op *op)
{
    struct share_dead_letters *job = container_of(op, struct share_dead_letters, op);
    struct share_partition *p = job->partition;
    buf_release(job->source);
    if (p->state == SHARE_PARTITION_DROPPED)
        buf_release(job->built);
    else
        send_batch(p, job->built);
    share_partition_unref(p);
}

/* A source that is expensive to decompress goes to a worker. */
static void produce(struct share_partition *p, struct view source)
{
    struct share_dead_letters *job = p->dead_letters;
    job->wall_ms = io_wall_ms(p->node->io);
    job->bytes_max = topic_setting_number(p->node, job->writer.address.topic, "max.message.bytes");
    struct buf *buf = build(job, source, COMPRESS_BUDGET_INLINE);
    job->source = buf == NULL && source.size > 0 ? buf_new(p->node->mem, source.size) : NULL;
    if (job->source == NULL) {
        send_batch(p, buf);
        return;
    }
    assert(job->busy);
    memcpy(job->source->data, source.data, source.size);
    job->op = (struct io_op){.done = build_done};
    p->references++;
    io_compute(p->node->io, &job->op, IO_COMPUTE_LONG, build_run, job);
}

static void read_source(struct share_partition *p)
{
    struct share_dead_letters *job = p->dead_letters;
    /* Retention may have removed the first records, and not the others. */
    struct log_read read = {.offset = MAX(job->letters[0].offset, log_start(p->wait.replica->log)),
                            .offset_end = INT64_MAX,
                            .max_bytes = BATCH_BYTES,
                            .min_one = true};
    struct log_range range;
    struct tier_range remote;
    int result = tier_read_records(p->wait.replica, &read, &range, &remote);
    if (result == LOG_LATER) return;
    /* A remote segment may stay unreadable, and must not stop the partition for good. */
    if (result == -EIO && !job->warned && tier_read_is_remote(p->wait.replica, read.offset)) {
        retry_later(job, "remote storage cannot be read");
        return;
    }
    if (remote.data.buf != NULL) {
        struct node *node = p->node;
        job->busy = true;
        produce(p, remote.data.bytes);
        tier_read_release(node, &remote, UINT32_MAX);
        return;
    }
    if (result != LOG_E_MEMORY && range.size_bytes == 0) {
        produce(p, VIEW_NULL);
        return;
    }
    job->busy = result == LOG_OK && share_read_range(p, &range, produce);
    if (!job->busy) retry_later(job, "out of memory (dohle.memory.max)");
}

/* ---- the topic ------------------------------------------------------------------------------- */

/* Whoever may configure a group must not be able to write to any topic through it. */
static const char *topic_problem(const struct node *node, struct view name, bool exists)
{
    struct view prefix = broker_setting(node, VIEW("errors.deadletterqueue.topic.name.prefix"));
    if (name.size == 0) return "errors.deadletterqueue.topic.name is no longer set";
    if (!topic_name_valid(name) || view_is(view_of(name.data, MIN(name.size, 2)), "__"))
        return "errors.deadletterqueue.topic.name is not a valid topic name";
    if (prefix.size > 0 && !view_equal(view_of(name.data, MIN(name.size, prefix.size)), prefix))
        return "the topic's name does not start with errors.deadletterqueue.topic.name.prefix";
    if (exists &&
        !view_is(topic_setting(node, name, VIEW("errors.deadletterqueue.group.enable")), "true"))
        return "the topic needs errors.deadletterqueue.group.enable=true";
    if (!exists &&
        !view_is(broker_setting(node, VIEW("errors.deadletterqueue.auto.create.topics.enable")),
                 "true"))
        return "the topic does not exist and errors.deadletterqueue.auto.create.topics.enable is false";
    return NULL;
}

static void create_topic(struct node *node, struct view name)
{
    struct create_topics_request_creatable_topic_config configs[] = {
        {.name = VIEW("errors.deadletterqueue.group.enable"), .value = VIEW("true")      },
        {.name = VIEW("message.timestamp.type"),              .value = VIEW("CreateTime")},
    };
    struct create_topics_request_creatable_topic topic = {.name = name,
                                                          .num_partitions = -1,
                                                          .replication_factor = -1,
                                                          .configs.items = configs,
                                                          .configs.count = ARRAY_SIZE(configs)};
    metadata_auto_create_topic(node, &topic, NULL);
}

static struct share_dead_letters *job_new(struct share_partition *p)
{
    struct share_dead_letter first;
    if (share_window_dead_letters(&p->window, &first, 1) == 0) return NULL;
    struct share_dead_letters *job = mem_get(p->node->mem, sizeof(*job));
    if (job == NULL) {
        shard_session_set(p->node->shard, &p->lock_timer, io_now_ms(p->node->io) + BACKOFF_MS);
        return NULL;
    }
    struct view topic = log_topic(p->wait.replica->log);
    (void)snprintf(job->source_topic, sizeof(job->source_topic), "%.*s", (int)topic.size,
                   topic.data);
    job->partition = p;
    job->count = share_window_dead_letters(&p->window, job->letters, LETTERS_MAX);
    job->warn_ms = io_now_ms(p->node->io) + WARN_MS;
    shard_timer_init(&job->retry, retry_due);
    return job;
}

void share_dead_letters_run(struct share_partition *p)
{
    if (p->dead_letters == NULL) p->dead_letters = job_new(p);
    struct share_dead_letters *job = p->dead_letters;
    if (job == NULL || job->busy || wheel_armed(&job->retry.entry)) return;
    struct view group = p->cache->by_id.key,
                name = share_config(p->node, group, "errors.deadletterqueue.topic.name");
    const struct image_topic *topic = name.null ? NULL : image_topic(p->node->image, name);
    const char *problem = topic_problem(p->node, name, topic != NULL);
    if (problem != NULL) {
        finish(job, problem);
    } else if (topic == NULL || topic->partition_count <= 0) {
        create_topic(p->node, name);
        retry_later(job, "the topic could not be created");
    } else {
        job->writer.address = (struct partition_address){
            .node = p->node,
            .topic = view_of(memcpy(job->name, name.data, name.size), name.size),
            .partition = p->key.partition % topic->partition_count};
        if (view_is(share_config(p->node, group, "errors.deadletterqueue.copy.record.enable"),
                    "true"))
            read_source(p);
        else
            produce(p, VIEW_NULL);
    }
}
