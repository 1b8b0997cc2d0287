/* plan_acls.c - creates and deletes ACLs. See steps.h. */
#include "admin/resources/acls_check.h"
#include "core/acl/acl.h"
#include "declare/steps.h"

/* Both are below a controller's 10,000 records. It compares each deletion with all its ACLs. */
#define CREATIONS_PER_REQUEST 5000
#define DELETIONS_PER_REQUEST 100

static void show(struct declare_plan *plan,
                 enum declare_action action,
                 const struct declare_acl *acl,
                 const char *reason)
{
    struct declare_change *change = declare_add_change(plan, DECLARE_ACLS, action, acl->principal);
    declare_pairs parts = {0};
    change->item = acl;
    change->reason = reason;
    *DECLARE_ADD(plan->arena, parts) = (struct declare_pair){
        declare_acl_word(plan->arena, ACL_PERMISSIONS, acl->permission),
        .value = declare_acl_word(plan->arena, ACL_OPERATIONS, acl->operation)};
    declare_describe_resource(plan->arena, acl, &parts);
    declare_foreach (part, parts)
        declare_add_property(plan, part->name, action == DECLARE_CREATE ? VIEW_NULL : part->value,
                             action == DECLARE_CREATE ? part->value : VIEW_NULL);
}

static void check_user_keeps_some(struct declare_plan *plan, struct view principal)
{
    if (DECLARE_FIND(plan->declaration->acl_principals, &principal, declare_compare_names) != NULL)
        return;
    struct view text =
        declare_format(plan->arena, "the files declare no ACL for %.*s", VIEW_ARG(principal));
    declare_refuse_empty(
        plan, &(struct declare_gap){DECLARE_NO_PLACE, view_string(text), DECLARE_GAP_ACLS});
}

/* Deleting a DENY would grant access, and a mirror protects its topics with one. */
static void plan_undeclared(struct declare_plan *plan, const struct declare_acl *acl)
{
    const struct declaration *d = plan->declaration;
    bool is_in_prefix = declare_owns_acl(d, acl);
    bool is_of_user = declare_owns_principal(d, acl->principal);
    bool goes_with_user = is_of_user && plan->options.delete_user_acls;
    const char *reason = NULL;
    if (!is_in_prefix && !is_of_user) return;
    if (acl->permission == ACL_DENY)
        reason = "not declared; only `dohle acl remove` deletes a DENY";
    else if (acl->resource_type != ACL_CLUSTER && declare_is_excluded(d, acl->resource))
        reason = "excluded";
    else if (!goes_with_user && !is_in_prefix)
        reason = "not declared; see --delete-extra user-acls";
    else if (!goes_with_user && !plan->options.delete_acls)
        reason = "not declared; see --delete-extra acls";
    if (reason == NULL) {
        declare_check_deletion(plan, DECLARE_GAP_ACLS, goes_with_user ? VIEW_NULL : acl->resource);
        if (is_of_user) check_user_keeps_some(plan, acl->principal);
    }
    show(plan, reason == NULL ? DECLARE_DELETE : DECLARE_KEEP, acl, reason);
}

typedef DECLARE_LIST(struct access_control_entry_record) acl_records;

static struct acls records_of(struct declare_plan *plan, enum declare_action action)
{
    acl_records records = {0};
    declare_foreach (change, plan->changes)
        if (change->kind == DECLARE_ACLS && change->action == action)
            *DECLARE_ADD(plan->arena, records) = declare_acl_record(change->item);
    return (struct acls){records.items, (int32_t)records.count};
}

static void warn_about_effects(struct declare_plan *plan, const declare_acls *existing)
{
    struct acls_changes changes = {.added = records_of(plan, DECLARE_CREATE),
                                   .deleted = records_of(plan, DECLARE_DELETE)};
    acl_records before = {0};
    acl_records after = {0};
    declare_acls deleted = {0};
    if (changes.added.count + changes.deleted.count == 0) return;
    /* The broker's settings are asked for by its id. */
    if (plan->talk->metadata == NULL && !declare_fetch_metadata(plan)) return;
    declare_foreach (change, plan->changes)
        if (change->kind == DECLARE_ACLS && change->action == DECLARE_DELETE)
            *DECLARE_ADD(plan->arena, deleted) = *(const struct declare_acl *)change->item;
    declare_foreach (acl, *existing) {
        *DECLARE_ADD(plan->arena, before) = declare_acl_record(acl);
        if (DECLARE_FIND(deleted, acl, declare_compare_acls) == NULL)
            *DECLARE_ADD(plan->arena, after) = declare_acl_record(acl);
    }
    declare_foreach (acl, changes.added)
        *DECLARE_ADD(plan->arena, after) = *acl;
    changes.before = (struct acls){before.items, (int32_t)before.count};
    changes.after = (struct acls){after.items, (int32_t)after.count};
    acls_check_changes(plan->talk, &changes);
}

static void report_no_authorizer(struct declare_plan *plan)
{
    if (plan->declaration->acls.count == 0 || plan->is_verification) return;
    struct declare_place place = plan->declaration->acls.items->place;
    if (declare_updates(plan))
        declare_stop(
            plan, DECLARE_REFUSED, place,
            "the cluster has no authorizer for the ACLs; set authorizer.class.name on its nodes, or add --skip acls");
    else
        declare_notice(
            plan, place,
            "the ACLs are left out, and every client may do everything, because authorizer.class.name is not set");
}

void declare_plan_acls(struct declare_plan *plan)
{
    const struct declaration *d = plan->declaration;
    declare_acls existing;
    bool is_required =
        d->acls.count > 0 || plan->options.delete_acls || plan->options.delete_user_acls;
    bool owns_some = declare_updates(plan) && d->prefixes.count + d->principals.count > 0;
    if (!is_required && !owns_some) return;
    if (!declare_fetch_acls(plan, is_required ? DECLARE_REQUIRED : DECLARE_IF_ALLOWED, &existing)) {
        report_no_authorizer(plan);
        return;
    }
    declare_foreach (acl, d->acls)
        if (DECLARE_FIND(existing, acl, declare_compare_acls) == NULL)
            show(plan, DECLARE_CREATE, acl, NULL);
    if (!declare_updates(plan)) return;
    declare_foreach (acl, existing)
        if (DECLARE_FIND(d->acls, acl, declare_compare_acls) == NULL) plan_undeclared(plan, acl);
    if (!plan->is_verification && declare_is_ok(plan)) warn_about_effects(plan, &existing);
}

static void create_some(struct declare_plan *plan,
                        const struct acls *acls,
                        const struct declare_place *places)
{
    const struct create_acls_response *response = acls_create(plan->talk, acls);
    if (!declare_responded(plan, response != NULL)) return;
    declare_foreach (result, response->results)
        if (!declare_check(plan, *places++, VIEW("could not create the ACL"), result->error_code,
                           result->error_message))
            return;
}

static void delete_some(struct declare_plan *plan, const struct acls *acls)
{
    struct view what = VIEW("could not delete an ACL");
    const struct delete_acls_response *response = acls_delete(plan->talk, acls);
    if (!declare_responded(plan, response != NULL)) return;
    declare_foreach (result, response->filter_results) {
        if (!declare_check(plan, DECLARE_NO_PLACE, what, result->error_code, result->error_message))
            return;
        declare_foreach (match, result->matching_acls)
            (void)declare_check(plan, DECLARE_NO_PLACE, what, match->error_code,
                                match->error_message);
    }
}

static void execute(struct declare_plan *plan, enum declare_action action, uint32_t per_request)
{
    acl_records records = {0};
    DECLARE_LIST(struct declare_place) places = {0};
    declare_foreach (change, plan->changes) {
        if (change->kind != DECLARE_ACLS || change->action != action) continue;
        const struct declare_acl *acl = change->item;
        *DECLARE_ADD(plan->arena, places) = acl->place;
        *DECLARE_ADD(plan->arena, records) = declare_acl_record(acl);
    }
    for (uint32_t at = 0; at < records.count && declare_is_ok(plan); at += per_request) {
        struct acls some = {records.items + at, (int32_t)MIN(records.count - at, per_request)};
        if (action == DECLARE_CREATE)
            create_some(plan, &some, places.items + at);
        else
            delete_some(plan, &some);
    }
}

void declare_execute_acls(struct declare_plan *plan)
{
    execute(plan, DECLARE_CREATE, CREATIONS_PER_REQUEST);
    execute(plan, DECLARE_DELETE, DELETIONS_PER_REQUEST);
}
