/* audit_groups.c - the audit lines of changes to groups and their offsets. */
#include "broker/audit/audit_writer.h"
#include "gen/alter_share_group_offsets_request.h"
#include "gen/alter_share_group_offsets_response.h"
#include "gen/delete_groups_request.h"
#include "gen/delete_groups_response.h"
#include "gen/delete_share_group_offsets_request.h"
#include "gen/delete_share_group_offsets_response.h"
#include "gen/leave_group_request.h"
#include "gen/leave_group_response.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/offset_delete_request.h"
#include "gen/offset_delete_response.h"
#include "gen/tags/mirrored.h"
#include "text/view_text.h"

#define MEMBER_SUFFIX_BYTES 37U /* A hyphen and a UUID. */

/* An administrator commits without being a member. So does a consumer that assigns its partitions
 * itself, and only the frequency tells the two apart. */
void audit_offset_commit(struct audit_writer *w, const void *request, const void *response)
{
    const struct offset_commit_request *in = request;
    const struct offset_commit_response *out = response;
    if (in->generation_id_or_member_epoch >= 0) return;
    if (mirrored_commit_present(in->tags)) audit_note_mirror(w);
    if (audit_count_commit(w, in->group_id)) return;
    audit_line_field(&w->context, "group", in->group_id);
    bool by_id = false; /* Then the response's names are not sent, and need not be valid. */
    audit_foreach (topic, in->topics)
        by_id |= !uuid_is_zero(topic->topic_id);
    audit_foreach (topic, out->topics) {
        struct view name = by_id ? audit_topic_name(w, &topic->topic_id) : topic->name;
        audit_foreach (result, topic->partitions)
            audit_result(w, name, result->partition_index, result->error_code);
    }
    audit_foreach (topic, in->topics) {
        struct view name = by_id ? audit_topic_name(w, &topic->topic_id) : topic->name;
        audit_foreach (partition, topic->partitions)
            if (audit_partition(w, name, partition->partition_index, "offsets"))
                audit_line_format(&w->line, ":%lld", (long long)partition->committed_offset);
    }
}

void audit_offset_delete(struct audit_writer *w, const void *request, const void *response)
{
    const struct offset_delete_request *in = request;
    const struct offset_delete_response *out = response;
    w->error = out->error_code;
    audit_line_field(&w->context, "group", in->group_id);
    audit_foreach (topic, out->topics)
        audit_foreach (result, topic->partitions)
            audit_result(w, topic->name, result->partition_index, result->error_code);
    audit_foreach (topic, in->topics)
        audit_foreach (partition, topic->partitions)
            (void)audit_partition(w, topic->name, partition->partition_index, "partitions");
}

void audit_delete_groups(struct audit_writer *w, const void *request, const void *response)
{
    const struct delete_groups_request *in = request;
    const struct delete_groups_response *out = response;
    audit_foreach (result, out->results)
        audit_result(w, result->group_id, 0, result->error_code);
    audit_foreach (group, in->groups_names)
        if (audit_begin(w, audit_outcome(w, *group, 0)))
            audit_line_field(&w->line, "group", *group);
}

/* A member that leaves sends its own id, which in a classic group begins with its instance id or
 * client id. Kafka's admin client also says so in its default reason. */
static bool is_removal(const struct leave_group_request_member_identity *member,
                       struct view client_id)
{
    struct view id = member->member_id;
    if (id.size == 0) return member->group_instance_id.size > 0;
    if (member->reason.size > 0 && view_contains(member->reason, "by an admin")) return true;
    if (id.size <= MEMBER_SUFFIX_BYTES) return false;
    id.size -= MEMBER_SUFFIX_BYTES;
    return !view_equal(id, client_id) && !view_equal(id, member->group_instance_id);
}

void audit_leave_group(struct audit_writer *w, const void *request, const void *response)
{
    const struct leave_group_request *in = request;
    const struct leave_group_response *out = response;
    w->error = out->error_code;
    audit_line_field(&w->context, "group", in->group_id);
    for (int32_t i = 0; i < out->members.count; i++)
        audit_result(w, VIEW(""), i, out->members.items[i].error_code);
    audit_foreach (member, in->members) {
        int16_t outcome = audit_outcome(w, VIEW(""), (int32_t)(member - in->members.items));
        if (!is_removal(member, w->event->client_id) || !audit_begin(w, outcome)) continue;
        if (member->member_id.size > 0) audit_line_field(&w->line, "member", member->member_id);
        audit_line_field(&w->line, "instance", member->group_instance_id);
    }
}

void audit_alter_share_group_offsets(struct audit_writer *w,
                                     const void *request,
                                     const void *response)
{
    const struct alter_share_group_offsets_request *in = request;
    const struct alter_share_group_offsets_response *out = response;
    if (mirrored_share_offsets_present(in->tags)) audit_note_mirror(w);
    w->error = out->error_code;
    audit_line_field(&w->context, "group", in->group_id);
    audit_foreach (topic, out->responses)
        audit_foreach (result, topic->partitions)
            audit_result(w, topic->topic_name, result->partition_index, result->error_code);
    audit_foreach (topic, in->topics)
        audit_foreach (partition, topic->partitions)
            if (audit_partition(w, topic->topic_name, partition->partition_index, "offsets"))
                audit_line_format(&w->line, ":%lld", (long long)partition->start_offset);
}

void audit_delete_share_group_offsets(struct audit_writer *w,
                                      const void *request,
                                      const void *response)
{
    const struct delete_share_group_offsets_request *in = request;
    const struct delete_share_group_offsets_response *out = response;
    w->error = out->error_code;
    audit_line_field(&w->context, "group", in->group_id);
    audit_foreach (result, out->responses)
        audit_result(w, result->topic_name, 0, result->error_code);
    audit_foreach (topic, in->topics)
        if (audit_begin(w, audit_outcome(w, topic->topic_name, 0)))
            audit_line_field(&w->line, "topic", topic->topic_name);
}
