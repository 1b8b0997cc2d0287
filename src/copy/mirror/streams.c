/* streams.c - the topics, states and rounds of streams.h. */
#include <stdarg.h>
#include <stdio.h>

#include "copy/mirror/stream_internal.h"
#include "core/config.h"
#include "core/restore.h"

#define SPARE_BUFFERS_MAX 6
#define QUOTA_WARNING_MS  60000

/* ---- states ---------------------------------------------------------------------------------- */

static void check(const struct stream_partition *partition)
{
    bool running = streams_is_running(partition);
    assert(running == (partition->leader != NULL));
    assert(running == (partition->copy.stop == BACKUP_RUNNING));
    assert(running != list_empty(&partition->link));
    if (!running) return;
    assert(partition->acknowledged <= partition->copy.destination.position);
    assert(partition->copy.destination.position <= partition->copy.end);
    assert(partition->append_count > 0 ||
           partition->acknowledged == partition->copy.destination.position);
    assert(partition->goal.end <= partition->latest.end);
}

void streams_move(struct stream_partition *partition, enum stream_state state)
{
    assert(state < STREAM_RUNNING_STATES);
    assert(state != STREAM_FETCHING || partition->state == STREAM_BEHIND);
    assert(state != STREAM_FOLLOWING || partition->state == STREAM_JOINING);
    partition->state = state;
    list_remove(&partition->link);
    list_append(&partition->leader->partitions[state], &partition->link);
    check(partition);
}

void streams_stop(struct stream_partition *partition, enum backup_stop stop)
{
    partition->state = stop == BACKUP_UNCHECKED ? STREAM_UNCHECKED : STREAM_STOPPED;
    partition->copy.stop = stop;
    partition->leader = NULL;
    list_remove(&partition->link);
    check(partition);
}

static struct stream_leader *leader_of(struct streams *streams, int32_t id)
{
    backup_foreach (leader, streams->leaders)
        if ((*leader)->id == id) return *leader;
    struct stream_leader *added = backup_get(&streams->arena, sizeof(*added));
    added->id = id;
    added->size = TRANSFER_SIZE_INITIAL;
    arena_init(&added->forgotten_arena, streams->arena.mem, 0);
    for (size_t i = 0; i < ARRAY_SIZE(added->partitions); i++)
        list_init(&added->partitions[i]);
    *BACKUP_ADD(&streams->arena, streams->leaders) = added;
    return added;
}

void streams_start(struct streams *streams,
                   struct stream_partition *partition,
                   const struct backup_partition *compared)
{
    const struct stream_topic *topic = partition->topic;
    const partition_metadata *source =
        talk_find_partition(&streams->from->talk, topic->name, partition->index);
    const partition_metadata *local =
        talk_find_partition(&streams->to->talk, topic->target, partition->index);
    assert(!streams_is_running(partition));
    assert(compared->stop == BACKUP_RUNNING);
    if (source == NULL || local == NULL || source->leader_id < 0 || local->leader_id < 0 ||
        partition->append_count > 0) {
        streams_fail(streams, partition, "%.*s-%d has %s", VIEW_ARG(topic->target),
                     partition->index,
                     partition->append_count > 0 ? "a write without a response" : "no leader");
        return;
    }
    partition->copy = *compared;
    partition->acknowledged = partition->acknowledged_at_round = compared->destination.position;
    partition->compared_end = partition->acknowledged;
    partition->copy.source.fresh = partition->acknowledged == 0;
    if (streams->mode == STREAMS_FOLLOW) partition->copy.source.goal = INT64_MAX;
    partition->goal = partition->latest =
        (struct stream_goal){compared->source.goal, streams->round};
    partition->reached = partition->turn = 0;
    partition->leader = leader_of(streams, source->leader_id);
    partition->local_leader = local->leader_id;
    streams->copier->offsets_total += partition->goal.end - partition->acknowledged;
    streams_move(partition, compared->end < partition->goal.end ? STREAM_BEHIND : STREAM_JOINING);
    streams_check_goal(partition);
    if (partition->state == STREAM_BEHIND || partition->acknowledged == compared->end) return;
    /* The source has deleted all that the copy lacks. */
    struct stream_buffer *buffer = streams_new_buffer(streams);
    partition->writer = stream_writer_for(streams, partition, STREAM_BACKLOG);
    stream_write(streams, partition, &(struct span){VIEW_EMPTY, .end = compared->end}, buffer);
    streams_release(streams, buffer);
}

/* ---- failures -------------------------------------------------------------------------------- */

void streams_fail(struct streams *streams,
                  struct stream_partition *partition,
                  const char *format,
                  ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(streams->problem, sizeof(streams->problem), format, arguments);
    va_end(arguments);
    streams->needs_retry = true;
    streams_stop(partition, BACKUP_UNCHECKED);
}

void streams_fail_with(struct streams *streams,
                       struct stream_partition *partition,
                       struct stream_error error)
{
    struct stream_topic *topic = partition->topic;
    char text[TALK_PROBLEM_BYTES];
    if (error.message.size == 0) error.message = view_of_string(talk_error_text(error.code));
    if (error.cluster == BROKERS_SOURCE)
        (void)snprintf(text, sizeof(text),
                       "source cluster: could not fetch offset %lld of %.*s-%d: %.*s (%s)",
                       (long long)partition->copy.end, VIEW_ARG(topic->name), partition->index,
                       VIEW_ARG(error.message), kafka_error_name(error.code));
    else
        (void)snprintf(text, sizeof(text), "could not write to %.*s-%d: %.*s (%s)",
                       VIEW_ARG(topic->target), partition->index, VIEW_ARG(error.message),
                       kafka_error_name(error.code));
    /* The next survey finds deleted records, another mirror's writes and a promotion. */
    if (talk_is_retriable(error.code) || error.code == KAFKA_OFFSET_OUT_OF_RANGE ||
        error.code == KAFKA_POLICY_VIOLATION) {
        streams_fail(streams, partition, "%s", text);
        return;
    }
    if (topic->refused_round != streams->round.number) {
        (void)copy_fail(streams->to->job, "%s", text);
        copy_hint(streams->to->job,
                  "the other topics are still copied; --exclude-topic %.*s leaves this one out",
                  VIEW_ARG(topic->name));
    }
    topic->refused_round = streams->round.number;
    partition->was_refused = true;
    streams_stop(partition, BACKUP_UNCHECKED);
}

int64_t streams_throttle(struct streams *streams, enum brokers_role cluster, int32_t throttle_ms)
{
    struct copy_job *job = streams->to->job;
    int64_t now_ms = copy_now_ms(job);
    if (throttle_ms <= 0) return 0;
    if (now_ms < streams->quota_due_ms[cluster]) return now_ms + throttle_ms;
    streams->quota_due_ms[cluster] = now_ms + QUOTA_WARNING_MS;
    if (cluster == BROKERS_SOURCE)
        copy_warn(
            job,
            "a quota of the source throttles the mirror by %d ms; raise it there with `dohle quota set consumer_byte_rate=BYTES --user USER`",
            throttle_ms);
    else
        copy_warn(
            job,
            "a quota of this cluster, possibly copied from the source, throttles the mirror by %d ms; run `dohle quota set producer_byte_rate=BYTES --user USER` for the mirror's user, and add --exclude-user USER",
            throttle_ms);
    return now_ms + throttle_ms;
}

/* ---- rounds ---------------------------------------------------------------------------------- */

void streams_begin_round(struct streams *streams)
{
    streams->round.number++;
    streams->round.wall_ms = copy_wall_ms(streams->to->job);
    list_foreach (link, &streams->topics)
        backup_foreach (partition, container_of(link, struct stream_topic, link)->partitions)
            (*partition)->acknowledged_at_round = (*partition)->acknowledged;
}

void streams_check_goal(struct stream_partition *partition)
{
    struct backup_partition *copy = &partition->copy;
    check(partition);
    if (partition->acknowledged >= partition->latest.end) partition->goal = partition->latest;
    if (partition->acknowledged < partition->goal.end) return;
    assert(partition->goal.round.number >= partition->reached);
    partition->reached = partition->goal.round.number;
    partition->was_refused = false;
    copy->synced_ms = partition->goal.round.wall_ms;
    copy->since_ms = MAX(copy->since_ms, copy->synced_ms);
    copy->source.fresh = partition->acknowledged == 0;
    partition->goal = partition->latest;
}

void streams_observe(struct stream_partition *partition, struct stream_goal seen)
{
    assert(streams_is_running(partition));
    partition->latest.end = MAX(partition->latest.end, seen.end);
    if (seen.round.number > partition->latest.round.number) partition->latest.round = seen.round;
    streams_check_goal(partition);
}

bool streams_is_refused(const struct stream_partition *partition)
{
    return partition->state == STREAM_UNCHECKED && partition->was_refused;
}

struct streams_lag streams_lag(const struct streams *streams, uint64_t round)
{
    struct streams_lag lag = {0};
    list_foreach (link, &streams->topics) {
        const struct stream_topic *topic = container_of(link, struct stream_topic, link);
        if (topic->state == STREAM_TOPIC_REMOVED) continue;
        backup_foreach (each, topic->partitions) {
            const struct stream_partition *partition = *each;
            if (streams_is_running(partition))
                lag.running += partition->reached < round;
            else if (partition->state == STREAM_STOPPED)
                lag.stopped++;
            else if (partition->was_refused && partition->acknowledged == 0)
                lag.refused++;
            else
                lag.unchecked++;
        }
    }
    return lag;
}

static bool is_writing(const struct streams *streams)
{
    return streams->unacknowledged_bytes > 0;
}

enum copy_result streams_finish(struct streams *streams)
{
    enum copy_result result = COPY_OK;
    assert(streams->mode == STREAMS_TO_GOAL);
    while (is_writing(streams) || streams_lag(streams, streams->round.number).running > 0) {
        if (copy_is_stopping(streams->to->job)) return COPY_FAILED;
        talk_wait(&streams->to->talk, INT64_MAX);
    }
    if (streams->needs_retry) return brokers_later(streams->to, "%s", streams->problem);
    list_foreach (link, &streams->topics)
        if (container_of(link, struct stream_topic, link)->refused_round == streams->round.number)
            result = COPY_FAILED;
    return result;
}

/* ---- topics ---------------------------------------------------------------------------------- */

static struct stream_topic *find_topic(const struct streams *streams, struct view name)
{
    struct map_node *node = map_find(&streams->by_name, name);
    return node == NULL ? NULL : container_of(node, struct stream_topic, by_name);
}

struct stream_partition *streams_find(const struct streams *streams,
                                      struct view topic,
                                      int64_t index)
{
    const struct stream_topic *found = find_topic(streams, topic);
    return found == NULL || index < 0 || index >= found->partitions.count
               ? NULL
               : found->partitions.items[index];
}

struct stream_partition *streams_find_fetched(const struct streams *streams,
                                              struct view topic,
                                              struct uuid id,
                                              int32_t index)
{
    if (topic.size > 0) return streams_find(streams, topic, index);
    struct map_node *node = map_find(&streams->by_id, view_of(&id, sizeof(id)));
    return node == NULL
               ? NULL
               : streams_find(streams, container_of(node, struct stream_topic, by_id)->name, index);
}

/* Its memory stays until its appends have their responses. */
static void remove_topic(struct streams *streams, struct stream_topic *topic)
{
    backup_foreach (partition, topic->partitions)
        streams_stop(*partition, BACKUP_UNCHECKED);
    map_remove(&streams->by_name, &topic->by_name);
    if (!uuid_is_zero(topic->id)) map_remove(&streams->by_id, &topic->by_id);
    topic->state = STREAM_TOPIC_REMOVED;
    streams->removed_count++;
}

static void free_topic(struct stream_topic *topic)
{
    struct arena arena = topic->arena;
    list_remove(&topic->link);
    arena_free(&arena);
}

static struct stream_topic *add_topic(struct streams *streams, const struct backup_topic *source)
{
    struct arena arena;
    arena_init(&arena, streams->arena.mem, 0);
    struct stream_topic *topic = backup_get(&arena, sizeof(*topic));
    topic->name = topic->by_name.key = backup_copy(&arena, source->name);
    topic->target = backup_copy(&arena, source->target);
    topic->restore_id = backup_copy(&arena, backup_config(source, RESTORE_CONFIG));
    topic->id = source->id;
    topic->by_id.key = view_of(&topic->id, sizeof(topic->id));
    topic->arena = arena;
    list_append(&streams->topics, &topic->link);
    if (!map_insert(&streams->by_name, &topic->by_name) ||
        (!uuid_is_zero(topic->id) && !map_insert_duplicate(&streams->by_id, &topic->by_id)))
        backup_out_of_memory();
    return topic;
}

void streams_follow(struct streams *streams,
                    const struct backup_topic *source,
                    struct uuid local_id)
{
    struct stream_topic *topic = find_topic(streams, source->name);
    if (topic != NULL &&
        (!uuid_equal(topic->id, source->id) || !uuid_equal(topic->local_id, local_id) ||
         topic->partitions.count > source->partitions.count)) {
        remove_topic(streams, topic);
        topic = NULL;
    }
    if (topic == NULL) topic = add_topic(streams, source);
    topic->state = STREAM_TOPIC_FOLLOWED;
    topic->local_id = local_id;
    if (!config_list_has(backup_config(source, "cleanup.policy"), VIEW("compact")))
        topic->tombstone_ms = INT64_MAX;
    else if (!config_parse_int64(backup_config(source, "delete.retention.ms"),
                                 &topic->tombstone_ms))
        topic->tombstone_ms = 0;
    while (topic->partitions.count < source->partitions.count) {
        struct stream_partition *added = backup_get(&topic->arena, sizeof(*added));
        added->topic = topic;
        added->index = (int32_t)topic->partitions.count;
        added->copy.last_epoch = added->acknowledged = -1;
        list_init(&added->link);
        streams_stop(added, BACKUP_UNCHECKED);
        *BACKUP_ADD(&topic->arena, topic->partitions) = added;
    }
}

void streams_remove_others(struct streams *streams)
{
    list_foreach (link, &streams->topics) {
        struct stream_topic *topic = container_of(link, struct stream_topic, link);
        uint32_t append_count = 0;
        if (topic->state == STREAM_TOPIC_FOLLOWED) {
            topic->state = STREAM_TOPIC_UNCONFIRMED;
            continue;
        }
        if (topic->state == STREAM_TOPIC_UNCONFIRMED) remove_topic(streams, topic);
        backup_foreach (partition, topic->partitions)
            append_count += (*partition)->append_count;
        if (append_count == 0) free_topic(topic);
    }
}

/* ---- memory and the loop --------------------------------------------------------------------- */

struct stream_buffer *streams_new_buffer(struct streams *streams)
{
    struct list *spare = list_pop(&streams->spare_buffers);
    struct stream_buffer *buffer = spare != NULL ? container_of(spare, struct stream_buffer, link)
                                                 : mem_get(streams->arena.mem, sizeof(*buffer));
    if (buffer == NULL) backup_out_of_memory();
    if (spare == NULL) frame_memory_init(streams->arena.mem, &buffer->frames);
    streams->spare_count -= spare != NULL;
    arena_init(&buffer->arena, &buffer->frames.mem, 0);
    buffer->references = 1;
    return buffer;
}

static void free_buffer(struct streams *streams, struct stream_buffer *buffer)
{
    frame_memory_free(&buffer->frames);
    mem_put(streams->arena.mem, buffer, sizeof(*buffer));
}

void streams_release(struct streams *streams, struct stream_buffer *buffer)
{
    assert(buffer->references > 0);
    if (--buffer->references > 0) return;
    arena_free(&buffer->arena);
    if (streams->spare_count == SPARE_BUFFERS_MAX) {
        free_buffer(streams, buffer);
        return;
    }
    list_prepend(&streams->spare_buffers, &buffer->link);
    streams->spare_count++;
}

static int64_t advance(void *context)
{
    struct streams *streams = context;
    int64_t due_ms = INT64_MAX;
    backup_foreach (writer, streams->writers)
        stream_writer_receive(streams, *writer);
    backup_foreach (leader, streams->leaders) {
        stream_response_take(streams, *leader, &(*leader)->session);
        stream_response_take(streams, *leader, &(*leader)->backlog);
    }
    backup_foreach (writer, streams->writers) {
        int64_t own_ms = stream_writer_send(streams, *writer);
        due_ms = MIN(due_ms, own_ms);
    }
    backup_foreach (leader, streams->leaders) {
        int64_t own_ms = stream_fetch_send(streams, *leader);
        due_ms = MIN(due_ms, own_ms);
    }
    return due_ms;
}

void streams_open(struct brokers *from,
                  struct brokers *to,
                  struct copier *copier,
                  struct streams *out)
{
    uint64_t seed = (uint64_t)copy_wall_ms(to->job);
    *out = (struct streams){.from = from, .to = to, .copier = copier};
    arena_init(&out->arena, to->job->mem, 0);
    list_init(&out->topics);
    list_init(&out->spare_buffers);
    map_init(&out->by_name, to->job->mem, seed);
    map_init(&out->by_id, to->job->mem, seed);
    talk_pair(&from->talk, &to->talk);
    to->talk.background = advance;
    to->talk.background_context = out;
}

static void cancel_fetch(struct streams *streams, struct stream_fetch *fetch)
{
    talk_cancel(&streams->from->talk, &fetch->call);
    if (fetch->buffer != NULL) streams_release(streams, fetch->buffer);
}

void streams_close(struct streams *streams)
{
    if (streams->to == NULL) return;
    streams->to->talk.background = NULL;
    backup_foreach (leader, streams->leaders) {
        cancel_fetch(streams, &(*leader)->session);
        cancel_fetch(streams, &(*leader)->backlog);
        arena_free(&(*leader)->forgotten_arena);
    }
    backup_foreach (writer, streams->writers)
        stream_writer_cancel(streams, *writer);
    assert(!is_writing(streams));
    list_foreach (link, &streams->topics)
        free_topic(container_of(link, struct stream_topic, link));
    list_foreach (link, &streams->spare_buffers)
        free_buffer(streams, container_of(link, struct stream_buffer, link));
    map_free(&streams->by_name);
    map_free(&streams->by_id);
    arena_free(&streams->arena);
}
