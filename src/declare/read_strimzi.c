/* read_strimzi.c - Strimzi's KafkaTopic and KafkaUser, and the Secrets of their passwords. */
#include "core/acl/acl.h"
#include "core/config.h"
#include "declare/read.h"
#include "security/sasl/sasl.h"
#include "text/nearest.h"

#define SPEC_KEYS "spec,topicName,partitions,replicas,config,authentication,authorization,quotas"

enum authentication { AUTHENTICATION_SCRAM, AUTHENTICATION_TLS, AUTHENTICATION_TLS_EXTERNAL };

static declare_field *name_of(struct declaration *d, declare_field *object)
{
    return fields_require(d, fields_require(d, object, "metadata"), "name");
}

static void read_topic(struct declaration *d, declare_field *object, declare_field *spec)
{
    fields_check_leniently(d, spec, DECLARE_WORDS("topicName", "partitions", "replicas", "config"));
    declare_field *name = fields_get(spec, "topicName");
    fields_note_gap(d, spec, "topicName", DECLARE_GAP_TOPICS);
    if (name == NULL) name = name_of(d, object);
    if (name != NULL) (void)declare_read_topic(d, fields_name(d, name), name->place, spec);
}

static void read_acl(struct declaration *d, struct view principal, declare_field *rule)
{
    struct declare_acl acl = {principal, .pattern_type = ACL_LITERAL, .permission = ACL_ALLOW,
                              .place = rule->place};
    fields_check(d, rule, DECLARE_WORDS("resource", "operations", "operation", "host", "type"));
    declare_field *resource = fields_require(d, rule, "resource");
    fields_check(d, resource, DECLARE_WORDS("type", "name", "patternType"));
    acl.resource_type =
        (int8_t)(ACL_TOPIC +
                 fields_choice(d, fields_require(d, resource, "type"),
                               DECLARE_WORDS("topic", "group", "cluster", "transactionalId")));
    acl.resource = ACL_CLUSTER_NAME;
    if (acl.resource_type != ACL_CLUSTER) {
        acl.resource = fields_name(d, fields_require(d, resource, "name"));
        if (fields_choice(d, fields_get(resource, "patternType"),
                          DECLARE_WORDS("literal", "prefix")) == 1)
            acl.pattern_type = ACL_PREFIXED;
    }
    if (fields_choice(d, fields_get(rule, "type"), DECLARE_WORDS("allow", "deny")) == 1)
        acl.permission = ACL_DENY;
    fields_refuse_empty(d, rule, "type");
    fields_refuse_empty(d, rule, "host");
    if (acl.permission == ACL_DENY) fields_refuse_empty(d, resource, "patternType");
    fields_note_gap(d, resource, "patternType", DECLARE_GAP_ACLS);
    acl.host = fields_name(d, fields_get(rule, "host"));
    if (fields_get(rule, "operation") == NULL) (void)fields_require(d, rule, "operations");
    declare_read_operations(d, acl, fields_get(rule, "operation"));
    declare_read_operations(d, acl, fields_get(rule, "operations"));
}

static void read_quotas(struct declaration *d, struct view user, declare_field *quotas)
{
    static const char *const names[] = {"producerByteRate", "consumerByteRate", "requestPercentage",
                                        "controllerMutationRate", NULL};
    static const char *const keys[] = {"producer_byte_rate", "consumer_byte_rate",
                                       "request_percentage", "controller_mutation_rate"};
    struct declare_quota quota = {
        .entity = {user, VIEW_NULL, VIEW_NULL}
    };
    fields_check_leniently(d, quotas, names);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        quota.key = view_of_string(keys[i]);
        declare_read_quota(d, quota, fields_get(quotas, names[i]));
    }
}

static struct view secret_id(struct declaration *d, struct view name, struct view key)
{
    return declare_format(&d->arena, "%.*s/%.*s", (int)MIN(name.size, 253U),
                          name.null ? "" : view_string(name), VIEW_ARG(key));
}

/* Without a reference, Strimzi generates a password into a Secret with the user's name. */
static void read_credential(struct declaration *d, struct view name, declare_field *authentication)
{
    struct declare_user *user = declare_add_user(d, name, authentication->place);
    declare_field *reference = fields_require(
        d, fields_require(d, fields_get(authentication, "password"), "valueFrom"), "secretKeyRef");
    struct view key = VIEW("password");
    if (reference != NULL) {
        /* Placeholders do no harm here: the password may come from a variable. */
        name = fields_text(d, fields_require(d, reference, "name"));
        key = fields_text(d, fields_require(d, reference, "key"));
        fields_check_name(d, reference->place, name);
        fields_check_name(d, reference->place, key);
    }
    user->mechanisms = 1U << SASL_SCRAM_SHA_512;
    user->is_optional = true;
    user->secret = secret_id(d, name, key);
    user->no_password = view_string(
        declare_format(&d->arena, "%s, or add the Secret \"%.*s\" with the key \"%.*s\"",
                       user->no_password, VIEW_ARG(name), VIEW_ARG(key)));
}

static void read_user(struct declaration *d, declare_field *object, declare_field *spec)
{
    declare_field *authentication = fields_get(spec, "authentication");
    declare_field *authorization = fields_get(spec, "authorization");
    struct view name = fields_name(d, name_of(d, object));
    fields_check_leniently(d, spec,
                           DECLARE_WORDS("authentication", "authorization", "quotas", "template"));
    fields_check_leniently(d, authentication, DECLARE_WORDS("type", "password"));
    fields_check_leniently(d, authorization, DECLARE_WORDS("type", "acls"));
    (void)fields_choice(d, fields_get(authorization, "type"), DECLARE_WORDS("simple"));
    int type = fields_choice(d, fields_require(d, authentication, "type"),
                             DECLARE_WORDS("scram-sha-512", "tls", "tls-external"));
    if (!declare_is_valid(d)) return;
    if (type == AUTHENTICATION_SCRAM) read_credential(d, name, authentication);
    if (type >= AUTHENTICATION_TLS) name = declare_format(&d->arena, "CN=%s", view_string(name));
    struct view principal = declare_add_principal(d, name);
    fields_note_gap(d, object, "spec", DECLARE_GAP_ACLS);
    fields_note_gap(d, spec, "authorization", DECLARE_GAP_ACLS);
    fields_note_gap(d, authorization, "acls", DECLARE_GAP_ACLS);
    fields_check_name(d, object->place, principal);
    const declare_members *rules = fields_items(d, fields_get(authorization, "acls"));
    declare_foreach (rule, *rules)
        read_acl(d, principal, rule);
    read_quotas(d, name, fields_get(spec, "quotas"));
}

/* A Secret may be for something else, so a value that cannot be read is null and no error yet. */
static void read_secret(struct declaration *d, declare_field *object, const char *section)
{
    declare_field *name = fields_get(fields_get(object, "metadata"), "name");
    declare_field *values = fields_get(object, section);
    if (name == NULL || values == NULL) return;
    declare_foreach (member, values->value->members) {
        struct view value = member->value->text;
        if (strcmp(section, "data") == 0 && !declare_is_placeholder(value))
            value = declare_copy(&d->arena, view_unbase64(&d->arena, value));
        if (member->value->type == DECLARE_NULL || member->value->type > DECLARE_STRING ||
            fields_get(object, "sops") != NULL)
            value = VIEW_NULL;
        *DECLARE_ADD(&d->arena, d->secrets) = (struct declare_pair){
            secret_id(d, name->value->text, member->key), value, member->place};
    }
}

static void check_api_version(struct declaration *d, declare_field *object)
{
    struct view version = fields_text(d, fields_get(object, "apiVersion"));
    if (!version.null && !view_skip(&version, "kafka.strimzi.io/"))
        declare_fail(d, object->place, "\"%.100s\" is " DECLARE_FOREIGN_FORMAT,
                     view_string(version));
}

/* A misspelled kind must not be skipped like the kinds of other tools. */
static bool is_kind(struct declaration *d,
                    declare_field *object,
                    struct view kind,
                    const char *wanted)
{
    if (nearest_distance(kind, view_of_string(wanted)) > 1) return false;
    if (!view_is(kind, wanted))
        declare_fail(d, fields_get(object, "kind")->place,
                     "unknown kind \"%s\"; did you mean \"%s\"?", view_string(kind), wanted);
    d->has_own_document = true;
    check_api_version(d, object);
    fields_check(d, object, DECLARE_WORDS("apiVersion", "kind", "metadata", "spec", "status"));
    const declare_members *metadata = fields_members(d, fields_get(object, "metadata"));
    declare_foreach (member, *metadata)
        if (config_list_has(VIEW(SPEC_KEYS), member->key))
            declare_fail(d, member->place,
                         "\"%s\" does not belong below \"metadata\"; check the indentation",
                         view_string(member->key));
    return true;
}

/* Any other kind may contain or refer to topics, as a ConfigMap or a Kustomization can. */
static bool declares_nothing(struct view kind)
{
    static const char *const kinds[] = {"Kafka",          "KafkaNodePool", "KafkaConnect",
                                        "KafkaConnector", "KafkaBridge",   "KafkaMirrorMaker2",
                                        "KafkaRebalance", "Namespace",     "Service",
                                        "Deployment"};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (view_is(kind, kinds[i])) return true;
    return false;
}

/* Such as Redpanda's Topic and User, or Jikkou's KafkaPrincipalAuthorization. */
static void note_foreign_kind(struct declaration *d, declare_field *object, struct view kind)
{
    static const char *const parts[] = {"Topic",  "User",      "ACL",        "Acl",
                                        "Schema", "Principal", "Rolebinding"};
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (!view_contains(kind, parts[i])) continue;
        declare_warn(d, object->place,
                     "this %.100s is skipped, because it is " DECLARE_FOREIGN_FORMAT,
                     view_string(kind));
        if (d->first_foreign.source == NULL) d->first_foreign = object->place;
        return;
    }
}

bool declare_read_kubernetes(struct declaration *d, declare_field *object)
{
    struct view kind = fields_text(d, fields_require(d, object, "kind"));
    bool found = false;
    if (kind.null) return false;
    if (!view_in_range(kind, '!', '~'))
        return declare_fail(d, object->place, "a \"kind\" must be one word of ASCII letters");
    if (is_kind(d, object, kind, "KafkaTopic")) {
        read_topic(d, object, fields_get(object, "spec"));
        return true;
    }
    if (is_kind(d, object, kind, "KafkaUser")) {
        read_user(d, object, fields_get(object, "spec"));
        return true;
    }
    if (view_is(kind, "Secret")) {
        if (d->first_secret.source == NULL) d->first_secret = object->place;
        read_secret(d, object, "stringData");
        read_secret(d, object, "data");
        return true;
    }
    if (view_is(kind, "KafkaTopicList") || view_is(kind, "KafkaUserList")) {
        check_api_version(d, object);
    } else if (!view_is(kind, "List")) {
        note_foreign_kind(d, object, kind);
        if (!declares_nothing(kind))
            declare_note_skipped(d, object->place,
                                 "this document is skipped because of its \"kind\"");
        return false;
    }
    if (fields_get(object, "items") == NULL)
        declare_note_skipped(d, object->place, "this list has no \"items\"");
    const declare_members *items = fields_items(d, fields_get(object, "items"));
    if (items->count == 0)
        declare_note_gap(d, (struct declare_gap){object->place, "this list is empty",
                                                 DECLARE_GAP_TOPICS | DECLARE_GAP_ACLS});
    declare_foreach (item, *items)
        found |= declare_read_kubernetes(d, item);
    return found;
}
