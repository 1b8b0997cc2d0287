/* offsets_leaders.c - ListOffsets and DeleteRecords, batched by leader. See offsets.h. */
#include "admin/offsets_routed.h"
#include "admin/offsets_tagged.h"
#include "gen/delete_records_request.h"
#include "gen/delete_records_response.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/tags/mirrored.h"

#define LIST_OFFSETS_VERSION 7
#define TIME_LATEST          (-1)
#define TIME_EARLIEST        (-2)
#define TIERED_VERSION       9 /* For the next two. */
#define TIME_EARLIEST_LOCAL  (-4)
#define TIME_LATEST_TIERED   (-5)
#define TIMEOUT_VERSION      10
#define READ_COMMITTED       1

/* One kind of request, and the rows of one leader that it is sent for. */
struct leader_call {
    struct talk *talk;
    struct offset_rows *rows;
    /* For `batch`, in the client's arena. False: out of memory. */
    bool (*build)(struct leader_call *call, struct talk_question *out);
    /* Sets the error of each row in the response. */
    void (*take)(struct leader_call *call, const void *response);
    int64_t time_ms;
    int8_t isolation_level;
    size_t field; /* The offset in a row of what ListOffsets sets. */
    struct view delete_tags;
    struct offsets_tags *tags; /* By row; or NULL. */
    int32_t remote_timeout_ms; /* With `tags`. */
    bool is_routed;            /* The rows have their leaders. */

    struct offset_row **batch;
    uint32_t batch_count;
    bool *pending; /* By row. */
};

static bool begins_topic(const struct leader_call *call, uint32_t i)
{
    return i == 0 || !view_equal(call->batch[i - 1]->topic, call->batch[i]->topic);
}

static void set_result(struct leader_call *call,
                       struct view topic,
                       int32_t partition,
                       int16_t error,
                       int64_t offset)
{
    struct offset_row *row = offsets_row_of(call->rows, topic, partition);
    if (row == NULL || !call->pending[row - call->rows->items]) return;
    row->error = error;
    if (error == KAFKA_NONE) memcpy((char *)row + call->field, &offset, sizeof(offset));
}

static bool build_list(struct leader_call *call, struct talk_question *out)
{
    struct list_offsets_request *request = talk_new(call->talk, &wire_list_offsets_request);
    struct list_offsets_request_list_offsets_partition *partitions =
        talk_get(call->talk, call->batch_count * sizeof(*partitions));
    struct list_offsets_request_list_offsets_topic *topics =
        talk_get(call->talk, call->batch_count * sizeof(*topics));
    if (partitions == NULL || topics == NULL || request == NULL) return false;
    request->replica_id = -1;
    request->isolation_level = call->isolation_level;
    request->topics.items = topics;
    for (uint32_t i = 0; i < call->batch_count; i++) {
        wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape,
                             &partitions[i]);
        partitions[i].partition_index = call->batch[i]->partition;
        partitions[i].timestamp = call->time_ms;
        if (call->tags != NULL)
            partitions[i].tags = call->tags[call->batch[i] - call->rows->items].request;
        if (begins_topic(call, i)) {
            topics[request->topics.count].name = call->batch[i]->topic;
            topics[request->topics.count++].partitions.items = &partitions[i];
        }
        topics[request->topics.count - 1].partitions.count++;
    }
    int16_t version = call->time_ms <= TIME_EARLIEST_LOCAL ? TIERED_VERSION : LIST_OFFSETS_VERSION;
    if (call->tags != NULL) version = TIMEOUT_VERSION;
    request->timeout_ms = call->remote_timeout_ms;
    *out = (struct talk_question){&wire_list_offsets_request, request, version, NULL};
    return true;
}

static void take_list(struct leader_call *call, const void *body)
{
    const struct list_offsets_response *response = body;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct list_offsets_response_list_offsets_partition_response *in =
                &response->topics.items[t].partitions.items[p];
            set_result(call, response->topics.items[t].name, in->partition_index, in->error_code,
                       in->offset);
            if (call->tags == NULL) continue;
            const struct offset_row *row =
                offsets_row_of(call->rows, response->topics.items[t].name, in->partition_index);
            if (row != NULL) call->tags[row - call->rows->items].response = in->tags;
        }
}

static bool build_delete(struct leader_call *call, struct talk_question *out)
{
    struct delete_records_request_delete_records_partition *partitions =
        talk_get(call->talk, call->batch_count * sizeof(*partitions));
    struct delete_records_request_delete_records_topic *topics =
        talk_get(call->talk, call->batch_count * sizeof(*topics));
    struct delete_records_request *request = talk_new(call->talk, &wire_delete_records_request);
    if (partitions == NULL || topics == NULL || request == NULL) return false;
    request->topics.items = topics;
    request->timeout_ms = talk_server_timeout_ms(call->talk, TALK_BROKER(call->batch[0]->leader));
    request->tags = call->delete_tags;
    for (uint32_t i = 0; i < call->batch_count; i++) {
        assert(call->batch[i]->target >= 0); /* -1 would delete everything. */
        partitions[i].partition_index = call->batch[i]->partition;
        partitions[i].offset = call->batch[i]->target;
        if (begins_topic(call, i)) {
            topics[request->topics.count].name = call->batch[i]->topic;
            topics[request->topics.count++].partitions.items = &partitions[i];
        }
        topics[request->topics.count - 1].partitions.count++;
    }
    *out = (struct talk_question){&wire_delete_records_request, request, 2, NULL};
    return true;
}

static void take_delete(struct leader_call *call, const void *body)
{
    const struct delete_records_response *response = body;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct delete_records_response_delete_records_partition_result *in =
                &response->topics.items[t].partitions.items[p];
            set_result(call, response->topics.items[t].name, in->partition_index, in->error_code,
                       in->low_watermark);
        }
}

static bool follows_leader_change(int16_t error)
{
    switch (error) {
    case KAFKA_NETWORK_EXCEPTION:
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_OFFSET_NOT_AVAILABLE:
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION: return true;
    default: return false;
    }
}

/* Looks up the leaders of the pending rows. A partition without one has failed. */
static void assign_leaders(struct leader_call *call)
{
    for (uint32_t i = 0; i < call->rows->count; i++) {
        struct offset_row *row = &call->rows->items[i];
        if (!call->pending[i]) continue;
        const partition_metadata *partition =
            talk_find_partition(call->talk, row->topic, row->partition);
        row->leader = partition == NULL ? -1 : partition->leader_id;
        row->error = KAFKA_NONE;
        if (row->leader >= 0) continue;
        row->error =
            partition == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_LEADER_NOT_AVAILABLE;
        call->pending[i] = false;
    }
}

struct leader_request {
    struct leader_request *next;
    struct talk_call call;
};

/* One request to each leader, all at once. True: some rows are worth another attempt. */
static bool send_round(struct leader_call *call)
{
    struct offset_row *rows = call->rows->items;
    struct leader_request *requests = NULL;
    bool again = false;
    if (!call->is_routed) assign_leaders(call);
    for (uint32_t first = 0; first < call->rows->count; first++) {
        if (!call->pending[first] || rows[first].error != KAFKA_NONE) continue;
        call->batch_count = 0;
        for (uint32_t i = first; i < call->rows->count; i++)
            if (call->pending[i] && rows[i].leader == rows[first].leader) {
                rows[i].error = KAFKA_NETWORK_EXCEPTION;
                call->batch[call->batch_count++] = &rows[i];
            }
        struct leader_request *request = talk_get(call->talk, sizeof(*request));
        if (request == NULL || !call->build(call, &request->call.question)) continue;
        request->call.to = TALK_BROKER(rows[first].leader);
        /* The next round finds the new leaders, but the console has only one. */
        request->call.attempts_max = call->talk->locate != NULL ? 0 : 1;
        if (call->is_routed) request->call.timeout_ms = call->talk->timeout_ms;
        request->next = requests;
        requests = request;
        talk_start(call->talk, &request->call);
    }
    for (; requests != NULL; requests = requests->next)
        if (talk_finish(call->talk, &requests->call) != NULL)
            call->take(call, requests->call.response);
    for (uint32_t i = 0; i < call->rows->count; i++) {
        call->pending[i] = call->pending[i] && follows_leader_change(rows[i].error);
        again = again || call->pending[i];
    }
    return again;
}

static bool run_call(struct leader_call call)
{
    int64_t reserve_ms = talk_left_ms(call.talk) / 2;
    call.batch = talk_get(call.talk, call.rows->count * sizeof(struct offset_row *));
    call.pending = talk_get(call.talk, call.rows->count * sizeof(*call.pending));
    if (call.batch == NULL || call.pending == NULL) return false;
    for (uint32_t i = 0; i < call.rows->count; i++)
        call.pending[i] = call.rows->items[i].error == KAFKA_NONE;
    for (;;) {
        int64_t due_ms = talk_now_ms(call.talk) + talk_share_ms(call.talk, TALK_TO_BROKER);
        if (!send_round(&call) || call.is_routed) return true;
        /* A timeout uses all the time above the reserve, but the leader may have changed since. */
        bool timed_out = talk_now_ms(call.talk) >= due_ms;
        if (!talk_backoff(call.talk, timed_out ? 0 : reserve_ms)) return true;
    }
}

bool offsets_list(struct talk *talk, struct offset_rows *rows, enum offsets_field field)
{
    static const struct {
        int64_t time_ms;
        size_t at;
    } fields[] = {
        [OFFSETS_START] = {TIME_EARLIEST,       offsetof(struct offset_row, start)      },
        [OFFSETS_END] = {TIME_LATEST,         offsetof(struct offset_row, end)        },
        [OFFSETS_STABLE] = {TIME_LATEST,         offsetof(struct offset_row, stable)     },
        [OFFSETS_LOCAL_START] = {TIME_EARLIEST_LOCAL, offsetof(struct offset_row, local_start)},
        [OFFSETS_LAST_TIERED] = {TIME_LATEST_TIERED,  offsetof(struct offset_row, last_tiered)},
    };
    return run_call((struct leader_call){
        .talk = talk,
        .rows = rows,
        .build = build_list,
        .take = take_list,
        .time_ms = fields[field].time_ms,
        .isolation_level = field == OFFSETS_STABLE ? READ_COMMITTED : 0,
        .field = fields[field].at,
    });
}

bool offsets_routed_list_range(struct talk *talk, struct offset_rows *rows)
{
    struct leader_call call = {.talk = talk,
                               .rows = rows,
                               .build = build_list,
                               .take = take_list,
                               .time_ms = TIME_EARLIEST,
                               .field = offsetof(struct offset_row, start),
                               .is_routed = true};
    if (!run_call(call)) return false;
    call.time_ms = TIME_LATEST;
    call.field = offsetof(struct offset_row, end);
    return run_call(call);
}

bool offsets_tagged_list_start(struct talk *talk,
                               struct offset_rows *rows,
                               struct offsets_tags *tags,
                               int32_t remote_timeout_ms)
{
    return run_call((struct leader_call){.talk = talk,
                                         .rows = rows,
                                         .build = build_list,
                                         .take = take_list,
                                         .time_ms = TIME_EARLIEST,
                                         .field = offsetof(struct offset_row, start),
                                         .tags = tags,
                                         .remote_timeout_ms = remote_timeout_ms});
}

bool offsets_look_up(struct talk *talk, struct offset_rows *rows, int64_t time_ms)
{
    return run_call((struct leader_call){.talk = talk,
                                         .rows = rows,
                                         .build = build_list,
                                         .take = take_list,
                                         .time_ms = time_ms,
                                         .field = offsetof(struct offset_row, target)});
}

bool offsets_list_time(struct talk *talk, struct offset_rows *rows, int64_t time_ms)
{
    assert(time_ms >= 0);
    bool done = offsets_look_up(talk, rows, time_ms);
    for (uint32_t i = 0; i < rows->count; i++)
        if (rows->items[i].target < 0) rows->items[i].target = rows->items[i].end;
    return done;
}

bool offsets_plan_deletion(struct talk *talk,
                           struct offset_rows *rows,
                           struct offsets_deletion deletion)
{
    if (!offsets_list(talk, rows, OFFSETS_START) || !offsets_list(talk, rows, OFFSETS_END))
        return false;
    if (deletion.time_ms >= 0 && !offsets_list_time(talk, rows, deletion.time_ms)) return false;
    for (struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        if (row->error != KAFKA_NONE) continue;
        if (deletion.time_ms < 0) row->target = deletion.offset >= 0 ? deletion.offset : row->end;
        row->target = MAX(row->target, row->start);
        /* Limiting it to the end would turn a typo into the loss of the whole partition. */
        if (row->target > row->end) row->error = KAFKA_OFFSET_OUT_OF_RANGE;
    }
    return true;
}

bool offsets_delete_records(struct talk *talk, struct offset_rows *rows)
{
    return run_call((struct leader_call){.talk = talk,
                                         .rows = rows,
                                         .build = build_delete,
                                         .take = take_delete,
                                         .field = offsetof(struct offset_row, start)});
}

bool offsets_copy_deletions(struct talk *talk, struct offset_rows *rows)
{
    return run_call((struct leader_call){.talk = talk,
                                         .rows = rows,
                                         .build = build_delete,
                                         .take = take_delete,
                                         .field = offsetof(struct offset_row, start),
                                         .delete_tags = MIRRORED_DELETION});
}
