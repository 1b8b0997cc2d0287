/* omissions.c - see omissions.h. */
#include "copy/backup/omissions.h"

#include "copy/selection.h"
#include "gen/describe_acls_request.h"

#define NAMED_MAX 10U /* Of each reason. */

enum reason { DENIED_TOPIC, HIDDEN_TOPICS, HIDDEN_GROUPS, READ_ONLY_TOPIC, UNKNOWN_TOPIC, OTHER };

/* clang-format off */
static const struct {
    const char *stored, *subject, *problem, *remedy;
} reasons[] = {
    [DENIED_TOPIC] = {"denied-topic", "topic",
        "is not backed up, because the backup's user lacks the permission to read it",
        "change that user's ACLs, or run `dohle backup create` with --exclude-topic TOPIC"},
    [HIDDEN_TOPICS] = {"hidden-topics", "topics that match",
        "may be missing, because the backup's user lacks the permission to describe all of them",
        "change that user's ACLs, or name its topics in `dohle backup create` with --topic TOPIC"},
    [HIDDEN_GROUPS] = {"hidden-groups", "groups that match",
        "may be missing, because the backup's user lacks the permission to describe all of them",
        "change that user's ACLs, or run `dohle backup create` with --group GROUP or --skip groups"},
    [READ_ONLY_TOPIC] = {"read-only-topic", "topic",
        "is not backed up, because it is being restored or mirrored",
        "finish `dohle restore`, or run `dohle backup create` with --exclude-topic TOPIC"},
    [UNKNOWN_TOPIC] = {"unknown-topic", "topic",
        "is not backed up, because the cluster has no such topic that can be copied",
        "see `dohle topic list`, and correct --topic of `dohle backup create`"},
    [OTHER] = {NULL, "item", "is not backed up", "`dohle backup create` names the reason"},
};
/* clang-format on */

static void add(struct archive_destination *to, enum reason reason, struct view name)
{
    *BACKUP_ADD(to->state_arena, to->state->omitted) = (struct backup_pair){
        view_of_string(reasons[reason].stored), backup_copy(to->state_arena, name)};
}

/* The search lists every replica of the cluster, so it is left out where nothing can be hidden. */
static bool may_have_authorizer(struct brokers *brokers, const struct backup_state *state)
{
    return state->has_authorizer || selection_skips(brokers->job, "acls") ||
           !talk_offers(&brokers->talk, &wire_describe_acls_request);
}

/* A deleted topic is no mistake in the options, and a prefix may have no topic for a while. */
static bool is_unknown(const struct brokers *brokers,
                       const struct coverage *coverage,
                       const struct backup_state *state,
                       struct view name)
{
    if (view_contains(name, "*") || selection_matches(&brokers->job->options.exclude_topic, name))
        return false;
    backup_foreach (omitted, state->omitted)
        if (view_equal(omitted->value, name)) return false;
    backup_foreach (departed, coverage->point.departed)
        if (view_equal(departed->name, name)) return false;
    return backup_find_topic(state, name) == NULL &&
           backup_find_topic(&coverage->point, name) == NULL;
}

enum copy_result omissions_find(struct brokers *brokers,
                                const struct coverage *coverage,
                                struct archive_destination *to,
                                struct hidden *hidden)
{
    enum copy_result result = COPY_OK;
    *hidden = (struct hidden){0};
    if (may_have_authorizer(brokers, to->state))
        result = hidden_find(brokers, HIDDEN_WITHOUT_WARNINGS, hidden);
    if (result != COPY_OK) return result;
    to->state->omitted = (backup_pairs){0};
    backup_foreach (name, hidden->topic_names)
        add(to, DENIED_TOPIC, *name);
    backup_foreach (pattern, hidden->topic_patterns)
        add(to, HIDDEN_TOPICS, *pattern);
    backup_foreach (pattern, hidden->group_patterns)
        add(to, HIDDEN_GROUPS, *pattern);
    /* A kept copy has its own check, by its age. */
    backup_foreach (topic, coverage->read_only.topics)
        if (backup_find_topic(&coverage->kept, topic->name) == NULL)
            add(to, READ_ONLY_TOPIC, topic->name);
    backup_foreach (name, brokers->job->options.topic)
        if (is_unknown(brokers, coverage, to->state, view_of_string(*name)))
            add(to, UNKNOWN_TOPIC, view_of_string(*name));
    return COPY_OK;
}

static enum reason reason_of(const struct backup_pair *omitted)
{
    enum reason reason = DENIED_TOPIC;
    while (reason < OTHER && !view_is(omitted->name, reasons[reason].stored))
        reason++;
    return reason;
}

bool omissions_check(struct copy_job *job, const struct backup_state *state)
{
    for (enum reason reason = DENIED_TOPIC; reason <= OTHER; reason++) {
        uint32_t count = 0;
        backup_foreach (omitted, state->omitted)
            if (reason_of(omitted) == reason && ++count <= NAMED_MAX)
                (void)copy_fail(job, "%s \"%.*s\" %s", reasons[reason].subject,
                                VIEW_ARG(omitted->value), reasons[reason].problem);
        if (count > NAMED_MAX)
            (void)copy_fail(job, "the same holds for %u more", count - NAMED_MAX);
        if (count > 0) copy_hint(job, "%s", reasons[reason].remedy);
    }
    return state->omitted.count == 0;
}
