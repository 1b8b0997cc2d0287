/* cluster_token.c - creates, renews, expires and removes delegation tokens. */
#include "core/controller/cluster_token.h"

#include "core/metadata/feature.h"
#include "core/metadata/image_walk.h"
#include "gen/errors.h"
#include "gen/remove_delegation_token_record.h"

#define SWEEP_RECORDS_MAX 1000u
#define PRINCIPALS_BYTES  30000u /* Of a token's owner and renewers together. */

struct view cluster_token_principal(struct arena *arena, struct view type, struct view name)
{
    uint32_t size = type.size + 1 + name.size;
    uint8_t *text = arena_take(arena, size);
    if (text == NULL) return VIEW("");
    if (type.size > 0) memcpy(text, type.data, type.size);
    text[type.size] = ':';
    if (name.size > 0) memcpy(text + type.size + 1, name.data, name.size);
    return view_of(text, size);
}

bool cluster_token_may_renew(const struct delegation_token_record *token, struct view principal)
{
    for (int32_t i = 0; i < token->renewers.count; i++)
        if (view_equal(token->renewers.items[i], principal)) return true;
    return view_equal(token->owner, principal);
}

int16_t cluster_token_validate(const struct create_delegation_token_request *in)
{
    /* A login takes only the owner's name, so another type would escape the ACLs of that user. */
    if (in->owner_principal_name.size > 0 && !view_is(in->owner_principal_type, "User"))
        return KAFKA_INVALID_PRINCIPAL_TYPE;
    size_t bytes = in->owner_principal_name.size;
    for (int32_t i = 0; i < in->renewers.count && bytes <= PRINCIPALS_BYTES; i++) {
        if (!view_is(in->renewers.items[i].principal_type, "User"))
            return KAFKA_INVALID_PRINCIPAL_TYPE;
        bytes += sizeof("User:") + in->renewers.items[i].principal_name.size;
    }
    return bytes > PRINCIPALS_BYTES ? KAFKA_INVALID_REQUEST : KAFKA_NONE;
}

static int16_t availability(const struct cluster_token_call *call)
{
    if (!call->enabled) return KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
    return image_metadata_version(call->image) < FEATURE_METADATA_TOKENS ? KAFKA_UNSUPPORTED_VERSION
                                                                         : KAFKA_NONE;
}

/* `period_ms` from now, but not after `limit_wall_ms`. */
static int64_t after(const struct step *step, int64_t period_ms, int64_t limit_wall_ms)
{
    return period_ms > limit_wall_ms - step->wall_ms ? limit_wall_ms : step->wall_ms + period_ms;
}

static int64_t at_most(int64_t requested_ms, int64_t configured_ms)
{
    return requested_ms > 0 ? MIN(requested_ms, configured_ms) : configured_ms;
}

int16_t cluster_token_create(const struct cluster_token_call *call,
                             const struct create_delegation_token_request *in,
                             struct create_delegation_token_response *out)
{
    struct step *step = call->step;
    int16_t error = availability(call);
    if (error == KAFKA_NONE) error = cluster_token_validate(in);
    if (error == KAFKA_NONE && call->type.size + call->name.size > PRINCIPALS_BYTES)
        error = KAFKA_INVALID_REQUEST;
    if (error != KAFKA_NONE) return error;
    struct delegation_token_record *token = step_add(step, &wire_delegation_token_record, 0);
    struct view *renewers = step_get(step, ((size_t)in->renewers.count + 1) * sizeof(*renewers));
    if (token == NULL || renewers == NULL) return KAFKA_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < in->renewers.count; i++)
        renewers[i] = cluster_token_principal(step->arena, VIEW("User"),
                                              in->renewers.items[i].principal_name);
    token->renewers.items = renewers;
    token->renewers.count = in->renewers.count;
    token->owner = cluster_token_principal(step->arena, out->principal_type, out->principal_name);
    token->requester = cluster_token_principal(step->arena, call->type, call->name);
    out->token_id = token->token_id = call->token_id;
    out->issue_timestamp_ms = token->issue_timestamp = step->wall_ms;
    out->max_timestamp_ms = token->max_timestamp =
        after(step, at_most(in->max_lifetime_ms, call->max_lifetime_ms), INT64_MAX);
    out->expiry_timestamp_ms = token->expiration_timestamp =
        after(step, call->expiry_ms, token->max_timestamp);
    return KAFKA_NONE;
}

static bool has_expired(const struct step *step, const struct delegation_token_record *token)
{
    return step->wall_ms > MIN(token->max_timestamp, token->expiration_timestamp);
}

static bool caller_may_renew(const struct cluster_token_call *call,
                             const struct delegation_token_record *token)
{
    return cluster_token_may_renew(
        token, cluster_token_principal(call->step->arena, call->type, call->name));
}

static int64_t set_expiry(struct step *step,
                          const struct delegation_token_record *token,
                          int64_t period_ms)
{
    struct delegation_token_record *record = step_add(step, &wire_delegation_token_record, 0);
    if (record == NULL) return 0;
    *record = *token;
    record->expiration_timestamp = after(step, period_ms, token->max_timestamp);
    return record->expiration_timestamp;
}

static void remove_token(struct step *step, struct view token_id)
{
    struct remove_delegation_token_record *record =
        step_add(step, &wire_remove_delegation_token_record, 0);
    if (record != NULL) record->token_id = arena_copy(step->arena, token_id);
}

int16_t cluster_token_renew(const struct cluster_token_call *call,
                            int64_t period_ms,
                            int64_t *expiry_wall_ms)
{
    if (availability(call) != KAFKA_NONE) return availability(call);
    const struct delegation_token_record *token =
        image_credentials_token(call->image, call->token_id, call->step->arena);
    if (token == NULL) return KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    if (has_expired(call->step, token)) return KAFKA_DELEGATION_TOKEN_EXPIRED;
    if (!caller_may_renew(call, token)) return KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH;
    *expiry_wall_ms = set_expiry(call->step, token, at_most(period_ms, call->expiry_ms));
    return KAFKA_NONE;
}

int16_t cluster_token_expire(const struct cluster_token_call *call,
                             int64_t period_ms,
                             int64_t *expiry_wall_ms)
{
    if (availability(call) != KAFKA_NONE) return availability(call);
    const struct delegation_token_record *token =
        image_credentials_token(call->image, call->token_id, call->step->arena);
    if (token == NULL) return KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    if (!caller_may_renew(call, token)) return KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH;
    if (period_ms < 0) {
        remove_token(call->step, token->token_id);
        *expiry_wall_ms = call->step->wall_ms;
        return KAFKA_NONE;
    }
    if (has_expired(call->step, token)) return KAFKA_DELEGATION_TOKEN_EXPIRED;
    *expiry_wall_ms = set_expiry(call->step, token, period_ms);
    return KAFKA_NONE;
}

enum step_result cluster_token_remove_owned(const struct image *image,
                                            struct step *step,
                                            struct view user,
                                            uint32_t *room)
{
    struct view owner = cluster_token_principal(step->arena, VIEW("User"), user);
    struct image_walk walk = image_walk_key(image, IMAGE_TOKEN_BY_PRINCIPAL, owner);
    for (const struct image_object *object; (object = image_walk_next(&walk)) != NULL;) {
        struct step_record record;
        if (!step_decode(((const struct image_raw *)object)->record, step->arena, &record))
            return STEP_E_MEMORY;
        const struct delegation_token_record *token = record.value.value;
        if (!view_equal(token->owner, owner)) continue;
        if (*room == 0) return STEP_MORE;
        --*room;
        remove_token(step, token->token_id);
    }
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

enum step_result cluster_token_sweep(const struct image *image, struct step *step)
{
    const struct image_object *object = NULL;
    while (step->record_count < SWEEP_RECORDS_MAX &&
           (object = image_next(image, IMAGE_TOKEN, object)) != NULL) {
        struct step_record record;
        if (!step_decode(((const struct image_raw *)object)->record, step->arena, &record))
            return STEP_E_MEMORY;
        const struct delegation_token_record *token = record.value.value;
        if (has_expired(step, token)) remove_token(step, token->token_id);
    }
    if (step->arena->failed) return STEP_E_MEMORY;
    return object != NULL ? STEP_MORE : STEP_DONE;
}
