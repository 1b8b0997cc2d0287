/* access.c - follows the source's ACLs and quotas.
 *
 * An entry that only the local cluster has may be its own, or one that the source has deleted.
 * Nothing shows which, so the operator decides with --delete-extra and --exclude-user. */
#include <stdlib.h>

#include "base/sort.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/default_access.h"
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

static bool is_excluded(const struct mirror *mirror, struct view principal)
{
    return sasl_skip(&principal, "User:") &&
           selection_matches(&mirror->job->options.exclude_user, principal);
}

/* A state with the selected ACLs that `from` has and `other` lacks. Both lists are sorted. */
static struct backup_state subtract_acls(struct mirror *mirror,
                                         const struct backup_state *from,
                                         const struct backup_state *other)
{
    struct backup_state difference = {0};
    backup_foreach (acl, from->acls) {
        if (is_excluded(mirror, acl->principal)) continue;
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

static bool is_new(const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NEW && !mirror_has_copy(topic);
}

static bool denies_reading(const struct backup_acl *acl)
{
    return acl->permission == ACL_DENY && (acl->operation == ACL_READ || acl->operation == ACL_ALL);
}

/* A wildcard or prefixed ACL here must not open a copy to those whom the source forbids to read. */
static void add_denials(struct mirror *mirror,
                        struct backup_state *to,
                        const struct mirror_topic *topic,
                        const struct default_access *here)
{
    backup_foreach (acl, mirror->source.acls) {
        struct backup_acl denial = *acl;
        denial.operation = ACL_READ;
        if (here->rule == DEFAULT_ACCESS_ALLOW && view_equal(acl->principal, here->caller))
            continue; /* As in restrict_copy(), which an earlier attempt may have called. */
        if (denies_reading(acl) && covers(acl, topic->source->name))
            add_literal(mirror, to, denial, topic->name);
    }
}

static struct backup_acl full_access(struct view principal, struct view topic)
{
    return (struct backup_acl){topic,       principal, VIEW("*"), ACL_TOPIC,
                               ACL_LITERAL, ACL_ALL,   ACL_ALLOW};
}

/* For a copy that everyone could use, so that no grant gives anyone more. Its ACLs go into one
 * request, because the next attempt would take a part of them for the operator's. */
static enum copy_result restrict_copy(struct mirror *mirror,
                                      const struct mirror_topic *topic,
                                      struct view caller)
{
    struct backup_state wanted = {0};
    *BACKUP_ADD(&mirror->arena, wanted.acls) = full_access(caller, topic->name);
    backup_foreach (acl, mirror->source.acls) {
        struct backup_acl copy = *acl;
        if (!covers(acl, topic->source->name) || view_equal(acl->principal, caller) ||
            (acl->permission == ACL_ALLOW && is_excluded(mirror, acl->principal)))
            continue;
        /* The mirror must be able to write. */
        if (acl->permission == ACL_DENY && view_is(acl->principal, "User:*")) {
            if (!denies_reading(acl)) continue;
            copy.operation = ACL_READ;
        }
        add_literal(mirror, &wanted, copy, topic->name);
    }
    sort_acls(&wanted);
    return restore_create_acls(&mirror->to, &wanted);
}

/* `out` is not valid if this cluster denies by default. Hidden ACLs count as allowing nobody. */
static enum copy_result read_source_acls(struct mirror *mirror,
                                         enum default_access_rule here,
                                         struct default_access *out)
{
    out->rule = DEFAULT_ACCESS_DENY;
    mirror->source.acls.count = 0;
    if (source_hides_acls(mirror)) return COPY_OK;
    enum copy_result result = capture_acls(&mirror->from, &mirror->arena, &mirror->source);
    out->rule = DEFAULT_ACCESS_ALLOW;
    if (result == COPY_OK && mirror->source.has_authorizer && here != DEFAULT_ACCESS_DENY)
        result = default_access_read(&mirror->from, out);
    return mirror_of_source(mirror, result);
}

/* With --topic or --rename the operator grants the access, unless a copy would be open to all. */
static enum copy_result protect_new_copies(struct mirror *mirror)
{
    struct backup_state denials = {0};
    struct default_access here = {0}, source = {0};
    bool has_new = false;
    backup_foreach (topic, mirror->topics)
        has_new |= is_new(topic);
    enum copy_result result =
        has_new ? capture_acls(&mirror->to, &mirror->arena, &mirror->local) : COPY_OK;
    if (result != COPY_OK || !mirror->local.has_authorizer) return result;
    result = default_access_read(&mirror->to, &here);
    if (result == COPY_OK) result = read_source_acls(mirror, here.rule, &source);
    backup_foreach (topic, mirror->topics) {
        if (result != COPY_OK || !is_new(topic)) continue;
        enum default_access_rule from =
            any_covers(&mirror->source, topic->source->name) ? DEFAULT_ACCESS_DENY : source.rule;
        enum default_access_rule to =
            any_covers(&mirror->local, topic->name) ? DEFAULT_ACCESS_DENY : here.rule;
        if (from == DEFAULT_ACCESS_DENY && to == DEFAULT_ACCESS_ALLOW) {
            result = restrict_copy(mirror, topic, here.caller);
            continue;
        }
        add_denials(mirror, &denials, topic, &here);
        if (from != DEFAULT_ACCESS_ALLOW && to != DEFAULT_ACCESS_DENY &&
            !any_covers(&denials, topic->name))
            copy_warn(
                mirror->job,
                "topic \"%.*s\" may be open to more users than in the source, because a broker hides allow.everyone.if.no.acl.found; `dohle acl add` restricts it",
                BACKUP_TEXT(topic->name));
    }
    sort_acls(&mirror->local);
    return result == COPY_OK ? create_missing(mirror, &denials) : result;
}

static bool names_local_topic(const struct mirror *mirror, const struct backup_acl *acl)
{
    return acl->resource_type == ACL_TOPIC && acl->pattern_type == ACL_LITERAL &&
           !view_is(acl->resource, "*") &&
           talk_find_topic(&mirror->from.talk, acl->resource) == NULL;
}

/* Whether protect_new_copies() of another command, such as a drill, may have made it. That command
 * may be about to create the topic. */
static bool protects_renamed_copy(const struct mirror *mirror,
                                  const struct backup_acl *acl,
                                  const struct default_access *here)
{
    if (!names_local_topic(mirror, acl)) return false;
    bool exists = talk_find_topic(&mirror->to.talk, acl->resource) != NULL;
    if (here->rule != DEFAULT_ACCESS_ALLOW)
        return exists && acl->permission == ACL_DENY && acl->operation == ACL_READ;
    struct backup_acl own = full_access(here->caller, acl->resource);
    return exists || bsearch(&own, mirror->local.acls.items, mirror->local.acls.count, sizeof(own),
                             compare_acls) != NULL;
}

static enum copy_result find_extra_acls(struct mirror *mirror, struct backup_state *extra)
{
    struct default_access here = {0};
    bool has_candidate = false;
    uint32_t kept = 0;
    *extra = subtract_acls(mirror, &mirror->local, &mirror->source);
    backup_foreach (acl, extra->acls)
        has_candidate |= names_local_topic(mirror, acl);
    enum copy_result result = has_candidate ? default_access_read(&mirror->to, &here) : COPY_OK;
    backup_foreach (acl, extra->acls)
        if (!protects_renamed_copy(mirror, acl, &here)) extra->acls.items[kept++] = *acl;
    extra->acls.count = kept;
    return result;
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
    struct backup_state extra;
    result = find_extra_acls(mirror, &extra);
    if (result != COPY_OK) return result;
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
    if (!mirror_has_whole_cluster(mirror->job)) return protect_new_copies(mirror);
    if (mirror->promoted_count > 0) return copy_acls(mirror);
    if (mirror->job->options.delete_extra.count > 0 && mirrors_another_cluster(mirror))
        return COPY_FAILED;
    enum copy_result result = copy_acls(mirror);
    return result == COPY_OK ? copy_quotas(mirror) : result;
}
