/* foreign_values.c - see foreign_values.h. */
#include "copy/cluster/foreign_values.h"

#include "base/map.h"
#include "core/acl/acl.h"
#include "core/config.h"
#include "core/controller/cluster_acl.h"
#include "core/quota/quota.h"

#define LONG_MAX_TEXT "9223372036854775807"
#define INT_MAX_TEXT  "2147483647"
#define NO_HOST       "none" /* It is no address, so it matches no client. */

/* Redpanda turns a limit off with a negative value, and has sizes of 64 bits. */
static const struct {
    const char *name;
    int64_t min, max;
    const char *replacement;
} translations[] = {
    {"delete.retention.ms", INT64_MIN,       -1,        LONG_MAX_TEXT},
    {"flush.messages",      0,               0,         "1"          },
    {"flush.ms",            INT64_MIN,       -1,        LONG_MAX_TEXT},
    {"max.message.bytes",   INT32_MAX + 1LL, INT64_MAX, INT_MAX_TEXT },
    {"retention.ms",        INT64_MIN,       -2,        "-1"         },
    {"segment.bytes",       0,               1048575,   "1048576"    },
    {"segment.bytes",       INT32_MAX + 1LL, INT64_MAX, INT_MAX_TEXT },
    {"segment.index.bytes", 0,               3,         "4"          },
    {"segment.ms",          INT64_MIN,       -1,        LONG_MAX_TEXT},
    {"segment.ms",          0,               0,         "1"          },
};

static void warn_once(struct brokers *source, struct view text)
{
    uint64_t hash = map_hash(0, text);
    if (source->talk.arena.failed) backup_out_of_memory();
    backup_foreach (known, source->warned)
        if (*known == hash) return;
    *BACKUP_ADD(&source->job->arena, source->warned) = hash;
    copy_warn(source->job, "%.*s", VIEW_ARG(text));
}

static struct view describe_acl(struct arena *arena, const struct backup_acl *acl)
{
    return view_format(arena, "the ACL of %.*s for %s \"%.*s\" from host \"%.*s\"",
                       VIEW_ARG(acl->principal), acl_name(ACL_TYPES, (int8_t)acl->resource_type),
                       VIEW_ARG(acl->resource), VIEW_ARG(acl->host));
}

struct view foreign_values_describe_quota(struct arena *arena, const struct backup_quota *quota)
{
    struct view text =
        view_format(arena, "the quota %.*s=%.15g of", VIEW_ARG(quota->key), quota->value);
    backup_foreach (part, quota->entity)
        text = part->value.null ? view_format(arena, "%.*s the default %.*s", VIEW_ARG(text),
                                              VIEW_ARG(part->name))
                                : view_format(arena, "%.*s %.*s \"%.*s\"", VIEW_ARG(text),
                                              VIEW_ARG(part->name), VIEW_ARG(part->value));
    return text;
}

/* ---- translating ----------------------------------------------------------------------------- */

/* Without a topic, the config is one of the source's defaults. */
static void translate_config(struct brokers *source,
                             const struct backup_topic *topic,
                             struct backup_pair *config)
{
    struct arena *arena = &source->talk.arena;
    int64_t value = 0;
    if (!config_parse_int64(config->value, &value)) return;
    for (size_t i = 0; i < ARRAY_SIZE(translations); i++) {
        if (value < translations[i].min || value > translations[i].max ||
            !view_is(config->name, translations[i].name))
            continue;
        struct view owner = topic == NULL
                                ? VIEW("the source's default")
                                : view_format(arena, "topic \"%.*s\"", VIEW_ARG(topic->name));
        warn_once(source,
                  view_format(arena, "%.*s has %s=%lld, which is copied as %s", VIEW_ARG(owner),
                              translations[i].name, (long long)value, translations[i].replacement));
        config->value = view_of_string(translations[i].replacement);
    }
}

void foreign_values_translate_topic(struct brokers *source, struct backup_topic *topic)
{
    backup_foreach (config, topic->configs)
        translate_config(source, topic, config);
    backup_foreach (config, topic->defaults)
        translate_config(source, NULL, config);
}

/* Such an ACL applies to no client. It is kept, because any ACL closes its resource to others. */
void foreign_values_translate_acl(struct brokers *source, struct backup_acl *acl)
{
    struct arena *arena = &source->talk.arena;
    if (cluster_acl_host_fault(acl->host).null) return;
    struct view text = describe_acl(arena, acl);
    warn_once(source,
              view_format(arena,
                          "%.*s matches no client, and is copied with the host \"" NO_HOST "\"",
                          VIEW_ARG(text)));
    acl->host = VIEW(NO_HOST);
}

/* A quota of 0 throttles as much as possible. As a default, it would also stop the copy itself. */
void foreign_values_translate_quota(struct brokers *source, struct backup_quota *quota)
{
    struct arena *arena = &source->talk.arena;
    const struct quota_key *key = quota_key(quota->key);
    bool is_default = true;
    backup_foreach (part, quota->entity)
        is_default &= part->value.null;
    if (key == NULL || quota->value != 0 || is_default) return;
    struct view text = foreign_values_describe_quota(arena, quota);
    quota->value = key->number == QUOTA_DOUBLE ? 0.001 : 1;
    warn_once(source, view_format(arena, "%.*s is copied as %g", VIEW_ARG(text), quota->value));
}

/* ---- checking -------------------------------------------------------------------------------- */

enum copy_result foreign_values_check_acls(struct brokers *to, const struct backup_state *state)
{
    enum copy_result result = COPY_OK;
    backup_foreach (acl, state->acls) {
        struct view fault = cluster_acl_fault(&(struct create_acls_request_acl_creation){
            (int8_t)acl->resource_type, acl->resource, (int8_t)acl->pattern_type, acl->principal,
            acl->host, (int8_t)acl->operation, .permission_type = (int8_t)acl->permission});
        if (fault.null) continue;
        struct view text = describe_acl(&to->talk.arena, acl);
        (void)copy_fail(
            to->job,
            "this cluster refuses %.*s: %.*s; remove it in the source, or use --exclude-user",
            VIEW_ARG(text), VIEW_ARG(fault));
        result = COPY_FAILED;
    }
    return result;
}
