/* sasl.c - the tokens of an unauthenticated client, separated by 0xff. The first byte selects
 * PLAIN, SCRAM, OAUTHBEARER, or OAUTHBEARER with the rest as the claims of an unsigned JWT.
 *
 * Checked beside the sanitizers: nobody logs in without the password, and all memory is freed. */
#include "security/sasl/oauth.h"
#include "sys/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool find_credential(struct sasl_exchange *exchange,
                            struct view name,
                            struct sasl_credential *out)
{
    out->stored_key = out->server_key = VIEW("no password gives this 32-b key.");
    return view_is(name, "alice");
}

/* Supplies what a fuzzer cannot guess: '@' stands for the attributes with the server's nonce. */
static struct view next_token(struct sasl_exchange *exchange, struct view *rest)
{
    struct view token = view_until(rest, '\xff'), challenge = exchange->output;
    if (!view_skip(&token, "@")) return token;
    struct view nonce = view_until(&challenge, ',');
    return view_format(&exchange->arena, "c=biws,%.*s%.*s", VIEW_ARG(nonce), VIEW_ARG(token));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1 || size > 65536) return 0;
    struct mem mem;
    struct jaas_option alice = {NULL, JAAS_PLAIN, VIEW("user_alice"), VIEW("secret"), false};
    struct jwt_validator validator = {
        .subject_claim = VIEW("sub"), .scope_claim = VIEW("scope"), .required_scope = VIEW("a")};
    struct sasl_profile profile = {
        .find_credential = find_credential, .plain.options = &alice, .oauth = &validator};
    struct sasl_exchange exchange = {
        .profile = &profile, .thread = SASL_THREAD_COMPUTE, .wall_ms = 5000};
    struct view all = view_of(data + 1, (uint32_t)size - 1), rest = all;
    memory_init(&mem, 0);
    arena_init(&exchange.arena, &mem, 0);
    exchange.mechanism = data[0] % SASL_MECHANISMS;
    if (exchange.mechanism == SASL_GSSAPI) { /* Its tokens are parsed by MIT Kerberos alone. */
        exchange.mechanism = SASL_OAUTHBEARER;
        rest = view_format(&exchange.arena, "n,,\001auth=Bearer eyJhbGciOiJub25lIn0.%s.\001\001",
                           view_string(view_base64url(&exchange.arena, all)));
    }
    profile.enabled[exchange.mechanism] = true;
    enum sasl_status status = SASL_CONTINUE;
    while (status == SASL_CONTINUE && !rest.null)
        status = sasl_step(&exchange, next_token(&exchange, &rest));
    assert(status != SASL_FAILED || exchange.reason != NULL);
    if (status == SASL_COMPLETE && exchange.mechanism == SASL_OAUTHBEARER)
        assert(exchange.round == 1 && exchange.expiry_wall_ms > exchange.wall_ms);
    else if (status == SASL_COMPLETE)
        assert(exchange.mechanism == SASL_PLAIN && view_is(exchange.user, "alice") &&
               view_contains(all, "secret"));
    sasl_exchange_free(&exchange);
    assert(mem.used_bytes == 0);
    return 0;
}
