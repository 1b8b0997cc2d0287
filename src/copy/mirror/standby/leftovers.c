/* leftovers.c - see leftovers.h. */
#include "copy/mirror/standby/leftovers.h"

#include "base/copy_ranges.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/logins.h"
#include "copy/mirror/own_state.h"
#include "copy/mirror/standby/stored_options.h"
#include "copy/mirror/standby/takeover.h"
#include "gen/offset_delete_request.h"
#include "gen/offset_delete_response.h"
#include "text/view_text.h"

/* ---- users ----------------------------------------------------------------------------------- */

static enum copy_result find_users(struct mirror *mirror)
{
    struct leftovers *found = &mirror->leftovers;
    struct logins source;
    struct logins local;
    if (!mirror_copies_access(mirror->job, "users")) return COPY_OK;
    enum copy_result result =
        mirror_of_source(mirror, logins_read(&mirror->from, &mirror->arena, &source));
    if (result == COPY_OK) result = logins_read(&mirror->to, &mirror->arena, &local);
    if (result == COPY_OK)
        result =
            logins_find_disabled(&mirror->from, &mirror->to, source.is_hidden ? &local : &source,
                                 &found->disabled_mechanism);
    if (result != COPY_OK) return result;
    if (source.is_hidden || local.is_hidden) {
        found->unknown |= 1U << DIFFERENCE_USERS;
        return COPY_OK;
    }
    backup_foreach (login, source.list)
        if ((login->mechanisms & ~logins_mechanisms_of(&local, login->user)) != 0)
            *BACKUP_ADD(&mirror->arena, found->missing_users) = login->user;
    backup_foreach (login, local.list)
        if (logins_mechanisms_of(&source, login->user) == 0)
            *BACKUP_ADD(&mirror->arena, found->extra_users) = login->user;
    return COPY_OK;
}

/* ---- topics ---------------------------------------------------------------------------------- */

/* A topic is left over from a time in production, or from a promotion of the whole cluster that a
 * demotion has undone. Any other is the standby's own, such as the copy of a drill. */
static void find_topics(struct mirror *mirror)
{
    struct takeover takeover = takeover_of_cluster(mirror);
    if (!mirror_has_whole_cluster(mirror->job)) return;
    backup_foreach (topic, mirror->local.topics) {
        struct mirror_topic_state state =
            mirror_checkpoints_of(&mirror->checkpoints, topic->name, topic->id).state;
        bool is_former =
            (takeover.by == TAKEOVER_BY_SOURCE && state.promoted_ms < takeover.promoted_ms) ||
            (state.promoted_with_all && view_equal(state.source, mirror->source.cluster_id));
        if (is_former && backup_config(topic, RESTORE_CONFIG).size == 0 &&
            backup_find_topic(&mirror->source, topic->name) == NULL)
            *BACKUP_ADD(&mirror->arena, mirror->leftovers.topics) = topic->name;
    }
}

/* ---- group offsets --------------------------------------------------------------------------- */

/* `out` gets the local offsets of followed topics for which the source's group has none. The local
 * ones are read first, so a mirror cannot have copied a newer one in between. `is_partial` is
 * that of capture_readable_offsets(). */
static enum copy_result read_extra_offsets(struct mirror *mirror,
                                           struct backup_state *out,
                                           bool *is_partial)
{
    struct backup_state source = {.topics = mirror->copy.topics};
    *out = (struct backup_state){.topics = mirror->local.topics};
    enum copy_result result =
        capture_readable_offsets(&mirror->to, &mirror->arena, out, is_partial);
    if (result == COPY_OK && out->groups.count > 0)
        result = mirror_of_source(
            mirror, capture_readable_offsets(&mirror->from, &mirror->arena, &source, is_partial));
    if (result != COPY_OK) out->groups.count = 0;
    backup_foreach (group, out->groups) {
        const struct backup_group *other = capture_find_group(&source, group->id);
        uint32_t count = 0;
        backup_foreach (offset, group->offsets) {
            struct backup_offset same = *offset;
            same.topic = rename_source(mirror->job, offset->topic, &mirror->arena);
            if (!same.topic.null && backup_find_topic(&source, same.topic) != NULL &&
                capture_find_offset(other, &same) == NULL)
                group->offsets.items[count++] = *offset;
        }
        group->offsets.count = count;
    }
    return result;
}

static bool keeps_groups(const struct mirror *mirror, struct view topic)
{
    return own_state_keeps_groups(backup_find_topic(&mirror->local, topic));
}

/* Whether it was committed while the topic was writable. */
static bool precedes_demotion(const struct mirror *mirror, const struct backup_offset *offset)
{
    return keeps_groups(mirror, offset->topic) ||
           (offset->leader_epoch >= 0 &&
            copy_range_of(offset->leader_epoch) < mirror_range_of(&mirror->to, offset->topic));
}

static enum copy_result find_groups(struct mirror *mirror)
{
    struct backup_state extra = {0};
    bool has_any = false;
    bool is_partial = false;
    backup_foreach (topic, mirror->local.topics)
        has_any |= own_state_keeps_groups(topic) || mirror_range_of(&mirror->to, topic->name) > 1;
    enum copy_result result = has_any ? read_extra_offsets(mirror, &extra, &is_partial) : COPY_OK;
    if (is_partial) {
        mirror->leftovers.unknown |= 1U << DIFFERENCE_EXTRA_GROUPS;
        return result;
    }
    backup_foreach (group, extra.groups) {
        struct view last = VIEW_NULL;
        backup_foreach (offset, group->offsets) {
            if (view_equal(offset->topic, last) || !precedes_demotion(mirror, offset)) continue;
            *BACKUP_ADD(&mirror->arena, mirror->leftovers.offsets) =
                (struct backup_pair){group->id, offset->topic};
            last = offset->topic;
        }
    }
    return result;
}

enum copy_result leftovers_mark_groups(struct mirror *mirror)
{
    struct backup_state extra;
    bool is_partial = false;
    enum copy_result result = read_extra_offsets(mirror, &extra, &is_partial);
    backup_foreach (topic, mirror->topics) {
        topic->has_own_groups = is_partial;
        backup_foreach (group, extra.groups)
            backup_foreach (offset, group->offsets)
                topic->has_own_groups |= view_equal(offset->topic, topic->name);
    }
    return result;
}

static enum copy_result delete_offset(struct brokers *to,
                                      struct view group,
                                      const struct backup_offset *offset)
{
    struct offset_delete_request_offset_delete_request_partition partition = {
        .partition_index = (int32_t)offset->partition};
    struct offset_delete_request_offset_delete_request_topic topic = {
        offset->topic, .partitions.items = &partition, .partitions.count = 1};
    struct offset_delete_request request = {group, .topics.items = &topic, .topics.count = 1};
    const void *body = NULL;
    int16_t error = brokers_ask_at(
        to, TALK_GROUP(group),
        (struct talk_question){&wire_offset_delete_request, &request, 0, NULL}, &body);
    const struct offset_delete_response *response = body;
    if (response == NULL) return COPY_RETRY;
    backup_foreach (in, response->topics)
        backup_foreach (result, in->partitions)
            if (error == KAFKA_NONE) error = result->error_code;
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND)
        copy_warn(to->job,
                  "group \"%.*s\" keeps its offset for %.*s-%d, which the source has deleted (%s)",
                  VIEW_ARG(group), VIEW_ARG(offset->topic), (int)offset->partition,
                  kafka_error_name(error));
    return COPY_OK;
}

/* Only the mirror's commits on a copy have no leader epoch; see groups.c. */
enum copy_result leftovers_delete_copied_offsets(struct mirror *mirror)
{
    struct backup_state extra = {0};
    enum copy_result result =
        mirror->options.size > 0 ? read_extra_offsets(mirror, &extra, NULL) : COPY_OK;
    backup_foreach (group, extra.groups) {
        bool has_deleted = false;
        backup_foreach (offset, group->offsets) {
            if (result != COPY_OK || offset->leader_epoch >= 0 || view_is(group->type, "share") ||
                mirror_range_of(&mirror->to, offset->topic) == 0 ||
                keeps_groups(mirror, offset->topic))
                continue;
            result = delete_offset(&mirror->to, group->id, offset);
            has_deleted = true;
        }
        if (has_deleted && result == COPY_OK)
            copy_print(mirror->job,
                       "group \"%.*s\": offsets that the source has deleted are removed",
                       VIEW_ARG(group->id));
    }
    return result;
}

/* ---- the mirror's own login ------------------------------------------------------------------ */

static enum copy_result read_login(struct mirror *mirror)
{
    struct default_access here;
    if (mirror->login.size > 0) return COPY_OK;
    if (!mirror_is_run(mirror)) {
        backup_pairs options = stored_options_decode(&mirror->job->arena, mirror->options);
        mirror->login = backup_value(&options, VIEW("login"));
        return COPY_OK;
    }
    enum copy_result result = default_access_read(&mirror->to, &here);
    if (result != COPY_OK || here.caller.size == 0) return result;
    mirror->login = backup_copy(&mirror->job->arena, here.caller);
    mirror->options = stored_options_encode(mirror);
    return COPY_OK;
}

/* It needs a user and ACLs that only this cluster has. Anybody can be ANONYMOUS. */
static enum copy_result leave_out_login(struct mirror *mirror)
{
    struct leftovers *found = &mirror->leftovers;
    uint32_t count = 0;
    if (found->access.acls.count + found->extra_users.count == 0) return COPY_OK;
    enum copy_result result = read_login(mirror);
    struct view user = mirror->login;
    if (!view_skip(&user, "User:") || view_is(user, "ANONYMOUS")) return result;
    backup_foreach (acl, found->access.acls)
        if (!view_equal(acl->principal, mirror->login)) found->access.acls.items[count++] = *acl;
    found->access.acls.count = count;
    count = 0;
    backup_foreach (name, found->extra_users)
        if (!view_equal(*name, user)) found->extra_users.items[count++] = *name;
    found->extra_users.count = count;
    return result;
}

/* ---- the differences ------------------------------------------------------------------------- */

uint64_t leftovers_hash(const struct mirror *mirror)
{
    const struct leftovers *found = &mirror->leftovers;
    const uint32_t counts[] = {
        found->access.acls.count,         found->access.quotas.count, found->missing_users.count,
        found->extra_users.count,         found->topics.count,        found->offsets.count,
        found->disabled_mechanism != NULL};
    uint64_t hash = 0;
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        hash = hash * 1021 + counts[i];
    return hash;
}

enum copy_result leftovers_find(struct mirror *mirror)
{
    const struct leftovers *found = &mirror->leftovers;
    if (mirror->options.size == 0 && !mirror_is_run(mirror)) return COPY_OK;
    /* A cluster with writable topics of the source may be the one in use. */
    if (mirror->promoted_count > 0 || mirror->topics.count == 0) return COPY_OK;
    find_topics(mirror);
    enum copy_result result = find_users(mirror);
    if (result == COPY_OK) result = leave_out_login(mirror);
    if (result == COPY_OK) result = find_groups(mirror);
    if (result != COPY_OK) return result;
    uint32_t differences = 0;
    if (found->access.acls.count + found->access.quotas.count > 0)
        differences |= 1U << DIFFERENCE_EXTRA_ACCESS;
    if (found->missing_users.count + found->extra_users.count > 0 ||
        found->disabled_mechanism != NULL)
        differences |= 1U << DIFFERENCE_USERS;
    if (found->topics.count > 0) differences |= 1U << DIFFERENCE_EXTRA_TOPICS;
    if (found->offsets.count > 0) differences |= 1U << DIFFERENCE_EXTRA_GROUPS;
    /* The mirror's own user may have seen what this command's cannot. */
    uint32_t replaced = LEFTOVER_DIFFERENCES & ~(mirror_is_run(mirror) ? 0 : found->unknown);
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING)
            topic->differences = (topic->differences & ~replaced) | differences;
    return COPY_OK;
}
