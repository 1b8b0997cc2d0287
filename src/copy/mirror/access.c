/* access.c - follows the source's ACLs and quotas.
 *
 * It deletes the entries that the source has deleted (standby/origins.h). About the others that
 * only the local cluster has, the operator decides with --delete-extra and --exclude-user. */
#include "base/copy_ranges.h"
#include "copy/cluster/capabilities.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/denied_topics.h"
#include "copy/cluster/foreign_values.h"
#include "copy/cluster/protection.h"
#include "copy/mirror/standby/origins.h"
#include "copy/restore/restore.h"
#include "core/acl/acl.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_acls_response.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/describe_client_quotas_response.h"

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
                VIEW_ARG(topic->name));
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
                VIEW_ARG(topic->name));
            return true;
        }
    return false;
}

static bool names_one_topic(const struct backup_acl *acl)
{
    return acl->resource_type == ACL_TOPIC && acl->pattern_type == ACL_LITERAL &&
           !view_is(acl->resource, "*");
}

/* Its leader epoch shows that it was a copy, and has become writable. */
static bool was_copy(const struct mirror *mirror, struct view topic)
{
    int32_t range = mirror_range_of(&mirror->to, topic);
    return range > 0 && copy_range_is_writable(range);
}

static bool has_moved_topics(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->to.talk.metadata->topics)
        if (was_copy(mirror, topic->name) &&
            (mirror->topics.count == 0 ||
             talk_find_topic(&mirror->from.talk, topic->name) != NULL ||
             selection_matches(&mirror->job->options.exclude_topic, topic->name)))
            return true;
    return false;
}

/* The ACLs of a topic that has moved here belong to this cluster. */
static bool is_left_out(const struct mirror *mirror, const struct backup_acl *acl)
{
    return protection_is_excluded(mirror->job, acl) ||
           (names_one_topic(acl) &&
            selection_matches(&mirror->job->options.exclude_topic, acl->resource) &&
            mirror_has_whole_cluster(mirror->job) && was_copy(mirror, acl->resource));
}

/* A state with the selected ACLs that `from` has and `other` lacks. Both lists are sorted. */
static struct backup_state subtract_acls(struct mirror *mirror,
                                         const struct backup_state *from,
                                         const struct backup_state *other)
{
    struct backup_state difference = {0};
    backup_foreach (acl, from->acls) {
        if (is_left_out(mirror, acl)) continue;
        if (!protection_has(other, *acl)) *BACKUP_ADD(&mirror->arena, difference.acls) = *acl;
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

static enum copy_result create_acls(struct mirror *mirror, const struct backup_state *wanted)
{
    enum copy_result result = foreign_values_check_acls(&mirror->to, wanted);
    return result != COPY_OK || mirror->operation == MIRROR_DRY_RUN
               ? result
               : restore_create_acls(&mirror->to, wanted);
}

static enum copy_result create_missing(struct mirror *mirror, struct backup_state *wanted)
{
    protection_sort(wanted);
    struct backup_state missing = subtract_acls(mirror, wanted, &mirror->local);
    return create_acls(mirror, &missing);
}

static bool is_copied(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NEW ||
           (topic->local != NULL && mirror_is_of_source(mirror, topic));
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
            if (is_copied(mirror, topic) && protection_covers(acl, topic->name))
                *BACKUP_ADD(&mirror->arena, wanted.acls) = protection_literal(*acl, topic->name);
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

static bool is_new(const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NEW && !mirror_has_copy(topic);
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
            continue; /* As in protection_for(), which an earlier attempt may have called. */
        if (protection_denies_reading(acl) && protection_covers(acl, topic->source->name))
            *BACKUP_ADD(&mirror->arena, to->acls) = protection_literal(denial, topic->name);
    }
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

static bool denies_new_topic_to_group(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics)
        if (is_new(topic) && protection_denies_group(&mirror->source, topic->source->name))
            return true;
    return false;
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
    if (result == COPY_OK && denies_new_topic_to_group(mirror))
        result = restore_check_group_denials(&mirror->to, &mirror->source);
    backup_foreach (topic, mirror->topics) {
        if (result != COPY_OK || !is_new(topic)) continue;
        enum default_access_rule from = protection_any_covers(&mirror->source, topic->source->name)
                                            ? DEFAULT_ACCESS_DENY
                                            : source.rule;
        enum default_access_rule to =
            protection_any_covers(&mirror->local, topic->name) ? DEFAULT_ACCESS_DENY : here.rule;
        if (from == DEFAULT_ACCESS_DENY && to == DEFAULT_ACCESS_ALLOW) {
            struct backup_state wanted =
                protection_for(&mirror->to, &mirror->source, topic->source, here.caller);
            result = create_acls(mirror, &wanted);
            continue;
        }
        add_denials(mirror, &denials, topic, &here);
        if (protection_any_covers(&denials, topic->name) ||
            (from == DEFAULT_ACCESS_DENY && here.rule == DEFAULT_ACCESS_ALLOW))
            *BACKUP_ADD(&mirror->arena, denials.acls) = protection_marker(topic->name);
        else if (from != DEFAULT_ACCESS_ALLOW && to != DEFAULT_ACCESS_DENY)
            protection_warn_unknown(mirror->job, topic->name);
    }
    protection_sort(&mirror->local);
    return result == COPY_OK ? create_missing(mirror, &denials) : result;
}

/* ---- a mirror of the whole cluster ----------------------------------------------------------- */

/* Of the source's ACLs that the mirror copies. */
static struct protection_index index_copied_acls(struct mirror *mirror)
{
    struct backup_state copied = subtract_acls(mirror, &mirror->source, &(struct backup_state){0});
    return protection_index_of(&copied, &mirror->arena);
}

/* A topic that no ACL here covers, or would after a deletion. */
struct uncovered {
    struct view name;
    enum { UNCOVERED_NEW, UNCOVERED_EXISTING, UNCOVERED_BY_DELETION } kind;
};
typedef BACKUP_LIST(struct uncovered) uncovered_list;

/* A deletion also concerns the topics that another mirror has copied, or is about to. */
static uncovered_list find_uncovered(struct mirror *mirror, const struct backup_state *deleted)
{
    const struct talk *talks[] = {&mirror->from.talk, &mirror->to.talk};
    const struct protection_index local = protection_index_of(&mirror->local, &mirror->arena);
    const struct protection_index leaving = protection_index_of(deleted, &mirror->arena);
    const struct protection_index copied = index_copied_acls(mirror);
    uncovered_list found = {0};
    backup_foreach (topic, mirror->topics)
        if (is_copied(mirror, topic) && !protection_index_covers(&local, topic->name) &&
            !protection_index_covers(&copied, topic->name))
            *BACKUP_ADD(&mirror->arena, found) =
                (struct uncovered){topic->name, is_new(topic) ? UNCOVERED_NEW : UNCOVERED_EXISTING};
    for (size_t i = 0; i < ARRAY_SIZE(talks); i++)
        backup_foreach (topic, talks[i]->metadata->topics)
            if (protection_index_covers(&leaving, topic->name) &&
                !protection_index_covers(&copied, topic->name) &&
                (i == 0 || talk_find_topic(talks[0], topic->name) == NULL))
                *BACKUP_ADD(&mirror->arena, found) = (struct uncovered){
                    backup_copy(&mirror->arena, topic->name), UNCOVERED_BY_DELETION};
    return found;
}

/* The same ACLs do not give the same access if only this cluster allows everyone by default. */
static enum copy_result protect_uncovered(struct mirror *mirror, const struct backup_state *deleted)
{
    uncovered_list topics = find_uncovered(mirror, deleted);
    struct default_access here, source;
    struct backup_state wanted = {0};
    if (topics.count == 0 || !mirror->local.has_authorizer) return COPY_OK;
    enum copy_result result = default_access_read(&mirror->to, &here);
    if (result != COPY_OK || here.rule == DEFAULT_ACCESS_DENY) return result;
    result = mirror_of_source(mirror, default_access_read(&mirror->from, &source));
    if (result != COPY_OK) return result;
    const struct protection_index covered = protection_index_of(&mirror->source, &mirror->arena);
    backup_foreach (topic, topics) {
        enum default_access_rule from =
            protection_index_covers(&covered, topic->name) ? DEFAULT_ACCESS_DENY : source.rule;
        if (from == DEFAULT_ACCESS_DENY && here.rule == DEFAULT_ACCESS_ALLOW) {
            protection_warn_restricted(mirror->job, topic->name);
            *BACKUP_ADD(&mirror->arena, wanted.acls) = protection_marker(topic->name);
            if (topic->kind != UNCOVERED_BY_DELETION)
                *BACKUP_ADD(&mirror->arena, wanted.acls) =
                    protection_full_access(here.caller, topic->name);
        } else if (from != DEFAULT_ACCESS_ALLOW && topic->kind != UNCOVERED_EXISTING) {
            protection_warn_unknown(mirror->job, topic->name);
        }
    }
    return create_acls(mirror, &wanted);
}

/* Whether an ACL that the source lacks must stay. Another command, such as a drill, may be about to
 * create a topic that has a marker. */
static bool protects_copy(const struct mirror *mirror,
                          const struct backup_acl *acl,
                          const struct default_access *here)
{
    if (!names_one_topic(acl)) return false;
    struct backup_acl marker = protection_marker(acl->resource);
    bool is_marked = protection_has(&mirror->local, marker);
    bool allows_everyone = here->rule == DEFAULT_ACCESS_ALLOW;
    if (view_equal(acl->principal, marker.principal)) return true;
    if (talk_find_topic(&mirror->from.talk, acl->resource) != NULL)
        return is_marked && allows_everyone && view_equal(acl->principal, here->caller) &&
               acl->operation == ACL_ALL && acl->permission == ACL_ALLOW;
    return (is_marked || talk_find_topic(&mirror->to.talk, acl->resource) != NULL) &&
           (allows_everyone || (acl->permission == ACL_DENY && acl->operation == ACL_READ));
}

static bool deletes_extra(const struct mirror *mirror, const char *what)
{
    return selection_matches(&mirror->job->options.delete_extra, view_of_string(what));
}

static bool covers_source_topic(const struct mirror *mirror, const struct backup_acl *acl)
{
    backup_foreach (topic, mirror->source.topics)
        if (protection_covers(acl, topic->name)) return true;
    return false;
}

/* Of the ACLs that the source lacks, finds those to delete, and the leftovers. Applications that
 * have moved here may need one that the source has deleted. A drill's own concern nothing of the
 * source. */
static enum copy_result find_extra_acls(struct mirror *mirror, struct backup_state *unwanted)
{
    const struct backup_state extra = subtract_acls(mirror, &mirror->local, &mirror->source);
    const struct names origins = origins_read(mirror);
    struct default_access here = {0};
    bool has_candidate = false;
    bool is_in_use = has_moved_topics(mirror);
    backup_foreach (acl, extra.acls)
        has_candidate |= names_one_topic(acl);
    enum copy_result result = has_candidate ? default_access_read(&mirror->to, &here) : COPY_OK;
    backup_foreach (acl, extra.acls) {
        if (protects_copy(mirror, acl, &here)) continue;
        enum origin origin = origins_of_acl(&origins, acl);
        bool covers = covers_source_topic(mirror, acl);
        if (deletes_extra(mirror, "acls") || (origin == ORIGIN_SOURCE && (covers || !is_in_use)))
            *BACKUP_ADD(&mirror->arena, unwanted->acls) = *acl;
        else if (origin != ORIGIN_LOCAL || covers || acl->resource_type == ACL_CLUSTER)
            *BACKUP_ADD(&mirror->arena, mirror->leftovers.access.acls) = *acl;
    }
    return result;
}

/* A standby that would ignore the DENY entries of groups gets only the DENY entries of `missing`.
 */
static enum copy_result check_group_denials(struct mirror *mirror, struct backup_state missing)
{
    enum copy_result result = restore_check_group_denials(&mirror->to, &mirror->source);
    if (result != COPY_FAILED || mirror->promoted_count > 0 || mirrors_another_cluster(mirror))
        return result;
    while (missing.acls.count > 0 &&
           missing.acls.items[missing.acls.count - 1].permission == ACL_ALLOW)
        missing.acls.count--;
    result = create_acls(mirror, &missing);
    return result == COPY_OK ? COPY_FAILED : result;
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
    protection_sort(source);
    protection_sort(local);
    struct backup_state missing = subtract_acls(mirror, source, local);
    result = check_group_denials(mirror, missing);
    if (result != COPY_OK) return result;
    struct backup_state unwanted = {0};
    if (mirror->promoted_count > 0) {
        result = protect_uncovered(mirror, &unwanted);
        return result == COPY_OK ? copy_topic_acls(mirror, &missing) : result;
    }
    result = find_extra_acls(mirror, &unwanted);
    if (result != COPY_OK) return result;
    if ((missing.acls.count > 0 && mirrors_another_cluster(mirror)) ||
        (deletes_extra(mirror, "acls") && unwanted.acls.count > 0 && refuses_deletion(mirror)))
        return COPY_FAILED;
    result = protect_uncovered(mirror, &unwanted);
    if (result == COPY_OK) result = create_acls(mirror, &missing);
    while (result == COPY_OK && unwanted.acls.count > 0) {
        uint32_t count = MIN(unwanted.acls.count, FILTERS_PER_REQUEST);
        unwanted.acls.count -= count;
        mirror->has_deleted_acls = true;
        if (mirror->operation == MIRROR_DRY_RUN) break;
        result = delete_acls(&mirror->to, &unwanted.acls.items[unwanted.acls.count], count);
    }
    if (result != COPY_OK) return result;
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
    const struct restore_quota_index source = restore_index_quotas(&mirror->source, &mirror->arena);
    const struct names origins = origins_read(mirror);
    bool deletes = deletes_extra(mirror, "quotas");
    backup_foreach (quota, mirror->local.quotas) {
        if (!is_selected(mirror->job, quota) || restore_find_quota(&source, quota) != NULL)
            continue;
        if (!deletes && origins_of_quota(&origins, quota) != ORIGIN_SOURCE)
            *BACKUP_ADD(&mirror->arena, mirror->leftovers.access.quotas) = *quota;
        else if (deletes && refuses_deletion(mirror))
            return COPY_FAILED;
        else if (result == COPY_OK && mirror->operation != MIRROR_STATUS)
            result = restore_change_quota(&mirror->to, quota, RESTORE_QUOTA_DELETE);
    }
    return result;
}

static enum copy_result copy_quotas(struct mirror *mirror)
{
    if (selection_skips(mirror->job, "quotas") || !capabilities_lists_quotas(&mirror->from))
        return COPY_OK;
    enum copy_result result =
        mirror_of_source(mirror, capture_quotas(&mirror->from, &mirror->arena, &mirror->source));
    if (result == COPY_OK) result = capture_quotas(&mirror->to, &mirror->arena, &mirror->local);
    if (result != COPY_OK) return result;
    const struct restore_quota_index here = restore_index_quotas(&mirror->local, &mirror->arena);
    backup_foreach (quota, mirror->source.quotas) {
        const struct backup_quota *local = restore_find_quota(&here, quota);
        if (!is_selected(mirror->job, quota) || (local != NULL && local->value == quota->value))
            continue;
        if (mirrors_another_cluster(mirror)) return COPY_FAILED;
        enum copy_result set = restore_change_quota(&mirror->to, quota, RESTORE_QUOTA_SET);
        if (set == COPY_RETRY) return set;
        result = copier_worse(result, set);
    }
    return result == COPY_OK ? handle_extra_quotas(mirror) : result;
}

enum copy_result mirror_copy_access(struct mirror *mirror)
{
    if (mirror->topics.count == 0 && has_moved_topics(mirror)) return COPY_OK;
    if (!mirror_has_whole_cluster(mirror->job)) return protect_new_copies(mirror);
    if (mirror->promoted_count > 0) return copy_acls(mirror);
    if (mirror->job->options.delete_extra.count > 0 && mirrors_another_cluster(mirror))
        return COPY_FAILED;
    enum copy_result result = copy_acls(mirror);
    bool has_acls = result == COPY_OK;
    if (has_acls || (result == COPY_FAILED && mirror->operation == MIRROR_DRY_RUN))
        result = copier_worse(result, copy_quotas(mirror));
    /* An ACL that is not listed would outlast its revocation. */
    if (has_acls && result != COPY_RETRY) origins_update(mirror);
    return result;
}

static bool leaves_extra(const struct mirror *mirror, const char *what)
{
    return mirror_copies_access(mirror->job, what) && !deletes_extra(mirror, what);
}

static enum copy_result compare_acls(struct mirror *mirror)
{
    enum copy_result result = mirror_of_source(
        mirror, capture_readable_acls(&mirror->from, &mirror->arena, &mirror->source));
    if (result == COPY_OK && mirror->source.has_authorizer)
        result = capture_readable_acls(&mirror->to, &mirror->arena, &mirror->local);
    if (result != COPY_OK) return result;
    if (!mirror->local.has_authorizer) {
        if (coverage_may_be_restricted(&mirror->from.talk) ||
            coverage_may_be_restricted(&mirror->to.talk))
            mirror->leftovers.unknown |= 1U << DIFFERENCE_EXTRA_ACCESS;
        return COPY_OK;
    }
    protection_sort(&mirror->source);
    protection_sort(&mirror->local);
    return find_extra_acls(mirror, &(struct backup_state){0});
}

/* A user who only monitors may lack the permission to describe them. */
static bool shows_quotas(struct brokers *brokers)
{
    const struct describe_client_quotas_request request = {0};
    const struct describe_client_quotas_response *response =
        brokers_ask(brokers, -1, &wire_describe_client_quotas_request, &request, 1);
    return response != NULL && response->error_code == KAFKA_NONE;
}

enum copy_result mirror_compare_access(struct mirror *mirror)
{
    if (mirror->options.size == 0 || mirror->promoted_count > 0) return COPY_OK;
    enum copy_result result = leaves_extra(mirror, "acls") ? compare_acls(mirror) : COPY_OK;
    if (result != COPY_OK || !leaves_extra(mirror, "quotas") ||
        !capabilities_lists_quotas(&mirror->from))
        return result;
    if (!shows_quotas(&mirror->from) || !shows_quotas(&mirror->to)) {
        mirror->leftovers.unknown |= 1U << DIFFERENCE_EXTRA_ACCESS;
        return COPY_OK;
    }
    result =
        mirror_of_source(mirror, capture_quotas(&mirror->from, &mirror->arena, &mirror->source));
    if (result == COPY_OK) result = capture_quotas(&mirror->to, &mirror->arena, &mirror->local);
    return result == COPY_OK ? handle_extra_quotas(mirror) : result;
}

enum copy_result mirror_find_denied(struct mirror *mirror)
{
    struct backup_state wanted = {0};
    denied_topics denied;
    if (mirror->has_deleted_acls) return COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_NEW && topic->local == NULL)
            BACKUP_ADD(&mirror->arena, wanted.topics)->target = topic->name;
    enum copy_result result = denied_topics_find(&mirror->to, &wanted, &denied);
    if (denied.count > 0 && mirror_copies_access(mirror->job, "acls"))
        result =
            mirror_of_source(mirror, capture_readable_acls(&mirror->from, &mirror->arena, &wanted));
    if (result == COPY_OK) result = denied_topics_explain(&mirror->to, &wanted, &denied);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics) {
        const struct denied_topic *found = denied_topics_get(&denied, topic->name);
        if (found == NULL || found->problem == NULL) continue;
        topic->state = MIRROR_HIDDEN;
        topic->source->problem =
            (const char *)backup_copy(&mirror->arena, view_of_string(found->problem)).data;
    }
    return COPY_OK;
}
