/* cluster_scram.c - AlterUserScramCredentials: who may log in with which mechanism.
 *
 * Each user stands for itself and may be named once; what is good of a request is one batch. The
 * records hold what proves a password, made from the salted password by a function of the owner:
 * this folder has no hashes. The salted password itself goes nowhere. An imported credential
 * already has that form. */
#include "core/controller/cluster_internal.h"

#include "core/controller/cluster_token.h"
#include "core/metadata/feature.h"
#include "core/names.h"
#include "gen/alter_user_scram_credentials_request.h"
#include "gen/alter_user_scram_credentials_response.h"
#include "gen/remove_user_scram_credential_record.h"
#include "gen/tags/imported_credential.h"
#include "gen/user_scram_credential_record.h"

#define SCRAM_ITERATIONS_MIN 4096
#define SCRAM_ITERATIONS_MAX 16384
#define SCRAM_SALT_MAX_BYTES 1024

struct scramming {
    struct cluster *cluster;
    struct step *step;
    struct names names;  /* Of all users of the request. */
    struct names told;   /* Already refused. */
    uint32_t token_room; /* The records that the request itself leaves free. */
    bool allowed;
    struct alter_user_scram_credentials_response *out;
};

/* One user's result, NONE so far. */
static struct alter_user_scram_credentials_response_alter_user_scram_credentials_result *
scram_result(struct scramming *s, struct view user)
{
    struct alter_user_scram_credentials_response_alter_user_scram_credentials_result *result =
        &s->out->results.items[s->out->results.count++];
    wire_struct_defaults(
        &wire_alter_user_scram_credentials_response_alter_user_scram_credentials_result_shape,
        result);
    result->user = user;
    result->error_message = VIEW_NULL;
    return result;
}

/* The checks that deletions and upsertions share, in Kafka's order. */
static int16_t scram_check(const struct scramming *s, struct view name, int8_t mechanism)
{
    if (image_metadata_version(s->cluster->image) < FEATURE_METADATA_SCRAM)
        return KAFKA_UNSUPPORTED_VERSION;
    if (name.size == 0) return KAFKA_UNACCEPTABLE_CREDENTIAL;
    if (mechanism != CLUSTER_SCRAM_SHA_256 && mechanism != CLUSTER_SCRAM_SHA_512)
        return KAFKA_UNSUPPORTED_SASL_MECHANISM;
    return KAFKA_NONE;
}

static struct view scram_says(int16_t error)
{
    switch (error) {
    case KAFKA_UNSUPPORTED_VERSION:
        return VIEW("SCRAM credentials require a newer metadata.version");
    case KAFKA_UNACCEPTABLE_CREDENTIAL: return VIEW("the user name must not be empty");
    case KAFKA_UNSUPPORTED_SASL_MECHANISM:
        return VIEW("unknown SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512");
    case KAFKA_DUPLICATE_RESOURCE:
        return VIEW("duplicate user in the request; list each user once");
    case KAFKA_RESOURCE_NOT_FOUND: return VIEW("the user has no such SCRAM credential");
    default: return VIEW_NULL;
    }
}

/* What is wrong with a deletion by itself. False: no memory. */
static bool scram_check_deletion(
    struct scramming *s,
    const struct alter_user_scram_credentials_request_scram_credential_deletion *in,
    int16_t *error)
{
    bool there = false;
    *error = scram_check(s, in->name, in->mechanism);
    if (*error != KAFKA_NONE) return true;
    if (!image_scram(s->cluster->image, in->mechanism, in->name, &there)) return false;
    if (!there) *error = KAFKA_RESOURCE_NOT_FOUND;
    return true;
}

/* A user could go on logging in with a delegation token, so the last credential takes them along.
 */
static enum step_result scram_delete_tokens(struct scramming *s, struct view user, int8_t mechanism)
{
    int8_t other =
        mechanism == CLUSTER_SCRAM_SHA_256 ? CLUSTER_SCRAM_SHA_512 : CLUSTER_SCRAM_SHA_256;
    bool has_other = false;
    if (!image_scram(s->cluster->image, other, user, &has_other)) return STEP_E_MEMORY;
    return has_other ? STEP_DONE
                     : cluster_token_remove_owned(s->cluster->image, s->step, user, &s->token_room);
}

static enum step_result scram_delete(
    struct scramming *s,
    const struct alter_user_scram_credentials_request_scram_credential_deletion *in,
    int16_t error)
{
    struct alter_user_scram_credentials_response_alter_user_scram_credentials_result *result =
        scram_result(s, in->name);
    result->error_code = error;
    result->error_message = scram_says(error);
    if (error != KAFKA_NONE) return STEP_DONE;
    enum step_result tokens = scram_delete_tokens(s, in->name, in->mechanism);
    if (tokens == STEP_E_MEMORY) return tokens;
    if (tokens == STEP_MORE) {
        result->error_code = KAFKA_POLICY_VIOLATION;
        result->error_message =
            VIEW("the user has more delegation tokens than one request removes; repeat it");
        return STEP_DONE;
    }
    struct remove_user_scram_credential_record *record =
        step_add(s->step, &wire_remove_user_scram_credential_record, 0);
    if (record == NULL) return STEP_E_MEMORY;
    record->name = in->name;
    record->mechanism = in->mechanism;
    return STEP_DONE;
}

/* Null: there is none. The keys are null unless the credential is imported. */
static struct view scram_problem(
    const struct alter_user_scram_credentials_request_scram_credential_upsertion *in,
    const struct imported_credential *given)
{
    uint32_t key_bytes = in->mechanism == CLUSTER_SCRAM_SHA_256 ? 32 : 64;
    if (given->iterations < SCRAM_ITERATIONS_MIN)
        return VIEW("SCRAM iterations must be at least 4096");
    if (given->iterations > SCRAM_ITERATIONS_MAX)
        return VIEW("SCRAM iterations must be at most 16384");
    if (!given->keys.null) /* Another cluster has stored it, so its salt may have any length. */
        return given->keys.size == 2 * key_bytes
                   ? VIEW_NULL
                   : VIEW("each SCRAM key must be as long as the mechanism's hash");
    if (in->salt.size > SCRAM_SALT_MAX_BYTES)
        return VIEW("the SCRAM salt must be at most 1024 bytes");
    if (in->salted_password.size != key_bytes)
        return VIEW(
            "the salted password must be 32 bytes for SCRAM-SHA-256, and 64 for SCRAM-SHA-512");
    return VIEW_NULL;
}

static enum step_result scram_upsert(
    struct scramming *s,
    const struct alter_user_scram_credentials_request_scram_credential_upsertion *in)
{
    struct alter_user_scram_credentials_response_alter_user_scram_credentials_result *result =
        scram_result(s, in->name);
    struct imported_credential given = {.iterations = in->iterations, .keys = VIEW_NULL};
    bool imported = imported_credential_read(in->tags, &given);
    result->error_code = scram_check(s, in->name, in->mechanism);
    result->error_message = scram_says(result->error_code);
    if (result->error_code == KAFKA_NONE) {
        result->error_message = scram_problem(in, &given);
        if (!result->error_message.null) result->error_code = KAFKA_UNACCEPTABLE_CREDENTIAL;
    }
    if (result->error_code != KAFKA_NONE) return STEP_DONE;
    struct cluster_scram_keys *keys = step_get(s->step, sizeof(*keys));
    struct user_scram_credential_record *record =
        step_add(s->step, &wire_user_scram_credential_record, 0);
    if (keys == NULL || record == NULL) return STEP_E_MEMORY;
    if (imported) {
        keys->size_bytes = given.keys.size / 2;
        memcpy(keys->stored, given.keys.data, keys->size_bytes);
        memcpy(keys->server, given.keys.data + keys->size_bytes, keys->size_bytes);
    } else {
        s->cluster->options.scram_keys(in->mechanism, in->salted_password, keys);
    }
    if (keys->size_bytes == 0) return STEP_E_MEMORY;
    record->name = in->name;
    record->mechanism = in->mechanism;
    record->salt = in->salt;
    record->stored_key = view_of(keys->stored, keys->size_bytes);
    record->server_key = view_of(keys->server, keys->size_bytes);
    record->iterations = given.iterations;
    return STEP_DONE;
}

/* A user that is named more than once: one refusal, with the `error` that the first has by itself
 * if it has one. A request of somebody who may not: one each. */
static bool scram_refused(struct scramming *s, struct view name, int16_t error)
{
    bool twice = names_seen(&s->names, name) > 1;
    if (s->allowed && !twice) return false;
    if (names_see(&s->told, name) > 1) return true;
    struct alter_user_scram_credentials_response_alter_user_scram_credentials_result *result =
        scram_result(s, name);
    result->error_code = !s->allowed           ? KAFKA_CLUSTER_AUTHORIZATION_FAILED
                         : error != KAFKA_NONE ? error
                                               : KAFKA_DUPLICATE_RESOURCE;
    result->error_message = scram_says(result->error_code);
    return true;
}

static enum step_result scram_all(struct scramming *s,
                                  const struct alter_user_scram_credentials_request *in)
{
    s->allowed =
        cluster_allows(s->step, CLUSTER_OP_ALTER, CLUSTER_ON_CLUSTER, CLUSTER_ON_CLUSTER_NAME);
    enum step_result result = STEP_DONE;
    for (int32_t i = 0; i < in->deletions.count && result == STEP_DONE; i++) {
        int16_t error;
        if (!scram_check_deletion(s, &in->deletions.items[i], &error)) return STEP_E_MEMORY;
        if (!scram_refused(s, in->deletions.items[i].name, error))
            result = scram_delete(s, &in->deletions.items[i], error);
    }
    for (int32_t i = 0; i < in->upsertions.count && result == STEP_DONE; i++) {
        struct view name = in->upsertions.items[i].name;
        if (!scram_refused(s, name, scram_check(s, name, in->upsertions.items[i].mechanism)))
            result = scram_upsert(s, &in->upsertions.items[i]);
    }
    return result;
}

/* Answer every user with one error. */
static enum step_result scram_none(struct scramming *s,
                                   const struct alter_user_scram_credentials_request *in,
                                   int16_t error)
{
    for (int32_t i = 0; i < in->deletions.count; i++)
        scram_result(s, in->deletions.items[i].name)->error_code = error;
    for (int32_t i = 0; i < in->upsertions.count; i++)
        scram_result(s, in->upsertions.items[i].name)->error_code = error;
    return STEP_DONE;
}

enum step_result cluster_alter_scram(struct cluster *cluster,
                                     struct step *step,
                                     const struct alter_user_scram_credentials_request *in,
                                     struct alter_user_scram_credentials_response *out)
{
    struct scramming s = {.cluster = cluster, .step = step, .out = out};
    uint32_t count = (uint32_t)(MAX(in->deletions.count, 0) + MAX(in->upsertions.count, 0));
    wire_defaults(&wire_alter_user_scram_credentials_response, out);
    out->results.items = step_get(step, (count + 1) * sizeof(out->results.items[0]));
    if (out->results.items == NULL ||
        !names_init(&s.names, step->arena, count, step_random(step)) ||
        !names_init(&s.told, step->arena, count, step_random(step)))
        return STEP_E_MEMORY;
    if (!cluster->active) return scram_none(&s, in, KAFKA_NOT_CONTROLLER);
    if (count > step_room(step)) return scram_none(&s, in, KAFKA_POLICY_VIOLATION);
    s.token_room = step_room(step) - count;
    for (int32_t i = 0; i < in->deletions.count; i++)
        (void)names_see(&s.names, in->deletions.items[i].name);
    for (int32_t i = 0; i < in->upsertions.count; i++)
        (void)names_see(&s.names, in->upsertions.items[i].name);
    enum step_result result = scram_all(&s, in);
    step->atomic = true;
    return result == STEP_DONE ? cluster_done(step) : result;
}
