/* hidden_topics.c - see hidden_topics.h. */
#include "copy/cluster/hidden_topics.h"

#include "admin/moves/log_dirs.h"
#include "copy/cluster/capture.h"
#include "copy/selection.h"
#include "security/sasl/text.h"

#define LOG_DIRS_VERSION 4
#define HIDDEN_NAMED     10U
#define PROBE_SUFFIX     "dohle-backup-permission-check"

static void add_unlisted(struct brokers *brokers, struct view name, struct backup_state *unlisted)
{
    if (!selection_has_topic(brokers->job, name) || talk_find_topic(&brokers->talk, name) != NULL)
        return;
    backup_foreach (topic, unlisted->topics)
        if (view_equal(topic->name, name)) return;
    BACKUP_ADD(&brokers->talk.arena, unlisted->topics)->name =
        backup_copy(&brokers->talk.arena, name);
}

/* A user who may describe the cluster sees all topics in the log directories. False: not this one.
 */
static bool find_in_log_dirs(struct brokers *brokers, struct backup_state *unlisted)
{
    struct describe_log_dirs_request request = {.topics.count = -1};
    if (!talk_offers(&brokers->talk, &wire_describe_log_dirs_request)) return false;
    backup_foreach (broker, brokers->talk.metadata->brokers) {
        const log_dirs *response = brokers_ask(
            brokers, broker->node_id, &wire_describe_log_dirs_request, &request, LOG_DIRS_VERSION);
        if (response == NULL || response->results.count <= 0) return false;
        backup_foreach (directory, response->results)
            backup_foreach (topic, directory->topics)
                add_unlisted(brokers, topic->name, unlisted);
    }
    return true;
}

/* A broker denies an unused name unless the user may describe all topics with its prefix. */
static void probe_pattern(struct brokers *brokers, const char *pattern, enum hidden_from copy)
{
    struct backup_state unlisted = {0};
    struct view name = view_of_string(pattern);
    if (name.size > 0 && pattern[name.size - 1] == '*')
        name = sasl_format(&brokers->talk.arena, "%.*s" PROBE_SUFFIX, (int)name.size - 1, pattern);
    add_unlisted(brokers, name, &unlisted);
    if (capture_keep_hidden(brokers, &unlisted) == COPY_OK && unlisted.topics.count > 0)
        copy_warn(
            brokers->job,
            "this user lacks the permission to describe all topics that match \"%s\", so the %s may leave some out; change its ACLs, or name the topics with --topic",
            pattern, copy == HIDDEN_FROM_BACKUP ? "backup" : "mirror");
}

uint32_t hidden_topics_warn(struct brokers *brokers, enum hidden_from copy)
{
    struct copy_job *job = brokers->job;
    struct backup_state unlisted = {0};
    if (!find_in_log_dirs(brokers, &unlisted)) {
        if (job->options.topic.count == 0) probe_pattern(brokers, "*", copy);
        backup_foreach (pattern, job->options.topic)
            probe_pattern(brokers, *pattern, copy);
    }
    if (capture_keep_hidden(brokers, &unlisted) != COPY_OK) return 0;
    for (uint32_t i = 0; i < MIN(unlisted.topics.count, HIDDEN_NAMED); i++)
        copy_warn(
            job,
            "topic \"%.*s\" is not %s, because this user lacks the permission to read it; change its ACLs, or use --exclude-topic",
            BACKUP_TEXT(unlisted.topics.items[i].name),
            copy == HIDDEN_FROM_BACKUP ? "backed up" : "mirrored");
    if (unlisted.topics.count > HIDDEN_NAMED)
        copy_warn(job, "the same holds for %u more topics", unlisted.topics.count - HIDDEN_NAMED);
    return unlisted.topics.count;
}
