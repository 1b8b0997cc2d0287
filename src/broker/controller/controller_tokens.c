/* controller_tokens.c - Create-, Renew- and ExpireDelegationToken, and the removal of expired
 * tokens.
 *
 * Requests name a token by its HMAC. An index of the committed tokens maps the HMAC's digest to the
 * id, so that the time of a lookup depends neither on the number of tokens nor on the secret. */
#include "broker/controller/controller_tokens.h"

#include "broker/controller/controller_inside.h"
#include "broker/security/auth.h"
#include "broker/security/tokens.h"
#include "core/controller/cluster_token.h"
#include "gen/expire_delegation_token_request.h"
#include "gen/expire_delegation_token_response.h"
#include "gen/renew_delegation_token_request.h"
#include "gen/renew_delegation_token_response.h"
#include "security/sasl/crypto.h"
#include "text/view_text.h"

struct entry {
    struct map_node node;
    uint8_t digest[32];
    uint32_t id_bytes;
    uint8_t id[];
};

struct controller_tokens {
    struct node *node;
    struct image_watch watch;
    struct map index;
    bool complete; /* False: the next lookup adds what is missing. */
    int64_t sweep_ms;
};

/* ---- the index ------------------------------------------------------------------------------- */

static struct entry *index_find(const struct map *index, struct view digest)
{
    struct map_node *node = map_find(index, digest);
    return node == NULL ? NULL : container_of(node, struct entry, node);
}

static void index_remove(struct map *index, struct entry *entry)
{
    map_remove(index, &entry->node);
    mem_put(index->mem, entry, sizeof(*entry) + entry->id_bytes);
}

static bool index_add(struct map *index, struct view digest, struct view id)
{
    struct entry *entry = mem_get(index->mem, sizeof(*entry) + id.size);
    if (entry == NULL) return false;
    memcpy(entry->digest, digest.data, sizeof(entry->digest));
    memcpy(entry->id, id.data, id.size);
    entry->id_bytes = id.size;
    entry->node.key = view_of(entry->digest, sizeof(entry->digest));
    if (map_insert(index, &entry->node)) return true;
    mem_put(index->mem, entry, sizeof(*entry) + id.size);
    return false;
}

static void index_update(struct controller_tokens *tokens,
                         const struct image_object *token,
                         bool exists)
{
    struct arena arena;
    arena_init(&arena, tokens->node->mem, 0);
    struct view id = ((const struct image_raw *)token)->slot.node.key;
    struct view digest =
        sasl_hash(&arena, SASL_SCRAM_SHA_256, tokens_hmac(&arena, tokens_secret(tokens->node), id));
    struct entry *entry = index_find(&tokens->index, digest);
    if (exists && entry == NULL && (arena.failed || !index_add(&tokens->index, digest, id)))
        tokens->complete = false;
    if (!exists && entry != NULL) index_remove(&tokens->index, entry);
    arena_free(&arena);
}

static void image_changed(struct image_watch *watch, const struct image_change *change)
{
    if (change->kind != IMAGE_TOKEN) return;
    index_update(container_of(watch, struct controller_tokens, watch),
                 change->now != NULL ? change->now : change->before, change->now != NULL);
}

/* NULL: no memory. */
static struct controller_tokens *tokens_of(struct controller *c)
{
    if (c->tokens != NULL) return c->tokens;
    struct controller_tokens *tokens = c->tokens = mem_get(c->node->mem, sizeof(*tokens));
    if (tokens == NULL) return NULL;
    tokens->node = c->node;
    tokens->watch.changed = image_changed;
    map_init(&tokens->index, c->node->mem, io_random(c->node->io, IO_RANDOM_HASH));
    list_init(&tokens->watch.link);
    image_watch_add(c->node->image, &tokens->watch);
    return tokens;
}

/* Empty: no token has this HMAC, or the arena has failed. */
static struct view token_id_of(struct controller *c, struct arena *arena, struct view hmac)
{
    if (hmac.size != 64) return VIEW("");
    struct controller_tokens *tokens = tokens_of(c);
    if (tokens != NULL && !tokens->complete) {
        tokens->complete = true;
        const struct image_object *token = NULL;
        while ((token = image_next(c->node->image, IMAGE_TOKEN, token)) != NULL)
            index_update(tokens, token, true);
    }
    if (tokens == NULL || !tokens->complete) {
        arena->failed = true;
        return VIEW("");
    }
    const struct entry *entry =
        index_find(&tokens->index, sasl_hash(arena, SASL_SCRAM_SHA_256, hmac));
    return entry == NULL ? VIEW("") : view_of(entry->id, entry->id_bytes);
}

void controller_tokens_free(struct controller *c)
{
    if (c->tokens == NULL) return;
    struct map *index = &c->tokens->index;
    for (struct map_node *node = map_next(index, NULL), *next; node != NULL; node = next) {
        next = map_next(index, node);
        index_remove(index, container_of(node, struct entry, node));
    }
    map_free(index);
    image_watch_remove(c->node->image, &c->tokens->watch);
    c->tokens = mem_put(c->node->mem, c->tokens, sizeof(*c->tokens));
}

int64_t controller_tokens_turn(struct controller *c)
{
    if (image_count(c->node->image, IMAGE_TOKEN) == 0 || !controller_active(c->node) ||
        tokens_of(c) == NULL)
        return INT64_MAX;
    int64_t end, now_ms = io_now_ms(c->node->io);
    if (now_ms < c->tokens->sweep_ms) return c->tokens->sweep_ms;
    int64_t interval_ms =
        broker_setting_number(c->node, "delegation.token.expiry.check.interval.ms");
    struct step step;
    controller_step_start(c, &step, &c->arena);
    enum step_result result = cluster_token_sweep(controller_image(c->node, &end), &step);
    bool appended = result != STEP_E_MEMORY && controller_commit_step(c, &step, 0) == LOG_OK;
    c->tokens->sweep_ms =
        now_ms + (appended && result == STEP_MORE ? 1 : MIN(interval_ms, INT32_MAX));
    return now_ms; /* The append may have left work for the controller. */
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Sets the principals of the response. False: the client may not create a token for that owner. */
static bool authorize_owner(struct request *client,
                            const struct create_delegation_token_request *in,
                            struct create_delegation_token_response *out)
{
    struct view type = client->principal.type, name = client->principal.name;
    out->principal_type = out->token_requester_principal_type = type;
    out->principal_name = out->token_requester_principal_name = name;
    if (in->owner_principal_name.size == 0) return true;
    out->principal_type = in->owner_principal_type.null ? VIEW_EMPTY : in->owner_principal_type;
    out->principal_name = in->owner_principal_name;
    return (view_equal(out->principal_type, type) && view_equal(out->principal_name, name)) ||
           auth_allows(
               client, AUTH_CREATE_TOKENS, AUTH_USER,
               cluster_token_principal(&client->arena, out->principal_type, out->principal_name));
}

/* Validates what only the client's own connection shows, then passes the request on. */
void handle_delegation_token(struct shard *shard, struct request *request)
{
    int16_t error =
        tokens_allowed(request) ? KAFKA_NONE : KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    void *out = broker_response(request);
    if (out == NULL) return;
    if (request->api->key == API_CREATE_DELEGATION_TOKEN) {
        struct create_delegation_token_response *create = out;
        if (!authorize_owner(request, request->message, create) && error == KAFKA_NONE)
            error = KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
        if (error == KAFKA_NONE) error = cluster_token_validate(request->message);
        create->issue_timestamp_ms = create->expiry_timestamp_ms = create->max_timestamp_ms = -1;
        create->error_code = error;
    } else if (request->api->key == API_RENEW_DELEGATION_TOKEN) {
        struct renew_delegation_token_response *renew = out;
        renew->expiry_timestamp_ms = -1;
        renew->error_code = error;
    } else {
        struct expire_delegation_token_response *expire = out;
        expire->expiry_timestamp_ms = -1;
        expire->error_code = error;
    }
    if (error == KAFKA_NONE) {
        handle_forwarded(shard, request);
        return;
    }
    request_error(request, error);
    request_reply(request, out);
}

static struct request *client_of(const struct step *step)
{
    const struct controller_call *call = step->caller.allows_context;
    assert(call->client != NULL);
    return call->client;
}

static struct cluster_token_call call_of(struct controller *c,
                                         struct step *step,
                                         struct view token_id)
{
    int64_t end;
    return (struct cluster_token_call){
        .image = controller_image(c->node, &end),
        .step = step,
        .type = client_of(step)->principal.type,
        .name = client_of(step)->principal.name,
        .token_id = token_id,
        .enabled = tokens_secret(c->node).size > 0,
        .max_lifetime_ms = broker_setting_number(c->node, "delegation.token.max.lifetime.ms"),
        .expiry_ms = broker_setting_number(c->node, "delegation.token.expiry.time.ms"),
    };
}

enum step_result controller_step_create_token(struct controller *c,
                                              struct step *step,
                                              const void *in,
                                              void *out)
{
    struct create_delegation_token_response *response = out;
    struct uuid id = step_uuid(step);
    struct cluster_token_call call =
        call_of(c, step, view_base64url(step->arena, view_of(id.bytes, sizeof(id.bytes))));
    bool authorized = authorize_owner(client_of(step), in, response);
    if (client_of(step)->principal.token_authenticated)
        response->error_code = KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    else if (!authorized)
        response->error_code = KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    else
        response->error_code = cluster_token_create(&call, in, response);
    if (response->error_code == KAFKA_NONE)
        response->hmac = tokens_hmac(step->arena, tokens_secret(c->node), call.token_id);
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

enum step_result controller_step_renew_token(struct controller *c,
                                             struct step *step,
                                             const void *in,
                                             void *out)
{
    const struct renew_delegation_token_request *request = in;
    struct renew_delegation_token_response *response = out;
    struct cluster_token_call call = call_of(c, step, token_id_of(c, step->arena, request->hmac));
    response->error_code = KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (!client_of(step)->principal.token_authenticated)
        response->error_code =
            cluster_token_renew(&call, request->renew_period_ms, &response->expiry_timestamp_ms);
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

enum step_result controller_step_expire_token(struct controller *c,
                                              struct step *step,
                                              const void *in,
                                              void *out)
{
    const struct expire_delegation_token_request *request = in;
    struct expire_delegation_token_response *response = out;
    struct cluster_token_call call = call_of(c, step, token_id_of(c, step->arena, request->hmac));
    response->error_code = KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (!client_of(step)->principal.token_authenticated)
        response->error_code = cluster_token_expire(&call, request->expiry_time_period_ms,
                                                    &response->expiry_timestamp_ms);
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}
