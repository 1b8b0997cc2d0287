/* talk.c - connections, the time budget and requests. See talk.h. */
#include "admin/talk.h"

#include <stdio.h>
#include <unistd.h>

#include "admin/message.h"
#include "gen/find_coordinator_request.h"
#include "gen/find_coordinator_response.h"
#include "gen/metadata_request.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"
#include "wire/form.h"

#define NEW_COORDINATOR_MS 5000
#define PAUSE_MIN_MS       50
#define PAUSE_MAX_MS       800
#define BRIEF_WAIT_MS      2000
#define WAIT_MIN_MS        400  /* Healthy brokers can still respond when the budget is spent. */
#define FIRST_ATTEMPT_MS   2000 /* For each of several bootstrap servers, in the first round. */

struct talk_peer {
    struct talk_peer *next;
    int32_t id;
    struct dial_host host;
    struct dial dial;
    uint32_t connections;
    char problem[900]; /* Empty: the last attempt succeeded. */
};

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

static const char *error_text(int16_t error)
{
    int32_t at = error + 1; /* The table begins with -1. */
    return at >= 0 && at < (int32_t)kafka_error_count ? kafka_errors[at].message : "";
}

int talk_fail(struct talk *talk, const char *what, int16_t error)
{
    talk_report(talk, TALK_ERROR, "%s: %s: %s", what, kafka_error_name(error), error_text(error));
    return TALK_FAILED;
}

static void hint_at_quorum(struct talk *talk)
{
    talk_report(talk, TALK_HINT,
                "the quorum may have no leader; run `dohle explain quorum` on a controller");
}

int talk_fail_with(struct talk *talk, const char *what, int16_t error, struct view message)
{
    if (message.size == 0) message = view_of_string(error_text(error));
    talk_report(talk, TALK_ERROR, "%s: %.*s (%s)", what, (int)message.size,
                (const char *)message.data, kafka_error_name(error));
    return TALK_FAILED;
}

/* ---- time ------------------------------------------------------------------------------------ */

int64_t talk_left_ms(const struct talk *talk)
{
    if (talk->deadline_ms != 0) return talk->deadline_ms - clock_now_ms();
    return MAX(talk->budget_ms, WAIT_MIN_MS);
}

static int64_t share_ms(const struct talk *talk, const struct dial *dial)
{
    if (talk->deadline_ms != 0) return talk_left_ms(talk) / 2;
    return dial == &talk->boot ? talk_left_ms(talk) : MAX(talk->budget_ms / 2, WAIT_MIN_MS);
}

int64_t talk_request_deadline_ms(const struct talk *talk)
{
    return clock_now_ms() + share_ms(talk, NULL);
}

int32_t talk_server_timeout_ms(const struct talk *talk, const struct dial *dial)
{
    return (int32_t)MAX(share_ms(talk, dial) / 10 * 9, 1);
}

static bool wait_before_retry(struct talk *talk, int pause_ms, int64_t reserve_ms)
{
    int64_t left_ms = talk->deadline_ms != 0 ? talk_left_ms(talk) : talk->budget_ms;
    if (left_ms - pause_ms <= reserve_ms) return false;
    talk->budget_ms -= pause_ms;
    (void)usleep((useconds_t)pause_ms * 1000);
    return true;
}

bool talk_backoff(struct talk *talk, int64_t reserve_ms)
{
    talk->pause_ms = MIN(MAX(2 * talk->pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
    return talk->transport == NULL && wait_before_retry(talk, talk->pause_ms, reserve_ms) &&
           talk_try_metadata(talk);
}

/* ---- connections ----------------------------------------------------------------------------- */

static const char *reach_within(struct talk *talk,
                                int32_t id,
                                const struct dial_host *host,
                                struct dial *dial,
                                int64_t wait_ms)
{
    int64_t began_ms = clock_now_ms();
    *dial = (struct dial){.fd = -1,
                          .mem = talk->mem,
                          .security = &talk->security,
                          .client_id = client_config_get(&talk->config, "client.id"),
                          .deadline_ms = began_ms + wait_ms};
    const char *error = talk->transport != NULL ? talk->transport->connect(talk, id, dial)
                                                : dial_reach(dial, host, talk->timeout_ms);
    if (error != NULL) talk->budget_ms -= clock_now_ms() - began_ms;
    if (client_config_get(&talk->config, "debug") != NULL)
        talk_report(talk, TALK_DEBUG, "connection to %s:%d: %s", host->name, host->port,
                    error != NULL ? error : "ready");
    return error;
}

const char *talk_reach(struct talk *talk,
                       int32_t id,
                       const struct dial_host *host,
                       struct dial *dial)
{
    return reach_within(talk, id, host, dial, share_ms(talk, NULL));
}

/* Copies the next address of a list and advances `*at`. False: the end. */
static bool next_address(const char **at, char text[DIAL_TEXT_BYTES])
{
    *at += strspn(*at, ", ");
    size_t size = strcspn(*at, ", ");
    (void)snprintf(text, DIAL_TEXT_BYTES, "%.*s", (int)MIN(size, DIAL_TEXT_BYTES - 1u), *at);
    *at += size;
    return size > 0;
}

enum round { ROUND_CONNECTED, ROUND_UNREACHABLE, ROUND_TIMED_OUT, ROUND_REJECTED };

/* Tries each bootstrap server once. */
static enum round bootstrap_round(struct talk *talk, bool first)
{
    enum round worst = ROUND_UNREACHABLE;
    char text[DIAL_TEXT_BYTES];
    for (const char *at = talk->config.bootstrap; next_address(&at, text);) {
        bool last = at[strspn(at, ", ")] == '\0';
        int64_t wait_ms = share_ms(talk, last ? &talk->boot : NULL);
        if (first && !last) wait_ms = MIN(wait_ms, FIRST_ATTEMPT_MS);
        if (!dial_host_parse(text, &talk->boot_host)) continue;
        const char *error = reach_within(talk, -1, &talk->boot_host, &talk->boot, wait_ms);
        if (error == NULL) return ROUND_CONNECTED;
        enum round result = dial_was_rejected(&talk->boot)      ? ROUND_REJECTED
                            : talk->boot.failure == DIAL_SILENT ? ROUND_TIMED_OUT
                                                                : ROUND_UNREACHABLE;
        if (result >= worst) (void)snprintf(talk->problem, sizeof(talk->problem), "%s", error);
        worst = MAX(worst, result);
    }
    return worst;
}

static int bootstrap(struct talk *talk, bool wait)
{
    const char *servers = talk->config.bootstrap;
    enum round result = bootstrap_round(talk, true);
    while ((result == ROUND_TIMED_OUT || (wait && result == ROUND_UNREACHABLE)) &&
           wait_before_retry(talk, 2 * PAUSE_MIN_MS, 0))
        result = bootstrap_round(talk, false);
    if (result == ROUND_CONNECTED) return TALK_OK;
    if (wait && result != ROUND_REJECTED)
        talk_report(talk, TALK_ERROR, "no response from %s in %d s: %s", servers,
                    talk->timeout_ms / 1000, talk->problem);
    else
        talk_report(talk, TALK_ERROR, "could not connect to a broker at %s: %s", servers,
                    talk->problem);
    if (talk->config.ignores_default)
        talk_report(talk, TALK_HINT,
                    "DOHLE_CLIENT_CONFIG is not used for an address on the command line; if the "
                    "cluster needs a login, add -F FILE (or --from-config FILE for --from)");
    talk_report(talk, TALK_HINT, "run `dohle doctor %s` to diagnose the connection", servers);
    return TALK_FAILED;
}

void talk_init(struct talk *out, struct mem *mem, talk_reporter report, int timeout_ms)
{
    *out = (struct talk){.mem = mem,
                         .report = report,
                         .timeout_ms = timeout_ms,
                         .budget_ms = timeout_ms,
                         .boot.fd = -1};
    arena_init(&out->arena, mem, 0);
}

bool talk_has_address(struct talk *talk)
{
    char text[DIAL_TEXT_BYTES];
    for (const char *at = talk->config.bootstrap; next_address(&at, text);)
        if (dial_host_parse(text, &talk->boot_host)) return true;
    return false;
}

int talk_connect(struct talk *talk, bool wait)
{
    int code = bootstrap(talk, wait);
    if (code != TALK_OK || talk_try_metadata(talk)) return code;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    if (talk->boot.failure == DIAL_LACKING)
        talk_report(talk, TALK_HINT,
                    "this may be a controller listener; give a broker's address with -b");
    return TALK_FAILED;
}

bool talk_open_transport(struct talk *talk, const struct talk_transport *transport)
{
    talk->transport = transport;
    talk->config.bootstrap = "any"; /* The transport ignores the address. */
    if (talk_try_metadata(talk)) return true;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    return false;
}

void talk_close(struct talk *talk)
{
    if (talk->boot.fd >= 0) dial_close(&talk->boot);
    while (talk->peers != NULL) {
        struct talk_peer *peer = talk->peers;
        talk->peers = peer->next;
        if (peer->dial.fd >= 0) dial_close(&peer->dial);
        mem_put(talk->mem, peer, sizeof(*peer));
    }
    client_security_close(&talk->security);
    arena_free(&talk->arena);
    if (talk->first_round.mem != NULL) arena_free(&talk->first_round);
    if (talk->last_round.mem != NULL) arena_free(&talk->last_round);
}

static struct talk_peer *find_peer(const struct talk *talk, int32_t id)
{
    struct talk_peer *peer = talk->peers;
    while (peer != NULL && peer->id != id)
        peer = peer->next;
    return peer;
}

const char *talk_broker_problem(const struct talk *talk, int32_t id)
{
    const struct talk_peer *peer = find_peer(talk, id);
    return peer == NULL || peer->problem[0] == '\0' ? NULL : peer->problem;
}

static bool find_address(const struct talk *talk, int32_t id, struct dial_host *out)
{
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *broker =
            &talk->metadata->brokers.items[i];
        if (broker->node_id != id) continue;
        out->port = (uint16_t)broker->port;
        (void)snprintf(out->name, sizeof(out->name), "%.*s", (int)broker->host.size,
                       (const char *)broker->host.data);
        return true;
    }
    return false;
}

static void connect_peer(struct talk *talk, struct talk_peer *peer)
{
    if (!find_address(talk, peer->id, &peer->host)) {
        (void)snprintf(peer->problem, sizeof(peer->problem), "broker %d is not available",
                       peer->id);
        return;
    }
    const char *error = talk_reach(talk, peer->id, &peer->host, &peer->dial);
    peer->problem[0] = '\0';
    if (error != NULL)
        (void)snprintf(peer->problem, sizeof(peer->problem), "broker %d at %s:%d: %s", peer->id,
                       peer->host.name, peer->host.port, error);
}

struct dial *talk_try_broker(struct talk *talk, int32_t id)
{
    struct talk_peer *peer = find_peer(talk, id);
    if (peer == NULL) {
        (void)snprintf(talk->problem, sizeof(talk->problem), "out of memory");
        peer = mem_get(talk->mem, sizeof(*peer));
        if (peer == NULL) return NULL;
        *peer = (struct talk_peer){.next = talk->peers, .id = id, .dial.fd = -1};
        talk->peers = peer;
    }
    if (peer->dial.fd < 0 && peer->dial.failure != DIAL_SILENT && !dial_was_rejected(&peer->dial)) {
        peer->connections++;
        connect_peer(talk, peer);
    }
    if (peer->dial.fd >= 0) return &peer->dial;
    memcpy(talk->problem, peer->problem, sizeof(talk->problem));
    return NULL;
}

uint32_t talk_broker_connections(const struct talk *talk, int32_t id)
{
    const struct talk_peer *peer = find_peer(talk, id);
    return peer == NULL ? 0 : peer->connections;
}

struct dial *talk_broker(struct talk *talk, int32_t id)
{
    struct dial *dial = talk_try_broker(talk, id);
    if (dial == NULL) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    return dial;
}

bool talk_reconnect(struct talk *talk)
{
    if (talk->boot.fd >= 0) dial_close(&talk->boot);
    for (struct talk_peer *peer = talk->peers; peer != NULL; peer = peer->next)
        if (peer->dial.fd >= 0 &&
            reach_within(talk, peer->id, &peer->host, &talk->boot, FIRST_ATTEMPT_MS) == NULL)
            return true;
    return bootstrap_round(talk, true) == ROUND_CONNECTED;
}

bool talk_renew(struct talk *talk)
{
    static const struct metadata_response no_metadata;
    if (talk->last_round.mem != NULL) arena_free(&talk->last_round);
    *(talk->first_round.mem == NULL ? &talk->first_round : &talk->last_round) = talk->arena;
    arena_init(&talk->arena, talk->mem, 0);
    talk->metadata = &no_metadata;
    talk->pause_ms = 0;
    talk->budget_ms = talk->timeout_ms / 2;
    bool loaded = talk_try_metadata(talk);
    talk->budget_ms = talk->timeout_ms;
    if (!loaded && !(talk_reconnect(talk) && talk_try_metadata(talk))) {
        talk_report(talk, TALK_ERROR, "no broker responds: %s", talk->problem);
        return false;
    }
    for (struct talk_peer *peer = talk->peers; peer != NULL; peer = peer->next) {
        struct dial_host now;
        bool moved = !find_address(talk, peer->id, &now) || now.port != peer->host.port ||
                     strcmp(now.name, peer->host.name) != 0;
        /* An idle connection is readable only if the broker has closed it. */
        if (peer->dial.fd >= 0 &&
            (moved || platform_poll(&(struct pollfd){peer->dial.fd, POLLIN, 0}, 1, 0) > 0))
            dial_close(&peer->dial);
        if (!dial_was_rejected(&peer->dial)) peer->dial.failure = DIAL_OK;
    }
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

bool talk_offers(const struct dial *dial, const struct wire_message *request)
{
    struct dial_range range = dial->apis[request->api_key];
    return range.max >= MAX(range.min, request->version_min);
}

static void record_failure(struct talk *talk,
                           struct dial *dial,
                           const struct wire_api *api,
                           enum dial_result result)
{
    struct talk_peer *peer = talk->peers;
    while (peer != NULL && &peer->dial != dial)
        peer = peer->next;
    const char *text = dial_result_text(dial, result);
    if (peer == NULL) {
        (void)snprintf(talk->problem, sizeof(talk->problem), "%s: the broker %s", api->name, text);
    } else {
        (void)snprintf(talk->problem, sizeof(talk->problem), "%s: broker %d at %s:%d: %s",
                       api->name, peer->id, peer->host.name, peer->host.port, text);
        memcpy(peer->problem, talk->problem, sizeof(peer->problem));
    }
    dial->failure = result;
    if (result != DIAL_LACKING) dial_close(dial); /* A late response would be misread. */
}

enum dial_result talk_exchange(struct talk *talk,
                               struct dial *dial,
                               const struct dial_question *question,
                               void *response)
{
    if (talk->transport != NULL) talk->transport->watch(talk, dial->fd);
    enum dial_result result = dial_ask(dial, question, &talk->arena, response);
    if (talk->transport != NULL) talk->transport->watch(talk, -1);
    return result;
}

static const void *try_once(struct talk *talk,
                            struct dial *dial,
                            const struct talk_question *question)
{
    const struct wire_api *api = wire_api(question->request->api_key);
    void *answer = talk_new(talk, api->response);
    (void)snprintf(talk->problem, sizeof(talk->problem), "%s: %s", api->name,
                   dial->fd < 0 ? "the connection has failed" : "out of memory");
    if (dial == &talk->boot && dial->fd < 0) (void)bootstrap_round(talk, true);
    if (answer == NULL || question->body == NULL || dial->fd < 0) return NULL;
    int64_t began_ms = clock_now_ms(), wait_ms = share_ms(talk, dial);
    dial->deadline_ms = began_ms + wait_ms;
    enum dial_result result = talk_exchange(
        talk, dial, &(struct dial_question){api, question->body, question->version_max}, answer);
    int64_t took_ms = clock_now_ms() - began_ms;
    if (result != DIAL_OK || took_ms > wait_ms / 4 * 3) talk->budget_ms -= took_ms;
    if (client_config_get(&talk->config, "debug") != NULL)
        talk_report(talk, TALK_DEBUG, "%s to %s: %s after %lld ms", api->name, dial->host,
                    result == DIAL_OK ? "response" : dial_result_text(dial, result),
                    (long long)took_ms);
    if (result == DIAL_OK) return answer;
    record_failure(talk, dial, api, result);
    return NULL;
}

bool talk_try_send(struct talk *talk,
                   struct dial *dial,
                   const struct dial_question *question,
                   struct arena *arena)
{
    dial->deadline_ms = clock_now_ms() + share_ms(talk, dial);
    enum dial_result result = dial_ask(dial, question, arena, NULL);
    if (result != DIAL_OK) record_failure(talk, dial, question->api, result);
    return result == DIAL_OK;
}

const void *talk_try_receive(struct talk *talk,
                             struct dial *dial,
                             const struct dial_question *question,
                             struct arena *arena)
{
    const struct wire_api *api = question->api;
    void *response = arena_get(arena, api->response->size_bytes);
    enum dial_result result = DIAL_DAMAGED;
    dial->deadline_ms = clock_now_ms() + share_ms(talk, dial);
    if (response != NULL) {
        wire_defaults(api->response, response);
        result = dial_read_response(dial, question, arena, response);
    }
    if (client_config_get(&talk->config, "debug") != NULL)
        talk_report(talk, TALK_DEBUG, "%s to %s: %s", api->name, dial->host,
                    result == DIAL_OK ? "response" : dial_result_text(dial, result));
    if (result == DIAL_OK) return response;
    record_failure(talk, dial, api, result);
    return NULL;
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

/* Opens the bootstrap connection, which must be closed. It stays closed if the result is NULL. */
static const void *try_at(struct talk *talk,
                          const struct dial_host *host,
                          const struct talk_question *question)
{
    if (reach_within(talk, -1, host, &talk->boot, MIN(share_ms(talk, NULL), FIRST_ATTEMPT_MS)) !=
        NULL)
        return NULL;
    const void *response = try_once(talk, &talk->boot, question);
    if (response == NULL && talk->boot.fd >= 0) dial_close(&talk->boot);
    return response;
}

/* A broker that is cut off from its cluster closes the connection instead of naming leaders, but it
 * still lists the brokers. */
static const void *try_other_brokers(struct talk *talk, const struct talk_question *question)
{
    struct metadata_request no_topics = {.allow_auto_topic_creation = true};
    struct talk_question listing = *question;
    listing.body = &no_topics;
    const struct metadata_response *list = try_at(talk, &talk->boot_host, &listing);
    if (list == NULL) return NULL;
    dial_close(&talk->boot);
    for (int32_t i = 0; i < list->brokers.count && talk_left_ms(talk) > WAIT_MIN_MS; i++) {
        struct view name = list->brokers.items[i].host;
        struct dial_host host = {.port = (uint16_t)list->brokers.items[i].port};
        (void)snprintf(host.name, sizeof(host.name), "%.*s", (int)name.size,
                       (const char *)name.data);
        const void *response = try_at(talk, &host, question);
        if (response != NULL) return response;
    }
    return NULL;
}

const void *talk_try(struct talk *talk, struct dial *dial, const struct talk_question *question)
{
    /* FindCoordinator names a new coordinator before that broker has taken its role. */
    int64_t elected_ms = clock_now_ms() + NEW_COORDINATOR_MS;
    for (;;) {
        int64_t began_ms = clock_now_ms(), budget_ms = talk->budget_ms;
        const void *answer = try_once(talk, dial, question);
        if (answer == NULL && dial == &talk->boot && dial->failure == DIAL_CLOSED &&
            question->request == &wire_metadata_request && talk->transport == NULL)
            return try_other_brokers(talk, question);
        if (answer == NULL) return NULL;
        int16_t error = talk_error(question, answer);
        if (error != KAFKA_COORDINATOR_LOAD_IN_PROGRESS &&
            error != KAFKA_COORDINATOR_NOT_AVAILABLE &&
            (error != KAFKA_NOT_COORDINATOR || began_ms >= elected_ms))
            return answer;
        talk->budget_ms = budget_ms - (clock_now_ms() - began_ms);
        if (!wait_before_retry(talk, PAUSE_MIN_MS, 0)) return answer;
    }
}

const void *talk_ask(struct talk *talk, struct dial *dial, const struct talk_question *question)
{
    const void *answer = talk_try(talk, dial, question);
    if (answer != NULL) return answer;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    /* The broker has sent metadata before, so it is probably waiting for the controller. */
    if (dial == &talk->boot && dial->failure == DIAL_SILENT) hint_at_quorum(talk);
    return NULL;
}

const void *talk_call(struct talk *talk,
                      struct dial *dial,
                      const char *what,
                      const struct talk_question *question)
{
    const void *response = dial == NULL ? NULL : talk_ask(talk, dial, question);
    if (response == NULL || talk_error(question, response) == KAFKA_NONE) return response;
    (void)talk_fail(talk, what != NULL ? what : wire_api(question->request->api_key)->name,
                    talk_error(question, response));
    return NULL;
}

const void *talk_try_briefly(struct talk *talk, const struct talk_question *question)
{
    int64_t budget_ms = talk->budget_ms, brief_ms = MIN(budget_ms / 2, BRIEF_WAIT_MS);
    talk->budget_ms = brief_ms;
    const void *answer = talk_try(talk, &talk->boot, question);
    talk->budget_ms += budget_ms - brief_ms;
    return answer;
}

struct dial *talk_coordinator(struct talk *talk, const char *group, int32_t *id)
{
    struct find_coordinator_request request = {.key = view_of_string(group)};
    struct talk_question question = {&wire_find_coordinator_request, &request, 3, NULL};
    int64_t reserve_ms = talk_left_ms(talk) / 2;
    char what[400];
    (void)snprintf(what, sizeof(what), "the coordinator of group \"%.300s\"", group);
    do {
        const struct find_coordinator_response *answer = talk_ask(talk, &talk->boot, &question);
        if (answer == NULL) return NULL;
        if (answer->error_code != KAFKA_NONE) {
            (void)talk_fail(talk, what, answer->error_code);
            return NULL;
        }
        *id = answer->node_id;
        struct dial *dial = talk_try_broker(talk, *id);
        if (dial != NULL) return dial;
    } while (talk_backoff(talk, reserve_ms));
    const char *problem = talk_broker_problem(talk, *id);
    talk_report(talk, TALK_ERROR, "%s: %s", what, problem != NULL ? problem : talk->problem);
    return NULL;
}
