/* denied_topics.c - see denied_topics.h.
 *
 * A broker that has not applied the latest ACLs can deny a topic too. So a denial is final only if
 * one broker has the expected ACLs, and afterwards no broker allows the topic. */
#include "copy/cluster/denied_topics.h"

#include "copy/cluster/capture.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/protection.h"
#include "gen/metadata_request.h"
#include "text/view_text.h"

struct denied_topic *denied_topics_get(const denied_topics *topics, struct view name)
{
    backup_foreach (topic, *topics)
        if (view_equal(topic->name, name)) return topic;
    return NULL;
}

enum copy_result denied_topics_find(struct brokers *to,
                                    const struct backup_state *state,
                                    denied_topics *out)
{
    struct backup_state unlisted = {0};
    *out = (denied_topics){0};
    backup_foreach (topic, state->topics)
        if (talk_find_topic(&to->talk, topic->target) == NULL)
            BACKUP_ADD(&to->talk.arena, unlisted.topics)->name = topic->target;
    enum copy_result result = capture_keep_hidden(to, &unlisted);
    backup_foreach (topic, unlisted.topics)
        *BACKUP_ADD(&to->talk.arena, *out) = (struct denied_topic){topic->name, NULL};
    return result;
}

static bool may_allow(const struct backup_acl *acl, struct view caller)
{
    return acl->permission == ACL_ALLOW &&
           (caller.size == 0 || view_equal(acl->principal, caller) ||
            view_is(acl->principal, "User:*") || acl_groups_is_principal(acl->principal));
}

/* Clears the `problem` of each topic that a broker allows. */
static enum copy_result ask_all_brokers(struct brokers *to, denied_topics *topics)
{
    const struct metadata_response *metadata = to->talk.metadata;
    struct metadata_request request = {.allow_auto_topic_creation = false};
    enum copy_result result = COPY_RETRY;
    BACKUP_ARRAY(&to->talk.arena, request.topics.items, topics->count);
    backup_foreach (topic, *topics)
        request.topics.items[request.topics.count++].name = topic->name;
    backup_foreach (broker, metadata->brokers) {
        const struct metadata_response *response =
            brokers_ask(to, broker->node_id, &wire_metadata_request, &request, 9);
        if (response == NULL) continue;
        result = COPY_OK;
        backup_foreach (in, response->topics) {
            if (in->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) continue;
            struct denied_topic *topic = denied_topics_get(topics, in->name);
            if (topic != NULL) topic->problem = NULL;
        }
    }
    return result;
}

/* A principal from a certificate can have spaces, so it is quoted. */
static const char *problem_of(struct arena *arena, struct view caller, struct view topic)
{
    if (caller.size == 0) caller = VIEW("User:NAME");
    struct view text = view_format(
        arena,
        "the destination's ACLs hide it from this user (TOPIC_AUTHORIZATION_FAILED); log in as a super user, or run `dohle acl add '%.*s' all topic:%.*s` there and remove any ACL that denies it",
        VIEW_ARG(caller), VIEW_ARG(topic));
    if (arena->failed) backup_out_of_memory();
    return view_string(text);
}

enum copy_result denied_topics_explain(struct brokers *to,
                                       const struct backup_state *expected,
                                       denied_topics *topics)
{
    struct backup_state local = {0};
    struct default_access here;
    if (topics->count == 0) return COPY_OK;
    enum copy_result result = default_access_read(to, &here);
    if (result == COPY_OK && expected->acls.count > 0)
        result = capture_readable_acls(to, &to->talk.arena, &local);
    if (result != COPY_OK) return result;
    protection_sort(&local);
    backup_foreach (topic, *topics)
        topic->problem = problem_of(&to->talk.arena, here.caller, topic->name);
    backup_foreach (acl, expected->acls) {
        if (!local.has_authorizer || !may_allow(acl, here.caller) ||
            protection_is_excluded(to->job, acl) || protection_has(&local, *acl))
            continue;
        backup_foreach (topic, *topics)
            if (protection_covers(acl, topic->name) &&
                !protection_has(&local, protection_literal(*acl, topic->name)))
                topic->problem = NULL;
    }
    return ask_all_brokers(to, topics);
}
