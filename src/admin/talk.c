/* talk.c - the time budget, and requests that wait for their response. See talk.h. */
#include "admin/talk.h"

#include <stdio.h>

#include "admin/message.h"
#include "admin/outcome.h"
#include "admin/retry.h"
#include "admin/talk_route.h"
#include "admin/zookeeper_mode.h"
#include "gen/api_versions_request.h"
#include "gen/fetch_request.h"
#include "wire/form.h"

#define PAUSE_MIN_MS  50
#define PAUSE_MAX_MS  400
#define BRIEF_WAIT_MS 2000
#define WAIT_MIN_MS   400 /* Healthy brokers can still respond when the budget is spent. */

/* ---- memory and messages --------------------------------------------------------------------- */

void talk_report(struct talk *talk, enum talk_message kind, const char *format, ...)
{
    char text[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    message_format(text, format, arguments);
    va_end(arguments);
    talk->report(talk, kind, text);
}

void *talk_get(struct talk *talk, size_t size)
{
    void *block = arena_get(&talk->arena, MAX(size, 1u));
    if (block == NULL) talk_report(talk, TALK_ERROR, "out of memory");
    return block;
}

void *talk_new(struct talk *talk, const struct wire_message *message)
{
    void *body = talk_get(talk, message->size_bytes);
    if (body != NULL) wire_defaults(message, body);
    return body;
}

bool talk_is_retriable(int16_t error)
{
    return error > 0 && error + 1U < kafka_error_count && kafka_errors[error + 1].retriable;
}

const char *talk_error_text(int16_t error)
{
    int32_t at = error + 1; /* The table begins with -1. */
    return at >= 0 && at < (int32_t)kafka_error_count ? kafka_errors[at].message : "";
}

int talk_fail(struct talk *talk, const char *what, int16_t error)
{
    talk_report(talk, TALK_ERROR, "%s: %s: %s", what, kafka_error_name(error),
                talk_error_text(error));
    return TALK_FAILED;
}

void talk_fail_call(struct talk *talk, const char *what, const struct talk_call *call)
{
    if ((call->response == NULL && call->error == KAFKA_NETWORK_EXCEPTION) ||
        call->failure == DIAL_LACKING)
        talk_report(talk, TALK_ERROR, "%s", call->problem);
    else
        (void)talk_fail(talk, what, call->error);
}

static void hint_at_quorum(struct talk *talk)
{
    if (zookeeper_mode(talk)) return;
    talk_report(talk, TALK_HINT,
                "the quorum may have no leader; run `dohle explain quorum` on a controller");
}

int talk_fail_with(struct talk *talk, const char *what, int16_t error, struct view message)
{
    if (message.size == 0) message = view_of_string(talk_error_text(error));
    talk_report(talk, TALK_ERROR, "%s: %.*s (%s)", what, (int)message.size,
                (const char *)message.data, kafka_error_name(error));
    return TALK_FAILED;
}

/* ---- time ------------------------------------------------------------------------------------ */

int64_t talk_now_ms(const struct talk *talk)
{
    return TRANSPORT(talk->transport, now_ms);
}

int64_t talk_wall_ms(const struct talk *talk)
{
    return TRANSPORT(talk->transport, wall_ms);
}

bool talk_is_stopping(const struct talk *talk)
{
    return TRANSPORT(talk->transport, is_stopping);
}

bool talk_random(const struct talk *talk, void *out, size_t size)
{
    return TRANSPORT(talk->transport, random, out, size);
}

int64_t talk_left_ms(const struct talk *talk)
{
    if (talk->deadline_ms != 0) return talk->deadline_ms - talk_now_ms(talk);
    return MAX(talk->budget_ms, WAIT_MIN_MS);
}

int64_t talk_share_ms(const struct talk *talk, enum talk_target target)
{
    if (talk->deadline_ms != 0) return talk_left_ms(talk) / 2;
    return target == TALK_TO_ANY ? talk_left_ms(talk) : MAX(talk->budget_ms / 2, WAIT_MIN_MS);
}

int32_t talk_server_timeout_ms(const struct talk *talk, struct talk_destination to)
{
    int64_t share_ms = talk_share_ms(talk, to.target);
    return (int32_t)MAX(share_ms / 10 * 9, 1);
}

int64_t talk_backoff_ms(uint32_t retries)
{
    return MIN(PAUSE_MIN_MS << MIN(retries / 2, 8U), PAUSE_MAX_MS);
}

bool talk_spend(struct talk *talk, int64_t pause_ms, int64_t reserve_ms)
{
    int64_t left_ms = talk->deadline_ms != 0 ? talk_left_ms(talk) : talk->budget_ms;
    if (left_ms - pause_ms <= reserve_ms) return false;
    talk->budget_ms -= pause_ms;
    talk_pause(talk, pause_ms);
    return true;
}

bool talk_backoff(struct talk *talk, int64_t reserve_ms)
{
    return talk->locate == NULL &&
           talk_spend(talk, talk_backoff_ms(talk->backoffs++), reserve_ms) &&
           talk_try_metadata_call(talk, &(struct talk_call){0});
}

/* ---- connections ----------------------------------------------------------------------------- */

/* A broker with ZooKeeper accepts requests before the controller has sent it any metadata. Its
 * empty lists do not mean that the cluster has no topics or groups. */
static int await_metadata(struct talk *talk)
{
    while (zookeeper_mode(talk) && talk->metadata->brokers.count <= 0) {
        if (talk_backoff(talk, 0)) continue;
        talk_report(talk, TALK_ERROR, "the broker at %s has no metadata from its controller yet",
                    talk->config.bootstrap);
        talk_report(talk, TALK_HINT,
                    "give another broker's address, or check the controller and ZooKeeper");
        return TALK_FAILED;
    }
    return TALK_OK;
}

int talk_connect(struct talk *talk, bool wait)
{
    const char *servers = talk->config.bootstrap;
    struct talk_call call = {.fail_fast = !wait, .backoff_ms = 2 * PAUSE_MIN_MS};
    if (talk_try_metadata_call(talk, &call)) return await_metadata(talk);
    if (call.progress.worst_cause >= RETRY_LOST) {
        talk_report(talk, TALK_ERROR, "%s", talk->problem);
        if (call.failure == DIAL_LACKING)
            talk_report(talk, TALK_HINT,
                        "this may be a controller listener; give a broker's address with -b");
        return TALK_FAILED;
    }
    if (wait && call.progress.worst_cause != RETRY_REJECTED && !talk_is_stopping(talk))
        talk_report(talk, TALK_ERROR, "no response from %s in %d s: %s", servers,
                    talk->timeout_ms / 1000, talk->problem);
    else
        talk_report(talk, TALK_ERROR, "could not connect to a broker at %s: %s", servers,
                    talk->problem);
    if (talk->config.ignores_default)
        talk_report(talk, TALK_HINT,
                    "DOHLE_CLIENT_CONFIG is not used for an address on the command line; if the "
                    "cluster needs a login, add -F FILE (or --from-config FILE for --from)");
    talk_report(
        talk, TALK_HINT,
        "run `dohle doctor %s` to diagnose the connection, with any -F or -X options of this command",
        servers);
    return TALK_FAILED;
}

void talk_init(struct talk *out, struct mem *mem, talk_reporter report, int timeout_ms)
{
    *out = (struct talk){.mem = mem,
                         .report = report,
                         .timeout_ms = timeout_ms,
                         .budget_ms = timeout_ms,
                         .transport = &client_transport_system};
    arena_init(&out->arena, mem, 0);
}

void talk_close(struct talk *talk)
{
    while (talk->calls != NULL)
        talk_cancel(talk, talk->calls);
    if (talk->partner != NULL) talk->partner->partner = NULL;
    talk->partner = NULL;
    connection_free_all(talk);
    talk_route_free(talk);
    client_security_close(&talk->security);
    arena_free(&talk->arena);
    if (talk->first_round.mem != NULL) arena_free(&talk->first_round);
    if (talk->last_round.mem != NULL) arena_free(&talk->last_round);
}

const struct dial *talk_try_reach(struct talk *talk, struct talk_destination to)
{
    struct talk_call call = {.to = to};
    (void)talk_try_call(talk, &call);
    return call.state == TALK_RESPONDED ? &connection_get(talk, call.broker, 0)->dial : NULL;
}

const struct dial *talk_reach(struct talk *talk, struct talk_destination to)
{
    const struct dial *dial = talk_try_reach(talk, to);
    if (dial == NULL) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    return dial;
}

void talk_reach_all(struct talk *talk)
{
    (void)talk_try_all(talk, &(struct talk_question){0});
}

bool talk_renew(struct talk *talk)
{
    static const struct metadata_response no_metadata;
    for (const struct talk_call *call = talk->calls; call != NULL; call = call->progress.next)
        assert(call->arena != NULL);
    if (talk->last_round.mem != NULL) arena_free(&talk->last_round);
    *(talk->first_round.mem == NULL ? &talk->first_round : &talk->last_round) = talk->arena;
    arena_init(&talk->arena, talk->mem, 0);
    talk->metadata = &no_metadata;
    talk->backoffs = 0;
    talk->budget_ms = talk->timeout_ms;
    bool loaded = talk_try_metadata(talk);
    talk->budget_ms = talk->timeout_ms;
    for (struct talk_peer *peer = talk->peers; peer != NULL; peer = peer->next)
        if (peer->state == PEER_SILENT) peer->state = PEER_USABLE;
    for (struct talk_connection *at = talk->connections; at != NULL; at = at->next)
        (void)connection_close_if_stale(talk, at);
    if (!loaded) talk_report(talk, TALK_ERROR, "no broker responds: %s", talk->problem);
    return loaded;
}

/* ---- requests -------------------------------------------------------------------------------- */

bool talk_offers(const struct talk *talk, const struct wire_message *request)
{
    struct dial_range range = talk->apis[request->api_key];
    return range.max >= MAX(range.min, request->version_min);
}

/* No Kafka offers both versions. */
bool talk_is_dohle(const struct talk *talk)
{
    struct dial_range fetch = talk->apis[wire_fetch_request.api_key];
    return fetch.min < 4 && fetch.max >= 18;
}

struct dial_range talk_versions(struct talk *talk,
                                struct talk_destination to,
                                const struct wire_message *request)
{
    const struct dial *dial = talk_try_reach(talk, to);
    return (dial != NULL ? dial->apis : talk->apis)[request->api_key];
}

static int16_t first_error(const struct wire_struct *shape, const uint8_t *value)
{
    const struct wire_field *list = NULL;
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (strcmp(wire_text(field->name), "ErrorCode") == 0)
            return *(const int16_t *)(const void *)(value + field->offset);
        if (list == NULL && (field->flags & WIRE_FIELD_ARRAY) && field->type == WIRE_STRUCT)
            list = field;
    }
    const struct wire_array *array = list == NULL ? NULL : (const void *)(value + list->offset);
    if (array == NULL || array->count <= 0) return KAFKA_UNKNOWN_SERVER_ERROR;
    return first_error(wire_field_shape(list), array->items);
}

int16_t talk_error(const struct talk_question *question, const void *response)
{
    if (question->error != NULL) return question->error(response);
    return first_error(wire_api(question->request->api_key)->response->shape, response);
}

const void *talk_try_call(struct talk *talk, struct talk_call *call)
{
    talk_start(talk, call);
    return talk_finish(talk, call);
}

const void *talk_try(struct talk *talk,
                     struct talk_destination to,
                     const struct talk_question *question)
{
    return outcome_try_call(talk, &(struct talk_call){.to = to, .question = *question});
}

const void *talk_ask(struct talk *talk,
                     struct talk_destination to,
                     const struct talk_question *question)
{
    struct talk_call call = {.to = to, .question = *question};
    const void *response = outcome_try_call(talk, &call);
    if (response != NULL) return response;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    /* The broker has sent metadata before, so it is probably waiting for the controller. */
    if (to.target == TALK_TO_ANY && call.failure == DIAL_SILENT) hint_at_quorum(talk);
    return NULL;
}

const void *talk_require(struct talk *talk,
                         struct talk_destination to,
                         const char *what,
                         const struct talk_question *question)
{
    const void *response = talk_ask(talk, to, question);
    if (response == NULL || talk_error(question, response) == KAFKA_NONE) return response;
    (void)talk_fail(talk, what != NULL ? what : wire_api(question->request->api_key)->name,
                    talk_error(question, response));
    return NULL;
}

const void *talk_try_briefly(struct talk *talk, const struct talk_question *question)
{
    int64_t budget_ms = talk->budget_ms, brief_ms = MIN(budget_ms / 2, BRIEF_WAIT_MS);
    talk->budget_ms = brief_ms;
    const void *answer = talk_try(talk, TALK_ANY, question);
    talk->budget_ms += budget_ms - brief_ms;
    return answer;
}

struct talk_call *talk_try_all(struct talk *talk, const struct talk_question *question)
{
    size_t count = (size_t)MAX(talk->metadata->brokers.count, 0);
    struct talk_call *calls = talk_get(talk, count * sizeof(*calls));
    if (calls == NULL) return NULL;
    for (size_t i = 0; i < count; i++) {
        calls[i].to = TALK_BROKER(talk->metadata->brokers.items[i].node_id);
        calls[i].question = *question;
        talk_start(talk, &calls[i]);
    }
    for (size_t i = 0; i < count; i++)
        (void)talk_finish(talk, &calls[i]);
    return calls;
}

const struct api_versions_response *talk_try_features(struct talk *talk)
{
    struct api_versions_request request;
    wire_defaults(&wire_api_versions_request, &request);
    request.client_software_name = VIEW("dohle");
    request.client_software_version = VIEW("1");
    return talk_try(talk, TALK_ANY,
                    &(struct talk_question){&wire_api_versions_request, &request, 4, NULL});
}
