/* configs_clients.c - kafka-configs for quotas and SCRAM credentials. See configs.h. */
#include "admin/resources/users.h"
#include "admin/tasks/quotas.h"
#include "cli/scripts/configs.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "security/sasl/crypto.h"

/* Of the entities that have a name, or are the default. */
static struct quotas_entity named_parts(const struct entities *entities)
{
    struct quotas_entity entity = {0};
    for (int i = 0; i < entities->count && entities->names[i] != NULL; i++) {
        entity.parts[i].entity_type = view_of_string(entities->types[i]->quota_type);
        entity.parts[entity.count++].entity_name =
            *entities->names[i] != '\0' ? view_of_string(entities->names[i]) : VIEW_NULL;
    }
    return entity;
}

static bool is_one_user(const struct entities *entities)
{
    return entities->count == 1 && strcmp(entities->types[0]->name, "users") == 0 &&
           (entities->names[0] == NULL || *entities->names[0] != '\0');
}

static bool is_scram(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_SHA_256 || mechanism == SASL_SCRAM_SHA_512;
}

/* ---- --describe ------------------------------------------------------------------------------ */

static bool has_types(const quotas_entry *entry, const struct entities *entities)
{
    int matches = 0;
    for (int32_t part = 0; part < entry->entity.count; part++)
        for (int i = 0; i < entities->count; i++)
            matches +=
                view_is(entry->entity.items[part].entity_type, entities->types[i]->quota_type);
    return matches == entities->count && matches == entry->entity.count;
}

static void put_quotas(struct script *script, const quotas_entry *entry)
{
    for (int32_t i = 0; i < entry->entity.count; i++) {
        struct view type = entry->entity.items[i].entity_type,
                    name = entry->entity.items[i].entity_name;
        out_format(script->out, "%s%s%s", i == 0 ? "Quota configs for " : ", ",
                   name.size == 0 ? "the default " : "",
                   view_is(type, "user") ? "user-principal" : script_shown(script, type));
        if (name.size > 0) out_format(script->out, " '%s'", script_shown(script, name));
    }
    for (int32_t i = 0; i < entry->values.count; i++) {
        out_format(script->out, "%s%s=", i == 0 ? " are " : ", ",
                   script_shown(script, entry->values.items[i].key));
        script_put_double(script, entry->values.items[i].value);
    }
    out_char(script->out, '\n');
}

static int describe_credentials(struct script *script, const char *name)
{
    const struct describe_user_scram_credentials_response *response = users_describe(&script->talk);
    if (response == NULL) return CLI_FAILED;
    if (response->error_code != KAFKA_NONE)
        return script_fail(script, response->error_code, response->error_message);
    for (int32_t u = 0; u < response->results.count; u++) {
        const users_entry *user = &response->results.items[u];
        if (name != NULL && !view_is(user->user, name)) continue;
        out_format(script->out, "SCRAM credential configs for user-principal '%s' are ",
                   script_shown(script, user->user));
        for (int32_t i = 0; i < user->credential_infos.count; i++) {
            enum sasl_mechanism mechanism =
                (enum sasl_mechanism)user->credential_infos.items[i].mechanism;
            out_format(script->out, "%s%s=iterations=%d", i > 0 ? ", " : "",
                       is_scram(mechanism) ? sasl_mechanism_name(mechanism) : "UNKNOWN",
                       user->credential_infos.items[i].iterations);
        }
        out_char(script->out, '\n');
    }
    return CLI_OK;
}

int configs_clients_describe(struct script *script, const struct entities *entities)
{
    struct quotas_entity filter = named_parts(entities);
    struct quotas quotas;
    if (!quotas_describe(&script->talk, &filter, false, &quotas)) return CLI_FAILED;
    for (size_t i = 0; i < quotas.count; i++)
        if (has_types(&quotas.items[i], entities)) put_quotas(script, &quotas.items[i]);
    return is_one_user(entities) ? describe_credentials(script, entities->names[0]) : CLI_OK;
}

/* ---- --alter --------------------------------------------------------------------------------- */

/* A credential without iterations is one that was deleted. */
static bool shows_credential(const void *answer, const void *change)
{
    const struct describe_user_scram_credentials_response *response = answer;
    const struct users_credential *credential = change;
    int32_t iterations = 0;
    if (response->error_code != KAFKA_NONE || response->results.count != 1) return true;
    const users_entry *user = response->results.items;
    for (int32_t i = 0; i < user->credential_infos.count; i++)
        if (user->credential_infos.items[i].mechanism == (int8_t)credential->mechanism)
            iterations = user->credential_infos.items[i].iterations;
    return iterations == credential->iterations;
}

static int finish_credential(struct script *script,
                             const struct users_credential *credential,
                             int16_t error)
{
    struct describe_user_scram_credentials_request_user_name user = {.name = credential->user};
    struct describe_user_scram_credentials_request request = {.users.items = &user,
                                                              .users.count = 1};
    if (error != KAFKA_NONE)
        return talk_fail(&script->talk, script_string(script, user.name), error);
    script_await(script,
                 (struct script_check){
                     .question = {&wire_describe_user_scram_credentials_request, &request, 0, NULL},
                     .is_applied = shows_credential,
                     .change = credential
    });
    return CLI_OK;
}

/* The value is "password=TEXT" or "iterations=N,password=TEXT". */
static int alter_credential(struct script *script, const char *user, const configs_change *change)
{
    struct users_credential credential = {view_of_string(user), change->value,
                                          sasl_mechanism_of(change->name), SCRAM_ITERATIONS_MIN};
    int64_t iterations = -1;
    int16_t error;
    if (change->config_operation == CONFIGS_DELETE) {
        if (!users_delete(&script->talk, credential.user, credential.mechanism, &error))
            return CLI_FAILED;
        credential.iterations = 0;
        return finish_credential(script, &credential, error);
    }
    if ((view_skip(&credential.password, "iterations=") &&
         !config_parse_int64(view_until(&credential.password, ','), &iterations)) ||
        !view_skip(&credential.password, "password=") || credential.password.size == 0)
        return cli_fail(script->cli, CLI_USAGE,
                        "%.*s takes [password=TEXT] or [iterations=N,password=TEXT]",
                        VIEW_ARG(change->name));
    if (iterations != -1 &&
        (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX))
        return cli_fail(script->cli, CLI_USAGE, "iterations must be from %d to %d",
                        SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX);
    if (iterations != -1) credential.iterations = (int32_t)iterations;
    if (!users_set(&script->talk, &credential, &error)) return CLI_FAILED;
    return finish_credential(script, &credential, error);
}

static bool has_quota(struct quotas quotas, struct view name)
{
    for (int32_t i = 0; quotas.count > 0 && i < quotas.items->values.count; i++)
        if (view_equal(quotas.items->values.items[i].key, name)) return true;
    return false;
}

static bool shows_quota(const void *answer, const void *context)
{
    const struct describe_client_quotas_response *response = answer;
    const quotas_change *change = context;
    const quotas_entry *entry = response->entries.items;
    if (response->error_code != KAFKA_NONE) return true;
    for (int32_t i = 0; response->entries.count > 0 && i < entry->values.count; i++)
        if (view_equal(entry->values.items[i].key, change->key))
            return !change->remove && entry->values.items[i].value == change->value;
    return change->remove;
}

static void await_quota(struct script *script,
                        struct quotas_entity entity,
                        const quotas_change *change)
{
    struct describe_client_quotas_request_component_data parts[QUOTAS_TYPES_MAX] = {0};
    struct describe_client_quotas_request request = {
        .components.items = parts, .components.count = entity.count, .strict = true};
    for (int32_t i = 0; i < entity.count; i++) {
        parts[i].entity_type = entity.parts[i].entity_type;
        parts[i].match = entity.parts[i].entity_name;
        parts[i].match_type = (int8_t)parts[i].match.null; /* 0: by name; 1: the default. */
    }
    script_await(script, (struct script_check){
                             .question = {&wire_describe_client_quotas_request, &request, 1, NULL},
                             .is_applied = shows_quota,
                             .change = change
    });
}

static int alter_quotas(struct script *script,
                        const struct entities *entities,
                        struct entity_changes changes)
{
    struct quotas_entity entity = named_parts(entities);
    struct quotas before;
    quotas_change *operations;
    SCRIPT_LIST(script, operations, changes.count);
    if (!quotas_describe(&script->talk, &entity, true, &before)) return CLI_FAILED;
    for (int32_t i = 0; i < changes.count; i++) {
        const configs_change *change = &changes.items[i];
        operations[i] = (quotas_change){.key = change->name,
                                        .remove = change->config_operation == CONFIGS_DELETE};
        if (operations[i].remove ? !has_quota(before, change->name)
                                 : !config_parse_double(change->value, &operations[i].value))
            return cli_fail(script->cli, CLI_FAILED, "the quota %.*s %s", VIEW_ARG(change->name),
                            operations[i].remove ? "is not set" : "takes a number");
    }
    if (!quotas_alter(&script->talk, entity, operations, changes.count)) return CLI_FAILED;
    for (int32_t i = 0; i < changes.count; i++)
        await_quota(script, entity, &operations[i]);
    return CLI_OK;
}

int configs_clients_alter(struct script *script,
                          const struct entities *entities,
                          struct entity_changes changes)
{
    int32_t credentials = 0;
    int code = CLI_OK;
    for (int32_t i = 0; i < changes.count; i++)
        credentials += is_scram(sasl_mechanism_of(changes.items[i].name));
    if (credentials == 0) return alter_quotas(script, entities, changes);
    if (credentials < changes.count || !is_one_user(entities))
        return cli_fail(script->cli, CLI_USAGE,
                        "change SCRAM credentials for one named user, and without quotas");
    /* A broker takes one change of a user at a time. ZooKeeper took several. */
    if (credentials > 1 && !script_has(script, "zookeeper"))
        return cli_fail(
            script->cli, CLI_USAGE,
            "only one SCRAM credential can be changed at a time; run the script once for each mechanism");
    for (int32_t i = 0; code == CLI_OK && i < changes.count; i++)
        code = alter_credential(script, entities->names[0], &changes.items[i]);
    return code;
}
