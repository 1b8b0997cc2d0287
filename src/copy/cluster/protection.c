/* protection.c - see protection.h. */
#include "copy/cluster/protection.h"

#include <stdlib.h>

#include "base/sort.h"
#include "copy/selection.h"
#include "core/acl/acl_groups.h"
#include "text/view_text.h"

#define MARKER_PRINCIPAL "User:__dohle_copy"

static int compare_acls(const void *first, const void *second)
{
    const struct backup_acl *a = first;
    const struct backup_acl *b = second;
    const int64_t differences[] = {a->permission - b->permission,
                                   a->resource_type - b->resource_type,
                                   a->pattern_type - b->pattern_type, a->operation - b->operation};
    for (size_t i = 0; i < ARRAY_SIZE(differences); i++)
        if (differences[i] != 0) return differences[i] < 0 ? -1 : 1;
    int order = view_compare(a->resource, b->resource);
    if (order == 0) order = view_compare(a->principal, b->principal);
    return order != 0 ? order : view_compare(a->host, b->host);
}

void protection_sort(struct backup_state *state)
{
    sort_items(state->acls.items, state->acls.count, sizeof(struct backup_acl), compare_acls);
}

bool protection_covers(const struct backup_acl *acl, struct view topic)
{
    if (acl->resource_type != ACL_TOPIC) return false;
    if (acl->pattern_type == ACL_PREFIXED) topic.size = MIN(topic.size, acl->resource.size);
    return view_equal(acl->resource, topic) ||
           (acl->pattern_type == ACL_LITERAL && view_is(acl->resource, "*"));
}

bool protection_any_covers(const struct backup_state *state, struct view topic)
{
    backup_foreach (acl, state->acls)
        if (protection_covers(acl, topic)) return true;
    return false;
}

struct protection_index protection_index_of(const struct backup_state *state, struct arena *arena)
{
    struct protection_index index = {0};
    if (!names_init(&index.literal, arena, state->acls.count, 0) ||
        !names_init(&index.prefixed, arena, state->acls.count, 0))
        backup_out_of_memory();
    backup_foreach (acl, state->acls) {
        bool is_prefix = acl->pattern_type == ACL_PREFIXED;
        if (acl->resource_type != ACL_TOPIC) continue;
        (void)names_see(is_prefix ? &index.prefixed : &index.literal, acl->resource);
        if (is_prefix) index.prefix_bytes_max = MAX(index.prefix_bytes_max, acl->resource.size);
    }
    return index;
}

bool protection_index_covers(const struct protection_index *index, struct view topic)
{
    for (uint32_t size = 0; size <= MIN(topic.size, index->prefix_bytes_max); size++)
        if (names_seen(&index->prefixed, view_of(topic.data, size)) > 0) return true;
    return names_seen(&index->literal, topic) > 0 || names_seen(&index->literal, VIEW("*")) > 0;
}

bool protection_denies_group(const struct backup_state *source, struct view topic)
{
    backup_foreach (acl, source->acls)
        if (acl->permission == ACL_DENY && acl_groups_is_principal(acl->principal) &&
            protection_covers(acl, topic))
            return true;
    return false;
}

bool protection_denies_reading(const struct backup_acl *acl)
{
    return acl->permission == ACL_DENY && (acl->operation == ACL_READ || acl->operation == ACL_ALL);
}

struct backup_acl protection_full_access(struct view principal, struct view topic)
{
    return (struct backup_acl){topic,       principal, VIEW("*"), ACL_TOPIC,
                               ACL_LITERAL, ACL_ALL,   ACL_ALLOW};
}

struct backup_acl protection_marker(struct view topic)
{
    struct backup_acl marker = protection_full_access(VIEW(MARKER_PRINCIPAL), topic);
    marker.permission = ACL_DENY;
    return marker;
}

struct backup_acl protection_literal(struct backup_acl acl, struct view topic)
{
    acl.pattern_type = ACL_LITERAL;
    acl.resource = topic;
    return acl;
}

bool protection_has(const struct backup_state *sorted, struct backup_acl acl)
{
    return sorted->acls.count > 0 &&
           bsearch(&acl, sorted->acls.items, sorted->acls.count, sizeof(acl), compare_acls) != NULL;
}

bool protection_is_excluded(const struct copy_job *job, const struct backup_acl *acl)
{
    struct view name = acl->principal;
    backup_foreach (pattern, job->options.exclude_user) {
        copy_strings one = {.items = pattern, .count = 1};
        if (acl_groups_is_principal(view_of_string(*pattern)) && selection_matches(&one, name))
            return true;
    }
    return !view_is(name, MARKER_PRINCIPAL) && view_skip(&name, "User:") &&
           selection_matches(&job->options.exclude_user, name);
}

struct backup_state protection_for(struct brokers *to,
                                   const struct backup_state *source,
                                   const struct backup_topic *topic,
                                   struct view caller)
{
    struct arena *arena = &to->talk.arena;
    struct backup_state wanted = {0};
    *BACKUP_ADD(arena, wanted.acls) = protection_marker(topic->target);
    *BACKUP_ADD(arena, wanted.acls) = protection_full_access(caller, topic->target);
    backup_foreach (acl, source->acls) {
        struct backup_acl copy = protection_literal(*acl, topic->target);
        if (!protection_covers(acl, topic->name) || view_equal(acl->principal, caller) ||
            (acl->permission == ACL_ALLOW && protection_is_excluded(to->job, acl)))
            continue;
        /* The caller must be able to write. */
        if (acl->permission == ACL_DENY && view_is(acl->principal, "User:*")) {
            if (!protection_denies_reading(acl)) continue;
            copy.operation = ACL_READ;
        }
        *BACKUP_ADD(arena, wanted.acls) = copy;
    }
    protection_sort(&wanted);
    return wanted;
}

void protection_warn_restricted(struct copy_job *job, struct view topic)
{
    copy_warn(
        job,
        "topic \"%.*s\" gets ACLs of its own, because this cluster would allow everyone to use it; see `dohle acl list`",
        VIEW_ARG(topic));
}

void protection_warn_unknown(struct copy_job *job, struct view topic)
{
    copy_warn(
        job,
        "topic \"%.*s\" may be open to more users than in the source, because a cluster's allow.everyone.if.no.acl.found is unknown; `dohle acl add` restricts it",
        VIEW_ARG(topic));
}
