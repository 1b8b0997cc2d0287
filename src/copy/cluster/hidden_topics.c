/* hidden_topics.c - see hidden_topics.h. */
#include "copy/cluster/hidden_topics.h"

#include "admin/moves/log_dirs.h"
#include "copy/cluster/capture.h"
#include "copy/selection.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "text/view_text.h"

#define LOG_DIRS_VERSION        4
#define DESCRIBE_GROUPS_VERSION 5
#define HIDDEN_NAMED            10U
#define PROBE_SUFFIX            "dohle-backup-permission-check"

static void add_unlisted(struct brokers *brokers, struct view name, struct backup_state *unlisted)
{
    if (!selection_has_topic(brokers->job, name) || talk_find_topic(&brokers->talk, name) != NULL)
        return;
    backup_foreach (topic, unlisted->topics)
        if (view_equal(topic->name, name)) return;
    BACKUP_ADD(&brokers->talk.arena, unlisted->topics)->name =
        backup_copy(&brokers->talk.arena, name);
}

/* A user who may describe the cluster sees all topics in the log directories, and all groups in
 * their list. COPY_FAILED: not this one; nothing was printed. */
static enum copy_result find_in_log_dirs(struct brokers *brokers, struct backup_state *unlisted)
{
    struct describe_log_dirs_request request = {.topics.count = -1};
    enum copy_result result = COPY_RETRY;
    if (!talk_offers(&brokers->talk, &wire_describe_log_dirs_request)) return COPY_FAILED;
    backup_foreach (broker, brokers->talk.metadata->brokers) {
        const log_dirs *response = brokers_ask(
            brokers, broker->node_id, &wire_describe_log_dirs_request, &request, LOG_DIRS_VERSION);
        if (response == NULL) continue; /* Other brokers have the topics that can be read. */
        if (response->results.count <= 0) return COPY_FAILED;
        backup_foreach (directory, response->results)
            backup_foreach (topic, directory->topics)
                add_unlisted(brokers, topic->name, unlisted);
        result = COPY_OK;
    }
    return result;
}

/* A broker denies an unused name unless the user may describe everything with its prefix. */
static struct view name_for(struct brokers *brokers, const char *pattern)
{
    struct view name = view_of_string(pattern);
    if (name.size == 0 || pattern[name.size - 1] != '*') return name;
    return view_format(&brokers->talk.arena, "%.*s" PROBE_SUFFIX, (int)name.size - 1, pattern);
}

struct search {
    struct brokers *brokers;
    enum hidden_from copy;
    struct hidden *found;
};

/* Any broker checks the permission, before it notices that it is not the coordinator. So no error
 * is a reason to ask again. */
static int16_t no_error(const void *response)
{
    return KAFKA_NONE;
}

static enum copy_result probe_groups(const struct search *search, const char *pattern)
{
    struct brokers *brokers = search->brokers;
    struct view id = name_for(brokers, pattern);
    struct describe_groups_request request = {.groups.items = &id, .groups.count = 1};
    if (selection_skips(brokers->job, "groups") || !selection_has_group(brokers->job, id))
        return COPY_OK;
    struct talk_question question = {&wire_describe_groups_request, &request,
                                     DESCRIBE_GROUPS_VERSION, no_error};
    const void *body = NULL;
    (void)brokers_ask_at(brokers, TALK_ANY, question, &body);
    const struct describe_groups_response *response = body;
    if (response == NULL || response->groups.count != 1) return COPY_RETRY;
    if (response->groups.items->error_code != KAFKA_GROUP_AUTHORIZATION_FAILED) return COPY_OK;
    search->found->groups = true;
    *BACKUP_ADD(&brokers->talk.arena, search->found->group_patterns) = view_of_string(pattern);
    if (search->copy != HIDDEN_WITHOUT_WARNINGS)
        copy_warn(
            brokers->job,
            "this user lacks the permission to describe all groups that match \"%s\", so the mirror may lack their offsets; change its ACLs, name the groups with --group, or use --skip groups",
            pattern);
    return COPY_OK;
}

static enum copy_result probe_topics(const struct search *search, const char *pattern)
{
    struct brokers *brokers = search->brokers;
    struct backup_state unlisted = {0};
    add_unlisted(brokers, name_for(brokers, pattern), &unlisted);
    enum copy_result result = capture_keep_hidden(brokers, &unlisted);
    if (result != COPY_OK || unlisted.topics.count == 0) return result;
    search->found->topics = true;
    *BACKUP_ADD(&brokers->talk.arena, search->found->topic_patterns) = view_of_string(pattern);
    if (search->copy != HIDDEN_WITHOUT_WARNINGS)
        copy_warn(
            brokers->job,
            "this user lacks the permission to describe all topics that match \"%s\", so the mirror may leave some out; change its ACLs, or name the topics with --topic",
            pattern);
    return COPY_OK;
}

static enum copy_result probe_all(const struct search *search,
                                  const copy_strings *patterns,
                                  enum copy_result (*probe)(const struct search *, const char *))
{
    enum copy_result result = patterns->count == 0 ? probe(search, "*") : COPY_OK;
    backup_foreach (pattern, *patterns)
        result = copier_worse(result, probe(search, *pattern));
    return result;
}

static void name_topics(const struct search *search, const struct backup_state *hidden)
{
    struct copy_job *job = search->brokers->job;
    for (uint32_t i = 0; i < MIN(hidden->topics.count, HIDDEN_NAMED); i++)
        copy_warn(
            job,
            "topic \"%.*s\" is not mirrored, because this user lacks the permission to read it; change its ACLs, or use --exclude-topic",
            VIEW_ARG(hidden->topics.items[i].name));
    if (hidden->topics.count > HIDDEN_NAMED)
        copy_warn(job, "the same holds for %u more topics", hidden->topics.count - HIDDEN_NAMED);
}

enum copy_result hidden_find(struct brokers *brokers, enum hidden_from copy, struct hidden *out)
{
    const struct search search = {brokers, copy, out};
    struct backup_state unlisted = {0};
    *out = (struct hidden){0};
    enum copy_result result = find_in_log_dirs(brokers, &unlisted);
    if (result == COPY_FAILED) {
        result = probe_all(&search, &brokers->job->options.topic, probe_topics);
        return copier_worse(result, probe_all(&search, &brokers->job->options.group, probe_groups));
    }
    if (result == COPY_OK) result = capture_keep_hidden(brokers, &unlisted);
    if (result != COPY_OK) return result;
    out->topics = unlisted.topics.count > 0;
    backup_foreach (topic, unlisted.topics)
        *BACKUP_ADD(&brokers->talk.arena, out->topic_names) = topic->name;
    if (copy != HIDDEN_WITHOUT_WARNINGS) name_topics(&search, &unlisted);
    return COPY_OK;
}
