/* preview_access.c - the ACLs, users and quotas of preview.h. */
#include "admin/zookeeper_mode.h"
#include "base/sort.h"
#include "copy/cluster/capabilities.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/logins.h"
#include "copy/mirror/preview/preview_parts.h"
#include "copy/mirror/standby/applications.h"
#include "copy/mirror/standby/remedies.h"
#include "text/view_text.h"

static void add_acls(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    if (!mirror_copies_access(mirror->job, "acls")) {
        preview_add(preview, "ACLs: not copied with these options");
    } else if (mirror->source.has_authorizer && !mirror->local.has_authorizer) {
        preview_add(
            preview,
            "ACLs: the source has an authorizer, but this cluster has none; set authorizer.class.name here, or use --skip acls");
        preview->has_obstacle |= mirror->source.acls.count > 0;
    } else if (mirror->source.has_authorizer) {
        preview_add(
            preview,
            "ACLs: super.users is not visible, and is not copied; compare it in both clusters");
        applications_warn_about_access(mirror);
    }
}

static int compare_views(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

/* Such a user may also log in with a certificate, or with another mechanism. */
static void add_users_of_acls(struct preview *preview, const struct logins *here)
{
    struct mirror *mirror = preview->mirror;
    BACKUP_LIST(struct view) users = {0};
    backup_foreach (acl, mirror->source.acls) {
        struct view user = acl->principal;
        if (view_skip(&user, "User:") && !view_is(user, "*") && !view_is(user, "ANONYMOUS") &&
            !selection_matches(&mirror->job->options.exclude_user, user) &&
            logins_mechanisms_of(here, user) == 0)
            *BACKUP_ADD(&mirror->arena, users) = user;
    }
    sort_items(users.items, users.count, sizeof(struct view), compare_views);
    backup_foreach (user, users)
        if (user == users.items || !view_equal(user[-1], *user))
            preview_add(preview, "user %.*s: has ACLs in the source, and no password here",
                        VIEW_ARG(*user));
}

static enum copy_result add_users(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    struct logins source;
    struct logins here;
    if (selection_skips(mirror->job, "users")) return COPY_OK;
    enum copy_result result =
        mirror_of_source(mirror, logins_read(&mirror->from, &mirror->arena, &source));
    if (result == COPY_OK) result = logins_read(&mirror->to, &mirror->arena, &here);
    if (result != COPY_OK) return result;
    uint32_t line_count = preview->lines.count;
    if (source.is_hidden || here.is_hidden)
        preview_add(preview, "users: not visible in %s, so any may be missing",
                    source.is_hidden ? "the source" : "this cluster");
    if (source.is_hidden && !here.is_hidden) add_users_of_acls(preview, &here);
    backup_foreach (login, source.list)
        if (!here.is_hidden && (login->mechanisms & ~logins_mechanisms_of(&here, login->user)) != 0)
            preview_add(preview, "user %.*s: cannot log in here as in the source",
                        VIEW_ARG(login->user));
    if (preview->lines.count == line_count) return COPY_OK;
    if (zookeeper_mode(&mirror->from.talk))
        preview_add(preview, "users: %s", remedies_import_users(mirror));
    else
        preview_add(preview, "users: to create one, run `%s`",
                    remedies_here(mirror, "user set NAME"));
    return COPY_OK;
}

/* In the source, the mirror's user only reads. */
static enum copy_result add_own_quota(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    struct default_access here;
    enum copy_result result = default_access_read(&mirror->to, &here);
    struct view user = here.caller;
    if (!view_skip(&user, "User:") || selection_matches(&mirror->job->options.exclude_user, user))
        return result;
    backup_foreach (quota, mirror->source.quotas) {
        if (!view_is(quota->key, "producer_byte_rate") ||
            !view_equal(backup_value(&quota->entity, VIEW("user")), user))
            continue;
        preview_add(
            preview,
            "user %.*s: its producer_byte_rate would throttle the mirror; use --exclude-user",
            VIEW_ARG(user));
        preview->has_obstacle |= quota->value <= 1;
    }
    return result;
}

static enum copy_result add_quotas(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    if (!mirror_copies_access(mirror->job, "quotas"))
        preview_add(preview, "quotas: not copied with these options");
    else if (capabilities_lists_quotas(&mirror->from))
        return add_own_quota(preview);
    else
        preview_add(
            preview,
            "quotas: not visible in the source, and not copied; list them with `kafka-configs.sh --zookeeper HOST:PORT --describe --entity-type users`, and with `--entity-type clients`, and set them with `%s`",
            remedies_here(mirror, "quota set NAME=VALUE --user USER"));
    return COPY_OK;
}

enum copy_result preview_access(struct preview *preview)
{
    enum copy_result result = mirror_copy_access(preview->mirror);
    preview->has_obstacle |= result == COPY_FAILED;
    if (result == COPY_RETRY) return result;
    add_acls(preview);
    result = add_users(preview);
    return result == COPY_OK ? add_quotas(preview) : result;
}
