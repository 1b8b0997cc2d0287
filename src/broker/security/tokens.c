/* tokens.c - DescribeDelegationToken, and what all token requests share. */
#include "broker/security/tokens.h"

#include "broker/api_error.h"
#include "broker/security/auth.h"
#include "core/controller/cluster_token.h"
#include "core/metadata/image_walk.h"
#include "core/names.h"
#include "gen/describe_delegation_token_request.h"
#include "gen/describe_delegation_token_response.h"
#include "security/sasl/crypto.h"
#include "text/view_text.h"

#define TOKEN_SLICE_UNITS 16 /* Decoding, two authorizations and an HMAC. */

struct describing {
    struct describe_delegation_token_response *out;
    struct view caller;
    struct names owners;
    struct view *records; /* Copies, because the image may change between slices. */
    uint32_t count, at;
    int32_t owners_at;
};

struct view tokens_secret(const struct node *node)
{
    return broker_setting(node, VIEW("delegation.token.secret.key"));
}

struct view tokens_hmac(struct arena *arena, struct view secret, struct view token_id)
{
    return sasl_hmac(arena, SASL_SCRAM_SHA_512, secret, token_id);
}

bool tokens_allowed(const struct request *request)
{
    enum listener_protocol protocol = request->listener->protocol;
    if (request->principal.token_authenticated || protocol == LISTENER_PLAINTEXT) return false;
    return protocol != LISTENER_SSL || !view_equal(request->principal.name, PRINCIPAL_ANONYMOUS);
}

static bool is_selected(struct describing *d, const struct delegation_token_record *token)
{
    for (int32_t i = 0; i < token->renewers.count; i++)
        if (names_seen(&d->owners, token->renewers.items[i]) > 0) return true;
    return names_seen(&d->owners, token->owner) > 0 || names_seen(&d->owners, token->requester) > 0;
}

static bool is_visible(const struct request *request, const struct delegation_token_record *token)
{
    const struct describing *d = request->parked;
    return cluster_token_may_renew(token, d->caller) || view_equal(token->requester, d->caller) ||
           auth_probe(request, AUTH_DESCRIBE, AUTH_DELEGATION_TOKEN, token->token_id) ||
           auth_probe(request, AUTH_DESCRIBE_TOKENS, AUTH_USER, token->owner);
}

static void split_principal(struct view text, struct view *type, struct view *name)
{
    *type = view_until(&text, ':');
    *name = text.null ? VIEW_EMPTY : text;
}

static void add_token(struct request *request, const struct delegation_token_record *token)
{
    struct describing *d = request->parked;
    struct describe_delegation_token_response_described_delegation_token *out =
        &d->out->tokens.items[d->out->tokens.count++];
    split_principal(token->owner, &out->principal_type, &out->principal_name);
    split_principal(token->requester, &out->token_requester_principal_type,
                    &out->token_requester_principal_name);
    out->issue_timestamp = token->issue_timestamp;
    out->expiry_timestamp = token->expiration_timestamp;
    out->max_timestamp = token->max_timestamp;
    out->token_id = token->token_id;
    out->hmac =
        tokens_hmac(&request->arena, tokens_secret(node_of(request->shard)), token->token_id);
    out->renewers.items =
        broker_array(request, (size_t)token->renewers.count, sizeof(*out->renewers.items));
    if (out->renewers.items == NULL) return;
    out->renewers.count = token->renewers.count;
    for (int32_t i = 0; i < token->renewers.count; i++)
        split_principal(token->renewers.items[i], &out->renewers.items[i].principal_type,
                        &out->renewers.items[i].principal_name);
}

static void describe(struct request *request)
{
    const struct describe_delegation_token_request *in = request->message;
    struct describing *d = request->parked;
    while (d->owners_at < in->owners.count) {
        int32_t i = d->owners_at++;
        (void)names_see(&d->owners,
                        cluster_token_principal(&request->arena, in->owners.items[i].principal_type,
                                                in->owners.items[i].principal_name));
        slice_spend(request->shard, 1);
        if (request_yield_if_due(request, describe)) return;
    }
    struct step_record record;
    while (d->at < d->count && step_decode(d->records[d->at++], &request->arena, &record)) {
        const struct delegation_token_record *token = record.value.value;
        if ((in->owners.count < 0 || is_selected(d, token)) && is_visible(request, token))
            add_token(request, token);
        slice_spend(request->shard, TOKEN_SLICE_UNITS + (uint32_t)token->renewers.count);
        if (request_yield_if_due(request, describe)) return;
    }
    request_reply_owned(request, d->out);
}

/* Includes every token that the request selects. */
static struct image_walk candidates(struct request *request)
{
    const struct describe_delegation_token_request *in = request->message;
    const struct image *image = node_of(request->shard)->image;
    if (in->owners.count != 1) return image_walk_all(image, IMAGE_TOKEN);
    return image_walk_key(image, IMAGE_TOKEN_BY_PRINCIPAL,
                          cluster_token_principal(&request->arena,
                                                  in->owners.items[0].principal_type,
                                                  in->owners.items[0].principal_name));
}

void handle_describe_delegation_token(struct shard *shard, struct request *request)
{
    const struct describe_delegation_token_request *in = request->message;
    const struct node *node = node_of(shard);
    if (!tokens_allowed(request) || tokens_secret(node).size == 0) {
        api_error_reply(request, tokens_allowed(request)
                                     ? KAFKA_DELEGATION_TOKEN_AUTH_DISABLED
                                     : KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
        return;
    }
    struct describing *d = request_cursor(request, sizeof(*d));
    if (d == NULL) return;
    struct describe_delegation_token_response *out = broker_response(request);
    if (out == NULL) return;
    struct image_walk walk = candidates(request);
    size_t count = image_walk_count(walk);
    out->tokens.items = broker_array(request, count + 1, sizeof(*out->tokens.items));
    d->out = out;
    d->records = broker_array(request, count + 1, sizeof(*d->records));
    d->caller =
        cluster_token_principal(&request->arena, request->principal.type, request->principal.name);
    const struct image_object *object = NULL;
    while (d->records != NULL && (object = image_walk_next(&walk)) != NULL)
        d->records[d->count++] =
            arena_copy(&request->arena, ((const struct image_raw *)object)->record);
    if (request->arena.failed ||
        !names_init(&d->owners, &request->arena, (uint32_t)MAX(in->owners.count, 0),
                    io_random(node->io, IO_RANDOM_HASH)))
        broker_answer(request, out, false);
    else
        describe(request);
}
