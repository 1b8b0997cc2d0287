/* retry.c - see retry.h. */
#include "admin/retry.h"

#include <stdio.h>

#include "admin/talk_route.h"
#include "gen/api/repeat.h"
#include "gen/metadata_request.h"

/* A listener with other security settings closes every connection, and so does a proxy whose broker
 * is down. These limits keep a command from waiting for them until its timeout. */
#define DROPPED_ATTEMPTS_MAX 4
#define FIRST_LOSSES_MAX     5

#define METADATA_WITH_RELIABLE_EPOCHS 9

void retry_end(struct talk *talk, struct talk_call *call, enum talk_state state)
{
    struct talk_call **at = &talk->calls;
    assert(talk_is_running(call));
    assert(call->progress.connection == NULL && call->progress.lookup == NULL);
    while (*at != call)
        at = &(*at)->progress.next;
    *at = call->progress.next;
    call->state = state;
    if (state != TALK_UNUSED && !call->progress.awaited) talk->has_news = true;
}

/* Time that several calls spend together counts once. */
static void charge(struct talk *talk, const struct talk_call *call, int64_t until_ms)
{
    if (call->timeout_ms > 0 || until_ms <= talk->charged_ms) return;
    talk->budget_ms -= until_ms - MAX(call->progress.attempt_ms, talk->charged_ms);
    talk->charged_ms = until_ms;
}

/* False: the call has no attempts or no time left. */
static bool pause_call(struct talk *talk, struct talk_call *call, int64_t reserve_ms)
{
    struct talk_progress *progress = &call->progress;
    int64_t now_ms = talk_now_ms(talk);
    int64_t pause_ms =
        call->backoff_ms > 0 ? call->backoff_ms : talk_backoff_ms(progress->attempts);
    charge(talk, call, now_ms);
    int64_t left_ms =
        (talk->deadline_ms != 0 ? talk->deadline_ms - now_ms : talk->budget_ms) - reserve_ms;
    if (call->timeout_ms > 0)
        left_ms = progress->started_ms + MAX(call->timeout_ms, call->retry_ms) - now_ms;
    /* What a command undoes after a stop signal still survives one closed connection. */
    bool stopped = progress->attempts > 0 && call->retry_ms == 0 && talk_is_stopping(talk);
    if (++progress->attempts == call->attempts_max || stopped || left_ms <= pause_ms) return false;
    call->state = TALK_PAUSED;
    progress->resume_ms = now_ms + pause_ms;
    charge(talk, call, progress->resume_ms);
    return true;
}

static bool may_repeat(const struct talk_call *call)
{
    const struct wire_message *request = call->question.request;
    if (call->repeat != TALK_REPEAT_BY_API) return call->repeat == TALK_REPEAT_ALWAYS;
    return request == NULL || api_repeat[request->api_key] >= API_REPEAT_IDEMPOTENT;
}

/* ---- error codes ----------------------------------------------------------------------------- */

enum reaction { ACCEPT, WAIT, LOOK_UP };

static enum reaction classify(const struct talk_call *call)
{
    enum talk_target target = call->to.target;
    bool coordinated = target == TALK_TO_GROUP || target == TALK_TO_TRANSACTION;
    bool eager = target == TALK_TO_LEADER || call->retries_errors;
    switch (call->error) {
    case KAFKA_NOT_CONTROLLER: return target == TALK_TO_CONTROLLER ? LOOK_UP : WAIT;
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    case KAFKA_CONCURRENT_TRANSACTIONS: return WAIT;
    case KAFKA_COORDINATOR_NOT_AVAILABLE: return coordinated ? LOOK_UP : WAIT;
    case KAFKA_NOT_COORDINATOR: return target == TALK_TO_BROKER ? ACCEPT : LOOK_UP;
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_FENCED_LEADER_EPOCH: return eager ? LOOK_UP : ACCEPT;
    case KAFKA_CORRUPT_MESSAGE: return ACCEPT;
    /* After REQUEST_TIMED_OUT, for example, the leader may have acted. */
    default: return eager && talk_is_retriable(call->error) && may_repeat(call) ? LOOK_UP : ACCEPT;
    }
}

/* A broker also gives these errors after it has appended a change, if it times out or loses its
 * leadership before the commit. The change can still be committed. */
static bool is_ambiguous(int16_t error)
{
    return error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_NOT_CONTROLLER ||
           error == KAFKA_NOT_LEADER_OR_FOLLOWER || error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* After a reassignment, Kafka 2.1 to 2.3 report a leader epoch that the leader rejects as outdated
 * (KAFKA-9212). Java's client ignores their epochs too. */
static void drop_unreliable_epochs(const struct talk_call *call, const void *response)
{
    const struct metadata_response *metadata = response;
    if (response == NULL || call->question.request != &wire_metadata_request ||
        call->progress.version >= METADATA_WITH_RELIABLE_EPOCHS)
        return;
    for (int32_t t = 0; t < metadata->topics.count; t++)
        for (int32_t p = 0; p < metadata->topics.items[t].partitions.count; p++)
            metadata->topics.items[t].partitions.items[p].leader_epoch = -1;
}

void retry_after_response(struct talk *talk, struct talk_call *call, const void *response)
{
    int64_t now_ms = talk_now_ms(talk);
    call->failure = DIAL_OK;
    call->problem[0] = '\0';
    call->error = KAFKA_NONE;
    if (response != NULL) call->error = talk_error(&call->question, response);
    call->progress.candidates_tried = 0;
    call->progress.lost_responses += is_ambiguous(call->error) && !may_repeat(call);
    enum reaction reaction = classify(call);
    if (reaction == LOOK_UP) talk_route_forget(talk, call->to);
    if (reaction != ACCEPT &&
        pause_call(talk, call, call->to.target == TALK_TO_LEADER ? call->progress.reserve_ms : 0))
        return;
    if (now_ms - call->progress.attempt_ms > call->progress.wait_ms / 4 * 3 + call->long_poll_ms)
        charge(talk, call, now_ms);
    drop_unreliable_epochs(call, response);
    call->response = response;
    retry_end(talk, call, TALK_RESPONDED);
}

/* ---- failures -------------------------------------------------------------------------------- */

static bool is_worth_retrying(const struct talk *talk,
                              const struct talk_call *call,
                              enum retry_cause cause)
{
    const struct talk_progress *progress = &call->progress;
    bool fixed = call->to.target == TALK_TO_BROKER;
    /* A broker that has just dropped the request is probably restarting. */
    bool waits = progress->lost_responses > 0 || !(fixed || call->fail_fast);
    if (fixed && call->failure == DIAL_SILENT) return false;
    if (talk->locate != NULL && (progress->attempts > 0 || call->failure != DIAL_CLOSED))
        return false;
    switch (cause) {
    case RETRY_UNREACHABLE: return waits;
    case RETRY_DROPPED: return waits || progress->attempts + 1 < DROPPED_ATTEMPTS_MAX;
    case RETRY_SILENT: return true;
    case RETRY_LOST:
        if (talk->metadata == NULL &&
            progress->lost_responses >= FIRST_LOSSES_MAX + talk_route_candidate_count(talk))
            return false;
        return may_repeat(call) && call->failure != DIAL_DAMAGED && call->failure != DIAL_FOREIGN;
    default: return false;
    }
}

static void set_problem(struct talk_call *call, enum retry_cause cause, const char *problem)
{
    if (call->to.target == TALK_TO_GROUP && cause != RETRY_LOST)
        (void)snprintf(call->problem, sizeof(call->problem),
                       "the coordinator of group \"%.*s\": %.560s",
                       (int)MIN(call->to.key.size, 300U), (const char *)call->to.key.data, problem);
    else
        (void)snprintf(call->problem, sizeof(call->problem), "%s", problem);
}

void retry_after_failure(struct talk *talk,
                         struct talk_call *call,
                         enum retry_cause cause,
                         const char *problem)
{
    struct talk_progress *progress = &call->progress;
    charge(talk, call, talk_now_ms(talk));
    talk_route_forget(talk, call->to);
    if (progress->candidates_tried == 0 || (int)cause >= progress->worst_cause) {
        progress->worst_cause = (int)cause;
        set_problem(call, cause, problem);
    }
    /* One attempt at any broker goes through all candidates. */
    if (call->to.target == TALK_TO_ANY && cause < RETRY_LOST &&
        ++progress->candidates_tried < talk_route_candidate_count(talk)) {
        call->state = TALK_PAUSED;
        return;
    }
    progress->candidates_tried = 0;
    progress->lost_responses += cause == RETRY_LOST;
    /* A timeout uses all the time above the reserve, but the destination may have moved since. */
    bool timed_out = call->failure == DIAL_SILENT && progress->wait_ms > 0 &&
                     talk_now_ms(talk) - progress->attempt_ms >= progress->wait_ms;
    if (!is_worth_retrying(talk, call, (enum retry_cause)progress->worst_cause) ||
        !pause_call(talk, call, timed_out ? 0 : progress->reserve_ms))
        retry_end(talk, call, progress->lost_responses > 0 ? TALK_LOST : TALK_UNSENT);
}
