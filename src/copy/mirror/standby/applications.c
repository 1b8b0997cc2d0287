/* applications.c - see applications.h. */
#include "copy/mirror/standby/applications.h"

#include "copy/cluster/default_access.h"
#include "copy/mirror/standby/remedies.h"
#include "gen/list_groups_request.h"
#include "gen/list_groups_response.h"

#define LIST_GROUPS_WITH_STATE 4

void applications_warn_about_access(struct mirror *mirror)
{
    struct default_access source;
    struct default_access here;
    if (mirror_copies_access(mirror->job, "acls") &&
        default_access_read(&mirror->from, &source) == COPY_OK &&
        source.rule != DEFAULT_ACCESS_DENY && default_access_read(&mirror->to, &here) == COPY_OK &&
        here.rule == DEFAULT_ACCESS_DENY)
        copy_warn(
            mirror->job,
            "the source may allow everyone where no ACL applies, but this cluster does not; compare allow.everyone.if.no.acl.found");
}

void applications_warn_about_consumers(struct mirror *mirror)
{
    const struct metadata_response *metadata = mirror->from.talk.metadata;
    struct list_groups_request request = {0};
    struct view first = VIEW_NULL;
    uint32_t count = 0;
    if (!mirror_has_whole_cluster(mirror->job) || selection_skips(mirror->job, "groups")) return;
    backup_foreach (broker, metadata->brokers) {
        const struct list_groups_response *response =
            brokers_ask(&mirror->from, broker->node_id, &wire_list_groups_request, &request,
                        LIST_GROUPS_WITH_STATE);
        if (response == NULL) continue;
        backup_foreach (group, response->groups)
            if (view_is(group->group_state, "Stable") &&
                selection_has_group(mirror->job, group->group_id) && count++ == 0)
                first = backup_copy(&mirror->arena, group->group_id);
    }
    if (count == 0) return;
    copy_warn(
        mirror->job,
        "groups with members in the source: %u, such as \"%.*s\"; their later commits are not copied, so they may process records twice",
        count, VIEW_ARG(first));
    copy_hint(mirror->job, "stop them before the promotion; `%s` shows them as Stable",
              remedies_in_source(mirror, "group list"));
}
