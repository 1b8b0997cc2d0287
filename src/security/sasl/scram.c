/* scram.c - SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802), with Kafka's tokenauth extension.
 *
 * As in Kafka there is no channel binding and no SASLprep. */
#include "core/acl/acl_groups.h"
#include "security/sasl/inside.h"

#define EXTENSIONS_MAX 16
/* What a server can make a client compute. The storage tool does not enforce Kafka's maximum. */
#define CLIENT_ITERATIONS_MAX 1000000

struct scram {
    struct view binding; /* The GS2 header in base64. */
    struct view client_nonce, nonce;
    struct view transcript; /* The AuthMessage so far. */
    struct sasl_credential credential;
    const char *invalid; /* Why no proof will be accepted, or NULL. */
};

/* The value of the next attribute; null unless it starts with `key`. */
static struct view attribute(struct view *rest, const char *key)
{
    struct view value = view_until(rest, ',');
    return view_skip(&value, key) ? value : VIEW_NULL;
}

static struct view new_nonce(struct arena *arena)
{
    return sasl_salt(arena, sasl_random(arena, SCRAM_SALT_BYTES));
}

/* ClientProof from ClientKey, and the reverse. Empty if `input` has the wrong size. */
static struct view apply_signature(struct sasl_exchange *exchange, struct view input)
{
    const struct scram *scram = exchange->state;
    struct view signature = sasl_hmac(&exchange->arena, exchange->mechanism,
                                      scram->credential.stored_key, scram->transcript);
    uint8_t *out = arena_get(&exchange->arena, signature.size + 1);
    if (out == NULL || input.size != signature.size) return VIEW_EMPTY;
    for (uint32_t i = 0; i < input.size; i++)
        out[i] = input.data[i] ^ signature.data[i];
    return view_of(out, input.size);
}

static struct view server_signature(struct sasl_exchange *exchange)
{
    const struct scram *scram = exchange->state;
    struct arena *arena = &exchange->arena;
    return view_base64(arena, sasl_hmac(arena, exchange->mechanism, scram->credential.server_key,
                                        scram->transcript));
}

/* Returns the ClientKey. */
static struct view derive_keys(struct sasl_exchange *exchange, struct view password)
{
    struct sasl_credential *credential = &((struct scram *)exchange->state)->credential;
    struct view salted = sasl_salted_password(&exchange->arena, exchange->mechanism, password,
                                              credential->salt, credential->iterations);
    return sasl_scram_keys(&exchange->arena, exchange->mechanism, salted, credential);
}

/* ---- server ---------------------------------------------------------------------------------- */

/* Empty if it is malformed. */
static struct view unescape_name(struct arena *arena, struct view text)
{
    uint8_t *out = arena_get(arena, text.size + 1);
    uint32_t size = 0;
    while (out != NULL && text.size > 0) {
        if (view_skip(&text, "=2C")) {
            out[size++] = ',';
        } else if (view_skip(&text, "=3D")) {
            out[size++] = '=';
        } else if (text.data[0] == '=') {
            return VIEW_EMPTY;
        } else {
            out[size++] = text.data[0];
            text = view_of(text.data + 1, text.size - 1);
        }
    }
    return view_of(out, size);
}

static bool read_extensions(struct sasl_exchange *exchange, struct view rest)
{
    for (int count = 0; !rest.null; count++) {
        struct view value = view_until(&rest, ','), key = view_until(&value, '=');
        if (count == EXTENSIONS_MAX || !view_is_letters(key) || value.size == 0) return false;
        if (view_is(key, "tokenauth"))
            exchange->token_authenticated = view_is_ignoring_case(value, "true");
    }
    return true;
}

/* An unknown name gets a challenge too, so that the first response does not reveal who exists. */
static void find_credential(struct sasl_exchange *exchange, struct view name)
{
    struct scram *scram = exchange->state;
    struct sasl_credential *credential = &scram->credential;
    struct arena *arena = &exchange->arena;
    bool token = exchange->token_authenticated;
    credential->iterations = SCRAM_ITERATIONS_MIN;
    credential->salt =
        sasl_salt(arena, sasl_hmac(arena, exchange->mechanism, exchange->profile->secret, name));
    if (!exchange->profile->find_credential(exchange, name, credential)) {
        scram->invalid = token ? "unknown delegation token" : "unknown user for this mechanism";
        return;
    }
    exchange->credential_name = name;
    exchange->credential_key = credential->stored_key;
    exchange->user = token ? credential->owner : name;
    if (token) exchange->groups = ACL_GROUPS_UNREAD;
    if (credential->iterations < SCRAM_ITERATIONS_MIN)
        scram->invalid = "the credential has fewer than 4096 iterations";
}

static enum sasl_status server_first(struct sasl_exchange *exchange, struct view token)
{
    struct arena *arena = &exchange->arena;
    struct scram *scram = exchange->state = arena_get(arena, sizeof(*scram));
    struct view rest = token, authzid;
    if (scram == NULL || !sasl_gs2_header(&rest, &authzid))
        return sasl_fail(exchange, "malformed GS2 header, or channel binding was requested");
    struct view bare = rest, escaped = attribute(&rest, "n="), name = unescape_name(arena, escaped);
    scram->client_nonce = view_copy(arena, attribute(&rest, "r="));
    if (name.size == 0 || !view_in_range(scram->client_nonce, '!', '~') ||
        !read_extensions(exchange, rest))
        return sasl_fail(exchange, "malformed client-first message");
    if (authzid.size > 0 && !view_equal(authzid, escaped))
        return sasl_reject(exchange, SASL_AUTHZID_MESSAGE);
    find_credential(exchange, name);
    scram->binding = view_base64(arena, view_of(token.data, token.size - bare.size));
    scram->nonce =
        view_format(arena, "%s%s", view_string(scram->client_nonce), view_string(new_nonce(arena)));
    exchange->output = view_format(arena, "r=%s,s=%s,i=%d", view_string(scram->nonce),
                                   view_string(view_base64(arena, scram->credential.salt)),
                                   scram->credential.iterations);
    scram->transcript =
        view_format(arena, "%.*s,%s", VIEW_ARG(bare), view_string(exchange->output));
    return SASL_CONTINUE;
}

/* librdkafka before 2.6.1 repeats its own nonce in front. Both forms contain the server's. */
static bool nonce_matches(const struct scram *scram, struct view nonce)
{
    return view_equal(nonce, scram->nonce) ||
           (view_skip(&nonce, view_string(scram->client_nonce)) && view_equal(nonce, scram->nonce));
}

static enum sasl_status server_final(struct sasl_exchange *exchange, struct view token)
{
    struct arena *arena = &exchange->arena;
    struct scram *scram = exchange->state;
    struct view rest = token, last = VIEW_NULL;
    if (!view_equal(attribute(&rest, "c="), scram->binding))
        return sasl_fail(exchange, "the channel binding does not match");
    if (!nonce_matches(scram, attribute(&rest, "r=")))
        return sasl_fail(exchange, "the nonce does not match");
    while (!rest.null)
        last = view_until(&rest, ',');
    struct view without_proof = view_of(token.data, token.size - last.size - 1);
    if (!view_skip(&last, "p=")) return sasl_fail(exchange, "malformed client-final message");
    if (exchange->token_authenticated && scram->invalid == NULL) {
        exchange->expiry_wall_ms = scram->credential.expiry_wall_ms;
        if (exchange->expiry_wall_ms <= exchange->wall_ms)
            return sasl_fail(exchange, "the delegation token has expired");
        if (sasl_needs(exchange, SASL_THREAD_COMPUTE)) return SASL_MOVE;
        (void)derive_keys(exchange, scram->credential.password);
    }
    scram->transcript =
        view_format(arena, "%s,%.*s", view_string(scram->transcript), VIEW_ARG(without_proof));
    struct view client_key = apply_signature(exchange, view_unbase64(arena, last));
    bool proven = sasl_secrets_equal(sasl_hash(arena, exchange->mechanism, client_key),
                                     scram->credential.stored_key);
    if (scram->invalid != NULL) return sasl_fail(exchange, scram->invalid);
    if (!proven || client_key.size == 0) return sasl_fail(exchange, "wrong password");
    exchange->output = view_format(arena, "v=%s", view_string(server_signature(exchange)));
    return SASL_COMPLETE;
}

enum sasl_status scram_server_step(struct sasl_exchange *exchange, struct view token)
{
    if (!view_in_range(token, 1, 0x7f)) return sasl_fail(exchange, "the message is not ASCII text");
    return exchange->round == 0 ? server_first(exchange, token) : server_final(exchange, token);
}

/* ---- client ---------------------------------------------------------------------------------- */

static enum sasl_status client_first(struct sasl_exchange *exchange)
{
    struct arena *arena = &exchange->arena;
    struct view user = exchange->login->username;
    struct scram *scram = exchange->state = arena_get(arena, sizeof(*scram));
    uint8_t *name = arena_get(arena, 3 * (size_t)user.size + 1);
    if (scram == NULL || name == NULL) return SASL_RETRIABLE;
    for (uint32_t i = 0, size = 0; i < user.size; i++) {
        struct view part = view_of(user.data + i, 1);
        if (user.data[i] == ',') part = VIEW("=2C");
        if (user.data[i] == '=') part = VIEW("=3D");
        memcpy(name + size, part.data, part.size);
        size += part.size;
    }
    scram->client_nonce = new_nonce(arena);
    scram->transcript = view_format(arena, "n=%s,r=%s%s", name, view_string(scram->client_nonce),
                                    exchange->login->delegation_token ? ",tokenauth=true" : "");
    exchange->output = view_format(arena, "n,,%s", view_string(scram->transcript));
    return SASL_CONTINUE;
}

static enum sasl_status client_final(struct sasl_exchange *exchange, struct view token)
{
    if (sasl_needs(exchange, SASL_THREAD_COMPUTE)) return SASL_MOVE;
    struct arena *arena = &exchange->arena;
    struct scram *scram = exchange->state;
    struct view rest = token, nonce = attribute(&rest, "r="), added = nonce;
    int64_t iterations;
    scram->credential.salt = view_unbase64(arena, attribute(&rest, "s="));
    if (!view_in_range(token, 1, 0x7f) || scram->credential.salt.null ||
        !config_parse_int64(attribute(&rest, "i="), &iterations))
        return sasl_fail(exchange, "malformed server-first message");
    if (!view_skip(&added, view_string(scram->client_nonce)) || added.size == 0)
        return sasl_fail(exchange, "the server's nonce does not extend the client's");
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > CLIENT_ITERATIONS_MAX)
        return sasl_fail(exchange, "the server's iteration count is not from 4096 to 1000000");
    scram->credential.iterations = (int32_t)iterations;
    scram->transcript = view_format(arena, "%s,%.*s,c=biws,r=%.*s", view_string(scram->transcript),
                                    VIEW_ARG(token), VIEW_ARG(nonce));
    struct view proof = apply_signature(exchange, derive_keys(exchange, exchange->login->password));
    exchange->output = view_format(arena, "c=biws,r=%.*s,p=%s", VIEW_ARG(nonce),
                                   view_string(view_base64(arena, proof)));
    return SASL_CONTINUE;
}

enum sasl_status scram_client_step(struct sasl_exchange *exchange, struct view token)
{
    if (exchange->round == 0) return client_first(exchange);
    if (exchange->round == 1) return client_final(exchange, token);
    if (!sasl_secrets_equal(attribute(&token, "v="), server_signature(exchange)))
        return sasl_fail(exchange, "the server did not prove that it has the credential");
    return SASL_COMPLETE;
}
