/* dial_sasl.c - SaslHandshake and SaslAuthenticate on a command's connection. See dial.h. */
#include "client/dial.h"

#include <stdio.h>

#include "gen/errors.h"
#include "gen/sasl_authenticate_request.h"
#include "gen/sasl_authenticate_response.h"
#include "gen/sasl_handshake_request.h"
#include "gen/sasl_handshake_response.h"
#include "security/sasl/sasl.h"
#include "sys/clock.h"

#define SASL_ROUNDS_MAX 16

static enum dial_result login_failed(struct dial *dial, const char *what, struct view why)
{
    char text[400];
    (void)snprintf(dial->reason, sizeof(dial->reason), "%s: %s", what,
                   say_bytes(why, text, sizeof(text)));
    return DIAL_SASL_FAILED;
}

static enum dial_result handshake(struct dial *dial, struct sasl_exchange *exchange)
{
    const char *mechanism = sasl_mechanism_name(exchange->mechanism);
    struct sasl_handshake_request request = {.mechanism = view_of_string(mechanism)};
    struct sasl_handshake_response response = {0};
    struct dial_question question = {wire_api(wire_sasl_handshake_request.api_key), &request, 1};
    enum dial_result result = dial_ask(dial, &question, &exchange->arena, &response);
    if (result != DIAL_LACKING && (result != DIAL_OK || response.error_code == KAFKA_NONE))
        return result;
    if (response.error_code != KAFKA_UNSUPPORTED_SASL_MECHANISM) return DIAL_SASL_UNUSED;
    (void)snprintf(dial->reason, sizeof(dial->reason),
                   "does not offer the SASL mechanism %s; it offers", mechanism);
    for (int32_t i = 0; i < response.mechanisms.count; i++) {
        char name[48];
        size_t used = strlen(dial->reason);
        (void)snprintf(dial->reason + used, sizeof(dial->reason) - used, "%s %s", i > 0 ? "," : "",
                       say_bytes(response.mechanisms.items[i], name, sizeof(name)));
    }
    return DIAL_SASL_MECHANISM;
}

static enum dial_result exchange_tokens(struct dial *dial,
                                        struct sasl_exchange *exchange,
                                        int64_t *lifetime_ms)
{
    struct sasl_authenticate_response response = {.auth_bytes = VIEW("")};
    for (int round = 0; round < SASL_ROUNDS_MAX; round++) {
        exchange->wall_ms = clock_us(CLOCK_REALTIME) / 1000;
        enum sasl_status status = sasl_step(exchange, response.auth_bytes);
        if (status == SASL_COMPLETE) return DIAL_OK;
        if (status != SASL_CONTINUE)
            return login_failed(
                dial, "was reached, but the SASL login failed",
                view_of_string(exchange->reason != NULL ? exchange->reason : "unknown error"));
        struct sasl_authenticate_request request = {
            .auth_bytes = exchange->output.null ? VIEW("") : exchange->output};
        struct dial_question question = {wire_api(wire_sasl_authenticate_request.api_key), &request,
                                         2};
        enum dial_result result = dial_ask(dial, &question, &exchange->arena, &response);
        if (result != DIAL_OK) return result;
        if (view_is(response.error_message, "{\"status\":\"invalid_token\"}"))
            response.error_message = VIEW("invalid_token; the broker's log says why");
        if (response.error_code != KAFKA_NONE)
            return login_failed(dial, "rejected the SASL login", response.error_message);
        *lifetime_ms = response.session_lifetime_ms;
    }
    return login_failed(dial, "did not complete the SASL login", VIEW("too many rounds"));
}

enum dial_result dial_authenticate(struct dial *dial)
{
    const struct sasl_login *login = dial->security == NULL ? NULL : dial->security->login;
    if (login == NULL || clock_now_ms() < dial->authenticate_ms) return DIAL_OK;
    struct sasl_exchange exchange = {.mechanism = login->mechanism,
                                     .login = login,
                                     .host = view_of_string(dial->host),
                                     .thread = SASL_THREAD_BLOCKING};
    int64_t lifetime_ms = 0;
    arena_init(&exchange.arena, dial->mem, 0);
    dial->authenticate_ms = INT64_MAX;
    enum dial_result result = handshake(dial, &exchange);
    if (result == DIAL_OK) result = exchange_tokens(dial, &exchange, &lifetime_ms);
    sasl_exchange_free(&exchange);
    if (lifetime_ms > 0) dial->authenticate_ms = clock_now_ms() + lifetime_ms / 5 * 4;
    if (result != DIAL_OK) dial->authenticate_ms = 0;
    return result;
}
