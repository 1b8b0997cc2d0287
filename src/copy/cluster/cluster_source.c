/* cluster_source.c - see cluster_source.h.
 *
 * One Fetch request to each leader is in flight. The next is sent before a response's batches are
 * checked and passed on, for the offsets that follow them. If a partition then continues elsewhere,
 * its part of that next response is ignored. */
#include "copy/cluster/cluster_source.h"

#include "admin/partition_io.h"
#include "copy/continuation.h"
#include "copy/span.h"
#include "copy/transactions.h"
#include "core/config.h"
#include "gen/fetch_response.h"

#define FETCH_BYTES      (4 << 20)
#define FETCH_PARTITIONS 256
#define FETCH_WAIT_MS    2000
#define FETCH_BY_NAME    12
#define FETCH_BY_ID      13

/* A partition that has something to fetch. */
struct task {
    struct backup_topic *topic;
    struct backup_partition *partition;
    int32_t index, leader, leader_epoch;
    int64_t log_start;
    int64_t predicted; /* Its next offset after the response that was just received, or 0. */
    bool failed;
};
typedef BACKUP_LIST(struct task) task_list;

struct fetch {
    struct task *tasks[FETCH_PARTITIONS];
    struct fetch_request_fetch_topic topics[FETCH_PARTITIONS];
    struct fetch_request_fetch_partition partitions[FETCH_PARTITIONS];
    struct fetch_request request;
    int32_t count;
    int16_t version;
    bool advanced;
};

struct leader {
    int32_t id;
    task_list tasks;
    struct fetch *fetch, *spare; /* `fetch` was sent, unless it is empty. */
    struct brokers_call call;
};
typedef BACKUP_LIST(struct leader) leader_list;

void cluster_source_new_generation(const struct copy_job *job,
                                   struct backup_state *state,
                                   struct backup_partition *partition)
{
    *partition = (struct backup_partition){.generation = state->next_generation++,
                                           .since_ms = copy_wall_ms(job),
                                           .leader_epoch = -1,
                                           .last_epoch = -1,
                                           .last_crc = -1,
                                           .source.state = SOURCE_NEW,
                                           .source.floor = partition->source.floor,
                                           .source.cut = partition->source.cut,
                                           .source.goal = partition->source.goal,
                                           .source.fresh = true};
}

static void mark_compared(const struct task *task)
{
    task->partition->source.state = SOURCE_CONTINUOUS;
    task->partition->leader_epoch = task->leader_epoch;
}

static void copy_again(struct cluster_source *from, const struct task *task, const char *why)
{
    copy_warn(
        from->brokers->job,
        "copying %.*s-%d again from its start, because %s; earlier restore points keep the old copy",
        VIEW_ARG(task->topic->name), task->index, why);
    cluster_source_new_generation(from->brokers->job, from->state, task->partition);
    task->partition->start = task->partition->end = task->log_start;
    mark_compared(task);
}

/* The copy was compared with the source, so the new generation has the same log. */
static void renew(struct cluster_source *from, const struct task *task)
{
    struct backup_partition *partition = task->partition;
    assert(partition->source.state == SOURCE_CONTINUOUS && partition->previous.count == 0);
    partition->source.is_due = false;
    const struct backup_partition old = *partition;
    if (old.start == old.end) return;
    cluster_source_new_generation(from->brokers->job, from->state, partition);
    partition->start = partition->end = task->log_start;
    partition->lineage = backup_lineage(&old);
    partition->copied_end = old.end;
    partition->source.size_bytes = old.source.size_bytes;
    *BACKUP_ADD(from->arena, partition->previous) = old;
    from->copier->offsets_total += old.end - partition->end;
    mark_compared(task);
}

static bool is_compacted(const struct backup_topic *topic)
{
    return config_list_has(backup_config(topic, "cleanup.policy"), VIEW("compact"));
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Begins a new generation unless the source continues the copy. `header` is of the source's first
 * batch from the last copied offset on; with NULL, only the offsets are compared. */
static bool check_copy(struct cluster_source *from,
                       const struct task *task,
                       const struct batch_header *header)
{
    const struct backup_partition *partition = task->partition;
    int64_t unbroken_epoch = partition->source.unbroken_epoch;
    const struct continuation_copy copy = {
        .end = partition->end,
        .source_start = partition->start,
        .knows = CONTINUATION_KNOWS_CRC,
        .last_crc = partition->last_crc,
        .last_epoch = partition->last_epoch,
        .followed_epochs = {partition->leader_epoch,
                            unbroken_epoch > 0 ? unbroken_epoch : CONTINUATION_NO_EPOCH},
    };
    /* A recreated topic repeats its epochs, so without an id they do not prove a compaction. */
    const struct continuation_source source = {
        task->log_start, partition->source.goal, task->leader_epoch,
        is_compacted(task->topic) && !uuid_is_zero(task->topic->id), .batch.header = header};
    const char *why = "the source no longer has the last copied batch";
    switch (continuation_decide(&copy, &source)) {
    case CONTINUATION_EQUAL:
    case CONTINUATION_COMPACTED: return true;
    case CONTINUATION_UNKNOWN:
        if (header == NULL) return true;
        break;
    case CONTINUATION_OTHER_EPOCH:
    case CONTINUATION_DIFFERENT: break;
    case CONTINUATION_TRUNCATED: why = "the source was truncated"; break;
    case CONTINUATION_START_FELL: why = "the source's log start offset has fallen"; break;
    }
    copy_again(from, task, why);
    return false;
}

bool cluster_source_outlived_tombstones(const struct copy_job *job,
                                        const struct backup_topic *topic,
                                        int64_t since_ms)
{
    int64_t retention_ms = 0;
    return !config_parse_int64(backup_config(topic, "delete.retention.ms"), &retention_ms) ||
           copy_wall_ms(job) - since_ms >= retention_ms;
}

static bool may_have_lost_tombstones(const struct cluster_source *from, const struct task *task)
{
    return !task->partition->source.fresh &&
           cluster_source_outlived_tombstones(
               from->brokers->job, task->topic,
               MAX(task->topic->covered_ms, task->partition->since_ms));
}

/* Whether a renewal would drop records that the source has lost, and the old generation has. */
static bool lacks_copied_records(const struct task *task, struct view records)
{
    struct backup_partition copied = *task->partition;
    if (copied.previous.count == 0) return false;
    const struct backup_partition *old = copied.previous.items;
    bool was_compacted = is_compacted(task->topic) || old->chain.first_bytes > 0;
    copied.source.goal = old->end;
    return !was_compacted && copied.end >= old->chain.gaps_end &&
           span_find(&copied, records).has_gaps;
}

static enum copy_result pass_span(struct cluster_source *from,
                                  const struct task *task,
                                  const struct span *span)
{
    struct backup_partition *partition = task->partition;
    struct backup_chunk chunk = {
        task->topic->name, task->index, partition->generation,
        partition->end,    span->end,   .records = span_count_records(span, from->arena->mem)};
    struct batch_scan scan = batch_scan_of(span->batches);
    struct batch_header header;
    struct view batch;
    assert(partition->source.state == SOURCE_CONTINUOUS);
    assert(partition->start <= partition->end);
    assert(partition->end < span->end);
    assert(!span->is_corrupt);
    partition->last_crc = -1;
    while (batch_next(&scan, &header, &batch)) {
        transactions_note(from->state, from->arena, partition, &header, batch);
        partition->last_epoch = header.leader_epoch;
        if (batch_last_offset(&header) == span->end - 1) partition->last_crc = header.crc;
    }
    partition->end = span->end;
    if (span->has_gaps) partition->chain.gaps_end = span->end;
    from->brokers->progressed = true;
    return copier_pass(from->copier, &chunk, span->batches);
}

static enum copy_result take_records(struct cluster_source *from,
                                     struct fetch *fetch,
                                     const struct task *task,
                                     struct view records)
{
    struct backup_partition *partition = task->partition;
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    assert(partition->source.state != SOURCE_NEW);
    if (partition->source.state == SOURCE_UNCOMPARED) {
        if (!batch_next(&scan, &header, &batch)) return COPY_OK;
        fetch->advanced = true;
        if (!check_copy(from, task, &header)) return COPY_OK;
        mark_compared(task);
        if (partition->source.is_due) {
            renew(from, task);
            return COPY_OK;
        }
    }
    struct span span = span_find(partition, records);
    if (span.is_corrupt)
        return brokers_later(from->brokers,
                             "the source has a corrupt batch at offset %lld of %.*s-%d",
                             (long long)span.end, VIEW_ARG(task->topic->name), task->index);
    if (span.end == partition->end) return COPY_OK;
    fetch->advanced = true;
    bool compacted = span.has_gaps && is_compacted(task->topic);
    /* A compressed message of magic 0 or 1 always seems to follow a gap. */
    bool has_real_gaps = span.has_gaps && records.data[BATCH_AT_MAGIC] == 2;
    if (has_real_gaps && lacks_copied_records(task, records))
        return brokers_later(
            from->brokers,
            "the source lacks records of %.*s-%d that the archive may have; a backup with --full drops them",
            VIEW_ARG(task->topic->name), task->index);
    from->met_compaction |= compacted && has_real_gaps;
    if (!compacted || !may_have_lost_tombstones(from, task)) return pass_span(from, task, &span);
    copy_again(from, task,
               "it was compacted, and its last backup is older than delete.retention.ms");
    return COPY_OK;
}

static bool is_pending(const struct task *task)
{
    const struct backup_partition *partition = task->partition;
    return !task->failed &&
           (partition->end < partition->source.goal ||
            partition->leader_epoch != task->leader_epoch || partition->source.is_due ||
            (uuid_is_zero(task->topic->id) && partition->source.state == SOURCE_UNCOMPARED));
}

static int64_t next_offset(const struct task *task)
{
    return task->predicted > 0
               ? task->predicted
               : task->partition->end - (task->partition->source.state == SOURCE_UNCOMPARED);
}

static bool is_outdated(const struct fetch *fetch, int32_t i)
{
    return !is_pending(fetch->tasks[i]) ||
           fetch->partitions[i].fetch_offset != next_offset(fetch->tasks[i]);
}

/* NULL: this part of the response is not needed. */
static struct task *find_task(const struct fetch *fetch,
                              const struct fetch_response_fetchable_topic_response *in,
                              const struct fetch_response_partition_data *data)
{
    if (data->error_code == KAFKA_NONE && data->records.size == 0) return NULL;
    for (int32_t i = 0; i < fetch->count; i++) {
        struct task *task = fetch->tasks[i];
        if (task->index == data->partition_index &&
            (in->topic.size > 0 ? view_equal(in->topic, task->topic->name)
                                : uuid_equal(in->topic_id, task->topic->id)))
            return is_outdated(fetch, i) ? NULL : task;
    }
    return NULL;
}

static enum copy_result take_topic(struct cluster_source *from,
                                   struct fetch *fetch,
                                   const struct fetch_response_fetchable_topic_response *in)
{
    backup_foreach (data, in->partitions) {
        struct task *task = find_task(fetch, in, data);
        if (task == NULL) continue;
        enum copy_result result = brokers_check(
            from->brokers, data->error_code, VIEW_NULL, "fetch offset %lld of %.*s-%d",
            (long long)task->partition->end, VIEW_ARG(task->topic->name), task->index);
        if (result == COPY_OK) result = take_records(from, fetch, task, data->records);
        if (result == COPY_FAILED) return result;
        task->failed = result == COPY_RETRY;
        fetch->advanced |= task->failed;
    }
    return COPY_OK;
}

static enum copy_result take_response(struct cluster_source *from,
                                      struct fetch *fetch,
                                      const struct fetch_response *response)
{
    const struct task *first = fetch->tasks[0];
    for (int32_t i = 0; i < fetch->count; i++) {
        fetch->tasks[i]->predicted = 0;
        fetch->advanced |= is_outdated(fetch, i);
    }
    enum copy_result result = brokers_check(from->brokers, response->error_code, VIEW_NULL,
                                            "fetch from broker %d", first->leader);
    backup_foreach (topic, response->responses)
        if (result == COPY_OK) result = take_topic(from, fetch, topic);
    if (!copy_sleep(from->brokers->job, response->throttle_time_ms)) return COPY_FAILED;
    if (result != COPY_OK || fetch->advanced || response->throttle_time_ms > 0) return result;
    return brokers_later(
        from->brokers, "the source sends no records at offset %lld of %.*s-%d, which ends at %lld",
        (long long)first->partition->end, VIEW_ARG(first->topic->name), first->index,
        (long long)first->partition->source.goal);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* False: the response has no batch. */
static bool predict_offsets(const struct fetch *fetch, const struct fetch_response *response)
{
    bool predicted = false;
    backup_foreach (topic, response->responses)
        backup_foreach (data, topic->partitions) {
            struct task *task = find_task(fetch, topic, data);
            if (task == NULL || data->error_code != KAFKA_NONE) continue;
            struct batch_scan scan = batch_scan_of(data->records);
            struct batch_header header;
            struct view batch;
            while (batch_next(&scan, &header, &batch))
                task->predicted = MIN(batch_last_offset(&header), task->partition->source.goal) + 1;
            predicted |= task->predicted > 0;
        }
    return predicted;
}

static void add_task(struct fetch *fetch, struct task *task)
{
    partition_io_add_fetch(&fetch->request,
                           (struct partition_fetch){task->topic->name, task->topic->id, task->index,
                                                    task->leader_epoch, next_offset(task),
                                                    FETCH_BYTES});
    if (uuid_is_zero(task->topic->id)) fetch->version = FETCH_BY_NAME;
    fetch->tasks[fetch->count++] = task;
}

/* Sends nothing if none of the leader's tasks is pending. */
static void send_fetch(struct brokers *brokers, struct leader *leader)
{
    struct fetch *fetch = leader->fetch;
    fetch->version = FETCH_BY_ID;
    fetch->advanced = false;
    partition_io_begin_fetch(&fetch->request, fetch->topics, fetch->partitions);
    fetch->request.max_wait_ms = MIN(FETCH_WAIT_MS, brokers->talk.timeout_ms / 4);
    fetch->request.max_bytes = FETCH_BYTES;
    backup_foreach (task, leader->tasks) {
        if (is_pending(task) && task->predicted < task->partition->source.goal)
            add_task(fetch, task);
        if (fetch->count == FETCH_PARTITIONS) break;
    }
    if (fetch->count > 0)
        leader->call =
            brokers_send(brokers, leader->id, &wire_fetch_request, &fetch->request, fetch->version);
}

/* Under a rate limit, an early response could stay unread for minutes. */
static bool reads_ahead(const struct cluster_source *from)
{
    return from->copier->bytes_per_second == 0;
}

/* False: COPY_FAILED. */
static bool receive_fetch(struct cluster_source *from, struct leader *leader)
{
    struct fetch *fetch = leader->fetch;
    const struct fetch_response *response = brokers_receive(from->brokers, &leader->call);
    leader->fetch = leader->spare;
    leader->spare = fetch;
    if (response != NULL && response->throttle_time_ms <= 0 && reads_ahead(from) &&
        predict_offsets(fetch, response))
        send_fetch(from->brokers, leader);
    enum copy_result result = response == NULL ? COPY_RETRY : take_response(from, fetch, response);
    for (int32_t i = 0; result == COPY_RETRY && i < fetch->count; i++)
        fetch->tasks[i]->failed = true;
    fetch->count = 0;
    return result != COPY_FAILED;
}

/* False: COPY_FAILED. */
static bool fetch_all(struct cluster_source *from, const leader_list *leaders)
{
    backup_foreach (leader, *leaders)
        if (reads_ahead(from)) send_fetch(from->brokers, leader);
    for (bool busy = true; busy;) {
        busy = false;
        backup_foreach (leader, *leaders) {
            if (leader->fetch->count == 0) send_fetch(from->brokers, leader);
            if (leader->fetch->count == 0) continue;
            if (!receive_fetch(from, leader)) return false;
            busy = true;
        }
    }
    return true;
}

/* ---- offsets --------------------------------------------------------------------------------- */

static void follow_log_start(struct cluster_source *from, const struct task *task)
{
    struct backup_partition *partition = task->partition;
    struct copier_destination *destination = from->copier->destination;
    struct backup_missing missing = {task->topic->name, task->index,
                                     MAX(partition->end, partition->copied_end), task->log_start};
    partition->start = MAX(partition->start, task->log_start);
    if (partition->start <= partition->end) return;
    if ((partition->source.state != SOURCE_NEW || task->topic->covered_ms > 0) &&
        missing.start < missing.end && !backup_is_purged(task->topic)) {
        copy_warn(
            from->brokers->job,
            "offsets %lld to %lld of %.*s-%d are missing: the source deleted them before they were copied; back up more often, or raise its retention",
            (long long)missing.start, (long long)missing.end - 1, VIEW_ARG(missing.topic),
            task->index);
        if (destination->skip != NULL) destination->skip(destination, &missing);
    }
    partition->end = partition->start;
    partition->last_crc = -1;
    partition->open.count = 0;
}

static void plan_task(struct cluster_source *from, struct task *task, const struct offset_row *row)
{
    struct backup_partition *partition = task->partition;
    const partition_metadata *metadata =
        talk_find_partition(&from->brokers->talk, row->topic, row->partition);
    task->failed = row->error != KAFKA_NONE || metadata == NULL || metadata->leader_id < 0 ||
                   row->start < 0 || row->end < MAX(row->start, partition->source.floor);
    if (task->failed) return;
    task->leader = metadata->leader_id;
    task->leader_epoch = metadata->leader_epoch;
    task->log_start = MAX(row->start, partition->source.floor);
    partition->source.cut = row->target;
    partition->source.goal = row->end;
    (void)check_copy(from, task, NULL);
    follow_log_start(from, task);
    if (partition->leader_epoch != task->leader_epoch || uuid_is_zero(task->topic->id))
        partition->source.state = SOURCE_UNCOMPARED;
    if (partition->start == partition->end) mark_compared(task);
    from->copier->offsets_total += partition->source.goal - partition->end;
    if (partition->source.is_due && partition->source.state == SOURCE_CONTINUOUS) renew(from, task);
}

/* Sets each row's `start`, its `target` to the cut, and its `end` to the goal. */
static void list_offsets(struct brokers *brokers, struct offset_rows *rows)
{
    brokers_list_offsets(brokers, rows, OFFSETS_START);
    brokers_list_offsets(brokers, rows, OFFSETS_END);
    backup_foreach (row, *rows)
        row->target = row->end;
    brokers_list_offsets(brokers, rows, OFFSETS_END);
}

static struct leader *leader_of(struct arena *arena, leader_list *leaders, int32_t id)
{
    backup_foreach (leader, *leaders)
        if (leader->id == id) return leader;
    struct leader *added = BACKUP_ADD(arena, *leaders);
    added->id = id;
    BACKUP_ARRAY(arena, added->fetch, 1);
    BACKUP_ARRAY(arena, added->spare, 1);
    return added;
}

static enum copy_result copy_rows(struct cluster_source *from, const struct offset_rows *rows)
{
    enum copy_result result = COPY_OK;
    leader_list leaders = {0};
    struct arena arena;
    arena_init(&arena, from->arena->mem, 0);
    backup_foreach (row, *rows) {
        struct backup_topic *topic = backup_find_topic(from->state, row->topic);
        struct task task = {topic, &topic->partitions.items[row->partition],
                            .index = row->partition};
        plan_task(from, &task, row);
        if (is_pending(&task)) {
            struct leader *leader = leader_of(&arena, &leaders, task.leader);
            *BACKUP_ADD(&arena, leader->tasks) = task;
        } else if (task.failed) {
            result = COPY_RETRY;
        }
    }
    if (!fetch_all(from, &leaders)) result = COPY_FAILED;
    backup_foreach (leader, leaders) {
        brokers_cancel(&leader->call);
        backup_foreach (task, leader->tasks)
            if (task->failed) result = copier_worse(result, COPY_RETRY);
    }
    arena_free(&arena);
    return result;
}

enum copy_result cluster_source_copy(struct cluster_source *from)
{
    struct brokers *brokers = from->brokers;
    struct offset_rows rows = brokers_rows(brokers, from->state);
    list_offsets(brokers, &rows);
    from->goal_ms = copy_wall_ms(brokers->job);
    from->met_compaction = false;
    from->copier->offsets_total = from->copier->offsets_done;
    (void)brokers_later(brokers, "a partition has no leader, or no valid offsets");
    enum copy_result result = brokers_check_rows(brokers, &rows);
    if (result == COPY_FAILED) return result;
    transactions_begin(from->state);
    return copier_worse(result, copy_rows(from, &rows));
}
