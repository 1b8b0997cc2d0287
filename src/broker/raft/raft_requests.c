/* raft_requests.c - what the controller listener answers about the metadata log: Fetch,
 * FetchSnapshot, Vote, BeginQuorumEpoch, EndQuorumEpoch. The decisions are core/quorum_answer's;
 * here are the bytes and the waiting.
 *
 * A Fetch that finds nothing waits in the log's list until its end or high watermark moves, a place
 * in a file has been looked up, or its time is over, and is then decided anew. A piece of a
 * snapshot is read by a job. */
#include "broker/raft/raft.h"

#include <errno.h>

#include "broker/fetch_records.h"
#include "broker/raft/batch_epochs.h"
#include "broker/raft/raft_inside.h"
#include "broker/security/auth.h"
#include "core/raft/quorum_answer.h"
#include "gen/begin_quorum_epoch_response.h"
#include "gen/end_quorum_epoch_response.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/fetch_snapshot_response.h"
#include "gen/problems.h"
#include "gen/vote_response.h"
#include "log/format/disk.h"
#include "log/format/scan.h"
#include "log/log_checked_read.h"
#include "sys/memory.h"

#define RAFT_SNAPSHOT_PIECE_BYTES                                                                  \
    (1u << 20)                      /* One answer of FetchSnapshot carries at most this.           \
                                     */
#define RAFT_FETCH_BYTES (8u << 20) /* And one of Fetch, but at least one batch. */
#define RAFT_LOOK_MS     500        /* For a place in a file that is not in memory. */

/* A handler's response, set to defaults, if the sender may speak to the quorum; NULL: the request
 * is ended. */
static void *raft_response(struct request *request, int16_t *error)
{
    void *response = request_response(request);
    if (response == NULL) request_close(request, "not enough memory for a quorum response");
    *error = auth_is_broker(request) ? KAFKA_NONE : KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    return response;
}

static const struct quorum_event *request_event(struct raft *raft,
                                                struct raft_event *moment,
                                                struct request *request)
{
    (void)raft_event(raft, moment);
    moment->event.version = request->version;
    moment->event.listener = view_of_string(request->listener->name);
    moment->event.arena = &request->arena;
    return &moment->event;
}

/* ---- Fetch ----------------------------------------------------------------------------------- */

struct raft_fetch {
    struct list link; /* In the log's `fetches`. */
    struct request *request;
    struct raft *raft;
    struct shard_timer timeout;
    int64_t until_ms;       /* When it ends. */
    int64_t high_watermark; /* When it began to wait. */
    bool repeated;
    bool looking; /* It waits for a place in a file, also if it would not wait for news. */
};

/* The batches of the read, if there are any; LOG_LATER: they are being looked up. */
static int raft_read(struct raft *raft, const struct quorum_read *read, struct log_range *range)
{
    struct log_read in = {.offset = read->offset,
                          .offset_end = read->offset_end,
                          .max_bytes = MIN(read->max_bytes, RAFT_FETCH_BYTES),
                          .min_one = true};
    if (read->offset >= read->offset_end) return LOG_OK;
    return log_read_checked(raft->log, &in, range, &(struct log_checked_read){0});
}

/* The fetcher would wait for ever, although a majority of the voters has what is committed. */
static void resign_if_damaged(struct raft *raft,
                              const struct quorum_event *event,
                              int64_t offset,
                              int read_result)
{
    if ((read_result != LOG_E_DAMAGED && !disk_is_unreadable(read_result)) ||
        offset >= quorum_high_watermark(raft->quorum) || quorum_sole_voter(raft->quorum))
        return;
    if (!quorum_resign_damaged(raft->quorum, event)) return;
    say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
        "resigning as the active controller: the metadata log in \"%s\" is damaged at offset %lld" SEE_METADATA_LOG_DAMAGED,
        raft->log_dir, (long long)offset);
    io_wake(raft->node->io);
}

/* As fetch_records(). A first batch whose leader epoch needs a correction is sent alone. */
static struct view records_of(struct raft *raft, struct request *request, struct log_range *range)
{
    struct view batch =
        batch_epochs_correct_first(raft->node->io, raft->log, range, &request->arena);
    if (batch.null) return fetch_records(request, range);
    if (raft_may_warn(raft))
        say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "the metadata log in \"%s\" has a corrupt leader epoch at offset %lld; other nodes get the right one, but check the disk",
            raft->log_dir, (long long)range->offset_first);
    return batch;
}

/* Answer if there is something to say, or if it is the last time. False: it waits on. */
static bool raft_fetch_try(struct raft_fetch *fetch, bool last)
{
    struct request *request = fetch->request;
    struct raft *raft = fetch->raft;
    struct raft_event moment;
    struct quorum_read read = {0};
    struct log_range range = {0};
    struct fetch_response *response = request_response(request);
    if (response == NULL) {
        request_close(request, "not enough memory for a Fetch of the metadata log");
        return true;
    }
    (void)request_event(raft, &moment, request);
    moment.event.repeated = fetch->repeated;
    enum quorum_answer answer =
        quorum_fetch(raft->quorum, &moment.event, request->message, response, &read);
    if (!fetch->repeated) fetch->high_watermark = quorum_high_watermark(raft->quorum);
    if (fetch->high_watermark != quorum_high_watermark(raft->quorum)) read.wait = false;
    fetch->repeated = true;
    int result = answer == QUORUM_READ ? raft_read(raft, &read, &range) : LOG_OK;
    bool empty = range.size_bytes == 0;
    fetch->looking = result == LOG_LATER;
    resign_if_damaged(raft, &moment.event, read.offset, result);
    if (answer == QUORUM_READ && empty && (read.wait || fetch->looking) && !last) return false;
    if (answer == QUORUM_E_MEMORY) {
        request_close(request, "not enough memory for a Fetch of the metadata log");
        return true;
    }
    if (!empty) {
        struct view records = records_of(raft, request, &range);
        /* The batches may have been trusted without a check. */
        if (!records.external && records.size > 0 && scan_intact_bytes(records, &range) == 0)
            resign_if_damaged(raft, &moment.event, read.offset, LOG_E_DAMAGED);
        response->responses.items[0].partitions.items[0].records = records;
    }
    log_range_release(&range);
    if (response->error_code != KAFKA_NONE)
        request_error(request, response->error_code);
    else if (response->responses.items[0].partitions.items[0].error_code != KAFKA_NONE)
        request_error(request, response->responses.items[0].partitions.items[0].error_code);
    request_reply(request, response);
    return true;
}

/* It waits in the log's list, and until its time is over. */
static void raft_fetch_attach(struct raft_fetch *fetch)
{
    list_prepend(&fetch->raft->fetches, &fetch->link);
    shard_timer_set(fetch->raft->node->shard, &fetch->timeout, fetch->until_ms);
}

static void raft_fetch_detach(struct raft_fetch *fetch)
{
    list_remove(&fetch->link);
    shard_timer_cancel(&fetch->timeout);
}

static void raft_fetch_expired(struct shard *shard, struct shard_timer *timer)
{
    struct raft_fetch *fetch = container_of(timer, struct raft_fetch, timeout);
    (void)shard;
    raft_fetch_detach(fetch);
    (void)raft_fetch_try(fetch, true);
}

static void raft_fetch_gone(struct request *request)
{
    raft_fetch_detach(request->parked);
    request_finish(request);
}

void raft_fetches_turn(struct raft *raft, bool last)
{
    raft->fetches_due = false;
    list_foreach (link, &raft->fetches) {
        struct raft_fetch *fetch = container_of(link, struct raft_fetch, link);
        raft_fetch_detach(fetch); /* An answer frees it. */
        if (!raft_fetch_try(fetch, last)) raft_fetch_attach(fetch);
    }
}

void raft_handle_fetch(struct shard *shard, struct request *request)
{
    struct raft *raft = node_of(shard)->process->raft;
    const struct fetch_request *in = request->message;
    struct raft_fetch *fetch = broker_array(request, 1, sizeof(*fetch));
    int16_t error;
    struct fetch_response *refused = raft_response(request, &error);
    if (refused == NULL) return;
    if (fetch == NULL || error != KAFKA_NONE) {
        refused->error_code = error == KAFKA_NONE ? KAFKA_UNKNOWN_SERVER_ERROR : error;
        request_error(request, refused->error_code);
        request_reply(request, refused);
        return;
    }
    if (raft->listener != NULL && raft->listener->fetched != NULL)
        raft->listener->fetched(
            raft->listener, request->version >= 15 ? in->replica_state.replica_id : in->replica_id,
            request->connection_id);
    *fetch = (struct raft_fetch){.request = request, .raft = raft};
    list_init(&fetch->link);
    shard_timer_init(&fetch->timeout, raft_fetch_expired);
    if (!quorum_sole_voter(raft->quorum)) process_wake_metadata(raft->node->process);
    if (raft_fetch_try(fetch, raft->failed != NULL)) return;
    int64_t wait_ms = fetch->looking ? MAX(in->max_wait_ms, RAFT_LOOK_MS) : in->max_wait_ms;
    request->parked = fetch;
    request->gone = raft_fetch_gone;
    request->patience_ms = wait_ms;
    fetch->until_ms = io_now_ms(shard->io) + wait_ms;
    raft_fetch_attach(fetch);
}

/* ---- FetchSnapshot --------------------------------------------------------------------------- */

struct snapshot_read {
    struct io_op op;
    struct raft *raft;
    struct request *request;
    struct fetch_snapshot_response *response;
    struct metadata_checkpoint id;
    struct metadata_slice slice;
    struct memory_share memory;
    int verify_error;
};

/* Chunks split batches, so the whole file is verified with the last one, when it is in the page
 * cache. The response does not depend on that: the fetching node verifies its own copy. */
static int64_t raft_snapshot_read(struct io *io, void *argument)
{
    struct snapshot_read *read = argument;
    const char *dir = read->raft->dir;
    int result = metadata_checkpoint_slice(io, dir, read->id, &read->slice);
    if (result == 0 && read->slice.position + read->slice.count == read->slice.size)
        read->verify_error = metadata_checkpoint_verify(io, &read->memory.mem, dir, read->id);
    return result;
}

static void resign_if_snapshot_damaged(const struct snapshot_read *read)
{
    struct raft *raft = read->raft;
    struct raft_event storage;
    if (raft->failed != NULL || quorum_role(raft->quorum) != QUORUM_LEADER ||
        quorum_sole_voter(raft->quorum))
        return;
    if (!disk_is_unreadable(read->verify_error) && !disk_is_unreadable(read->op.result)) return;
    if (!quorum_resign_damaged(raft->quorum, raft_event(raft, &storage))) return;
    say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
        "resigning as the active controller: the metadata snapshot at offset %lld in \"%s\" is damaged" SEE_METADATA_LOG_DAMAGED,
        (long long)read->id.end, raft->log_dir);
    process_wake_metadata(raft->node->process);
}

static void raft_snapshot_done(struct io_op *op)
{
    struct snapshot_read *read = container_of(op, struct snapshot_read, op);
    struct request *request = read->request;
    struct fetch_snapshot_response_partition_snapshot *out =
        &read->response->topics.items[0].partitions.items[0];
    read->raft->reads--;
    resign_if_snapshot_damaged(read);
    if (op->result == -ENOENT)
        out->error_code = KAFKA_SNAPSHOT_NOT_FOUND;
    else if (op->result == -ERANGE)
        out->error_code = KAFKA_POSITION_OUT_OF_RANGE;
    else if (op->result != 0)
        out->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
    if (out->error_code != KAFKA_NONE) request_error(request, out->error_code);
    out->size = read->slice.size;
    out->unaligned_records = view_of(read->slice.bytes, read->slice.count);
    request_reply(request, read->response);
}

void raft_handle_fetch_snapshot(struct shard *shard, struct request *request)
{
    struct raft *raft = node_of(shard)->process->raft;
    struct raft_event moment;
    struct quorum_read wanted;
    int16_t error;
    struct fetch_snapshot_response *response = raft_response(request, &error);
    if (response == NULL) return;
    response->error_code = error;
    enum quorum_answer answer =
        error != KAFKA_NONE
            ? QUORUM_ANSWERED
            : quorum_fetch_snapshot(raft->quorum, request_event(raft, &moment, request),
                                    request->message, response, &wanted);
    if (answer == QUORUM_ANSWERED) {
        if (response->error_code != KAFKA_NONE) request_error(request, response->error_code);
        request_reply(request, response);
        return;
    }
    struct snapshot_read *read = broker_array(request, 1, sizeof(*read));
    uint32_t room = answer == QUORUM_READ ? MIN(wanted.max_bytes, RAFT_SNAPSHOT_PIECE_BYTES) : 0;
    uint8_t *bytes = broker_array(request, MAX(room, 1u), 1);
    if (answer == QUORUM_E_MEMORY || read == NULL || bytes == NULL) {
        request_close(request, "not enough memory for a FetchSnapshot response");
        return;
    }
    *read = (struct snapshot_read){
        .raft = raft,
        .request = request,
        .response = response,
        .id = {wanted.snapshot.end, wanted.snapshot.epoch},
        .slice = {.position = wanted.position, .bytes = bytes, .room = room},
    };
    memory_share(&read->memory, raft->node->mem, 0);
    read->op.done = raft_snapshot_done;
    raft->reads++;
    log_job(raft->log, &read->op, raft_snapshot_read, read);
}

/* ---- Vote, BeginQuorumEpoch, EndQuorumEpoch -------------------------------------------------- */

struct held_response {
    struct list link;
    struct request *request;
    void *response;
};

static struct held_response *take_response(struct raft *raft)
{
    raft->response_count--;
    return container_of(list_pop(&raft->responses), struct held_response, link);
}

void raft_release_responses(struct raft *raft)
{
    while (!list_empty(&raft->responses)) {
        struct held_response *held = take_response(raft);
        if (raft->failed != NULL)
            request_close(held->request, raft->failed);
        else
            request_reply(held->request, held->response);
    }
}

/* raft_turn() sends it, once quorum-state has everything that it promises. */
static void hold_response(struct raft *raft, struct request *request, void *response)
{
    struct held_response *held = broker_array(request, 1, sizeof(*held));
    process_wake_metadata(raft->node->process);
    if (held == NULL || response == NULL) {
        request_close(request, "not enough memory for a quorum response");
        return;
    }
    *held = (struct held_response){.request = request, .response = response};
    list_append(&raft->responses, &held->link);
    /* On a hung disk the other voters time out and ask again, for as long as it lasts. */
    if (++raft->response_count > 2 * QUORUM_VOTERS_MAX)
        request_close(take_response(raft)->request, "quorum-state could not be written in time");
}

#define RAFT_HANDLER(name, answer, response_type)                                                  \
    void name(struct shard *shard, struct request *request)                                        \
    {                                                                                              \
        struct raft *raft = node_of(shard)->process->raft;                                         \
        struct raft_event moment;                                                                  \
        int16_t error;                                                                             \
        struct response_type *response = raft_response(request, &error);                           \
        if (response == NULL) return;                                                              \
        response->error_code = error;                                                              \
        bool made =                                                                                \
            error != KAFKA_NONE || answer(raft->quorum, request_event(raft, &moment, request),     \
                                          request->message, response) == QUORUM_ANSWERED;          \
        if (response->error_code != KAFKA_NONE) request_error(request, response->error_code);      \
        hold_response(raft, request, made ? response : NULL);                                      \
    }

RAFT_HANDLER(raft_handle_vote, quorum_vote, vote_response)
RAFT_HANDLER(raft_handle_begin_epoch, quorum_begin_epoch, begin_quorum_epoch_response)
RAFT_HANDLER(raft_handle_end_epoch, quorum_end_epoch, end_quorum_epoch_response)
