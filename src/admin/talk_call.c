/* talk_call.c - the loop that advances all calls. See talk_call.h. */
#include "admin/talk_call.h"

#include "admin/retry.h"
#include "admin/talk_route.h"
#include "admin/zookeeper_mode.h"
#include "gen/find_coordinator_request.h"
#include "gen/metadata_request.h"

#define SOCKETS_MAX      512 /* In one wait. */
#define OVERFLOW_POLL_MS 5   /* How often any others are tried. */

void talk_start(struct talk *talk, struct talk_call *call)
{
    struct talk_call **at = &talk->calls;
    assert(!talk_is_running(call));
    while (*at != NULL)
        at = &(*at)->progress.next;
    *at = call;
    if (call->to.target == TALK_TO_ANY && call->question.request != NULL && zookeeper_mode(talk) &&
        zookeeper_mode_needs_controller(call->question.request))
        call->to.target = TALK_TO_CONTROLLER;
    call->state = TALK_PAUSED;
    call->response = NULL;
    call->broker = -1;
    call->problem[0] = '\0';
    call->progress = (struct talk_progress){
        .started_ms = talk_now_ms(talk),
        .reserve_ms = call->to.target == TALK_TO_ANY ? 0 : talk_left_ms(talk) / 2};
}

void talk_cancel(struct talk *talk, struct talk_call *call)
{
    if (!talk_is_running(call)) return;
    if (call->progress.connection != NULL) connection_withdraw(talk, call);
    if (call->progress.lookup != NULL) talk_route_cancel_lookup(talk, call);
    retry_end(talk, call, TALK_UNUSED);
}

/* ---- attempts -------------------------------------------------------------------------------- */

static int64_t attempt_wait_ms(const struct talk *talk, const struct talk_call *call)
{
    const struct wire_message *request = call->question.request;
    /* The last attempt ends with the time for retries. */
    int64_t left_ms = call->progress.started_ms + call->retry_ms - talk_now_ms(talk);
    if (call->timeout_ms > 0)
        return call->retry_ms > 0 ? MIN(call->timeout_ms, MAX(left_ms, 1)) : call->timeout_ms;
    /* These do not wait for the controller, so another broker may do better. */
    bool local = request == &wire_metadata_request || request == &wire_find_coordinator_request;
    return talk_share_ms(talk, local && talk->peers != NULL ? TALK_TO_BROKER : call->to.target);
}

static void send_to_broker(struct talk *talk, struct talk_call *call)
{
    const struct talk_peer *peer = talk_route_peer(talk, call->broker);
    if (call->broker < 0 && call->to.target != TALK_TO_ANY) {
        retry_after_failure(talk, call, RETRY_IMPOSSIBLE, "broker -1 is not available");
        return;
    }
    if (peer != NULL && peer->state != PEER_USABLE && call->timeout_ms == 0) {
        call->failure = peer->state == PEER_SILENT ? DIAL_SILENT : DIAL_FAILED;
        retry_after_failure(talk, call, peer->state == PEER_SILENT ? RETRY_SILENT : RETRY_REJECTED,
                            peer->problem);
        return;
    }
    struct talk_connection *connection = connection_get(talk, call->broker, call->channel);
    if (connection == NULL) {
        retry_after_failure(talk, call, RETRY_IMPOSSIBLE, "out of memory");
    } else if (connection_close_if_stale(talk, connection) && call->to.target == TALK_TO_LEADER) {
        /* That is how a broker reports a leader change to acks=0. */
        talk_route_forget(talk, call->to);
        call->state = TALK_PAUSED;
    } else {
        call->progress.wait_ms = attempt_wait_ms(talk, call);
        connection_enqueue(talk, connection, call);
    }
}

static void advance(struct talk *talk, struct talk_call *call, int64_t now_ms)
{
    if (talk_route_lookup_has_ended(call)) {
        if (talk_route_end_lookup(talk, call)) send_to_broker(talk, call);
    } else if (call->state == TALK_PAUSED && now_ms >= call->progress.resume_ms) {
        call->progress.attempt_ms = now_ms;
        call->error = KAFKA_NETWORK_EXCEPTION;
        call->failure = DIAL_OK;
        if (talk_route_find(talk, call))
            send_to_broker(talk, call);
        else
            talk_route_begin_lookup(talk, call);
    }
}

/* ---- the loop -------------------------------------------------------------------------------- */

static struct talk *next_client(struct talk *talk, const struct talk *current)
{
    return current == talk ? talk->partner : NULL;
}

/* Does all that needs no waiting. Returns when the background work wants to run next. */
static int64_t step(struct talk *talk)
{
    int64_t now_ms = talk_now_ms(talk), until_ms = INT64_MAX;
    for (struct talk *each = talk; each != NULL; each = next_client(talk, each)) {
        assert(!each->in_background);
        for (struct talk_call *call = each->calls, *next; call != NULL; call = next) {
            next = call->progress.next;
            advance(each, call, now_ms);
        }
        for (struct talk_connection *at = each->connections; at != NULL; at = at->next)
            connection_step(each, at);
    }
    for (struct talk *each = talk; each != NULL; each = next_client(talk, each)) {
        if (each->background == NULL) continue;
        each->in_background = true;
        int64_t due_ms = each->background(each->background_context);
        each->in_background = false;
        until_ms = MIN(until_ms, due_ms);
    }
    return until_ms;
}

static void wait_for_work(struct talk *talk, int64_t until_ms)
{
    struct pollfd sockets[SOCKETS_MAX];
    uint32_t count = 0;
    int64_t now_ms = talk_now_ms(talk);
    for (struct talk *each = talk; each != NULL; each = next_client(talk, each)) {
        for (const struct talk_call *call = each->calls; call != NULL; call = call->progress.next)
            if (call->state == TALK_PAUSED || talk_route_lookup_has_ended(call))
                until_ms = MIN(until_ms, call->progress.resume_ms);
        for (struct talk_connection *at = each->connections; at != NULL; at = at->next)
            if (count + DIAL_ADDRESSES_MAX <= SOCKETS_MAX)
                count += connection_sockets(each, at, sockets + count, &until_ms);
            else
                until_ms = MIN(until_ms, now_ms + OVERFLOW_POLL_MS);
    }
    TRANSPORT(talk->transport, wait, sockets, count, MAX(until_ms, now_ms));
}

static void run_until_state(struct talk *talk, const struct talk_call *call, enum talk_state state)
{
    while (talk_is_running(call) && call->state < state) {
        int64_t due_ms = step(talk);
        if (talk_is_running(call) && call->state < state) wait_for_work(talk, due_ms);
    }
}

void talk_flush(struct talk *talk, struct talk_call *call)
{
    run_until_state(talk, call, TALK_SENT);
}

const void *talk_finish(struct talk *talk, struct talk_call *call)
{
    call->progress.awaited = true;
    run_until_state(talk, call, TALK_RESPONDED);
    if (call->state > TALK_RESPONDED) memcpy(talk->problem, call->problem, sizeof(talk->problem));
    return call->response;
}

static void run_until_time(struct talk *talk, int64_t until_ms, bool (*ends)(const struct talk *))
{
    for (;;) {
        int64_t due_ms = step(talk);
        if (talk_now_ms(talk) >= until_ms || (ends != NULL && ends(talk))) return;
        wait_for_work(talk, MIN(due_ms, until_ms));
    }
}

static bool has_news(const struct talk *talk)
{
    return talk->has_news || (talk->partner != NULL && talk->partner->has_news) ||
           talk_is_stopping(talk);
}

void talk_wait(struct talk *talk, int64_t until_ms)
{
    run_until_time(talk, until_ms, has_news);
    for (struct talk *each = talk; each != NULL; each = next_client(talk, each))
        each->has_news = false;
}

bool talk_sleep(struct talk *talk, int64_t duration_ms)
{
    run_until_time(talk, talk_now_ms(talk) + duration_ms, talk_is_stopping);
    return !talk_is_stopping(talk);
}

void talk_pause(struct talk *talk, int64_t duration_ms)
{
    run_until_time(talk, talk_now_ms(talk) + duration_ms, NULL);
}

void talk_pair(struct talk *one, struct talk *other)
{
    assert(one != other && one->transport->context == other->transport->context);
    one->partner = other;
    other->partner = one;
}
