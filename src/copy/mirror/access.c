/* access.c - follows the source's ACLs and quotas.
 *
 * An entry that only the local cluster has may be its own, or one that the source has deleted.
 * Nothing shows which, so the operator decides with --delete-extra and --exclude-user. */
#include <stdlib.h>

#include "base/sort.h"
#include "copy/cluster/capture.h"
#include "copy/mirror/mirror.h"
#include "copy/restore/restore.h"
#include "core/acl/acl.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_acls_response.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_client_quotas_request.h"
#include "security/sasl/text.h"

#define FILTERS_PER_REQUEST 1000U

bool mirror_has_whole_cluster(const struct copy_job *job)
{
    return job->options.topic.count == 0 && job->options.rename.count == 0;
}

bool mirror_copies_access(const struct copy_job *job, const char *what)
{
    return mirror_has_whole_cluster(job) && !selection_skips(job, what);
}

int mirror_check_access_options(struct copy_job *job)
{
    backup_foreach (what, job->options.delete_extra)
        if (!mirror_copies_access(job, *what))
            return copy_invalid(
                job, "--delete-extra %s cannot be used with --topic, --rename or --skip %s", *what,
                *what);
    return JOB_OK;
}

/* Only the cluster that a topic comes from may decide who can use it. */
static bool mirrors_another_cluster(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics)
        if ((topic->state == MIRROR_NO_SOURCE || topic->state == MIRROR_RECREATED) &&
            !mirror_is_of_source(mirror, topic)) {
            (void)copy_fail(
                mirror->job,
                "no ACLs or quotas are changed, because topic \"%.*s\" mirrors another cluster; check --from, or use --skip acls --skip quotas without --delete-extra",
                BACKUP_TEXT(topic->name));
            return true;
        }
    return false;
}

/* A cluster with writable topics is in use: it was promoted, or the two addresses are exchanged. */
static bool refuses_deletion(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->local.topics)
        if (backup_config(topic, RESTORE_CONFIG).size == 0) {
            (void)copy_fail(
                mirror->job,
                "--delete-extra is refused, because topic \"%.*s\" is writable here; check --bootstrap, or use --exclude-topic",
                BACKUP_TEXT(topic->name));
            return true;
        }
    return false;
}

/* DENY sorts before ALLOW. */
static int compare_acls(const void *first, const void *second)
{
    const struct backup_acl *a = first;
    const struct backup_acl *b = second;
    const int64_t differences[] = {
        a->permission - b->permission,          a->resource_type - b->resource_type,
        a->pattern_type - b->pattern_type,      a->operation - b->operation,
        view_compare(a->resource, b->resource), view_compare(a->principal, b->principal),
        view_compare(a->host, b->host)};
    for (size_t i = 0; i < ARRAY_SIZE(differences); i++)
        if (differences[i] != 0) return differences[i] < 0 ? -1 : 1;
    return 0;
}

/* A state with the selected ACLs that `from` has and `other` lacks. Both lists are sorted. */
static struct backup_state subtract_acls(struct mirror *mirror,
                                         const struct backup_state *from,
                                         const struct backup_state *other)
{
    struct backup_state difference = {0};
    backup_foreach (acl, from->acls) {
        struct view user = acl->principal;
        if (sasl_skip(&user, "User:") &&
            selection_matches(&mirror->job->options.exclude_user, user))
            continue;
        if (other->acls.count == 0 ||
            bsearch(acl, other->acls.items, other->acls.count, sizeof(*acl), compare_acls) == NULL)
            *BACKUP_ADD(&mirror->arena, difference.acls) = *acl;
    }
    return difference;
}

static enum copy_result delete_acls(struct brokers *to,
                                    const struct backup_acl *acls,
                                    uint32_t count)
{
    struct delete_acls_request request = {0};
    enum copy_result result = COPY_OK;
    BACKUP_ARRAY(&to->talk.arena, request.filters.items, count);
    for (const struct backup_acl *acl = acls; acl < acls + count; acl++)
        request.filters.items[request.filters.count++] =
            (struct delete_acls_request_delete_acls_filter){(int8_t)acl->resource_type,
                                                            acl->resource,
                                                            (int8_t)acl->pattern_type,
                                                            acl->principal,
                                                            acl->host,
                                                            (int8_t)acl->operation,
                                                            .permission_type =
                                                                (int8_t)acl->permission};
    const struct delete_acls_response *response =
        brokers_ask(to, -1, &wire_delete_acls_request, &request, 3);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (in, response->filter_results)
        if (result == COPY_OK)
            result = brokers_check(to, in->error_code, in->error_message, "delete an ACL");
    return result;
}

static void sort_acls(struct backup_state *state)
{
    sort_items(state->acls.items, state->acls.count, sizeof(struct backup_acl), compare_acls);
}

static bool covers(const struct backup_acl *acl, struct view topic)
{
    if (acl->resource_type != ACL_TOPIC) return false;
    if (acl->pattern_type == ACL_PREFIXED) topic.size = MIN(topic.size, acl->resource.size);
    return view_equal(acl->resource, topic) ||
           (acl->pattern_type == ACL_LITERAL && view_is(acl->resource, "*"));
}

static void add_literal(struct mirror *mirror,
                        struct backup_state *to,
                        struct backup_acl acl,
                        struct view topic)
{
    acl.pattern_type = ACL_LITERAL;
    acl.resource = topic;
    *BACKUP_ADD(&mirror->arena, to->acls) = acl;
}

static enum copy_result create_missing(struct mirror *mirror, struct backup_state *wanted)
{
    sort_acls(wanted);
    struct backup_state missing = subtract_acls(mirror, wanted, &mirror->local);
    return restore_create_acls(&mirror->to, &missing);
}

/* The source no longer decides who uses a cluster with writable topics. So each copy gets the ACLs
 * that cover it as literal ones, which change nothing else. */
static enum copy_result copy_topic_acls(struct mirror *mirror, const struct backup_state *missing)
{
    struct backup_state wanted = {0};
    bool is_complete = true;
    backup_foreach (acl, missing->acls) {
        is_complete &= acl->resource_type == ACL_TOPIC;
        backup_foreach (topic, mirror->topics)
            if ((topic->state == MIRROR_NEW ||
                 (topic->local != NULL && mirror_is_of_source(mirror, topic))) &&
                covers(acl, topic->name))
                add_literal(mirror, &wanted, *acl, topic->name);
    }
    enum copy_result result = create_missing(mirror, &wanted);
    if (result == COPY_OK && is_complete) mirror->report.acls_ms = mirror->surveyed_ms;
    return result;
}

/* A mirror of some topics needs no permission on the source's cluster. */
static bool source_hides_acls(struct mirror *mirror)
{
    const struct describe_acls_response *response = capture_describe_acls(&mirror->from);
    if (response == NULL || response->error_code != KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return false;
    copy_warn(
        mirror->job,
        "this user may not read the source's ACLs, so only this cluster's own protect the new topics; see `dohle acl list`");
    return true;
}

static bool any_covers(const struct backup_state *state, struct view topic)
{
    backup_foreach (acl, state->acls)
        if (covers(acl, topic)) return true;
    return false;
}

/* DescribeConfigs does not show whether a topic without ACLs is open. */
static void warn_about_unprotected(const struct mirror *mirror, const struct backup_state *added)
{
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_NEW && !mirror_has_copy(topic) &&
            any_covers(&mirror->source, topic->source->name) &&
            !any_covers(&mirror->local, topic->name) && !any_covers(added, topic->name))
            copy_warn(
                mirror->job,
                "topic \"%.*s\" has ACLs only in the source; if allow.everyone.if.no.acl.found is true here, everyone can read it until you run `dohle acl add`",
                BACKUP_TEXT(topic->name));
}

/* With --topic or --rename the operator grants the access. But a wildcard or prefixed ACL here must
 * not open a new copy to those whom the source forbids to read it. */
static enum copy_result copy_denials(struct mirror *mirror)
{
    struct backup_state wanted = {0};
    bool has_new = false;
    backup_foreach (topic, mirror->topics)
        has_new |= topic->state == MIRROR_NEW && !mirror_has_copy(topic);
    enum copy_result result =
        has_new ? capture_acls(&mirror->to, &mirror->arena, &mirror->local) : COPY_OK;
    if (result != COPY_OK || !mirror->local.has_authorizer || source_hides_acls(mirror))
        return result;
    result = mirror_of_source(mirror, capture_acls(&mirror->from, &mirror->arena, &mirror->source));
    if (result != COPY_OK) return result;
    backup_foreach (acl, mirror->source.acls) {
        if (acl->permission != ACL_DENY ||
            (acl->operation != ACL_READ && acl->operation != ACL_ALL))
            continue;
        acl->operation = ACL_READ;
        backup_foreach (topic, mirror->topics)
            if (topic->state == MIRROR_NEW && !mirror_has_copy(topic) &&
                covers(acl, topic->source->name))
                add_literal(mirror, &wanted, *acl, topic->name);
    }
    warn_about_unprotected(mirror, &wanted);
    sort_acls(&mirror->local);
    return create_missing(mirror, &wanted);
}

/* Whether copy_denials() of another command, such as a drill, may have made it. */
static bool protects_renamed_copy(const struct mirror *mirror, const struct backup_acl *acl)
{
    return acl->permission == ACL_DENY && acl->operation == ACL_READ &&
           acl->resource_type == ACL_TOPIC && acl->pattern_type == ACL_LITERAL &&
           talk_find_topic(&mirror->to.talk, acl->resource) != NULL &&
           talk_find_topic(&mirror->from.talk, acl->resource) == NULL;
}

static struct backup_state extra_acls(struct mirror *mirror)
{
    struct backup_state extra = subtract_acls(mirror, &mirror->local, &mirror->source);
    uint32_t kept = 0;
    backup_foreach (acl, extra.acls)
        if (!protects_renamed_copy(mirror, acl)) extra.acls.items[kept++] = *acl;
    extra.acls.count = kept;
    return extra;
}

/* It adds DENY entries first and deletes them last, so that an exception is never missing. */
static enum copy_result copy_acls(struct mirror *mirror)
{
    struct backup_state *source = &mirror->source;
    struct backup_state *local = &mirror->local;
    enum copy_result result =
        mirror_of_source(mirror, capture_acls(&mirror->from, &mirror->arena, source));
    if (source->has_authorizer) mirror->report.acls_ms = MAX(mirror->report.acls_ms, 0);
    if (result == COPY_OK && !source->has_authorizer) mirror->report.acls_ms = MIRROR_LEFT_OUT;
    if (result != COPY_OK || !source->has_authorizer) return result;
    result = capture_acls(&mirror->to, &mirror->arena, local);
    if (result != COPY_OK) return result;
    sort_acls(source);
    sort_acls(local);
    struct backup_state missing = subtract_acls(mirror, source, local);
    if (mirror->promoted_count > 0) return copy_topic_acls(mirror, &missing);
    struct backup_state extra = extra_acls(mirror);
    bool deletes = selection_matches(&mirror->job->options.delete_extra, VIEW("acls"));
    if ((missing.acls.count > 0 && mirrors_another_cluster(mirror)) ||
        (deletes && extra.acls.count > 0 && refuses_deletion(mirror)))
        return COPY_FAILED;
    result = restore_create_acls(&mirror->to, &missing);
    while (result == COPY_OK && deletes && extra.acls.count > 0) {
        uint32_t count = MIN(extra.acls.count, FILTERS_PER_REQUEST);
        extra.acls.count -= count;
        result = delete_acls(&mirror->to, &extra.acls.items[extra.acls.count], count);
    }
    if (result != COPY_OK) return result;
    if (extra.acls.count > mirror->extra_acls)
        copy_warn(
            mirror->job,
            "the source does not have %u of this cluster's ACLs; use --delete-extra acls or --exclude-user",
            extra.acls.count);
    mirror->extra_acls = extra.acls.count;
    mirror->report.acls_ms = mirror->surveyed_ms;
    return COPY_OK;
}

static bool is_selected(const struct copy_job *job, const struct backup_quota *quota)
{
    struct view user = backup_value(&quota->entity, VIEW("user"));
    return user.null || !selection_matches(&job->options.exclude_user, user);
}

static enum copy_result handle_extra_quotas(struct mirror *mirror)
{
    enum copy_result result = COPY_OK;
    uint32_t count = 0;
    backup_foreach (quota, mirror->local.quotas) {
        if (!is_selected(mirror->job, quota) || restore_find_quota(&mirror->source, quota) != NULL)
            continue;
        if (!selection_matches(&mirror->job->options.delete_extra, VIEW("quotas")))
            count++;
        else if (result == COPY_OK)
            result = refuses_deletion(mirror)
                         ? COPY_FAILED
                         : restore_change_quota(&mirror->to, quota, RESTORE_QUOTA_DELETE);
    }
    if (count > mirror->extra_quotas)
        copy_warn(
            mirror->job,
            "the source does not have %u of this cluster's quotas; use --delete-extra quotas or --exclude-user",
            count);
    mirror->extra_quotas = count;
    return result;
}

static enum copy_result copy_quotas(struct mirror *mirror)
{
    if (selection_skips(mirror->job, "quotas") ||
        !talk_offers(&mirror->from.talk, &wire_describe_client_quotas_request))
        return COPY_OK;
    enum copy_result result =
        mirror_of_source(mirror, capture_quotas(&mirror->from, &mirror->arena, &mirror->source));
    if (result == COPY_OK) result = capture_quotas(&mirror->to, &mirror->arena, &mirror->local);
    backup_foreach (quota, mirror->source.quotas) {
        const struct backup_quota *local = restore_find_quota(&mirror->local, quota);
        if (result == COPY_OK && is_selected(mirror->job, quota) &&
            (local == NULL || local->value != quota->value))
            result = mirrors_another_cluster(mirror)
                         ? COPY_FAILED
                         : restore_change_quota(&mirror->to, quota, RESTORE_QUOTA_SET);
    }
    return result == COPY_OK ? handle_extra_quotas(mirror) : result;
}

enum copy_result mirror_copy_access(struct mirror *mirror)
{
    if (!mirror_has_whole_cluster(mirror->job)) return copy_denials(mirror);
    if (mirror->promoted_count > 0) return copy_acls(mirror);
    if (mirror->job->options.delete_extra.count > 0 && mirrors_another_cluster(mirror))
        return COPY_FAILED;
    enum copy_result result = copy_acls(mirror);
    return result == COPY_OK ? copy_quotas(mirror) : result;
}
