/* read_native.c - Dohle's own format. See read.h. */
#include <string.h>

#include "core/acl/acl.h"
#include "core/config.h"
#include "declare/read.h"
#include "security/sasl/sasl.h"

#define QUOTA_KEYS                                                                                 \
    "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",  \
        "connection_creation_rate"
#define NO_PASSWORD_HERE                                                                           \
    "a password does not belong in this file; use \"password-file: PATH\" or \"password-env: NAME\""
/* In the order of enum acl_type. */
#define RESOURCE_KEYS "topic", "group", "cluster", "transactional-id", "delegation-token", "user"

/* ---- topics ---------------------------------------------------------------------------------- */

static struct declare_payload read_payload(struct declaration *d, declare_field *field)
{
    if (field == NULL || field->value->type == DECLARE_NULL)
        return (struct declare_payload){VIEW_NULL, VIEW_NULL};
    if (field->value->type == DECLARE_BINARY)
        return (struct declare_payload){field->value->text, VIEW_NULL};
    struct view json = fields_json(d, field);
    return (struct declare_payload){
        field->value->type < DECLARE_SEQUENCE ? field->value->text : json, json};
}

static void read_record(struct declaration *d, struct declare_topic *topic, declare_field *item)
{
    struct declare_record *record = DECLARE_ADD(&d->arena, topic->records);
    fields_check(d, item, DECLARE_WORDS("value", "key", "headers", "partition", "timestamp"));
    record->place = item->place;
    record->key = read_payload(d, fields_get(item, "key"));
    record->value = read_payload(d, fields_get(item, "value"));
    record->partition =
        (int32_t)fields_integer(d, fields_get(item, "partition"), 0, DECLARE_PARTITIONS_MAX);
    record->timestamp_ms = fields_integer(d, fields_get(item, "timestamp"), 0, INT64_MAX);
    const declare_members *headers = fields_members(d, fields_get(item, "headers"));
    fields_check_values(d, fields_get(item, "headers"));
    declare_foreach (header, *headers)
        *DECLARE_ADD(&d->arena, record->headers) =
            (struct declare_pair){header->key, read_payload(d, header).bytes, header->place};
}

static void read_topic(struct declaration *d, declare_field *entry)
{
    const char *const *keys = DECLARE_WORDS("partitions", "replicas", "config", "records");
    if (entry->value->type == DECLARE_PLAIN)
        declare_fail(
            d, entry->place,
            "\"%.300s\" is read as a topic's name; write a topic as \"NAME: {partitions: 3}\", or check the indentation",
            view_string(entry->key));
    declare_foreach (member, entry->value->members) {
        struct view key = member->key;
        if (!view_skip(&key, "x-") &&
            (declare_has_suffix(key, "schema") || view_is(key, "schemas")))
            declare_fail(
                d, member->place,
                "a schema belongs in the top-level section \"schemas\", as in \"schemas: {%.300s-value: {file: FILE}}\"",
                view_string(entry->key));
    }
    fields_check(d, entry, keys);
    struct declare_topic *topic = declare_read_topic(d, entry->key, entry->place, entry);
    const declare_members *records = fields_items(d, fields_get(entry, "records"));
    declare_foreach (item, *records)
        read_record(d, topic, item);
}

/* ---- schemas --------------------------------------------------------------------------------- */

static const char *read_schema_type(struct declaration *d, declare_field *entry)
{
    static const char *const types[] = {"AVRO", "PROTOBUF", "JSON", NULL};
    static const char *const extensions[] = {".avsc", ".proto", ".json"};
    int type = fields_choice(d, fields_get(entry, "type"), types);
    if (type >= 0) return types[type];
    for (size_t i = 0; i < ARRAY_SIZE(extensions); i++)
        if (declare_has_suffix(fields_text(d, fields_get(entry, "file")), extensions[i]))
            return types[i];
    declare_fail(
        d, entry->place,
        "give the schema a \"type\" (avro, protobuf or json), or a \"file\" that ends in .avsc, .proto or .json");
    return types[0];
}

static struct view read_schema_text(struct declaration *d, declare_field *entry)
{
    declare_field *file = fields_get(entry, "file");
    declare_field *inline_text = fields_get(entry, "schema");
    struct view text = read_payload(d, inline_text).bytes;
    if ((file == NULL) == (inline_text == NULL))
        declare_fail(d, entry->place, "a subject needs either \"file\" or \"schema\"");
    const char *problem = file == NULL ? NULL : declare_read_named_file(d, file, &text);
    if (problem != NULL) declare_fail(d, file->place, "%s", problem);
    /* A registry takes an empty schema for the latest one. */
    if (text.null || config_trim(text).size == 0 || !out_is_utf8(text))
        declare_fail(d, entry->place, "the schema is empty or not UTF-8");
    return text;
}

static void read_schema(struct declaration *d, declare_field *entry)
{
    static const char *const levels[] = {"NONE",
                                         "BACKWARD",
                                         "BACKWARD_TRANSITIVE",
                                         "FORWARD",
                                         "FORWARD_TRANSITIVE",
                                         "FULL",
                                         "FULL_TRANSITIVE",
                                         NULL};
    struct declare_schema *schema = DECLARE_ADD(&d->arena, d->schemas);
    fields_check(d, entry, DECLARE_WORDS("file", "schema", "type", "compatibility", "references"));
    schema->subject = fields_key_name(d, entry);
    schema->place = entry->place;
    schema->text = read_schema_text(d, entry);
    schema->type = read_schema_type(d, entry);
    int level = fields_choice(d, fields_get(entry, "compatibility"), levels);
    if (level >= 0) schema->compatibility = levels[level];
    const declare_members *references = fields_items(d, fields_get(entry, "references"));
    declare_foreach (item, *references) {
        struct declare_reference *reference = DECLARE_ADD(&d->arena, schema->references);
        fields_check(d, item, DECLARE_WORDS("name", "subject", "version"));
        reference->name = fields_name(d, fields_require(d, item, "name"));
        reference->subject = fields_name(d, fields_require(d, item, "subject"));
        reference->version = (int32_t)fields_integer(d, fields_get(item, "version"), 1, INT32_MAX);
    }
}

/* ---- users, ACLs and quotas ------------------------------------------------------------------ */

static void read_password_file(struct declaration *d,
                               struct declare_user *user,
                               declare_field *file)
{
    struct view text = VIEW_NULL;
    user->no_password = declare_read_named_file(d, file, &text);
    for (uint32_t at = text.size; at > 0 && text.data[at - 1] <= ' '; at--)
        if (text.data[at - 1] == '\n' || text.data[at - 1] == '\r') text.size = at - 1;
    user->password = declare_copy(&d->arena, text);
}

/* A template may have put the password in place of the name, so only a usual name is printed. */
static void read_password_variable(struct declaration *d,
                                   struct declare_user *user,
                                   struct view name)
{
    declare_password_from_variable(d, user, name);
    if (strspn(view_string(name), "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") < name.size ||
        !view_contains(name, "_"))
        user->no_password = "set the environment variable whose name is in \"password-env\"";
}

/* In {hunter2} and {password:hunter2}, the password is a key, which fields_check() would print. */
static bool may_have_password(declare_field *member)
{
    struct view key = member->key;
    if (view_is(key, "password") || view_contains(key, "password:") ||
        view_contains(key, "password="))
        return true;
    return member->value->type == DECLARE_NULL && !view_skip(&key, "x-") &&
           !view_is(key, "mechanism") && !view_is(key, "password-file") &&
           !view_is(key, "password-env");
}

static void read_user(struct declaration *d, declare_field *entry)
{
    declare_foreach (member, entry->value->members)
        if (may_have_password(member)) declare_fail(d, member->place, NO_PASSWORD_HERE);
    fields_check(d, entry, DECLARE_WORDS("password-file", "password-env", "mechanism"));
    struct declare_user *user = declare_add_user(d, fields_key_name(d, entry), entry->place);
    (void)declare_add_principal(d, user->name);
    if (entry->value->type == DECLARE_NULL && user->password.null &&
        strpbrk(view_string(user->name), ":=") != NULL)
        declare_fail(d, entry->place,
                     NO_PASSWORD_HERE ", or give the value {} to a name with : or =");
    declare_field *file = fields_get(entry, "password-file");
    struct view variable = fields_name(d, fields_get(entry, "password-env"));
    int only = fields_choice(d, fields_get(entry, "mechanism"),
                             DECLARE_WORDS("SCRAM-SHA-256", "SCRAM-SHA-512"));
    user->mechanisms = only >= 0 ? 1U << (SASL_SCRAM_SHA_256 + only)
                                 : 1U << SASL_SCRAM_SHA_256 | 1U << SASL_SCRAM_SHA_512;
    if (file != NULL && !variable.null)
        declare_fail(d, entry->place, "give only one of \"password-file\" and \"password-env\"");
    if (file != NULL) read_password_file(d, user, file);
    if (!variable.null) read_password_variable(d, user, variable);
}

static void read_acl_resource(struct declaration *d,
                              struct declare_acl acl,
                              declare_field *entry,
                              declare_field *resource)
{
    acl.resource = fields_name(d, resource);
    if (acl.resource_type == ACL_CLUSTER) {
        (void)fields_choice(d, resource, DECLARE_WORDS("true"));
        acl.resource = ACL_CLUSTER_NAME;
    }
    acl.permission = ACL_ALLOW;
    declare_read_operations(d, acl, fields_get(entry, "allow"));
    acl.permission = ACL_DENY;
    declare_read_operations(d, acl, fields_get(entry, "deny"));
}

static void read_acl(struct declaration *d, declare_field *entry)
{
    static const char *const resources[] = {RESOURCE_KEYS};
    struct declare_acl acl = {.place = entry->place, .pattern_type = ACL_LITERAL};
    uint32_t before = d->acls.count;
    fields_check(d, entry,
                 DECLARE_WORDS("principal", "allow", "deny", RESOURCE_KEYS, "prefixed", "host"));
    declare_field *principal = fields_require(d, entry, "principal");
    bool denies = fields_get(entry, "deny") != NULL;
    fields_refuse_empty(d, entry, "host");
    fields_refuse_empty(d, entry, "deny");
    if (denies) fields_refuse_empty(d, entry, "prefixed");
    fields_note_gap(d, entry, "allow", DECLARE_GAP_ACLS);
    fields_note_gap(d, entry, "prefixed", DECLARE_GAP_ACLS);
    acl.principal = fields_name(d, principal);
    acl.host = fields_name(d, fields_get(entry, "host"));
    if (acl.principal.null) return;
    if (declare_lacks_name(acl.principal) && !principal->value->is_literal)
        declare_fail(
            d, principal->place,
            "the principal has no name, as after a variable that is not set; for everyone, write User:*");
    if (!view_contains(acl.principal, ":"))
        declare_fail(d, entry->place, "a principal has a type; did you mean \"User:%.300s\"?",
                     view_string(acl.principal));
    if (fields_choice(d, fields_get(entry, "prefixed"), DECLARE_WORDS("true", "false")) == 0)
        acl.pattern_type = ACL_PREFIXED;
    for (size_t i = 0; i < ARRAY_SIZE(resources); i++) {
        declare_field *resource = fields_get(entry, resources[i]);
        if (denies) fields_refuse_empty(d, entry, resources[i]);
        fields_note_gap(d, entry, resources[i], DECLARE_GAP_ACLS);
        acl.resource_type = (int8_t)(ACL_TOPIC + i);
        if (resource != NULL) read_acl_resource(d, acl, entry, resource);
    }
    if (d->acls.count == before)
        declare_fail(
            d, entry->place,
            "an ACL needs \"allow\" or \"deny\", and a resource such as \"topic\" or \"group\"");
}

static void read_quota(struct declaration *d, declare_field *entry)
{
    static const char *const keys[] = {QUOTA_KEYS};
    struct declare_quota quota = {0};
    uint32_t before = d->quotas.count;
    bool has_entity = false;
    fields_check(d, entry, DECLARE_WORDS("user", "client-id", "ip", QUOTA_KEYS));
    for (int i = 0; i < DECLARE_ENTITY_TYPES; i++) {
        declare_field *part = fields_get(entry, declare_entity_types[i]);
        fields_refuse_empty(d, entry, declare_entity_types[i]);
        fields_refuse_placeholder(d, part);
        quota.entity[i] = fields_text(d, part);
        if (quota.entity[i].size > 0) fields_check_name(d, entry->place, quota.entity[i]);
        has_entity |= !quota.entity[i].null;
        if (view_is(quota.entity[i], "*"))
            declare_warn(d, entry->place, "* is not a wildcard in a quota; for everyone, write %s",
                         DECLARE_DEFAULT_ENTITY);
    }
    struct view user = quota.entity[DECLARE_USER];
    if (view_skip(&user, "User:"))
        declare_warn(d, entry->place, "a quota names a user without \"User:\"");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        quota.key = view_of_string(keys[i]);
        declare_read_quota(d, quota, fields_get(entry, keys[i]));
    }
    if (!has_entity || d->quotas.count == before)
        declare_fail(
            d, entry->place,
            "a quota needs \"user\", \"client-id\" or \"ip\", and a limit such as \"producer_byte_rate\"");
}

/* ---- the document ---------------------------------------------------------------------------- */

static void read_prefix(struct declaration *d, declare_field *item)
{
    struct view prefix = fields_name(d, item);
    if (declare_has_suffix(prefix, "*")) declare_fail(d, item->place, "write the prefix without *");
    if (view_contains(prefix, ","))
        declare_fail(d, item->place, "write several prefixes as a list, such as [shop., billing.]");
    *DECLARE_ADD(&d->arena, d->prefixes) = (struct declare_prefix){prefix, .place = item->place};
}

/* A pattern that matches less than its author thinks would let a deletion through. */
static void read_exclusion(struct declaration *d, declare_field *item)
{
    struct view pattern = fields_name(d, item);
    if (!declare_is_valid(d)) return;
    if (strpbrk(view_string(pattern), "\\^$|()[]{}+?, ") != NULL ||
        declare_has_prefix(pattern, VIEW(".*")))
        declare_fail(
            d, item->place,
            "\"exclude\" takes a list of names, in which only * is special, such as [hr.eu.*, \"*-dlq\"]");
    if (strchr("._-", pattern.data[pattern.size - 1]) != NULL)
        declare_fail(d, item->place,
                     "\"exclude\" takes whole names; for a prefix, write \"%.300s*\"",
                     view_string(pattern));
    *DECLARE_ADD(&d->arena, d->exclusions) = (struct declare_exclusion){pattern, item->place};
}

static void read_each(struct declaration *d,
                      const declare_members *entries,
                      void (*read)(struct declaration *d, declare_field *entry))
{
    declare_foreach (entry, *entries)
        if (declare_is_valid(d)) read(d, entry);
}

void declare_read_native(struct declaration *d, declare_field *document)
{
    const declare_members *exclusions = fields_items(d, fields_get(document, "exclude"));
    d->has_own_document = true;
    fields_check(d, document, DECLARE_SECTIONS);
    fields_refuse_empty(d, document, "exclude");
    if (exclusions->count == 0 && fields_get(document, "exclude") != NULL)
        declare_fail(d, fields_get(document, "exclude")->place,
                     "\"exclude\" is an empty list; give it a name, or remove the key");
    fields_note_gap(d, document, "topics", DECLARE_GAP_TOPICS);
    fields_note_gap(d, document, "acls", DECLARE_GAP_ACLS);
    read_each(d, exclusions, read_exclusion);
    read_each(d, fields_items(d, fields_get(document, "prefix")), read_prefix);
    read_each(d, fields_members(d, fields_get(document, "topics")), read_topic);
    read_each(d, fields_members(d, fields_get(document, "schemas")), read_schema);
    read_each(d, fields_members(d, fields_get(document, "users")), read_user);
    read_each(d, fields_items(d, fields_get(document, "acls")), read_acl);
    read_each(d, fields_items(d, fields_get(document, "quotas")), read_quota);
}
