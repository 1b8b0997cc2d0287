/* users.c - see users.h. */
#include "admin/resources/users.h"

#include "admin/zookeeper_mode.h"
#include "gen/alter_user_scram_credentials_request.h"
#include "gen/alter_user_scram_credentials_response.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/tags/imported_credential.h"
#include "security/sasl/crypto.h"
#include "text/out.h"
#include "text/view_text.h"

#define KEY_MAX_BYTES 64U /* Of SHA-512. */

const struct describe_user_scram_credentials_response *users_describe(struct talk *talk)
{
    /* An empty list also means all users. Kafka never responds if it refuses a null one. */
    struct describe_user_scram_credentials_request request = {0};
    const struct describe_user_scram_credentials_response *response = talk_ask(
        talk, TALK_ANY,
        &(struct talk_question){&wire_describe_user_scram_credentials_request, &request, 0, NULL});
    for (int32_t i = 0; response != NULL && i < response->results.count; i++) {
        if (zookeeper_mode_decode_user(talk, &response->results.items[i].user)) continue;
        talk_report(talk, TALK_ERROR, "%s", talk->problem);
        return NULL;
    }
    return response;
}

typedef struct alter_user_scram_credentials_response alter_response;

static const alter_response *alter(struct talk *talk,
                                   const struct alter_user_scram_credentials_request *request)
{
    return talk_ask(
        talk, TALK_ANY,
        &(struct talk_question){&wire_alter_user_scram_credentials_request, request, 0, NULL});
}

/* Kafka does not keep the order of the request. */
static int16_t error_of(const alter_response *response, struct view user)
{
    if (response->results.count == 1) return response->results.items->error_code;
    for (int32_t i = 0; i < response->results.count; i++)
        if (view_equal(response->results.items[i].user, user))
            return response->results.items[i].error_code;
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

bool users_set_all(struct talk *talk,
                   const struct users_credential *credentials,
                   int32_t count,
                   int16_t *errors)
{
    struct arena *arena = &talk->arena;
    struct alter_user_scram_credentials_request request = {.upsertions.count = count};
    request.upsertions.items = arena_get(arena, (size_t)count * sizeof(*request.upsertions.items));
    for (int32_t i = 0; i < count && request.upsertions.items != NULL; i++) {
        const struct users_credential *credential = &credentials[i];
        struct view salt = sasl_salt(arena, sasl_random(arena, SCRAM_SALT_BYTES));
        request.upsertions.items[i] =
            (struct alter_user_scram_credentials_request_scram_credential_upsertion){
                .name = credential->user,
                .mechanism = (int8_t)credential->mechanism,
                .iterations = credential->iterations,
                .salt = salt,
                .salted_password =
                    sasl_salted_password(arena, credential->mechanism, credential->password, salt,
                                         credential->iterations),
        };
    }
    if (arena->failed) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return false;
    }
    const alter_response *response = alter(talk, &request);
    for (int32_t i = 0; i < count && response != NULL; i++)
        errors[i] = error_of(response, credentials[i].user);
    return response != NULL;
}

bool users_set(struct talk *talk, const struct users_credential *credential, int16_t *error)
{
    return users_set_all(talk, credential, 1, error);
}

bool users_import(struct talk *talk,
                  const struct user_scram_credential_record *credential,
                  int16_t *error)
{
    uint8_t keys[2 * KEY_MAX_BYTES];
    uint32_t key_bytes = credential->stored_key.size;
    assert(key_bytes <= KEY_MAX_BYTES && credential->server_key.size == key_bytes);
    memcpy(keys, credential->stored_key.data, key_bytes);
    memcpy(keys + key_bytes, credential->server_key.data, key_bytes);
    struct imported_credential imported = {credential->iterations, view_of(keys, 2 * key_bytes)};
    struct alter_user_scram_credentials_request_scram_credential_upsertion upsertion = {
        .name = credential->name,
        .mechanism = credential->mechanism,
        .iterations = -1,
        .salt = credential->salt,
        .salted_password = VIEW_EMPTY,
        .tags = imported_credential_encode(&talk->arena, &imported),
    };
    struct alter_user_scram_credentials_request request = {.upsertions.items = &upsertion,
                                                           .upsertions.count = 1};
    if (upsertion.tags.null) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return false;
    }
    const alter_response *response = alter(talk, &request);
    if (response != NULL) *error = error_of(response, credential->name);
    return response != NULL;
}

bool users_delete(struct talk *talk,
                  struct view user,
                  enum sasl_mechanism mechanism,
                  int16_t *error)
{
    struct alter_user_scram_credentials_request_scram_credential_deletion deletion = {
        .name = user, .mechanism = (int8_t)mechanism};
    struct alter_user_scram_credentials_request request = {.deletions.items = &deletion,
                                                           .deletions.count = 1};
    const alter_response *response = alter(talk, &request);
    if (response != NULL) *error = error_of(response, user);
    return response != NULL;
}

const char *users_name_problem(struct view user)
{
    return view_in_range(user, ' ', '~') ? NULL : "a SCRAM user name must be printable ASCII";
}

const char *users_password_problem(struct view password)
{
    if (password.size > USERS_PASSWORD_MAX_BYTES)
        return "the password must not be longer than 4096 bytes";
    return view_in_range(password, ' ', 0xff) && out_is_utf8(password)
               ? NULL
               : "the password must be one line of UTF-8 text";
}

void users_warn_about_password(struct talk *talk, struct view password)
{
    if (password.size > 0 && (password.data[0] == ' ' || password.data[password.size - 1] == ' '))
        talk_report(talk, TALK_WARNING,
                    "the password begins or ends with a space, which is part of it");
}
