/* remedies.c - see remedies.h. */
#include "copy/mirror/standby/remedies.h"

#include "admin/zookeeper_mode.h"
#include "copy/cluster/capabilities.h"
#include "copy/mirror/standby/stored_options.h"
#include "copy/mirror/standby/takeover.h"
#include "core/acl/acl.h"
#include "text/shell.h"
#include "text/view_text.h"

#define NAMED_MAX 10U /* Of each kind. */

/* ---- commands -------------------------------------------------------------------------------- */

/* As one word of a shell. */
static const char *quoted(struct mirror *mirror, struct view text)
{
    return shell_quote(backup_get(&mirror->arena, SHELL_QUOTE_BYTES(text.size)), text);
}

/* Empty for the null view. */
static const char *option(struct mirror *mirror, const char *name, struct view value)
{
    return value.null
               ? ""
               : view_string(view_format(&mirror->arena, " %s %s", name, quoted(mirror, value)));
}

static backup_pairs stored(struct mirror *mirror)
{
    struct view word = mirror->options;
    backup_foreach (topic, mirror->topics)
        if (word.size == 0 && mirror->job->options.from == NULL)
            word = mirror_checkpoints_report(&mirror->checkpoints, topic->stored.mirror_id).options;
    return stored_options_decode(&mirror->arena, word);
}

struct cluster_options {
    struct view address, config;
};

static struct cluster_options local_cluster(const struct mirror *mirror)
{
    const struct copy_options *options = &mirror->job->options;
    return (struct cluster_options){view_of_string(mirror->to.talk.config.bootstrap),
                                    view_of_string(options->client_config)};
}

static struct cluster_options source_cluster(struct mirror *mirror)
{
    const struct copy_options *options = &mirror->job->options;
    if (options->from != NULL)
        return (struct cluster_options){view_of_string(options->from),
                                        view_of_string(options->from_config)};
    backup_pairs pairs = stored(mirror);
    struct view address = backup_value(&pairs, VIEW("from"));
    return (struct cluster_options){address.null ? VIEW("HOST:PORT") : address,
                                    backup_value(&pairs, VIEW("from-config"))};
}

const char *remedies_command(struct mirror *mirror, enum remedy_target target, struct view words)
{
    bool is_local = target == REMEDY_HERE || target == REMEDY_FORWARD;
    struct cluster_options to = is_local ? local_cluster(mirror) : source_cluster(mirror);
    struct cluster_options from = is_local ? source_cluster(mirror) : local_cluster(mirror);
    if (target == REMEDY_FORWARD || target == REMEDY_BACKWARD)
        words = view_format(&mirror->arena, "mirror %.*s%s%s", VIEW_ARG(words),
                            option(mirror, "--from", from.address),
                            option(mirror, "--from-config", from.config));
    return view_string(view_format(&mirror->arena, "dohle %.*s%s%s", VIEW_ARG(words),
                                   option(mirror, "-b", to.address),
                                   option(mirror, "-F", to.config)));
}

static struct view add_options(struct mirror *mirror,
                               struct view words,
                               const char *name,
                               const copy_strings *values)
{
    backup_foreach (value, *values)
        words = view_format(&mirror->arena, "%.*s%s", VIEW_ARG(words),
                            option(mirror, name, view_of_string(*value)));
    return words;
}

const char *remedies_demote(struct mirror *mirror, enum remedy_target direction, const char *flags)
{
    const struct copy_options *options = &mirror->job->options;
    struct view words = view_format(&mirror->arena, "demote %s", flags);
    if (direction == REMEDY_FORWARD || options->rename.count == 0) {
        words = add_options(mirror, words, "--topic", &options->topic);
        words = add_options(mirror, words, "--exclude-topic", &options->exclude_topic);
        words = add_options(mirror, words, "--rename", &options->rename);
    } else if (options->topic.count + options->exclude_topic.count > 0) {
        /* The patterns are for the other cluster's names. */
        backup_foreach (topic, mirror->topics)
            words = view_format(&mirror->arena, "%.*s%s", VIEW_ARG(words),
                                option(mirror, "--topic", topic->name));
    }
    return remedies_command(mirror, direction, words);
}

/* The first hint changes nothing, because the wrong one of the others demotes production. */
void remedies_print_directions(struct mirror *mirror, const char *flags)
{
    struct copy_job *job = mirror->job;
    copy_hint(job, "to see where your consumers are, run `%s` and `%s`",
              remedies_in_source(mirror, "group list"), remedies_here(mirror, "group list"));
    copy_hint(job, "if your applications run on %s, run `%s`", job->options.from,
              remedies_demote(mirror, REMEDY_FORWARD, flags));
    if (!capabilities_is_kafka(&mirror->from))
        copy_hint(job, "if your applications run on %s, run `%s`", mirror->to.talk.config.bootstrap,
                  remedies_demote(mirror, REMEDY_BACKWARD, flags));
}

const char *remedies_run(struct mirror *mirror)
{
    struct view words = VIEW("run");
    backup_pairs pairs = stored(mirror);
    backup_foreach (pair, pairs)
        if (!view_is(pair->name, "source") && !view_is(pair->name, "login") &&
            !view_is(pair->name, "from") && !view_is(pair->name, "from-config"))
            words = view_format(&mirror->arena, "%.*s --%.*s %s", VIEW_ARG(words),
                                VIEW_ARG(pair->name), quoted(mirror, pair->value));
    return remedies_command(mirror, REMEDY_FORWARD, words);
}

/* ---- topics ---------------------------------------------------------------------------------- */

/* --topic takes the name in the source. */
static const char *demote_topic(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct view name = topic->source == NULL ? topic->name : topic->source->name;
    struct view rule =
        view_equal(name, topic->name)
            ? VIEW_NULL
            : view_format(&mirror->arena, "%.*s=%.*s", VIEW_ARG(name), VIEW_ARG(topic->name));
    return remedies_mirror(mirror, REMEDY_FORWARD, "demote --topic %s%s --set-aside ARCHIVE",
                           quoted(mirror, name), option(mirror, "--rename", rule));
}

static void print_for_copy(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct copy_job *job = mirror->job;
    const char *name = quoted(mirror, topic->name);
    const char *deletion = remedies_here(mirror, "topic delete %s", name);
    const char *promotion =
        remedies_here(mirror, "mirror promote --without-source --topic %s", name);
    enum mirror_condition condition = mirror_condition_of(mirror, topic);
    if (condition == CONDITION_RECREATED || mirror_count_stopped(topic) > 0) {
        copy_hint(job, "to copy topic %s again, run `%s`", name, deletion);
        copy_hint(job, "to save its records instead, run `%s`, and then `%s`", promotion,
                  demote_topic(mirror, topic));
    } else if (condition == CONDITION_SOURCE_DELETED) {
        copy_hint(job, "to delete topic %s here too, run `%s`; to keep it, run `%s`", name,
                  deletion, promotion);
    } else if (condition == CONDITION_PROMOTING) {
        copy_hint(job, "to finish the promotion, run `%s`", promotion);
    } else if (condition == CONDITION_DEMOTING) {
        copy_hint(job, "to finish the demotion, run `%s`", demote_topic(mirror, topic));
    } else if (condition == CONDITION_EXTRA_PARTITIONS ||
               (topic->differences & 1U << DIFFERENCE_OLD_RECORDS) != 0) {
        copy_hint(job, "to copy topic %s again, run `%s`", name, deletion);
    } else {
        copy_hint(job, "for the reason, run `%s --once`", remedies_run(mirror));
    }
}

static bool needs_operator(const struct mirror *mirror, const struct mirror_topic *topic)
{
    enum mirror_condition condition = mirror_condition_of(mirror, topic);
    if (topic->is_complete || !mirror_has_copy(topic)) return false;
    if (mirror_count_stopped(topic) > 0) return true;
    if (condition == CONDITION_DIFFERS)
        return (topic->differences & 1U << DIFFERENCE_OLD_RECORDS) != 0;
    if (condition == CONDITION_REFUSED || condition == CONDITION_NO_ACLS)
        return mirror->report.mirror_id == 0;
    return condition != CONDITION_CHAINED && readiness_needs_operator(condition);
}

static void print_for_moved(struct mirror *mirror)
{
    struct view words = view_of_string(remedies_run(mirror));
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_CONFLICT &&
            takeover_of_topic(mirror, topic->source).by == TAKEOVER_BY_LOCAL)
            words = view_format(&mirror->arena, "%.*s%s", VIEW_ARG(words),
                                option(mirror, "--exclude-topic", topic->source->name));
    copy_hint(mirror->job, "to leave out the topics that have moved here, run `%.*s`",
              VIEW_ARG(words));
}

static void print_for_conflict(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct takeover takeover = takeover_of_cluster(mirror);
    if (takeover.by == TAKEOVER_UNKNOWN)
        copy_hint(mirror->job, "if no application uses topic %s here, run `%s --force`",
                  quoted(mirror, topic->name), demote_topic(mirror, topic));
    else if (takeover.by == TAKEOVER_BY_LOCAL && !mirror_is_forgotten(mirror))
        print_for_moved(mirror);
    else if (takeover.by == TAKEOVER_BY_LOCAL && capabilities_is_kafka(&mirror->from))
        copy_hint(mirror->job, "this cluster has taken over, so its mirror is no longer needed");
    else
        remedies_print_directions(mirror, "--set-aside ARCHIVE");
}

void remedies_print(struct mirror *mirror)
{
    uint32_t count = 0;
    const struct mirror_topic *conflict = NULL;
    backup_foreach (topic, mirror->topics) {
        if (conflict == NULL && topic->state == MIRROR_CONFLICT && !topic->is_complete)
            conflict = topic;
        if (needs_operator(mirror, topic) && count++ < NAMED_MAX) print_for_copy(mirror, topic);
    }
    if (conflict != NULL) print_for_conflict(mirror, conflict);
}

/* ---- leftovers ------------------------------------------------------------------------------- */

static void print_acl(struct mirror *mirror, const struct backup_acl *acl)
{
    struct view resource = view_of_string(acl_name(ACL_TYPES, (int8_t)acl->resource_type));
    if (acl->resource_type != ACL_CLUSTER)
        resource =
            view_format(&mirror->arena, "%.*s:%.*s", VIEW_ARG(resource), VIEW_ARG(acl->resource));
    copy_warn(mirror->job,
              "the source does not have an ACL of this cluster; to remove it, run `%s`",
              remedies_here(mirror, "acl remove %s %s %s%s%s%s", quoted(mirror, acl->principal),
                            acl_name(ACL_OPERATIONS, (int8_t)acl->operation),
                            quoted(mirror, resource), acl->permission == ACL_DENY ? " --deny" : "",
                            acl->pattern_type == ACL_PREFIXED ? " --prefixed" : "",
                            view_is(acl->host, "*") ? "" : option(mirror, "--host", acl->host)));
}

static void print_quota(struct mirror *mirror, const struct backup_quota *quota)
{
    struct view words = quota->key;
    backup_foreach (part, quota->entity) {
        struct view type = view_is(part->name, "client-id") ? VIEW("client") : part->name;
        words = view_format(&mirror->arena, "%.*s --%.*s%s%s", VIEW_ARG(words), VIEW_ARG(type),
                            part->value.null ? "-defaults" : " ",
                            part->value.null ? "" : quoted(mirror, part->value));
    }
    copy_warn(mirror->job,
              "the source does not have a quota of this cluster; to remove it, run `%s`",
              remedies_here(mirror, "quota delete %.*s", VIEW_ARG(words)));
}

static void print_access(struct mirror *mirror)
{
    const struct backup_state *extra = &mirror->leftovers.access;
    for (uint32_t i = 0; i < MIN(extra->acls.count, NAMED_MAX); i++)
        print_acl(mirror, &extra->acls.items[i]);
    for (uint32_t i = 0; i < MIN(extra->quotas.count, NAMED_MAX); i++)
        print_quota(mirror, &extra->quotas.items[i]);
    if (extra->acls.count > 0)
        copy_warn(
            mirror->job,
            "the source does not have %u of this cluster's ACLs; use --delete-extra acls or --exclude-user",
            extra->acls.count);
    if (extra->quotas.count > 0)
        copy_warn(
            mirror->job,
            "the source does not have %u of this cluster's quotas; use --delete-extra quotas or --exclude-user",
            extra->quotas.count);
    if (extra->acls.count + extra->quotas.count > 0)
        copy_hint(mirror->job, "to keep those of a user, run `%s --exclude-user NAME`",
                  remedies_run(mirror));
}

const char *remedies_import_users(struct mirror *mirror)
{
    return view_string(view_format(
        &mirror->arena,
        "to keep the passwords, save the output of `kafka-configs.sh --zookeeper HOST:PORT --describe --entity-type users` in a file, and run `%s`",
        remedies_here(mirror, "user import FILE")));
}

static void print_users(struct mirror *mirror)
{
    const struct leftovers *found = &mirror->leftovers;
    for (uint32_t i = 0; i < MIN(found->missing_users.count, NAMED_MAX); i++) {
        const char *user = quoted(mirror, found->missing_users.items[i]);
        copy_warn(mirror->job, "user %s cannot log in here as in the source; run `%s`", user,
                  remedies_here(mirror, "user set %s", user));
    }
    for (uint32_t i = 0; i < MIN(found->extra_users.count, NAMED_MAX); i++) {
        const char *user = quoted(mirror, found->extra_users.items[i]);
        copy_warn(mirror->job, "the source does not have user %s; to remove it, run `%s`", user,
                  remedies_here(mirror, "user delete %s", user));
    }
    if (MAX(found->missing_users.count, found->extra_users.count) > NAMED_MAX)
        copy_warn(mirror->job, "in all, %u users are missing here, and %u only exist here",
                  found->missing_users.count, found->extra_users.count);
    if (found->disabled_mechanism != NULL)
        copy_warn(
            mirror->job,
            "no user can log in here with %s; add it to sasl.enabled.mechanisms of a SASL listener, or run `%s --skip users`",
            found->disabled_mechanism, remedies_run(mirror));
    if (found->missing_users.count > 0 && zookeeper_mode(&mirror->from.talk))
        copy_hint(mirror->job, "%s", remedies_import_users(mirror));
    if (found->missing_users.count + found->extra_users.count > 0)
        copy_hint(mirror->job, "to leave a user out, run `%s --exclude-user NAME`",
                  remedies_run(mirror));
}

void remedies_print_leftovers(struct mirror *mirror)
{
    const struct leftovers *found = &mirror->leftovers;
    print_access(mirror);
    print_users(mirror);
    for (uint32_t i = 0; i < MIN(found->topics.count, NAMED_MAX); i++) {
        const char *topic = quoted(mirror, found->topics.items[i]);
        copy_warn(mirror->job,
                  "the source does not have topic %s, so its records may exist only here", topic);
        copy_hint(mirror->job, "if the topic was deleted on purpose in the source, run `%s`",
                  remedies_here(mirror, "topic delete %s", topic));
        copy_hint(mirror->job, "to keep it, run `%s --exclude-topic %s`", remedies_run(mirror),
                  topic);
    }
    for (uint32_t i = 0; i < MIN(found->offsets.count, NAMED_MAX); i++) {
        const char *group = quoted(mirror, found->offsets.items[i].name);
        const char *topic = quoted(mirror, found->offsets.items[i].value);
        copy_warn(
            mirror->job,
            "the source does not have offsets of group %s for topic %s; to delete them, run `%s`",
            group, topic,
            remedies_here(mirror, "group delete-offsets %s --topic %s", group, topic));
        copy_hint(mirror->job, "to keep them, run `%s --exclude-group %s`", remedies_run(mirror),
                  group);
    }
}
