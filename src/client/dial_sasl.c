/* dial_sasl.c - SaslHandshake and SaslAuthenticate on a command's connection. See dial.h. */
#include "client/dial_step.h"

#include <errno.h>
#include <stdio.h>

#include "gen/errors.h"
#include "gen/sasl_authenticate_request.h"
#include "gen/sasl_authenticate_response.h"
#include "gen/sasl_handshake_request.h"
#include "gen/sasl_handshake_response.h"
#include "security/sasl/sasl.h"

#define SASL_ROUNDS_MAX 16

struct dial_login {
    enum { LOGIN_HANDSHAKE, LOGIN_TOKENS, LOGIN_COMPLETE } phase;
    struct sasl_exchange sasl;
    struct dial_exchange exchange;
    int rounds;
    int64_t lifetime_ms;
};

static enum dial_result login_failed(struct dial *dial, const char *what, struct view why)
{
    char text[400];
    (void)snprintf(dial->reason, sizeof(dial->reason), "%s: %s", what,
                   say_bytes(why, text, sizeof(text)));
    return DIAL_SASL_FAILED;
}

static enum dial_result next_token(struct dial *dial, struct view input)
{
    struct dial_login *login = dial->login;
    struct sasl_exchange *sasl = &login->sasl;
    if (login->rounds++ == SASL_ROUNDS_MAX)
        return login_failed(dial, "did not complete the SASL login", VIEW("too many rounds"));
    sasl->wall_ms = TRANSPORT(dial_transport(dial), wall_ms);
    enum sasl_status status = sasl_step(sasl, input);
    login->phase = status == SASL_COMPLETE ? LOGIN_COMPLETE : LOGIN_TOKENS;
    if (status == SASL_COMPLETE) return DIAL_OK;
    if (status != SASL_CONTINUE)
        return login_failed(dial, "was reached, but the SASL login failed",
                            view_of_string(sasl->reason != NULL ? sasl->reason : "unknown error"));
    struct sasl_authenticate_request request = {.auth_bytes =
                                                    sasl->output.null ? VIEW("") : sasl->output};
    struct dial_question question = {wire_api(wire_sasl_authenticate_request.api_key), &request, 2};
    return dial_exchange_begin(dial, &question, &sasl->arena, &login->exchange);
}

static enum dial_result handshake_step(struct dial *dial)
{
    const char *mechanism = sasl_mechanism_name(dial->login->sasl.mechanism);
    struct sasl_handshake_response response = {0};
    enum dial_result result = dial_exchange_step(dial, &dial->login->exchange, &response);
    if (result != DIAL_OK) return result;
    if (response.error_code == KAFKA_NONE) return next_token(dial, VIEW(""));
    /* A broker ends a connection that logs in again within a second, as when its token expires. */
    if (dial->authenticate_ms > 0) return DIAL_CLOSED;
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

static enum dial_result token_step(struct dial *dial)
{
    struct sasl_authenticate_response response = {0};
    enum dial_result result = dial_exchange_step(dial, &dial->login->exchange, &response);
    if (result != DIAL_OK) return result;
    if (view_is(response.error_message, "{\"status\":\"invalid_token\"}"))
        response.error_message = VIEW("invalid_token; the broker's log says why");
    if (response.error_code != KAFKA_NONE)
        return login_failed(dial, "rejected the SASL login", response.error_message);
    dial->login->lifetime_ms = response.session_lifetime_ms;
    return next_token(dial, response.auth_bytes);
}

static enum dial_result begin_login(struct dial *dial)
{
    struct dial_login *login = dial->login;
    login->sasl = (struct sasl_exchange){.mechanism = dial->security->login->mechanism,
                                         .login = dial->security->login,
                                         .host = view_of_string(dial->host),
                                         .thread = SASL_THREAD_BLOCKING};
    arena_init(&login->sasl.arena, dial->mem, 0);
    struct sasl_handshake_request request = {
        .mechanism = view_of_string(sasl_mechanism_name(login->sasl.mechanism))};
    struct dial_question question = {wire_api(wire_sasl_handshake_request.api_key), &request, 1};
    enum dial_result result =
        dial_exchange_begin(dial, &question, &login->sasl.arena, &login->exchange);
    return result == DIAL_LACKING ? DIAL_SASL_UNUSED : result;
}

bool dial_must_authenticate(const struct dial *dial)
{
    return dial->security != NULL && dial->security->login != NULL &&
           dial_now_ms(dial) >= dial->authenticate_ms;
}

void dial_authenticate_cancel(struct dial *dial)
{
    if (dial->login == NULL) return;
    sasl_exchange_free(&dial->login->sasl);
    dial->login = mem_put(dial->mem, dial->login, sizeof(*dial->login));
}

enum dial_result dial_authenticate_step(struct dial *dial)
{
    enum dial_result result = DIAL_OK;
    if (!dial_must_authenticate(dial)) return DIAL_OK;
    if (dial->login == NULL) {
        dial->login = mem_get(dial->mem, sizeof(*dial->login));
        if (dial->login == NULL) {
            dial->error = ENOMEM;
            return DIAL_FAILED;
        }
        result = begin_login(dial);
    }
    struct dial_login *login = dial->login;
    while (result == DIAL_OK && login->phase != LOGIN_COMPLETE)
        result = login->phase == LOGIN_HANDSHAKE ? handshake_step(dial) : token_step(dial);
    if (result == DIAL_OK)
        dial->authenticate_ms =
            login->lifetime_ms > 0 ? dial_now_ms(dial) + login->lifetime_ms / 5 * 4 : INT64_MAX;
    if (result != DIAL_PENDING) dial_authenticate_cancel(dial);
    return result;
}

enum dial_result dial_authenticate(struct dial *dial)
{
    int64_t limit_ms = dial_limit_ms(dial);
    enum dial_result result;
    do
        result = dial_authenticate_step(dial);
    while (dial_await(dial, &result, limit_ms));
    return result;
}
