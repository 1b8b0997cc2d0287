/* watch.c - see watch.h. A request asks for one byte, because it needs only the high watermarks. */
#include "copy/mirror/watch.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/sort.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"

#define FETCH_BY_NAME 12
#define FETCH_BY_ID   13

struct watch_session {
    int32_t leader, id, epoch;
    uint64_t hash; /* Of what its first request names. 0 once anything has changed or failed. */
    struct offset_rows rows;    /* All its partitions; in `arena`. */
    struct offset_rows updates; /* Those that the last response had; in `poll_arena`. */
    struct brokers_call call;
};

struct watch_topic {
    struct uuid id;
    struct view name;
};

void watch_init(struct brokers *brokers, struct watch *out)
{
    *out = (struct watch){.brokers = brokers};
    arena_init(&out->arena, brokers->job->mem, 0);
    arena_init(&out->poll_arena, brokers->job->mem, 0);
}

void watch_free(struct watch *watch)
{
    arena_free(&watch->arena);
    arena_free(&watch->poll_arena);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static struct watch_session *session_of(struct watch *watch, int32_t leader)
{
    backup_foreach (session, watch->sessions)
        if (session->leader == leader) return session;
    struct watch_session *added = BACKUP_ADD(&watch->arena, watch->sessions);
    added->leader = leader;
    return added;
}

/* A request with the id of an old session and epoch 0 replaces that session. */
static void continue_sessions(const struct watch *watch, const struct watch *old)
{
    backup_foreach (session, watch->sessions)
        backup_foreach (earlier, old->sessions) {
            if (earlier->leader != session->leader) continue;
            session->id = earlier->id;
            if (earlier->hash == session->hash) session->epoch = earlier->epoch;
        }
}

void watch_reset(struct watch *watch, const struct backup_state *state)
{
    struct watch old = *watch;
    watch_init(old.brokers, watch);
    watch->state = state;
    watch->version = FETCH_BY_ID;
    backup_foreach (topic, state->topics) {
        *BACKUP_ADD(&watch->arena, watch->topics) = (struct watch_topic){topic->id, topic->name};
        if (uuid_is_zero(topic->id)) watch->version = FETCH_BY_NAME;
        uint64_t topic_hash =
            map_hash(map_hash(0, topic->name), view_of(&topic->id, sizeof(topic->id)));
        backup_foreach (partition, topic->partitions) {
            if (partition->stop != BACKUP_RUNNING) continue;
            int32_t index = backup_index(topic, partition);
            const partition_metadata *metadata =
                talk_find_partition(&watch->brokers->talk, topic->name, index);
            struct watch_session *session =
                session_of(watch, metadata == NULL ? -1 : metadata->leader_id);
            int64_t numbers[] = {index, partition->leader_epoch, partition->end};
            session->hash = map_hash(session->hash ^ topic_hash, view_of(numbers, sizeof(numbers)));
            *BACKUP_ADD(&watch->arena, session->rows) =
                (struct offset_row){topic->name, .partition = index};
        }
    }
    sort_items(watch->topics.items, watch->topics.count, sizeof(struct watch_topic), compare_ids);
    continue_sessions(watch, &old);
    watch_free(&old);
}

static void send_request(struct watch *watch, struct watch_session *session)
{
    const struct offset_rows *rows = session->epoch == 0 ? &session->rows : &session->updates;
    const struct backup_topic *topic = NULL;
    struct fetch_request_fetch_partition *out = NULL;
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.max_bytes = 1;
    request.session_id = session->id;
    request.session_epoch = session->epoch;
    BACKUP_ARRAY(&watch->poll_arena, request.topics.items, rows->count);
    BACKUP_ARRAY(&watch->poll_arena, out, rows->count);
    backup_foreach (row, *rows) {
        if (topic == NULL || !view_equal(topic->name, row->topic)) {
            topic = backup_find_topic(watch->state, row->topic);
            request.topics.items[request.topics.count++] =
                (struct fetch_request_fetch_topic){topic->name, topic->id, .partitions.items = out};
        }
        request.topics.items[request.topics.count - 1].partitions.count++;
        wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, out);
        out->partition = row->partition;
        out->current_leader_epoch = (int32_t)topic->partitions.items[row->partition].leader_epoch;
        out->fetch_offset = topic->partitions.items[row->partition].end;
        out++->partition_max_bytes = 1;
    }
    session->call = brokers_send(watch->brokers, session->leader, &wire_fetch_request, &request,
                                 watch->version);
    session->updates = (struct offset_rows){0};
}

static bool take_topic(struct watch *watch,
                       struct watch_session *session,
                       const struct fetch_response_fetchable_topic_response *in)
{
    const struct watch_topic *known =
        in->topic.size > 0 ? NULL
                           : bsearch(&in->topic_id, watch->topics.items, watch->topics.count,
                                     sizeof(struct watch_topic), compare_ids);
    const struct backup_topic *topic =
        backup_find_topic(watch->state, known == NULL ? in->topic : known->name);
    backup_foreach (data, in->partitions) {
        if (topic == NULL || data->error_code != KAFKA_NONE ||
            (uint32_t)data->partition_index >= topic->partitions.count)
            return false;
        const struct backup_partition *partition = &topic->partitions.items[data->partition_index];
        if (data->high_watermark < partition->end) return false;
        if (data->high_watermark == partition->end) continue;
        struct offset_row row = {topic->name, data->partition_index,
                                 .start = data->log_start_offset, .end = data->high_watermark};
        *BACKUP_ADD(&watch->poll_arena, session->updates) = row;
        *BACKUP_ADD(&watch->poll_arena, watch->changed) = row;
    }
    return true;
}

static bool take_response(struct watch *watch, struct watch_session *session)
{
    const struct fetch_response *response = brokers_receive(watch->brokers, &session->call);
    if (response == NULL || response->error_code != KAFKA_NONE) return false;
    session->id = response->session_id;
    session->epoch = session->id == 0 ? 0 : session->epoch % INT32_MAX + 1;
    backup_foreach (topic, response->responses)
        if (!take_topic(watch, session, topic)) return false;
    offsets_sort(&session->updates);
    return copy_sleep(watch->brokers->job, response->throttle_time_ms);
}

bool watch_poll(struct watch *watch)
{
    bool valid = true;
    backup_foreach (session, watch->sessions)
        send_request(watch, session);
    arena_reset(&watch->poll_arena);
    watch->changed = (struct offset_rows){0};
    backup_foreach (session, watch->sessions) {
        valid = take_response(watch, session) && valid;
        if (!valid || session->updates.count > 0) session->hash = 0;
    }
    offsets_sort(&watch->changed);
    return valid;
}
