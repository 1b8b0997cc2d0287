/* read_common.c - see read.h. */
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "admin/resources/acls.h"
#include "admin/tasks/config_input.h"
#include "core/acl/acl.h"
#include "core/controller/cluster_internal.h"
#include "declare/read.h"

#define CONFIGS_MAX     1000
#define ACLS_MAX        500000
#define RECENT_WARNINGS 16U

/* Helm renders 604800000 as 6.048e+08, which Kubernetes turns back into an integer. */
static struct view without_exponent(struct declaration *d,
                                    const struct config_def *def,
                                    struct view value)
{
    char *end = NULL;
    if (def == NULL || (def->type != CONFIG_INT && def->type != CONFIG_LONG) ||
        !view_contains(value, "e+"))
        return value;
    double number = strtod(view_string(value), &end);
    return *end == '\0' && declare_is_whole(number)
               ? declare_format(&d->arena, "%lld", (long long)number)
               : value;
}

/* Names and ranges differ between versions of Kafka, so the cluster validates those. */
void declare_add_config(struct declaration *d,
                        struct declare_topic *topic,
                        struct declare_pair config)
{
    const struct config_def *def = config_find(CONFIG_TOPIC, config.name);
    const char *name = view_string(config.name);
    fields_check_name(d, config.place, config.name);
    if (config.value.null)
        declare_fail(
            d, config.place,
            "\"%s\" needs a value, after a colon and a space; within braces, put a value with a comma in quotes",
            declare_key_text(&d->arena, config.name));
    if (config.value.size > INT16_MAX)
        declare_fail(d, config.place, "the value of \"%.100s\" has more than %d bytes", name,
                     INT16_MAX);
    if (!declare_is_valid(d)) return;
    config.value = declare_copy(
        &d->arena, config_input_value(CONFIG_TOPIC, config.name, config.value, &d->arena));
    config.value = without_exponent(d, def, config.value);
    enum config_fault fault = def == NULL ? CONFIG_OK : config_check(def, config.value);
    if (declare_is_managed_config(config.name)) {
        declare_warn(d, config.place, "%s is left out, because reassignments and mirrors manage it",
                     name);
    } else if (fault != CONFIG_OK && fault != CONFIG_E_RANGE) {
        struct view requirement = config_requirement(def, fault, &d->arena);
        struct view hint = config_input_hint(CONFIG_TOPIC, config.name, config.value, &d->arena);
        declare_fail(d, config.place, "%s %.*s, not \"%.100s\"%s%.*s", name, VIEW_ARG(requirement),
                     view_string(config.value), hint.null ? "" : "; ", VIEW_ARG(hint));
    } else if (topic->configs.count == CONFIGS_MAX) {
        declare_fail(d, config.place, "a topic has at most %d configs", CONFIGS_MAX);
    } else {
        *DECLARE_ADD(&d->arena, topic->configs) = config;
    }
}

static struct view config_value(struct declaration *d, declare_field *field)
{
    struct out list;
    fields_refuse_placeholder(d, field);
    if (field->value->type != DECLARE_SEQUENCE) return fields_text(d, field);
    out_init(&list, d->arena.mem);
    declare_foreach (item, field->value->members) {
        if (item != field->value->members.items) out_char(&list, ',');
        out_view(&list, fields_text(d, item));
    }
    return declare_take(&d->arena, &list);
}

struct declare_topic *declare_read_topic(struct declaration *d,
                                         struct view name,
                                         struct declare_place place,
                                         declare_field *spec)
{
    struct declare_topic *topic = DECLARE_ADD(&d->arena, d->topics);
    struct view fault = cluster_topic_name_fault(name);
    if (!fault.null)
        declare_fail(d, place, "topic \"%.*s\": %.*s", VIEW_ARG(name), VIEW_ARG(fault));
    topic->name = name;
    topic->place = place;
    topic->partitions =
        (int32_t)fields_integer(d, fields_get(spec, "partitions"), 1, DECLARE_PARTITIONS_MAX);
    topic->replicas = (int32_t)fields_integer(d, fields_get(spec, "replicas"), 1, INT16_MAX);
    declare_field *empty = fields_get_empty(spec, "config");
    if (empty != NULL) topic->empty_config = empty->place;
    const declare_members *configs = fields_members(d, fields_get(spec, "config"));
    declare_foreach (config, *configs)
        declare_add_config(
            d, topic, (struct declare_pair){config->key, config_value(d, config), config->place});
    return topic;
}

void declare_password_from_variable(struct declaration *d,
                                    struct declare_user *user,
                                    struct view variable)
{
    struct view value = view_of_string(getenv(view_string(variable)));
    user->password = value.size > 0 ? declare_copy(&d->arena, value) : VIEW_NULL;
    user->no_password = view_string(
        declare_format(&d->arena, "set the environment variable %s", view_string(variable)));
}

struct view declare_add_principal(struct declaration *d, struct view user)
{
    struct view principal = declare_format(&d->arena, "User:%s", view_string(user));
    *DECLARE_ADD(&d->arena, d->principals) = principal;
    return principal;
}

struct declare_user *declare_add_user(struct declaration *d,
                                      struct view name,
                                      struct declare_place place)
{
    struct declare_user *user = DECLARE_ADD(&d->arena, d->users);
    char *upper = declare_get(&d->arena, name.size + 1U);
    fields_check_name(d, place, name);
    user->name = name;
    user->place = place;
    for (uint32_t i = 0; i < name.size; i++)
        upper[i] = (char)(isalnum(name.data[i]) ? toupper(name.data[i]) : '_');
    declare_password_from_variable(d, user, declare_format(&d->arena, "SCRAM_PASSWORD_%s", upper));
    return user;
}

/* An entry makes an ACL for each resource and operation, but gets each warning once. */
static void warn_about_acl(struct declaration *d, const struct declare_acl *acl)
{
    struct access_control_entry_record record = declare_acl_record(acl);
    struct acls_warnings found;
    if (!declare_is_valid(d)) return;
    acls_find_mistakes(&record, "add \"prefixed: true\" (Strimzi: \"patternType: prefix\")",
                       &found);
    for (uint32_t i = 0; i < found.count; i++) {
        uint32_t last = d->warnings.count;
        declare_warn(d, acl->place, "%s", found.texts[i]);
        for (uint32_t at = last - MIN(last, RECENT_WARNINGS); at < last; at++)
            if (strcmp(d->warnings.items[at], d->warnings.items[last]) == 0)
                d->warnings.count = last;
    }
}

void declare_read_operations(struct declaration *d,
                             struct declare_acl acl,
                             declare_field *operations)
{
    const declare_members *items = fields_items(d, operations);
    uint32_t seen = 0;
    if (acl.host.null) acl.host = VIEW("*");
    declare_foreach (item, *items) {
        struct view rest = config_list(fields_name(d, item));
        for (struct view name; config_list_next(&rest, &name);) {
            acl.operation = acl_code(ACL_OPERATIONS, name);
            if (acl.operation <= ACL_ANY)
                declare_fail(
                    d, item->place,
                    "\"%.*s\" is no operation such as read, write, describe or all; `dohle help acl add` lists them",
                    VIEW_ARG(name));
            if ((seen & 1U << acl.operation) != 0) continue;
            *DECLARE_ADD(&d->arena, d->acls) = acl;
            warn_about_acl(d, &acl);
            seen |= 1U << acl.operation;
        }
    }
    if (d->acls.count > ACLS_MAX)
        declare_fail(d, acl.place,
                     "there are more than %d ACLs; use prefixes, or apply them in parts", ACLS_MAX);
}

void declare_read_quota(struct declaration *d, struct declare_quota quota, declare_field *value)
{
    struct view text = fields_text(d, value);
    if (text.null) return;
    quota.place = value->place;
    if (!config_parse_double(text, &quota.value) || !isfinite(quota.value) || quota.value <= 0)
        declare_fail(d, value->place, "%s must be a number above 0, not \"%.100s\"",
                     view_string(value->key), view_string(text));
    quota.value = strtod(view_string(text), NULL); /* Rounds as an export expects. */
    *DECLARE_ADD(&d->arena, d->quotas) = quota;
}
